// Parses a RocksDB manifest and builds a cleaned copy of it in memory; summary.hpp explains why. A
// manifest is a sequence of records, framed as in RocksDB's write-ahead log. Each record is a list
// of fields, and each field is a tag and a value:
//
//   record := ( tag:varint value )*        layout_of() describes the value of each tag
#include "storage/rocks/manifest_summary.hpp"

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include <libraft/bytes.hpp>
#include "storage/rocks/posix_files.hpp"
#include "storage/rocks/rocks_common.hpp"
#include "storage/rocks/wal_tail.hpp"

namespace raft::storage {
namespace {

constexpr std::uint64_t long_manifest_bytes = std::uint64_t{32} << 20;

enum Tag : std::uint64_t {
  comparator = 1,
  log_number = 2,
  next_file_number = 3,
  last_sequence = 4,
  deleted_table = 6,
  previous_log_number = 9,
  oldest_log_number = 10,
  added_table = 103,
  last_column_family = 203,
  added_blob_file = 400,
  blob_garbage = 401,
  skippable = 8192,  // A tag with this bit has a string value, which older RocksDB can skip.
  added_wal = 8199,
  deleted_wals = 8200,
};

// Returns the layout of a tag's value, or "" for an unknown tag. In a layout, 'n' stands for a
// varint, and 's' for a string with a varint length. A digit N stands for a list of tagged strings
// that ends with tag N.
std::string_view layout_of(std::uint64_t tag) {
  switch (tag) {
    case log_number:
    case next_file_number:
    case last_sequence:
    case previous_log_number:
    case oldest_log_number:
    case last_column_family:
      return "n";
    case deleted_table:
      return "nn";  // Level and file number. added_table begins with the same two.
    case added_table:
      return "nnnssnn1";
    case added_blob_file:
      return "nnnss0";  // Here and in blob_garbage, the first "nn" is file number and blob count.
    case blob_garbage:
      return "nnn0";
    default:
      return tag == comparator || (tag & skippable) != 0 ? "s" : "";
  }
}

struct Field {
  std::uint64_t tag = 0;
  /// A field's value is a sequence of parts (see layout_of()). This holds one number for each of
  /// the first two parts:
  /// - For a numeric part, the number itself, such as a table's level or file number.
  /// - For a string, the varint that starts its content, such as the log number in added_wal.
  std::array<std::uint64_t, 2> numbers{};
  Bytes bytes;  ///< The whole encoded field, including its tag.
};

// Removes and returns the first field of `record`. Returns nullopt if it is unknown or incomplete.
std::optional<Field> take_field(BytesView& record) {
  util::Reader in(record);
  Field field;
  field.tag = take_varint(in);
  const std::string_view layout = layout_of(field.tag);
  for (std::size_t part = 0; part < layout.size(); ++part) {
    std::uint64_t number = take_varint(in);
    if (layout[part] == 's') {
      util::Reader text(in.take(number));
      number = take_varint(text);
    } else if (layout[part] != 'n') {
      const std::uint64_t end = layout[part] == '1' ? 1 : 0;
      for (; in.ok() && number != end; number = take_varint(in)) in.take(take_varint(in));
    }
    if (part < field.numbers.size()) field.numbers[part] = number;
  }
  if (layout.empty() || !in.ok()) return std::nullopt;
  field.bytes = record.substr(0, record.size() - in.remaining());
  record.remove_prefix(field.bytes.size());
  return field;
}

// Replays a manifest, and keeps the fields that still apply. A file stays listed until a later
// field deletes it.
class LiveFields {
 public:
  /// Returns false if the record has an unknown field, or contradicts earlier records.
  bool apply(BytesView record) {
    while (!record.empty()) {
      const std::optional<Field> field = take_field(record);
      if (!field || !apply(*field)) return false;
    }
    return true;
  }

  /// Forgets the write-ahead logs that RocksDB will not read. Returns whether there were any.
  bool drop_flushed_wals() {
    const std::uint64_t oldest = settings_[oldest_log_number].numbers[0];
    return std::erase_if(wals_, [&](const auto& wal) { return wal.first < oldest; }) > 0;
  }

