// Converts data directories of release 0.1.0-preview (aa8bf2e). Node::open() converts libraft's own
// formats by itself. A program needs this header only if its own formats have changed since that
// release, as kvserver's have.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include <libraft/error.hpp>
#include <libraft/options.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/types.hpp>

namespace raft::legacy {

/// Translates a program's own data while libraft converts the directory. Every member of a cluster
/// converts on its own, so equal input must give equal output. An error ends the conversion and
/// leaves the old data in place.
class Converter {
 public:
  using Output = std::function<Result<void>(BytesView)>;

  virtual ~Converter() = default;

  /// Returns whether the directory uses the old formats. libraft calls this only if no log entry
  /// reveals the format. If there is a snapshot file, `snapshot` holds the first 16 bytes that the
  /// state machine wrote to that file.
  virtual bool is_old(const std::string& directory, const std::optional<Bytes>& snapshot) const = 0;

  virtual Result<Bytes> command(BytesView old) const = 0;
  /// Converts a reply that is cached in a client session.
  virtual Result<Bytes> reply(BytesView old) const = 0;
  virtual Result<void> snapshot(SnapshotReader& old, const Output& output) const = 0;

  /// Returns the name of the subfolder of the data directory in which a durable state machine keeps
  /// its store. The folder need not exist.
  virtual std::string store_name() const = 0;
  /// Converts the store in `old_folder`, and returns its last applied index. The new store must be
  /// written durably into the empty `new_folder` as plain files. These files then replace
  /// everything in `old_folder`.
  virtual Result<Index> store(const std::string& old_folder,
                              const std::string& new_folder) const = 0;
};

/// Converts a directory without starting a node, for example before recover(). Does nothing unless
/// the directory has the old formats. `converter` may be null. Blocks. Errors: busy, corrupt,
/// data_missing, storage_full, storage_failed.
Result<void> convert(const std::string& directory, const Converter* converter,
                     const LogSink& log = {});

// Helpers for implementing Converter::store().

/// Converts the cached replies in a session record that a durable state machine stores for libraft.
Result<void> convert(MetaRecord& record, const Converter& converter);

/// Calls `visit` in ascending order for each key below "\xff" in the RocksDB database in `folder`.
/// Stops if `visit` fails. Changes nothing on disk.
Result<void> read_database(
    const std::string& folder,
    const std::function<Result<void>(BytesView key, BytesView value)>& visit);

}  // namespace raft::legacy
