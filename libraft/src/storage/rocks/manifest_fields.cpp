#include "storage/rocks/manifest_fields.hpp"

#include <libraft/bytes.hpp>
#include "storage/rocks/rocks_common.hpp"

namespace raft::storage::manifest {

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

bool ends_inside_table(BytesView beginning) {
  while (take_field(beginning)) {
  }
  util::Reader rest(beginning);
  return take_varint(rest) == added_table;
}

}  // namespace raft::storage::manifest