  /// Encodes the fields. RocksDB needs each blob file listed before the tables that refer to it.
  Bytes to_manifest() const {
    Bytes settings;
    for (const auto& [tag, field] : settings_) settings += field.bytes;
    Bytes manifest;
    append_record(manifest, settings);
    for (const Fields* files : {&blob_files_, &tables_, &wals_}) {
      for (const auto& [number, field] : *files) append_record(manifest, field.bytes);
    }
    return manifest;
  }

 private:
  using Fields = std::map<std::uint64_t, Field>;

  bool apply(const Field& field) {
    const auto [first, second] = field.numbers;
    switch (field.tag) {
      case added_table:
        return tables_.emplace(second, field).second;
      case deleted_table: {
        const auto table = tables_.extract(second);
        return table && table.mapped().numbers[0] == first;
      }
      case added_blob_file:
        return blob_files_.emplace(first, field).second;
      case blob_garbage: {
        const auto file = blob_files_.find(first);
        if (file == blob_files_.end() || file->second.numbers[1] < second) return false;
        file->second.bytes += field.bytes;
        file->second.numbers[1] -= second;
        if (file->second.numbers[1] == 0) blob_files_.erase(file);
        return true;
      }
      case added_wal:
        if (first >= oldest_wal_) wals_[first].bytes += field.bytes;
        return true;
      case deleted_wals:
        oldest_wal_ = std::max(oldest_wal_, first);
        wals_.erase(wals_.begin(), wals_.lower_bound(oldest_wal_));
        return true;
      default:  // A numeric setting keeps its highest value, and a string setting its last.
        Field& known = settings_[field.tag];
        if (layout_of(field.tag) == "s" || first >= known.numbers[0]) known = field;
        return true;
    }
  }

  Fields settings_;  ///< Keyed by tag. The maps below are keyed by file number.
  Fields tables_;
  /// The live blob files. In each entry, `bytes` holds the file's added_blob_file field followed by
  /// its blob_garbage fields, and `numbers[1]` counts the file's remaining live blobs.
  Fields blob_files_;
  Fields wals_;
  std::uint64_t oldest_wal_ = 0;
};

class FileInMemory final : public rocksdb::FSSequentialFile {
 public:
  explicit FileInMemory(Bytes content) : content_(std::move(content)) {}

  rocksdb::IOStatus Read(std::size_t bytes, const rocksdb::IOOptions&, rocksdb::Slice* result,
                         char* scratch, rocksdb::IODebugContext*) override {
    *result = {scratch, rest_.copy(scratch, bytes)};
    return Skip(bytes);
  }
  rocksdb::IOStatus Skip(std::uint64_t bytes) override {
    rest_.remove_prefix(std::min<std::uint64_t>(bytes, rest_.size()));
    return rocksdb::IOStatus::OK();
  }

 private:
  const Bytes content_;
  BytesView rest_ = content_;
};

}  // namespace

std::unique_ptr<rocksdb::FSSequentialFile> summarize_manifest(const std::string& path) {
  const std::size_t slash = path.rfind('/');
  const std::string name = path.substr(slash + 1);
  const auto files = PosixFiles::open_present(path.substr(0, slash));
  const Result<std::uint64_t> size = files ? (*files)->size(name) : files.error();
  LiveFields live;
  bool is_known = true;
  const auto apply = [&](BytesView record) { is_known = is_known && live.apply(record); };
  const auto torn = size ? visit_records(**files, name, apply) : size.error();
  if (!torn) return nullptr;
  if (is_known && (live.drop_flushed_wals() || *size >= long_manifest_bytes)) {
    return std::make_unique<FileInMemory>(live.to_manifest());
  }
  if (!*torn) return nullptr;
  Result<Bytes> whole_records = (*files)->read(name, 0, **torn);
  return whole_records ? std::make_unique<FileInMemory>(*std::move(whole_records)) : nullptr;
}

}  // namespace raft::storage
