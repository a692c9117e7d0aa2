// Opens a map on RocksDB in the directory that its argument names.
#include <iostream>
#include <libraft/ordered_map.hpp>

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  const auto map = raft::open_disk_map(argv[1]);
  if (!map) std::cerr << map.error().detail << '\n';
  return map ? 0 : 1;
}
