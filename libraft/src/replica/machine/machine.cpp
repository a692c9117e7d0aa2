#include "replica/machine/machine.hpp"

#include <exception>
#include <stdexcept>
#include <utility>

#include <libraft/bytes.hpp>
#include "protocol/encoding.hpp"
#include "protocol/features.hpp"
#include "replica/machine/guarded.hpp"
#include "util/assert.hpp"
#include "util/phrases.hpp"
#include "util/printable.hpp"

namespace raft::replica {
namespace {

const Bytes applied_key = "applied";
const Bytes membership_key = "membership";
/// From version 2 on: the format, then the membership in it. It replaces the record above.
const Bytes versioned_membership_key = "versioned-membership";

constexpr std::size_t shown_bytes_max = 100;

MembershipPtr no_membership() { return std::make_shared<const Membership>(); }

MetaRecord applied_record(const SnapshotMeta& applied) {
  Bytes value;
  util::Writer out(value);
  out.u64(applied.last.index.value);
  out.u64(applied.last.term.value);
  out.u64(static_cast<std::uint64_t>(applied.time.since_founding.count()));
  return {applied_key, std::move(value)};
}

MetaRecord membership_record(const SnapshotMeta& applied) {
  Bytes value;
  const std::uint32_t format = encode_oldest(applied.membership, value);
  if (format == 1) return {membership_key, std::move(value)};
  return {versioned_membership_key, static_cast<char>(format) + value};
}

std::string shown_command(BytesView command) {
  return "command \"" + util::printable(command, shown_bytes_max) + "\"";
}

/// A NewerFormat from apply(). Unlike a snapshot, a command may be one that no release knows.
struct UnknownCommand final : NewerFormat {
  using NewerFormat::NewerFormat;
};

Error unknown_to_machine(const NewerFormat& what, const char* advice) {
  return {Errc::newer_format, std::string("the state machine does not know ") + what.what() +
                                  "; the data is intact. " + advice};
}

template <class Call>
auto guarded_machine(Call call) -> decltype(call()) {
  return guarded(Errc::machine_failed, phrase::state_machine, [&]() -> decltype(call()) {
    try {
      return call();
    } catch (const UnknownCommand& what) {
      return unknown_to_machine(
          what,
          "If a newer release has this command, start that release. If none has, it was proposed "
          "by mistake: let apply() reply to this command, let known_commands() refuse it, and "
          "restart all nodes");
    } catch (const NewerFormat& what) {
      return unknown_to_machine(what, "A newer version wrote it: start the newer release");
    }
  });
}

/// Adds `place()` to what the machine throws in `call()`. That stops every replica, again after
/// each restart, so the user must learn which entry it is.
template <class Call, class Place>
auto with_place(Call call, Place place) -> decltype(call()) {
  const auto placed = [&](const std::string& what) { return what + " (" + place() + ")"; };
  try {
    return call();
  } catch (const NewerFormat& unknown) {
    throw NewerFormat(placed(unknown.what()));
  } catch (const std::exception& error) {
    throw std::runtime_error(placed(error.what()));
  } catch (...) {
    throw std::runtime_error(placed("no std::exception"));
  }
}

}  // namespace

Machine::Machine(StateMachine& machine)
    : machine_(machine), durable_(machine.as_durable_machine()), sessions_(durable_ != nullptr) {
  applied_.membership.membership = no_membership();
}

Result<void> Machine::check_unused(const StateMachine& machine) {
  if (!machine.is_used_) return {};
  return Error{Errc::invalid_argument,
               "this state machine has run before, and would apply commands twice: give each start "
               "a new object"};
}

Result<std::uint32_t> Machine::version_of(BytesView command) const {
  return guarded(Errc::invalid_argument, "the state machine's check of the command",
                 [&]() -> Result<std::uint32_t> {
                   if (const auto version = known_.version_of(command)) return *version;
                   return Error{Errc::invalid_argument,
                                "the state machine does not know the " + shown_command(command)};
                 });
}

Result<Index> Machine::durable_index() const {
  if (!durable_) return Index{};
  return guarded_machine([&]() -> Result<Index> { return durable_->durable_index(); });
}

Result<void> Machine::request_durable(Index upto) {
  return guarded_machine([&]() -> Result<void> {
    if (durable_) durable_->request_durable(upto);
    return {};
  });
}

std::optional<Error> Machine::damage() const {
  if (!durable_) return std::nullopt;
  const auto found = guarded_machine([&]() -> Result<void> {
    const std::optional<Error> damage = durable_->damage();
    return damage ? Result<void>(*damage) : Result<void>();
  });
  return found ? std::nullopt : std::optional(found.error());
}

Result<void> Machine::load() {
  return guarded_machine([&]() -> Result<void> {
    known_ = machine_.known_commands();
    if (!durable_) return {};
    const auto records = durable_->load_meta();
    if (!records) return records.error();
    for (const MetaRecord& record : *records) {
      if (!load_record(record)) return Error{Errc::corrupt, "meta record " + record.key};
    }
    oldest_session_ = sessions_.longest_silence(applied_.time);
    follow_version();
    return {};
  });
}

Result<std::vector<Outcome>> Machine::apply(std::span<const EntryPtr> entries) {
  return guarded_machine([&]() -> Result<std::vector<Outcome>> {
    outcomes_.reserve(outcomes_.size() + entries.size());
    if (entries.size() > 1) expect(entries);
    for (const EntryPtr& entry : entries) {
      RAFT_ASSERT(entry->index == applied_.last.index.next());
      if (entry->term != applied_.last.term) {
        sessions_.pause(entry->time.since_founding - applied_.time.since_founding);
      }
      Outcome outcome{entry->id(), Bytes{}};
      if (const Command* command = entry->command()) {
        outcome.reply = execute(*entry, *command);
      } else if (const MembershipPtr* membership = entry->membership()) {
        if (!has(version(), Feature::log_reading) &&
            has((*membership)->version, Feature::log_reading)) {
          skipped_.begin_after(entry->index.prev(), records_);
        }
        applied_.membership = {entry->index, *membership};
        membership_changed_ = true;
        follow_version();
      } else if (std::holds_alternative<Noop>(entry->body) && ask_for_deadline()) {
        tell_time(*entry);
      }
      applied_.last = entry->id();
      applied_.time = entry->time;
      outcomes_.push_back(std::move(outcome));
    }
    oldest_session_.store(sessions_.longest_silence(applied_.time), std::memory_order_relaxed);
    publish_deadline();
    return write_out();
  });
}

std::optional<LogTime> Machine::ask_for_deadline() {
  if (!has(version(), Feature::deadlines)) return std::nullopt;
  const std::optional<Deadline> deadline = machine_.next_deadline();
  if (deadline) deadline_version_.store(deadline->machine_version, std::memory_order_relaxed);
  if (!deadline || deadline->machine_version > version().machine) return std::nullopt;
  return deadline->time;
}

void Machine::publish_deadline() {
  deadline_.store(ask_for_deadline().value_or(no_deadline), std::memory_order_relaxed);
}

void Machine::tell_time(const Entry& entry) {
  machine_.is_used_ = true;
  with_place(
      [&] {
        machine_.on_time({entry.index, entry.term, entry.time, {}, version()});
      },
      [&] { return "on_time() at " + to_string(entry.id()); });
}

void Machine::follow_version() {
  if (has(version(), Feature::more_sessions)) sessions_.raise();
  if (has(version(), Feature::newcomers_apart)) sessions_.count_newcomers_apart();
  if (has(version(), Feature::lasting_sessions)) sessions_.make_lasting();
}

void Machine::expect(std::span<const EntryPtr> entries) {
  std::vector<BytesView> commands;
  commands.reserve(entries.size());
  for (const EntryPtr& entry : entries) {
    if (const Command* command = entry->command()) commands.push_back(command->bytes);
  }
  machine_.expect(commands);
}

Result<std::vector<Outcome>> Machine::commit() {
  return guarded_machine([&] { return write_out(); });
}

Result<Bytes> Machine::execute(const Entry& entry, const Command& command) {
  if (command.client.empty()) return apply_one(entry, command);
  const AppliedEntry applied{entry.index, entry.term, entry.time, command.bytes, version()};
  Sessions::Verdict verdict = sessions_.judge(command, entry.time);
  if (verdict == Sessions::Verdict::repeated &&
      machine_.applies_again(applied, sessions_.reply(command))) {
    verdict = Sessions::Verdict::fresh;
  }
  if (verdict != Sessions::Verdict::fresh && has(version(), Feature::log_reading)) {
    skipped_.add(entry.index, records_);
  }
  switch (verdict) {
    case Sessions::Verdict::expired:
      return Errc::session_expired;
    case Sessions::Verdict::no_room:
      return no_room_for_session();
    case Sessions::Verdict::repeated:
      return sessions_.reply(command);
    case Sessions::Verdict::repeated_without_reply:
      return Error{Errc::unknown_outcome, "it was executed, but its reply was too large to keep"};
    case Sessions::Verdict::fresh:
      break;
  }
  Bytes reply = apply_one(entry, command);
  sessions_.remember(command, entry.time, machine_.reply_to_remember(applied, reply));
  return reply;
}

Bytes Machine::apply_one(const Entry& entry, const Command& command) {
  const AppliedEntry applied{entry.index, entry.term, entry.time, command.bytes, version()};
  const auto place = [&] { return shown_command(command.bytes) + " at " + to_string(entry.id()); };
  machine_.is_used_ = true;
  try {
    return with_place([&] { return machine_.apply(applied); }, place);
  } catch (const NewerFormat& unknown) {
    throw UnknownCommand(unknown.what());
  }
}

Result<std::vector<Outcome>> Machine::write_out() {
  if (durable_) {
    records_.push_back(applied_record(applied_));
    if (std::exchange(membership_changed_, false)) {
      if (has(version(), Feature::versioned_records))
        records_.push_back({membership_key, std::nullopt});
      records_.push_back(membership_record(applied_));
    }
    sessions_.take_changes(records_);
    const Result<void> committed = durable_->commit(applied_.last.index, records_);
    if (!committed) return committed.error();
  }
  records_.clear();
  return std::exchange(outcomes_, {});
}

Result<Bytes> Capture::read(std::size_t max) {
  return guarded_machine([&] { return reader->read(max); });
}

Result<Capture> Machine::capture() { return capture(&StateMachine::capture); }

Result<Capture> Machine::capture_for_digest() { return capture(&StateMachine::capture_for_digest); }

Result<Capture> Machine::capture(std::unique_ptr<SnapshotReader> (StateMachine::*freeze)()) {
  if (!outcomes_.empty()) {
    return Error{Errc::storage_full, "the state machine has no space for what was applied last"};
  }
  auto reader = guarded_machine([&]() -> Result<std::unique_ptr<SnapshotReader>> {
    auto frozen = (machine_.*freeze)();
    if (!frozen) return Error{Errc::machine_failed, "the state machine captured nothing"};
    return frozen;
  });
  if (!reader) return reader.error();
  std::vector<MetaRecord> records;
  sessions_.save(records);
  skipped_.save(records);
  Capture capture{applied_, {}, *std::move(reader)};
  util::Writer out(capture.records);
  out.u32(static_cast<std::uint32_t>(records.size()));
  for (const MetaRecord& record : records) {
    out.bytes(record.key);
    out.bytes(*record.value);
  }
  return capture;
}

Result<void> Machine::quarantine() {
  if (!durable_) return {};
  return guarded_machine([&] { return durable_->quarantine_state(); });
}

Result<void> Machine::restore(const SnapshotMeta& meta, BytesView head, SnapshotReader& reader) {
  std::vector<MetaRecord> records;
  util::Reader in(head);
  for (std::size_t left = in.count(8); left > 0; --left) {
    Bytes key(in.bytes());
    records.push_back({std::move(key), Bytes(in.bytes())});
  }
  if (!in.done()) return Error{Errc::corrupt, "head of snapshot at " + to_string(meta.last)};
  Sessions sessions(durable_ != nullptr);
  SkippedCommands skipped;
  for (const MetaRecord& record : records) {
    if (!skipped.load(record) && !sessions.load(record))
      return Error{Errc::corrupt, "snapshot record " + record.key};
  }
  const auto restore = [&]() -> Result<void> {
    if (!durable_) return machine_.restore(reader);
    records.clear();
    sessions.change_all();
    sessions.take_changes(records);
    skipped.save(records);
    records.push_back(applied_record(meta));
    records.push_back(membership_record(meta));
    return durable_->restore(reader, meta.last.index, records);
  };
  const Result<void> restored = guarded_machine([&] {
    Result<void> result = restore();
    if (result) machine_.on_restored(meta.last.index);
    return result;
  });
  if (!restored) {
    const Error& error = restored.error();
    const std::string why = error.detail.empty() ? message(error.code) : error.detail;
    return Error{error.code, why + " (snapshot at " + to_string(meta.last) + ")", error.cause};
  }
  machine_.is_used_ = true;
  // Only after success: if the disk is full, a durable machine keeps its old state.
  sessions_ = std::move(sessions);
  applied_ = meta;
  skipped_ = std::move(skipped);
  oldest_session_ = sessions_.longest_silence(applied_.time);
  follow_version();
  membership_changed_ = false;
  records_.clear();
  outcomes_.clear();
  // A leader that heals may get a snapshot of its whole log, after which it applies nothing.
  return guarded_machine([&]() -> Result<void> {
    publish_deadline();
    return {};
  });
}

bool Machine::load_record(const MetaRecord& record) {
  if (!record.value) return false;
  util::Reader in(*record.value);
  if (record.key == applied_key) {
    applied_.last.index.value = in.u64();
    applied_.last.term.value = in.u64();
    applied_.time.since_founding = Duration(static_cast<std::int64_t>(in.u64()));
    return in.done();
  }
  if (record.key == membership_key || record.key == versioned_membership_key) {
    const std::uint32_t format = record.key == membership_key ? 1 : in.u8();
    auto membership = decode<LoggedMembership>(in.take(in.remaining()), format);
    if (membership) applied_.membership = *std::move(membership);
    return membership.has_value();
  }
  return skipped_.load(record) || sessions_.load(record);
}

}  // namespace raft::replica
