// The commands that start no node.
#pragma once

#include <optional>
#include <string>
#include <vector>

namespace kv {

/// `kvserver bench A,B,C`: asks running nodes at a steady rate and prints how long their answers
/// took. `arguments`: those behind "bench". Returns the exit code.
int run_bench(const std::vector<std::string>& arguments);

/// `kvserver certificates HOST...`: makes a CA, the nodes' certificates and a token. `arguments`:
/// those after "certificates". Returns the exit code.
int run_certificates(const std::vector<std::string>& arguments);

/// `kvserver inspect DIR` and `kvserver recover --data=DIR --keep=ID`, for a node that does
/// not run. `arguments`: without the program's name. Returns the exit code; absent: they name
/// neither command.
std::optional<int> run_offline(const std::vector<std::string>& arguments);

}  // namespace kv
