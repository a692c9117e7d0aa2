// Data directories of release aa8bf2e. Node::open() converts libraft's own formats by itself, so
// only a program that has changed its own formats since, as kvserver has, needs this header.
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

  /// Whether the directory is old. Asked only if its log has no entry that tells. `snapshot`: the
  /// first 16 bytes that the machine wrote to a snapshot file, if there is one.
  virtual bool is_old(const std::string& directory, const std::optional<Bytes>& snapshot) const = 0;

  virtual Result<Bytes> command(BytesView old) const = 0;
  /// Of a reply that a session remembers.
  virtual Result<Bytes> reply(BytesView old) const = 0;
  virtual Result<void> snapshot(SnapshotReader& old, const Output& output) const = 0;

  /// The folder of the data directory in which a durable machine keeps its store, if it exists.
  virtual std::string store_name() const = 0;
  /// Writes the content of that folder into the empty `new_folder` as plain files, durably, and
  /// returns the last entry that it covers. These files then replace all of `old_folder`.
  virtual Result<Index> store(const std::string& old_folder,
                              const std::string& new_folder) const = 0;
};

/// Converts a directory without starting a node, as recover() needs it; does nothing to one that is
/// not old. `converter` may be null. Blocks. Errors: busy, corrupt, data_missing, storage_full,
/// storage_failed.
Result<void> convert(const std::string& directory, const Converter* converter,
                     const LogSink& log = {});

// For Converter::store().

/// Converts the replies in a record that a durable machine keeps for libraft.
Result<void> convert(MetaRecord& record, const Converter& converter);

/// Visits the keys of a RocksDB database that are below "\xff", ascending, until `visit` fails.
/// Changes nothing on disk.
Result<void> read_database(
    const std::string& folder,
    const std::function<Result<void>(BytesView key, BytesView value)>& visit);

}  // namespace raft::legacy
