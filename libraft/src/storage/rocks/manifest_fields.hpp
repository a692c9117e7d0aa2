// Parses the records of a RocksDB manifest. Each is a list of fields, and each field is a tag and a
// value:
//
//   record := ( tag:varint value )*        layout_of() describes the value of each tag
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

#include <libraft/types.hpp>

namespace raft::storage::manifest {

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

struct Field {
  std::uint64_t tag = 0;
  /// A field's value is a sequence of parts (see layout_of()). This holds one number for each of
  /// the first two parts:
  /// - For a numeric part, the number itself, such as a table's level or file number.
  /// - For a string, the varint that starts its content, such as the log number in added_wal.
  std::array<std::uint64_t, 2> numbers{};
  Bytes bytes;  ///< The whole encoded field, including its tag.
};

/// Returns the layout of a tag's value, or "" for an unknown tag. In a layout, 'n' stands for a
/// varint, and 's' for a string with a varint length. A digit N stands for a list of tagged strings
/// that ends with tag N.
std::string_view layout_of(std::uint64_t tag);

/// Removes and returns the first field of `record`. Returns nullopt if it is unknown or incomplete.
std::optional<Field> take_field(BytesView& record);

/// Whether the beginning of a record ends inside an added_table. That field has the table's first
/// and last key, which are the only bytes of a manifest that a user chooses.
bool ends_inside_table(BytesView beginning);

}  // namespace raft::storage::manifest
