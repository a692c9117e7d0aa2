#include "sim/machine/register_machine.hpp"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include <libraft/bytes.hpp>

namespace raft::sim {
namespace {

constexpr std::uint64_t keys = 5;
const Bytes alarm_key = "alarm";
const Bytes told_key = "told";  ///< The time of the last on_time().
/// An alarm may be so far away that an idle group falls asleep before it.
constexpr std::uint64_t alarm_millis_max = 3000;

/// The first byte of a command. All kinds set a value, but version 1 knows only the first.
enum class CommandKind : std::uint8_t {
  of_version_1,
  of_version_2,  ///< Also sets the alarm.
  undeclared,    ///< Of version 2, but both releases declare it as of version 1.
};

CommandKind kind_of_command(BytesView command) {
  return static_cast<CommandKind>(util::Reader(command).u8());
}

CommandKind draw_kind(const Draw& draw) {
  const std::uint64_t permille = draw(0, 1000);
  if (permille < 2) return CommandKind::undeclared;
  return permille < 100 ? CommandKind::of_version_2 : CommandKind::of_version_1;
}

Bytes encode(CommandKind kind, const Registers::Set& set) {
  Bytes bytes;
  util::Writer out(bytes);
  out.u8(static_cast<std::uint8_t>(kind));
  out.bytes(set.key);
  out.bytes(set.value);
  return bytes;
}

std::optional<Registers::Set> decode(BytesView bytes) {
  util::Reader in(bytes);
  in.u8();
  Registers::Set set;
  set.key = Bytes(in.bytes());
  set.value = Bytes(in.bytes());
  if (!in.done()) return std::nullopt;
  return set;
}

template <std::uint32_t release>
std::optional<std::uint32_t> version_in_release(BytesView command) {
  const std::uint32_t needed = kind_of_command(command) == CommandKind::of_version_2 ? 2 : 1;
  return needed <= release ? std::optional(needed) : std::nullopt;
}

Bytes key_of(std::uint64_t number) { return "k" + std::to_string(number); }

}  // namespace

Bytes RegisterMachine::apply(const AppliedEntry& entry) {
  if (version_ < 2) {
    const CommandKind kind = kind_of_command(entry.command);
    if (kind == CommandKind::undeclared) throw UndeclaredCommand("this kind of command");
    if (kind != CommandKind::of_version_1) throw NewerFormat("this kind of command");
  }
  std::optional<Registers::Set> set = decode(entry.command);
  if (!set) return "not a command";
  if (kind_of_command(entry.command) == CommandKind::of_version_2) set_alarm(entry);
  return std::exchange(values_[set->key], std::move(set->value));
}

KnownCommands RegisterMachine::known_commands() const {
  return version_ < 2 ? version_in_release<1> : version_in_release<2>;
}

/// The earlier of two alarms counts.
void RegisterMachine::set_alarm(const AppliedEntry& entry) {
  const std::chrono::milliseconds delay(entry.index.value * 7919 % alarm_millis_max);
  Duration::rep due = (entry.time.since_founding + delay).count();
  if (const auto earlier = value_of(alarm_key)) {
    due = std::min<Duration::rep>(due, std::stoll(*earlier));
  }
  values_[alarm_key] = std::to_string(due);
}

std::optional<Deadline> RegisterMachine::next_deadline() const {
  if (version_ < 2 || values_.empty()) return std::nullopt;
  // A state of version 1 has a deadline too, which must wait for the version to rise.
  if (!values_.contains(told_key)) return Deadline(LogTime{}, 2);
  const std::optional<Bytes> alarm = value_of(alarm_key);
  if (!alarm) return std::nullopt;
  return Deadline(LogTime{Duration(std::stoll(*alarm))}, 2);
}

void RegisterMachine::on_time(const AppliedEntry& entry) {
  const bool is_due = next_deadline().value().time <= entry.time;
  const bool is_first = !values_.contains(told_key);
  values_[told_key] = std::to_string(entry.time.since_founding.count());
  // Some alarms stay, so that their deadline does not advance.
  if (is_due && !is_first && entry.index.value % 4 != 0) values_.erase(alarm_key);
}

std::unique_ptr<SnapshotReader> RegisterMachine::capture() {
  Bytes bytes;
  util::Writer out(bytes);
  for (const auto& [key, value] : values_) {
    out.bytes(key);
    out.bytes(value);
  }
  return snapshot_of(std::move(bytes));
}

Result<void> RegisterMachine::restore(SnapshotReader& snapshot) {
  const Result<Bytes> bytes = read_all(snapshot);
  if (!bytes) return bytes.error();
  std::map<Bytes, Bytes> values;
  util::Reader in(*bytes);
  while (in.ok() && !in.done()) {
    Bytes key(in.bytes());
    values[std::move(key)] = Bytes(in.bytes());
  }
  if (!in.ok()) return Error{Errc::corrupt, "the registers cannot be read"};
  values_ = std::move(values);
  return {};
}

std::optional<Bytes> RegisterMachine::value_of(const Bytes& key) const {
  const auto found = values_.find(key);
  if (found == values_.end()) return std::nullopt;
  return found->second;
}

Subject register_subject() {
  Subject subject;
  subject.machine_version = 2;
  subject.machine = [] { return std::make_unique<RegisterMachine>(2); };
  subject.earlier_machine = [] { return std::make_unique<RegisterMachine>(1); };
  subject.command = [](const Draw& draw, std::uint64_t number) {
    Registers::Set set;
    set.key = key_of(draw(0, keys));
    // Some are large, so that every limit in bytes is met.
    const std::uint64_t size = draw(0, 10) == 0 ? draw(100, 3000) : draw(0, 40);
    set.value = std::to_string(number) + Bytes(size, '.');
    return encode(draw_kind(draw), set);
  };
  Registers registers;
  registers.set_by = decode;
  registers.value_of = [](const StateMachine& machine, const Bytes& key) {
    return static_cast<const RegisterMachine&>(machine).value_of(key);
  };
  for (std::uint64_t number = 0; number < keys; ++number) registers.keys.push_back(key_of(number));
  subject.registers = std::move(registers);
  return subject;
}

}  // namespace raft::sim
