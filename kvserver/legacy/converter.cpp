// Converts the commands, replies, snapshots and store of release aa8bf2e to cluster version 1.
// Both sets of formats are frozen, so this file does not use the encoders in kv/, which may change.
// Below, `1:u8` is a byte with the value 1, and `K -> V` is a database record's key and value.
//
// Input, the formats of release aa8bf2e:
//   command   := 1:u8 kind:u8 condition key_length:u16 key ( value:bytes, only for a put )
//   kind      := 1 (put) | 2 (delete)
//   condition := 0 (none) | 1 index:u64 (key unchanged since that log index) | 2 (key exists)
//   reply     := 1:u8 outcome:u8 change_index:u64
//   snapshot  := "kvstore" 1:u8 applied:u64 item* 0:u16 item_count:u64
//   item      := key_length:u16 value_length:u32 indexes key value
//   indexes   := create_index:u64 change_index:u64 version:u64
// The store is a RocksDB database. The file kv/ACTIVE names its folder, as in "db-000001\n".
//   record    := "d" key -> 1:u8 indexes value                 (a client's key)
//              | "m" key -> value                              (libraft's metadata)
//              | "s" -> 1:u8 applied:u64 keys:u64 bytes:u64    (the state record)
//
// Output, the formats of cluster version 1:
//   command   := 1:u8 kind:u8 condition ttl:u64 key_length:u16 value_length:u32 key value
//   reply     := outcome:u8 change_index:u64
//   snapshot  := "raftmap" 1:u8 ( key_length:u16 value_length:u32 key value )* 0:u16 records:u64
//   record    := "d" key -> indexes expires:u64 value          (a client's key)
//              | "s" -> 1:u8 number:u64{10}                    (see Records::state())
#include "kvserver/legacy/converter.hpp"

#include <algorithm>
#include <array>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <utility>
#include <vector>

#include <libraft/bytes.hpp>
#include <libraft/ordered_map.hpp>

namespace kv::legacy {
namespace {

namespace fs = std::filesystem;
using raft::Bytes;
using raft::BytesView;
using raft::Errc;
using raft::Error;
using raft::Index;
using raft::Result;
using raft::util::Reader;
using raft::util::Writer;

constexpr BytesView old_magic = "kvstore\x01";
constexpr BytesView new_magic = "raftmap\x01";
constexpr std::size_t indexes_bytes = 24;
constexpr std::size_t slice_bytes = std::size_t{256} << 10;

Error undecodable(const std::string& what) {
  return {Errc::corrupt, what + " is not as kvserver wrote it"};
}

bool is_there(const fs::path& path) {
  std::error_code ignored;
  return fs::exists(path, ignored);
}

bool has_tables(const fs::path& folder) {
  std::error_code ignored;
  const fs::directory_iterator files(folder, ignored);
  return std::any_of(begin(files), end(files),
                     [](const auto& file) { return file.path().extension() == ".sst"; });
}

/// Builds store records in the format of cluster version 1. item() also counts the keys and bytes,
/// and state() encodes those totals.
class Records {
 public:
  Bytes item(BytesView key, BytesView indexes, BytesView value) {
    ++keys_;
    bytes_ += key.size() + value.size();
    Bytes item(indexes);
    Writer(item).u64(0);  // An expiry time of 0: the key never expires.
    item.append(value);
    return item;
  }

  /// Returns the state record, which holds the applied index and the store's totals. Its clock
  /// field can be 0, because no converted key expires and the next command sets the clock.
  Bytes state(Index applied) const {
    constexpr std::uint64_t key_overhead = 128;
    constexpr std::uint64_t no_deadline = ~std::uint64_t{0};
    const std::array<std::uint64_t, 10> numbers{applied.value, 0, no_deadline, keys_,
                                                bytes_ + keys_ * key_overhead};
    Bytes state;
    Writer out(state);
    out.u8(1);
    for (const std::uint64_t number : numbers) out.u64(number);
    return state;
  }

  std::uint64_t keys() const { return keys_; }

 private:
  std::uint64_t keys_ = 0;
  std::uint64_t bytes_ = 0;  // The total size of the keys and values.
};

/// Reads a snapshot in pieces of any size. After the first failure, take() returns empty pieces.
class Pieces {
 public:
  explicit Pieces(raft::SnapshotReader& source) : source_(source) {}

  /// Returns the next `size` bytes. The view is valid until the next call.
  BytesView take(std::size_t size) {
    while (status_ && buffer_.size() - taken_ < size) {
      buffer_.erase(0, std::exchange(taken_, 0));
      const Result<Bytes> more = source_.read(slice_bytes);
      if (more && !more->empty()) {
        buffer_.append(*more);
      } else {
        status_ = more ? undecodable("its end") : more.error();
      }
    }
    if (!status_) return {};
    return BytesView(buffer_).substr(std::exchange(taken_, taken_ + size), size);
  }

  const Result<void>& status() const { return status_; }

