// Whether a node could start with its settings and files as they are now.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include <libraft/node.hpp>
#include "kvserver/process/data_folder.hpp"
#include "kvserver/process/file_watch.hpp"
#include "kvserver/process/options.hpp"

namespace kv {

/// Reads the files that the options name, as a start does. It needs no data directory. The warnings
/// about those files are stored in `warnings`.
Failure check_files(const Options& options, std::vector<std::string>& warnings);

/// Repeats check_files() for a running node whenever a file changes, and also checks its data
/// directory. Such a change has no effect until the next start, which may be months away.
class NextStart {
 public:
  /// Called on another thread after each check, with the reason why the next start would fail. The
  /// text is empty if it would succeed.
  using Report = std::function<void(std::string)>;

  /// `running` was parsed from `arguments`. The node outlives this.
  NextStart(Configuration running, std::vector<std::string> arguments, const raft::Node& node,
            Report report);

 private:
  std::string check();
  std::string check_data(const Options& next) const;
  bool is_pipe(const std::string& file) const;

  const Configuration running_;
  const std::vector<std::string> arguments_;
  const raft::Node& node_;
  const std::set<std::string> pipes_;  // The files that were not regular files at the start.
  FileWatch watch_;                    // Declared last, because its thread uses all other fields.
};

}  // namespace kv
