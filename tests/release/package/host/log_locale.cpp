// Writes a line of the log under a locale that groups digits.
#include <unistd.h>

#include <array>
#include <iostream>
#include <libraft/log_writer.hpp>

#include "host.hpp"

int main() try {
  group_digits();
  std::array<int, 2> ends{};
  if (::pipe(ends.data()) != 0) return 1;
  const raft::LogWriter log(raft::LogFormat::text, {}, ends[1]);
  log.info("hello");
  for (char byte = 0; byte != '\n' && ::read(ends[0], &byte, 1) == 1;) std::cout << byte;
} catch (const std::exception& error) {
  std::cout << error.what() << '\n';
  return 1;
}
