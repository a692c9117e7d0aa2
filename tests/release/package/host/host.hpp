// What the programs of this folder share.
#pragma once

#include <libraft/server.hpp>
#include <locale>
#include <memory>
#include <string>

/// The machine has a file of its own, so that a test can compile it with other flags.
std::unique_ptr<raft::StateMachine> make_counter();

inline raft::ServerOptions single_node(const std::string& folder) {
  return {.id = 1,
          .data_dir = folder,
          .members = {{1, "127.0.0.1:0"}},
          .patience = std::chrono::minutes(1)};
}

/// Sets a global locale with German punctuation, which separates all digits of a number.
inline void group_digits() {
  struct Punctuation : std::numpunct<char> {
    std::string do_grouping() const override { return "\1"; }
    char do_thousands_sep() const override { return '.'; }
    char do_decimal_point() const override { return ','; }
  };
  std::locale::global(std::locale(std::locale::classic(), new Punctuation));
}
