// The data directory before libraft opens it: errors that deserve their own exit code.
#pragma once

#include <memory>
#include <string>

#include <libraft/error.hpp>
#include <libraft/node_files.hpp>

namespace kv {

/// Why the process must end, and with which code. With 0 it goes on, and the text is a warning.
struct Failure {
  int exit_code = 0;
  std::string text;  ///< Empty: there is nothing to say.
  raft::Cause cause = raft::Cause::none;

  explicit operator bool() const { return exit_code != 0; }
};

/// The files of libraft and of the store in the data directory `path`.
raft::NodeFiles node_files(const std::string& path);

/// Checks that a node can use the directory, or make it, and that no other user may write there.
/// Warns if it is in use for something else.
Failure prepare_data_folder(const std::string& path);

/// Fails if `path` has no identity, but its parent or a folder within it is a node's directory.
Failure refuse_misplaced_data(const std::string& path);

/// Makes the node's files private, which a copying tool may not have done. Call it once the stores
/// are open.
void secure_node_files(const std::string& path);

/// For a command that writes to a stopped node's directory: refuses unless this user owns its log.
Failure refuse_foreign_folder(const std::string& path);

/// A directory that is removed with all its content in the end: for `--dev`.
class TemporaryFolder {
 public:
  static raft::Result<std::unique_ptr<TemporaryFolder>> make();
  ~TemporaryFolder();
  TemporaryFolder(const TemporaryFolder&) = delete;
  TemporaryFolder& operator=(const TemporaryFolder&) = delete;

  const std::string& path() const { return path_; }

 private:
  explicit TemporaryFolder(std::string path) : path_(std::move(path)) {}

  const std::string path_;
};

}  // namespace kv
