// Writes a line of the log under a locale that groups digits.
#include <iostream>
#include <libraft/log_writer.hpp>

#include "host.hpp"

int main() try {
  group_digits();
  const raft::LogWriter log(raft::LogFormat::text, {}, 1);
  log.info("hello");
  log.flush();
} catch (const std::exception& error) {
  std::cout << error.what() << '\n';
  return 1;
}