 private:
  raft::SnapshotReader& source_;
  Bytes buffer_;
  std::size_t taken_ = 0;
  Result<void> status_;
};

void append_record(BytesView key, BytesView value, Bytes& snapshot) {
  Writer out(snapshot);
  out.u16(static_cast<std::uint16_t>(key.size()));
  out.u32(static_cast<std::uint32_t>(value.size()));
  snapshot.append(key).append(value);
}

Result<fs::path> active_database(const fs::path& folder) {
  const fs::path active = folder / "ACTIVE";
  if (!is_there(active)) return Error{Errc::data_missing, active.string() + " is missing"};
  std::string name;
  std::ifstream(active) >> name;
  if (!name.starts_with("db-") || name.find('/') != std::string::npos) return undecodable(active);
  return folder / name;
}

class Converter final : public raft::legacy::Converter {
 public:
  // Whether the data has the format of release aa8bf2e. If there is a snapshot, its magic bytes
  // decide. Otherwise the store is old if kv/ directly contains the file ACTIVE but no RocksDB
  // tables. ACTIVE alone is no proof: the later release c412ef1 leaves that file in place and
  // writes its tables beside it.
  bool is_old(const std::string& directory, const std::optional<Bytes>& snapshot) const override {
    if (snapshot) return snapshot->starts_with(old_magic);
    const fs::path folder = fs::path(directory) / store_name();
    return is_there(folder / "ACTIVE") && !has_tables(folder);
  }

  // Converts a command. The numeric codes for put, delete and the conditions are the same in both
  // formats.
  Result<Bytes> command(BytesView old) const override {
    Reader in(old);
    const auto format = in.u8();
    const auto kind = in.u8();
    const auto condition = in.u8();
    if (condition == 1) in.u64();
    Bytes command(old.substr(0, old.size() - in.remaining()));
    const BytesView key = in.take(in.u16());
    const BytesView value = kind == 1 ? in.bytes() : BytesView("");
    if (format != 1 || (kind != 1 && kind != 2) || condition > 2 || !in.done()) {
      return undecodable("the command");
    }
    Writer(command).u64(0);  // No time to live.
    append_record(key, value, command);
    return command;
  }

  Result<Bytes> reply(BytesView old) const override {
    // Maps the old outcome codes 1 to 6 to the new ones. In order, they mean created, replaced,
    // deleted, not_found, precondition_failed and malformed.
    constexpr std::array<std::uint8_t, 6> outcomes{1, 2, 3, 5, 6, 9};
    Reader in(old);
    const auto format = in.u8();
    const std::size_t outcome = in.u8();
    const auto change_index = in.u64();
    if (format != 1 || outcome == 0 || outcome > outcomes.size() || !in.done()) {
      return undecodable("a reply");
    }
    Bytes reply;
    Writer out(reply);
    out.u8(outcomes.at(outcome - 1));
    out.u64(change_index);
    return reply;
  }

  Result<void> snapshot(raft::SnapshotReader& old, const Output& output) const override {
    Pieces in(old);
    if (in.take(old_magic.size()) != old_magic && in.status()) return undecodable("its beginning");
    const Index applied{Reader(in.take(8)).u64()};
    Records records;
    Bytes slice(new_magic);
    while (const std::size_t key_length = Reader(in.take(2)).u16()) {
      const std::size_t value_length = Reader(in.take(4)).u32();
      Reader item(in.take(indexes_bytes + key_length + value_length));
      const BytesView indexes = item.take(indexes_bytes);
      const BytesView key = item.take(key_length);
      const BytesView value = item.take(value_length);
      if (!in.status()) break;
      append_record(Bytes("d").append(key), records.item(key, indexes, value), slice);
      if (slice.size() < slice_bytes) continue;
      if (auto written = output(slice); !written) return written;
      slice.clear();
    }
    const std::uint64_t items = Reader(in.take(8)).u64();
    if (!in.status()) return in.status();
    if (items != records.keys()) return undecodable("its number of keys");
    append_record("s", records.state(applied), slice);
    Writer out(slice);
    out.u16(0);
    out.u64(items + 1);
    return output(slice);
  }

  std::string store_name() const override { return "kv"; }

  Result<Index> store(const std::string& old_folder, const std::string& new_folder) const override {
    const Result<fs::path> database = active_database(old_folder);
    if (!database) return database.error();
    // Treat the store as empty if its first database was never created. Release aa8bf2e writes the
    // database's name to the file ACTIVE first, and may have stopped right after that.
    const bool is_unused = database->filename() == "db-000001" && !has_tables(*database);
    if (is_unused && !is_there(*database / "CURRENT")) return Index{};
    const auto map = raft::open_disk_map(new_folder);
    if (!map) return map.error();
    return copy_database(*database, *(*map)->replace());
  }

 private:
  Result<Index> copy_database(const std::string& folder, raft::OrderedMap::Replacement& map) const {
    Records records;
    std::vector<raft::MetaRecord> meta;
    Index applied;
    std::uint64_t keys = 0;
    const auto copy = [&](BytesView key, BytesView value) -> Result<void> {
      if (key.starts_with('m')) {
        meta.push_back({Bytes(key.substr(1)), Bytes(value)});
        return raft::legacy::convert(meta.back(), *this);
      }
      Reader in(value);
      const bool is_known = in.u8() == 1;
      // Three 64-bit numbers follow. An item ("d") has its create index, change index and version
      // here. The state record ("s") has the applied index, key count and byte count.
      const BytesView numbers = in.take(indexes_bytes);
      const bool is_item = key.starts_with('d');
      if (!is_known || !in.ok() || (!is_item && key != "s")) return undecodable(folder);
      if (is_item)
        return map.add(key, records.item(key.substr(1), numbers, in.take(in.remaining())));
      Reader state(numbers);
      applied = {state.u64()};
      keys = state.u64();
      return map.add(key, records.state(applied));
    };
    if (const auto read = raft::legacy::read_database(folder, copy); !read) return read.error();
    if (keys != records.keys()) return undecodable("the number of keys in " + folder);
    if (applied == Index{}) return applied;
    if (const auto finished = map.finish(applied, meta); !finished) return finished.error();
    return applied;
  }
};

}  // namespace

const raft::legacy::Converter& converter() {
  static const Converter instance;
  return instance;
}

}  // namespace kv::legacy
