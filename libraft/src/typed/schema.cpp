// command := name 00 version:integer fingerprint:byte[12] fields
// reply   := version:integer value
// record  := "libraft tables 1\nversion " number "\n" (item ": " shape "\n")*
#include <libraft/detail/schema.hpp>

#include <algorithm>
#include <charconv>

#include "typed/codec.hpp"
#include "util/printable.hpp"

namespace raft::detail {
namespace {

using typed::Decoder;
using typed::Form;

constexpr BytesView record_magic = "libraft tables ";
constexpr BytesView record_head = "libraft tables 1\nversion ";

// A fingerprint has one byte for each part of the items, so that a mismatch can name the suspects,
// and then four bytes for all of them.
constexpr std::size_t fingerprint_parts = 8;
constexpr std::size_t fingerprint_size = fingerprint_parts + 4;

/// The shape of each item, such as "table jobs".
using Items = std::map<std::string, std::string>;

Items items_of(const Schema& schema, std::uint32_t version, std::set<std::uint32_t>& seen) {
  Items items;
  const auto add = [&](const char* kind, const auto& item, const Type& from, Form form,
                       const Type& to) {
    if (item.since > version) return;
    seen.insert(item.since);
    std::string& shape = items[kind + std::string(item.name)];
    shape = typed::shape_of(from, form, version, seen);
    shape += " -> " + typed::shape_of(to, Form::value, version, seen);
    if (item.since > 1) shape += " since " + std::to_string(item.since);
  };
  for (const CommandType& command : schema.commands) {
    add("command ", command, *command.type, Form::value, *command.reply);
  }
  for (const TableType& table : schema.tables) {
    add(table.on_timer != nullptr ? "timers " : "table ", table, *table.key, Form::key,
        *table.value);
  }
  return items;
}

Items items_of(const Schema& schema, std::uint32_t version) {
  std::set<std::uint32_t> seen;
  return items_of(schema, version, seen);
}

/// The upper half of FNV-1a with 64 bits.
std::uint32_t hash_of(BytesView bytes) {
  std::uint64_t hash = 0xcbf29ce484222325;
  for (const char byte : bytes) hash = (hash ^ static_cast<unsigned char>(byte)) * 0x100000001b3;
  return static_cast<std::uint32_t>(hash >> 32);
}

std::string line_of(const Items::value_type& item) {
  return item.first + ": " + item.second + '\n';
}
std::size_t part_of(const std::string& name) { return hash_of(name + '\n') % fingerprint_parts; }

Bytes fingerprint_of(const Items& items) {
  std::array<std::string, fingerprint_parts> parts;
  std::string all;
  for (const auto& item : items) {
    parts[part_of(item.first)] += line_of(item);
    all += line_of(item);
  }
  Bytes fingerprint;
  for (const std::string& part : parts) fingerprint += static_cast<char>(hash_of(part));
  for (int shift = 24; shift >= 0; shift -= 8)
    fingerprint += static_cast<char>(hash_of(all) >> shift);
  return fingerprint;
}

Error changed(std::uint32_t version, const std::string& what) {
  return {Errc::conflict,
          "this program changes version " + std::to_string(version) +
              " of its state machine: " + what +
              ". Undo the change, or declare it: a rename with raft::Renamed or stored_as, " +
              "and an addition with raft::Added or since_version, under a new version"};
}

}  // namespace

Schema::Schema(std::uint32_t newest, std::span<const CommandType> all_commands,
               std::span<const TableType> all_tables)
    : version(newest), commands(all_commands), tables(all_tables) {
  std::set<std::string_view> names;
  for (const CommandType& command : commands) typed::claim_name(command.name, names);
  names.clear();
  for (const TableType& table : tables) typed::claim_name(table.name, names);
  std::set<std::uint32_t> versions{1};
  items_of(*this, ~std::uint32_t{0}, versions);
  if (*versions.begin() == 0 || *versions.rbegin() > version) {
    throw Failure({Errc::invalid_argument,
                   "the state has version " + std::to_string(version) +
                       ", so each since_version and raft::Added must lie between 1 and that"});
  }
  for (const std::uint32_t one : versions)
    fingerprints_[one] = fingerprint_of(items_of(*this, one));
}

Bytes Schema::encode(const CommandType& type, const void* command) const {
  // The oldest version that fits, so that a new release can use old commands during an upgrade.
  const std::uint32_t needed = std::max(type.since, typed::version_needed(*type.type, command));
  Bytes bytes;
  bytes.reserve(120);
  bytes.append(type.name).push_back(0);
  typed::Encoder encoder{bytes, Form::value, needed};
  encoder.integer(needed);
  bytes.append(fingerprints_.at(needed));
  encoder.object(*type.type, command);
  return bytes;
}

std::optional<Schema::Head> Schema::head_of(BytesView bytes) const {
  const BytesView name = bytes.substr(0, bytes.find('\0'));
  Decoder decoder{bytes.substr(std::min(name.size() + 1, bytes.size())), Form::value, version};
  if (!decoder.read_version() || decoder.in.size() < fingerprint_size) return std::nullopt;
  const BytesView theirs = decoder.in.substr(0, fingerprint_size);
  const Bytes& ours = std::prev(fingerprints_.upper_bound(decoder.version))->second;
  if (theirs != ours) {
    std::string suspects;
    for (const auto& [item, shape] : items_of(*this, decoder.version)) {
      if (theirs[part_of(item)] != ours[part_of(item)]) suspects += item + ", or in ";
    }
    throw Failure(changed(decoder.version, "the release that made this command differs in " +
                                               suspects + "something that this program lacks"));
  }
  for (const CommandType& command : commands) {
    if (command.name == name && command.since <= decoder.version) {
      return Head{&command, decoder.version, decoder.in.substr(fingerprint_size)};
    }
  }
  return std::nullopt;
}

std::optional<std::uint32_t> Schema::version_of(BytesView bytes) const {
  const std::optional<Head> head = head_of(bytes);
  if (head &&
      Decoder{head->fields, Form::value, head->version}.whole(*head->command->type, nullptr)) {
    return head->version;
  }
  return std::nullopt;
}

bool Schema::decode(const CommandType& type, BytesView bytes, void* command) const try {
  const std::optional<Head> head = head_of(bytes);
  return head && head->command == &type &&
         Decoder{head->fields, Form::value, head->version}.whole(*type.type, command);
} catch (const Failure&) {
  return false;
}

void Schema::decode_reply(const CommandType& type, BytesView bytes, void* reply) const {
  Decoder decoder{bytes, Form::value, version};
  if (decoder.read_version() && decoder.whole(*type.reply, reply)) return;
  // A session answers a reused number with the reply to its first command.
  throw Failure({Errc::invalid_argument, "this is no reply to " + std::string(type.name) +
                                             "; has a session used one number for two commands?"});
}

std::string Schema::command_text(BytesView bytes) const {
  std::string text = util::printable(bytes, 100);
  for (const CommandType& type : commands) {
    type.type->with_new([&](void* command) {
      if (!decode(type, bytes, command)) return;
      text = std::string(type.name) + typed::text_of(*type.type, command);
    });
  }
  return text;
}

std::string Schema::reply_text(BytesView command, BytesView reply) const {
  std::string text = util::printable(reply, 100);
  for (const CommandType& type : commands) {
    if (!decode(type, command, nullptr)) continue;
    type.reply->with_new([&](void* value) {
      Decoder decoder{reply, Form::value, version};
      if (decoder.read_version() && decoder.whole(*type.reply, value)) {
        text = typed::text_of(*type.reply, value);
      }
    });
  }
  return text;
}

std::string Schema::record(std::uint32_t in_force) const {
  std::string text = std::string(record_head) + std::to_string(in_force) + '\n';
  for (const auto& item : items_of(*this, in_force)) text += line_of(item);
  return text;
}

Result<std::uint32_t> Schema::check(BytesView key, BytesView stored) const {
  if (!key.empty() || !stored.starts_with(record_magic)) {
    return Error{Errc::conflict, "the data was not written by a typed state machine"};
  }
  const auto take_line = [&stored] {
    const BytesView line = stored.substr(0, stored.find('\n'));
    stored.remove_prefix(std::min(line.size() + 1, stored.size()));
    return line;
  };
  if (!stored.starts_with(record_head)) {
    return Error{Errc::newer_format, "the tables have a format of a newer release of libraft"};
  }
  stored.remove_prefix(record_head.size());
  const BytesView digits = take_line();
  std::uint32_t number = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), number);
  if (number == 0) return Error{Errc::corrupt, "the stored schema has no version"};
  if (number > version) {
    return Error{Errc::newer_format, "the tables have version " + std::to_string(number) +
                                         ", and this program has " + std::to_string(version)};
  }
  Items ours = items_of(*this, number);
  std::string differences;
  const auto note = [&](const std::string& what) {
    differences += (differences.empty() ? "" : "; ") + util::printable(what, 2000);
  };
  while (!stored.empty()) {
    const std::string line(take_line());
    const std::string name = line.substr(0, line.find(':'));
    const auto own = ours.extract(name);
    const std::string shape = line.substr(std::min(name.size() + 2, line.size()));
    if (!own) note(name + " is gone");
    if (own && own.mapped() != shape) {
      note((name + " was `").append(shape).append("`, and is now `").append(own.mapped()) + '`');
    }
  }
  for (const auto& [name, shape] : ours) note(name + " is new");
  if (!differences.empty()) return changed(number, differences);
  return number;
}

}  // namespace raft::detail
