// An ordered map of bytes for the data of a state machine, in memory or on disk. To capture it
// takes no time, however large it is, and writes go on while the capture is read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/options.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/types.hpp>

namespace raft {

/// Keys have 0 to 65,535 bytes, values less than 4 GiB. "The writer" is one thread at a time: the
/// one that calls apply(). Who may read beside it, depends on the kind of map. Errors are those of
/// a disk: corrupt (also a block that cannot be read, or a file that has vanished), storage_full,
/// storage_failed.
class OrderedMap {
 public:
  /// Keys with a prefix, in ascending order of their bytes, or in descending order.
  struct Range {
    BytesView prefix{};                ///< Only keys that begin with it.
    std::optional<BytesView> after{};  ///< Only keys behind it in that order: the last of the page
                                       ///< before. It begins with the prefix.
    bool descending = false;
    /// For scan(): if this key is there, it is visited before the range.
    std::optional<BytesView> before{};
  };

  /// Returns false to end the visit. The views are valid during the call. A visitor must not wait
  /// for another thread that reads the map: that thread may be waiting behind a replacement.
  using Visitor = std::function<bool(BytesView key, BytesView value)>;

  /// For a machine that counts its keys in a record of the map: how many records this one accounts
  /// for, itself included, and 0 for all others. Called on the thread that reads the snapshot.
  using Tally = std::function<Result<std::uint64_t>(BytesView key, BytesView value)>;

  /// Asked when the visitor of skip_scan() has returned false for a key of the range. Returns the
  /// `after` of the range's next part: it begins with the prefix, and does not precede that key in
  /// the range's order. It must stay valid until the next visit. Absent: the scan ends.
  using Skip = std::function<std::optional<BytesView>()>;

  /// The content of one moment, in key order, while writes go on. One thread at a time.
  class View {
   public:
    virtual ~View() = default;
    /// Visits the next keys until `visit` returns false, or ends earlier, even before the first
    /// one, so as not to hold up the writer. False: that was all. Not to be called again then.
    virtual Result<bool> next(const Visitor& visit) = 0;
    /// The reader has found the content wrong. A map on disk keeps that as its damage().
    virtual void report_damage(const Error& error) { static_cast<void>(error); }
  };

  /// New content that is built beside the present one and then takes its place. Destroyed without
  /// finish(): nothing has happened. For the exception, see make_single_copy_memory_map().
  class Replacement {
   public:
    virtual ~Replacement() = default;
    /// Keys come in ascending order. Errors also: too_large, as put().
    virtual Result<void> add(BytesView key, BytesView value) = 0;
    /// The one step that makes the new content the present one. A map on disk keeps `applied` and
    /// `meta` with it, and all of that survives a power cut when this returns. Call it once.
    /// After storage_full nothing has changed; a shortage after that step is machine_failed.
    virtual Result<void> finish(Index applied, std::span<const MetaRecord> meta) = 0;
  };

  virtual ~OrderedMap() = default;

  // The writer's side: changes are seen by find() and walk() at once. These calls report no error
  // of a disk: the next commit() does.

  /// These keys will be looked up soon. Only makes that faster: all wait for memory at the same
  /// time.
  virtual void expect(std::span<const Bytes> keys) { static_cast<void>(keys); }
  /// What is stored under a key, valid until the writer's next call, whose argument it may be. If
  /// that call writes the same key, the map in memory does not search for it again.
  virtual std::optional<BytesView> find(BytesView key) = 0;
  /// Errors: too_large for the key or the value, and then nothing has changed.
  virtual Result<void> put(BytesView key, BytesView value) = 0;
  /// Ignores an absent key.
  virtual void erase(BytesView key) = 0;
  /// As scan(), upwards only.
  virtual void walk(const Range& range, const Visitor& visit) = 0;

  /// Freezes what readers see now, quickly. What the view holds back in memory or on disk is freed
  /// when it is destroyed, on any thread, before or after the map.
  virtual std::unique_ptr<View> view() = 0;
  /// The same for StateMachine::capture_for_digest(). While it is read, a map on disk also verifies
  /// the checksums of all its files, of which a scan reads only what no cache holds.
  virtual std::unique_ptr<View> verifying_view() { return view(); }
  /// Begins to replace everything. No other call of the writer until the result is destroyed.
  virtual std::unique_ptr<Replacement> replace() = 0;

  /// For capture() and restore() of a state machine: a view as a stream of bytes, and back. Equal
  /// contents give equal bytes, whatever the kind of map. A restore is all or nothing, and its
  /// memory is bounded by the largest value. Errors also: newer_format, and the snapshot's own.
  /// With a tally, both end with corrupt unless its sum is the number of records. A capture ends
  /// with too_large at a key that is too long, which release 0.13.0 could store on disk: erase it.
  std::unique_ptr<SnapshotReader> capture();
  std::unique_ptr<SnapshotReader> capture(Tally tally);
  static std::unique_ptr<SnapshotReader> capture(std::unique_ptr<View> view, Tally tally);
  Result<void> restore(SnapshotReader& snapshot, Index applied = {},
                       std::span<const MetaRecord> meta = {}, const Tally& tally = {});

