// command   := format:u8=1..3 ( request begun? )? operation*         (2 from version 5, 3 from 6
// on) request   := 0x80 fingerprint:u64                                  (from version 2 on) begun
// := 0x82 index:u64                                        (from version 4 on) operation := kind:u8
// options? condition ttl:u64 key_length:u16 value_length:u32 key value options   := u8: Pin, plus 4
// for keeps_ttl                         (from format 2 on; there not all 0) condition := 0 | 1
// since:u64 | 2 | 3 since:u64                     (3: once or more in format 3) marks     := (
// expires:u64 key_length:u16 key )*                   (the value of mark_read) replies   :=
// request? reply*                                       (request: if remembered) reply     :=
// outcome:u8 change_index:u64 ( ttl:u64 value_length:u32 value )?     (if it is found)
//            | 0x81 change_index:u64 ttl:u64                         (found, and remembered)
//
// The top bit of a reply's ttl says that the key is pinned.
//
// Numbers are little-endian, and nothing follows. A replica stops at a format or kind that it does
// not know, and answers all other nonsense with `malformed`. So any new meaning, a new condition
// too, needs a new kind or format, and a new machine_version.
#include "kvserver/store/command.hpp"

#include <algorithm>
#include <charconv>
#include <limits>

#include <libraft/bytes.hpp>
#include "kvserver/store/features.hpp"

