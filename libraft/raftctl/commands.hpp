// The two kinds of commands. Both print their results, and throw Failure if they are refused.
#pragma once

#include <cstdio>
#include <string>
#include <string_view>
#include <vector>

#include "control/channel.hpp"
#include "control/request.hpp"

namespace raft::ctl {

/// `words` are the arguments from which `request` was parsed.
control::Outcome operate_running_node(const control::Request& request,
                                      const std::vector<std::string>& words);
control::Outcome operate_stopped_node(const control::Request& request);

/// Prints lines, with their control bytes escaped.
void print(std::string_view lines, std::FILE* stream = stdout);

/// Verifies a backup, and returns one line that describes it.
std::string describe_backup(const std::string& path);

}  // namespace raft::ctl
