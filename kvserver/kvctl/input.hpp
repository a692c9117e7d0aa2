// Opens the file that a command reads. Errors omit its name, which may be a misplaced secret.
#pragma once

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <memory>
#include <string>

#include "kvserver/kvctl/failure.hpp"

namespace kvctl {

// The cap on kvserver --max-value.
inline constexpr std::size_t value_bytes_max = std::size_t{4} << 20;

struct CloseInput {
  void operator()(std::FILE* file) const {
    if (file != stdin) std::fclose(file);
  }
};
using Input = std::unique_ptr<std::FILE, CloseInput>;

inline Failure unreadable_input() {
  return {Exit::file, std::string("cannot read the input: ") + std::strerror(errno)};
}

// The name "-" stands for the standard input.
inline Input open_input(const std::string& name) {
  // NOLINTNEXTLINE(clang-analyzer-unix.Stream): the unique_ptr closes the file.
  Input input(name == "-" ? stdin : std::fopen(name.c_str(), "rb"));
  if (!input) throw unreadable_input();
  return input;
}

}  // namespace kvctl