namespace kv {
namespace {

using raft::util::Reader;
using raft::util::Writer;

constexpr std::uint8_t plain_format = 1;
constexpr std::uint8_t options_format = 2;
constexpr std::uint8_t claims_format = 3;
constexpr std::uint8_t keeps_ttl_option = 4;
constexpr std::uint64_t pinned_reply_bit = std::uint64_t{1} << 63;
constexpr std::uint8_t request_mark = 0x80;
constexpr std::uint8_t found_without_value = 0x81;
constexpr std::uint8_t begun_mark = 0x82;
constexpr std::size_t request_bytes = 1 + 8;
constexpr std::size_t begun_bytes = 1 + 8;

void write_request(Writer& out, Fingerprint fingerprint) {
  if (!fingerprint) return;
  out.u8(request_mark);
  out.u64(*fingerprint);
}

bool begins_with_request(BytesView bytes) {
  return bytes.starts_with(static_cast<char>(request_mark));
}

// Of a command that has a request.
bool has_begun(BytesView command) {
  constexpr std::size_t at = 1 + request_bytes;
  return command.size() > at && command[at] == static_cast<char>(begun_mark);
}

// Of an operation, beside its key and value, at its longest.
constexpr std::size_t overhead_max = 2 + 9 + 8 + 2 + 4;

std::uint8_t options_of(const Operation& operation) {
  return static_cast<std::uint8_t>(static_cast<unsigned>(operation.pin) |
                                   (operation.keeps_ttl ? keeps_ttl_option : 0U));
}

std::uint8_t format_of(const Command& command) {
  const auto is_claimed = [](const Operation& operation) {
    return std::holds_alternative<Claimed>(operation.condition);
  };
  if (std::ranges::any_of(command, is_claimed)) return claims_format;
  return has_options(command) ? options_format : plain_format;
}

// Absent: no version has it yet.
std::optional<std::uint32_t> first_version_of(std::uint8_t format) {
  if (format == plain_format) return 1;
  if (format == options_format) return pins_version;
  if (format == claims_format) return fills_version;
  return std::nullopt;
}

Condition read_condition(Reader& in, std::uint8_t format) {
  switch (in.u8()) {
    case 0:
      return Always{};
    case 1:
      return Unchanged{{in.u64()}};
    case 2:
      return Exists{};
    case 3:
      if (format == claims_format) return Claimed{{in.u64()}};
      [[fallthrough]];
    default:
      in.fail();
      return Always{};
  }
}

// Absent: no version has it yet.
std::optional<std::uint32_t> first_version_of(Kind kind) {
  const std::uint32_t since = traits_of(kind).since;
  return since == 0 ? std::nullopt : std::optional(since);
}

Operation read_operation(Kind kind, std::uint8_t format, Reader& in) {
  Operation operation{kind};
  const std::uint8_t options = format != plain_format ? in.u8() : 0;
  operation.pin = static_cast<Pin>(options % keeps_ttl_option);
  operation.keeps_ttl = (options & keeps_ttl_option) != 0;
  operation.condition = read_condition(in, format);
  const auto ttl = in.u64();
  operation.ttl = raft::Duration(static_cast<std::int64_t>(ttl));
  const auto key_length = in.u16();
  const auto value_length = in.u32();
  operation.key = in.take(key_length);
  operation.value = in.take(value_length);
  const bool takes_key = traits_of(kind).needs_key;
  if (operation.ttl.count() < 0 || key_length > key_bytes_max || (takes_key && key_length == 0)) {
    in.fail();
  }
  if (options != options_of(operation) || (operation.keeps_ttl && ttl != 0)) in.fail();
  if (kind == Kind::mark_read && !decode_marks(operation.value)) in.fail();
  return operation;
}

// The size of the operation with which `rest` begins, or of `rest` if that is shorter. It checks no
// field, since read_operation() would make each batch more than 1 % dearer.
std::size_t operation_bytes(BytesView rest, std::uint8_t format) {
  const std::size_t condition = format >= options_format ? 2 : 1;
  const bool has_since = rest.size() > condition && (rest[condition] & 1) != 0;
  const std::size_t lengths = condition + 1 + (has_since ? 8 : 0) + 8;
  const std::size_t key = lengths + 2 + 4;
  if (rest.size() < key) return rest.size();
  Reader in({rest.data() + lengths, key - lengths});
  const std::size_t value = key + in.u16();
  return std::min(rest.size(), value + in.u32());
}

bool has_key_twice(const Command& command) {
  if (command.size() < 2) return false;
  std::vector<BytesView> keys;
  for (const Operation& operation : command) keys.push_back(operation.key);
  std::sort(keys.begin(), keys.end());
  return std::adjacent_find(keys.begin(), keys.end()) != keys.end();
}

raft::Error unfit_command(const char* detail) { return {raft::Errc::corrupt, detail}; }

raft::Error newer_command(const std::string& part, std::uint8_t number, std::uint32_t version) {
  return {raft::Errc::newer_format, "command " + part + " " + std::to_string(number) +
                                        " in version " + std::to_string(version)};
}

}  // namespace

Bytes encode(const Command& command, Fingerprint fingerprint, std::optional<Index> begun) {
  std::size_t size = 1 + (fingerprint ? request_bytes + begun_bytes : 0);
  for (const Operation& operation : command) {
    const BytesView key = operation.key;
    const BytesView value = operation.value;
    size += overhead_max + key.size() + value.size();
    // A wrapped length would name another key.
    if (key.size() > key_bytes_max || value.size() > std::numeric_limits<std::uint32_t>::max()) {
      return {};
    }
  }
  Bytes bytes;
  bytes.reserve(size);
  Writer out(bytes);
  const std::uint8_t format = format_of(command);
  out.u8(format);
  write_request(out, fingerprint);
  if (fingerprint && begun) {
    out.u8(begun_mark);
    out.u64(begun->value);
  }
  for (const Operation& operation : command) {
    out.u8(static_cast<std::uint8_t>(operation.kind));
    if (format != plain_format) out.u8(options_of(operation));
    out.u8(static_cast<std::uint8_t>(operation.condition.index()));
    if (const auto* unchanged = std::get_if<Unchanged>(&operation.condition)) {
      out.u64(unchanged->since.value);
    } else if (const auto* claimed = std::get_if<Claimed>(&operation.condition)) {
      out.u64(claimed->since.value);
    }
    out.u64(static_cast<std::uint64_t>(operation.ttl.count()));
    out.u16(static_cast<std::uint16_t>(operation.key.size()));
    out.u32(static_cast<std::uint32_t>(operation.value.size()));
    bytes.append(operation.key).append(operation.value);
  }
  return bytes;
}

std::size_t count_operations(BytesView bytes) {
  Reader in(bytes);
  const std::uint8_t format = in.u8();
  if (in.ok() && begins_with_request(bytes.substr(1))) {
    in.take(request_bytes + (has_begun(bytes) ? begun_bytes : 0));
  }
  std::size_t count = 0;
  for (BytesView rest = in.take(in.remaining()); !rest.empty();) {
    // libraft would take a long list of marks for a large value.
    if (rest.front() != static_cast<char>(Kind::mark_read)) ++count;
    rest.remove_prefix(operation_bytes(rest, format));
  }
  return count;
}

raft::Result<Command> decode_command(BytesView bytes, std::uint32_t version) {
  Reader in(bytes);
  const std::uint8_t format = in.u8();
  const bool is_known = first_version_of(format).value_or(version + 1) <= version;
  if (in.ok() && !is_known) return newer_command("format", format, version);
  if (in.ok() && has(version, Feature::fingerprints) && begins_with_request(bytes.substr(1))) {
    in.take(request_bytes);
    if (has(version, Feature::new_attempts) && has_begun(bytes)) in.take(begun_bytes);
  }
  Command command;
  while (in.ok() && !in.done()) {
    if (command.size() == operations_max)
      return unfit_command("a command with too many operations");
    const std::uint8_t kind = in.u8();
    const auto since = first_version_of(Kind{kind});
    if (!since || *since > version) return newer_command("kind", kind, version);
    command.push_back(read_operation(Kind{kind}, format, in));
  }
  if (!in.ok() || format != format_of(command)) return unfit_command("a malformed command");
  if (has_key_twice(command)) return unfit_command("a command that names a key twice");
  return command;
}

std::optional<std::uint32_t> version_of(BytesView bytes) {
  Reader in(bytes);
  const std::uint8_t format = in.u8();
  if (in.ok() && !first_version_of(format)) return std::nullopt;
  std::uint32_t version = first_version_of(format).value_or(1);
  const auto needs = [&version](auto first) {
    version = std::max(version, static_cast<std::uint32_t>(first));
  };
  if (in.ok() && begins_with_request(bytes.substr(1))) {
    in.take(request_bytes + (has_begun(bytes) ? begun_bytes : 0));
    needs(has_begun(bytes) ? Feature::new_attempts : Feature::fingerprints);
  }
  for (BytesView rest = in.take(in.remaining()); !rest.empty();) {
    const auto since = first_version_of(static_cast<Kind>(rest.front()));
    if (!since) return std::nullopt;
    needs(*since);
    rest.remove_prefix(operation_bytes(rest, format));
  }
  return version;
}

bool has_options(const Command& command) { return std::ranges::any_of(command, options_of); }

void append_mark(const Mark& mark, Bytes& value) {
  Writer out(value);
  out.u64(static_cast<std::uint64_t>(mark.expires.since_founding.count()));
  out.u16(static_cast<std::uint16_t>(mark.key.size()));
  value.append(mark.key);
}

std::optional<std::vector<Mark>> decode_marks(BytesView value) {
  Reader in(value);
  std::vector<Mark> marks;
  while (!in.done()) {
    const raft::Duration expires(static_cast<std::int64_t>(in.u64()));
    const BytesView key = in.take(in.u16());
    if (!in.ok() || key.size() > key_bytes_max || marks.size() == marks_max) return std::nullopt;
    marks.push_back({key, {expires}});
  }
  return marks;
}

Bytes encode(const Replies& replies) {
  Bytes bytes;
  Writer out(bytes);
  for (const Reply& reply : replies) {
    out.u8(reply.lacks_value ? found_without_value : static_cast<std::uint8_t>(reply.outcome));
    out.u64(reply.change_index.value);
    if (reply.outcome != Outcome::found) continue;
    out.u64(static_cast<std::uint64_t>(reply.ttl.count()) |
            (reply.is_pinned ? pinned_reply_bit : 0));
    if (!reply.lacks_value) out.bytes(reply.value);
  }
  return bytes;
}

raft::Result<Replies> decode_replies(BytesView bytes) {
  Reader in(bytes);
  if (begins_with_request(bytes)) in.take(request_bytes);
  Replies replies;
  while (in.ok() && !in.done()) {
    Reply reply{Outcome{in.u8()}, {in.u64()}};
    reply.lacks_value = reply.outcome == Outcome{found_without_value};
    if (reply.lacks_value) reply.outcome = Outcome::found;
    if (reply.outcome < Outcome::created || reply.outcome > Outcome::full) in.fail();
    if (reply.outcome == Outcome::found) {
      const std::uint64_t ttl = in.u64();
      reply.ttl = raft::Duration(static_cast<std::int64_t>(ttl & ~pinned_reply_bit));
      reply.is_pinned = (ttl & pinned_reply_bit) != 0;
      if (!reply.lacks_value) reply.value = in.bytes();
    }
    replies.push_back(std::move(reply));
  }
  if (!in.ok()) return unfit_command("a malformed reply");
  return replies;
}

Bytes abridge(BytesView command, BytesView replies) {
  const auto operations = decode_command(command);
  auto kept = decode_replies(replies);
  if (!operations || !kept) return Bytes(replies);
  for (std::size_t at = 0; at < std::min(operations->size(), kept->size()); ++at) {
    const Kind kind = (*operations)[at].kind;
    Reply& reply = (*kept)[at];
    reply.lacks_value = traits_of(kind).reads_value && !reply.value.empty();
  }
  Bytes bytes;
  Writer out(bytes);
  write_request(out, fingerprint_in(command.substr(1)));
  return bytes + encode(*kept);
}

Fingerprint fingerprint_in(BytesView replies) {
  if (!begins_with_request(replies)) return std::nullopt;
  return Reader(replies.substr(1)).u64();
}

std::optional<Index> begun_in(BytesView command) {
  if (!has_begun(command) || !begins_with_request(command.substr(1))) return std::nullopt;
  return Index{Reader(command.substr(1 + request_bytes + 1)).u64()};
}

bool is_new_attempt(BytesView command, BytesView remembered) {
  const std::optional<Index> begun = begun_in(command);
  if (!begun) return false;
  const Fingerprint first = fingerprint_in(remembered);
  if (first && first != fingerprint_in(command.substr(1))) return false;
  const auto replies = decode_replies(remembered);
  return replies && is_refusal(*replies) && replies->back().change_index <= *begun;
}

std::optional<std::int64_t> parse_integer(BytesView text) {
  std::int64_t number = 0;
  const char* end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, number);
  if (text.empty() || error != std::errc{} || stop != end) return std::nullopt;
  return number;
}

}  // namespace kv
