# Adds rocksdb_crc.cpp to the executable kvserver if RocksDB is shared and has no quick CRC32C.
# Sets kvserver_replaces_crc.
set(kvserver_replaces_crc FALSE CACHE INTERNAL "")
# The probe must run, and a parent project's RocksDB may not be built yet.
if(CMAKE_CROSSCOMPILING OR NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()

# Beside a static RocksDB the probe does not link, because it defines Extend a second time.
try_run(crc_probe_result crc_probe_links SOURCE_FROM_CONTENT rocksdb_crc.cpp [[
  #include <cstdint>
  #include <string>
  namespace rocksdb::crc32c {
  std::string IsFastCrc32Supported();
  std::uint32_t Extend(std::uint32_t, const char*, std::size_t) { return 0; }
  }
  int main() { return rocksdb::crc32c::IsFastCrc32Supported().find("Not supported") == 0 ? 0 : 1; }]]
  CXX_STANDARD 20 LINK_LIBRARIES libraft::rocksdb NO_CACHE)
if(crc_probe_links AND crc_probe_result STREQUAL "0")
  message(STATUS "kvserver replaces RocksDB's CRC32C, which does not use the processor's instruction")
  set(kvserver_replaces_crc TRUE CACHE INTERNAL "")
  target_sources(kvserver PRIVATE rocksdb_crc.cpp)
endif()
