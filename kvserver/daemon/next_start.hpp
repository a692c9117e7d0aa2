// Checks whether a node could restart with its current settings and files.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include <libraft/node.hpp>
#include "kvserver/config/options.hpp"
#include "kvserver/daemon/data_folder.hpp"
#include "kvserver/daemon/file_watch.hpp"

namespace kv {

/// Checks the files specified in `options` by reading them as startup would. Needs no data
/// directory. Stores any warnings in `warnings`.
Failure check_files(const Options& options, std::vector<std::string>& warnings);

/// Checks whether a running node could restart, so that a bad file is noticed now and not at the
/// next start, which may be months away. Runs check_files() and checks the data directory whenever
/// a watched file changes.
class NextStart {
 public:
  /// Called on another thread after each check, with the reason why the next start would fail. The
  /// text is empty if it would succeed.
  using Report = std::function<void(std::string)>;

  /// `running` is the result of parsing `arguments`. `node` must outlive this object.
  NextStart(Configuration running, std::vector<std::string> arguments, const raft::Node& node,
            Report report);

 private:
  std::string check();
  std::string check_data(const Options& next) const;
  bool is_pipe(const std::string& file) const;

  const Configuration running_;
  const std::vector<std::string> arguments_;
  const raft::Node& node_;
  const std::set<std::string> pipes_;  // Paths that were not regular files at startup.
  FileWatch watch_;                    // Declared last, because its thread uses all other fields.
};

}  // namespace kv
