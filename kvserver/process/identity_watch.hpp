// Ends a node whose path for its data has come to lead to another data directory, as when a disk is
// mounted after the start. RocksDB creates and deletes files by path, and would destroy that data.
#pragma once

#include <string>

#include <libraft/log_writer.hpp>
#include <libraft/status.hpp>
#include "kvserver/process/file_watch.hpp"

namespace kv {

/// Watches the file `identity` on a thread of its own, so that no load on the node delays it.
class IdentityWatch {
 public:
  /// `opened` is the identity of the node that has just opened `data`. `log` must outlive this.
  IdentityWatch(const std::string& data, raft::NodeIdentity opened, const raft::LogWriter& log);

  /// Exits the process with code 1 if the file is whole and belongs to another data directory. It
  /// closes nothing first, because a store also writes when it closes. Thread-safe.
  void check();

 private:
  const std::string path_;
  const raft::NodeIdentity opened_;
  const raft::LogWriter& log_;
  FileWatch watch_;  // Declared last, because its thread uses all other fields.
};

}  // namespace kv
