// The two kinds of commands. Both print their results, and throw Failure if they are refused.
#pragma once

#include <cstdio>
#include <string>
#include <string_view>
#include <vector>

#include "node/control/channel.hpp"
#include "node/control/request.hpp"

namespace raft::ctl {

/// `words` are the arguments from which `request` was parsed.
control::Outcome operate_running_node(const control::Request& request,
                                      const std::vector<std::string>& words);
control::Outcome operate_stopped_node(const control::Request& request);
control::Outcome list_log(const control::Request& request);

/// Returns `error`, or another text if it repeats a missing `path` that may be a secret. `name` is
/// the argument's name in the syntax.
std::string without_secret(const std::string& error, const std::string& path, const char* name);

/// Prints lines, with their control bytes escaped.
void print(std::string_view lines, std::FILE* stream = stdout);

/// Verifies a backup, and returns one line that describes it.
std::string describe_backup(const std::string& path);

}  // namespace raft::ctl