  // The readers' side.

  /// Each call visits what is there as of one moment.
  virtual Result<void> get(std::span<const Bytes> keys, const Visitor& visit) const = 0;
  Result<void> scan(const Range& range, const Visitor& visit) const {
    return skip_scan(range, visit, {});
  }
  /// A scan that can jump over keys without reading them. `skip` may be null.
  virtual Result<void> skip_scan(const Range& range, const Visitor& visit,
                                 const Skip& skip) const = 0;
  /// As get(), for a thread that must not wait for a disk. Errors also: busy, where get() is
  /// needed; some keys may have been visited by then. For up to four keys, the map on disk also
  /// reads from the kernel's page cache.
  virtual Result<void> get_cached(std::span<const Bytes> keys, const Visitor& visit) const {
    return get(keys, visit);
  }
};

/// Reads belong to the writer's thread; a replacement may be built and finished on another one
/// meanwhile. No call fails.
std::unique_ptr<OrderedMap> make_memory_map();

/// As make_memory_map(), but a restore needs memory for only one copy of the content: replace()
/// first frees the present content, except what open views still hold. From then on get(), scan()
/// and new views fail with `busy`, until a replacement has finished. So a failed restore leaves the
/// map unreadable. A function of Group::async_read() never runs during a restore.
///
/// replace() waits for running calls of get() and scan(), so that its own thread does the freeing.
/// Their visitors must therefore neither call it nor wait for it.
std::unique_ptr<OrderedMap> make_single_copy_memory_map();

/// A map that survives restarts, for a DurableStateMachine. The calls below have the contracts of
/// its methods of the same names. Changes are staged: readers, captures and the disk see them with
/// the next commit(). Readers may be on any thread.
class DurableMap : public OrderedMap {
 public:
  virtual Result<void> commit(Index applied, std::span<const MetaRecord> meta) = 0;
  virtual Result<std::vector<MetaRecord>> load_meta() const = 0;
  virtual Index durable_index() const = 0;
  virtual void request_durable(Index upto) = 0;
  virtual std::optional<Error> damage() const = 0;
  /// For quarantine_state(): as quarantine_disk_map(), after which this map is empty. Readers get
  /// `healing` until a replacement has finished, and views of the former content for ever.
  virtual Result<void> quarantine() { return {}; }

  /// Begins to compact the files in the background, which frees the space of erased and overwritten
  /// records. It rewrites the live records beside them, so call it when much is dead. Any thread.
  virtual void request_compaction() {}
  /// Whether a compaction that request_compaction() has asked for is waiting or running. It takes
  /// extra disk space until it ends. Any thread.
  virtual bool is_compacting() const { return false; }

  /// A map that does not override it has no cache.
  Result<void> get_cached(std::span<const Bytes>, const Visitor&) const override {
    return Errc::busy;
  }
};

/// Memory in bytes. Most users should leave that alone.
struct DiskMapOptions {
  /// Changes collected in memory before they become a file. Up to three may exist at once.
  std::size_t write_buffer_bytes = std::size_t{8} << 20;
  /// What was read lately.
  std::size_t block_cache_bytes = std::size_t{32} << 20;
  /// For warnings of RocksDB, from the component "store". Null: they are dropped.
  LogSink log{};
};

/// Opens or creates a map in a folder of its own. The next replacement removes what an interrupted
/// one left behind. Errors name the folder: corrupt, data_missing, busy (another process has
/// it open), storage_full, storage_failed (also if the system refuses the map a thread).
/// Destroy the map before main() returns: see Server.
///
/// All disk maps of a process share two compaction threads, which end with the last map. Destroying
/// a map cancels its compactions, and does not wait for those of other maps.
///
/// If the last record of its manifest looks torn by a power cut, the map opens without that record.
/// No file changes before the first commit() or replace(), which drops the record for good.
Result<std::unique_ptr<DurableMap>> open_disk_map(const std::string& folder,
                                                  const DiskMapOptions& options = {});

/// Renames the folder of a map that no process has open to FOLDER.damaged, in place of an earlier
/// one, so that open_disk_map() finds an empty map. A mount point or a link stays, and its files
/// move to FOLDER/damaged. After a crash the map is as before or empty. Errors: storage_full,
/// storage_failed.
Result<void> quarantine_disk_map(const std::string& folder);

/// Reads and verifies all of a map that no process has open, and changes nothing. Returns its
/// durable_index(). The tally is that of capture(). Errors as open_disk_map(), and the tally's.
Result<Index> verify_disk_map(const std::string& folder, OrderedMap::Tally tally = {});

}  // namespace raft
