#include "sim/machine/faulty_machine.hpp"

#include <algorithm>
#include <array>
#include <stdexcept>
#include <string>
#include <utility>

#include "sim/machine/register_machine.hpp"
#include "sim/world/world.hpp"

namespace raft::sim {
namespace {

std::string name_of_call(MachineCall call) {
  constexpr std::array<const char*, static_cast<std::size_t>(MachineCall::count_)> names = {
      "apply",   "commit",    "capture",         "reading a capture",
      "restore", "load_meta", "request_durable", "quarantine_state"};
  return names.at(static_cast<std::size_t>(call));
}

/// Returns what a machine has not understood if this call fails.
Handed handed_to(std::string_view call) {
  if (call == "load_meta()") return Handed::store;
  return call == "restore()" || call == "on_restored()" ? Handed::snapshot : Handed::command;
}

/// Returns the first bytes of a snapshot, and then fails with an error or an exception.
class BreakingReader final : public SnapshotReader {
 public:
  BreakingReader(std::unique_ptr<SnapshotReader> reader, bool throws)
      : reader_(std::move(reader)), throws_(throws) {}

  Result<Bytes> read(std::size_t max) override {
    if (const auto reader = std::move(reader_)) {
      Result<Bytes> first = reader->read(max);
      if (!first || !first->empty()) return first;
    }
    if (throws_) throw std::runtime_error("a simulated exception");
    return Error{Errc::storage_failed, "a simulated error"};
  }

 private:
  std::unique_ptr<SnapshotReader> reader_;
  const bool throws_;
};

}  // namespace

// --- calls common to all machines ---

template <class Base>
class FaultyMachine::Port : public Base {
 public:
  Port(Base& inner, FaultyMachine& owner) : inner_(inner), owner_(owner) {}

  KnownCommands known_commands() const override { return inner_.known_commands(); }
  void expect(std::span<const BytesView> commands) override {
    named("expect()", [&] { inner_.expect(commands); });
  }
  Bytes apply(const AppliedEntry& entry) override {
    advance("apply", entry);
    return named("apply()", [&] { return inner_.apply(entry); });
  }
  std::optional<Deadline> next_deadline() const override {
    owner_.allow("next_deadline", {State::whole, State::staged});
    return named("next_deadline()", [&] { return inner_.next_deadline(); });
  }
  void on_time(const AppliedEntry& entry) override {
    advance("on_time", entry);
    named("on_time()", [&] { inner_.on_time(entry); });
  }
  std::unique_ptr<SnapshotReader> capture() override {
    owner_.begin("capture", {State::whole});
    owner_.throw_if_due(MachineCall::capture);
    return owner_.captured(named("capture()", [&] { return inner_.capture(); }));
  }
  std::unique_ptr<SnapshotReader> capture_for_digest() override {
    owner_.begin("capture_for_digest", {State::whole});
    owner_.throw_if_due(MachineCall::capture);
    return owner_.captured(
        named("capture_for_digest()", [&] { return inner_.capture_for_digest(); }));
  }
  Bytes reply_to_remember(const AppliedEntry& entry, BytesView reply) const override {
    owner_.require(entry.index == owner_.reached_, "remembers the reply of another entry");
    return named("reply_to_remember()", [&] { return inner_.reply_to_remember(entry, reply); });
  }
  bool applies_again(const AppliedEntry& entry, BytesView remembered) const override {
    return named("applies_again()", [&] { return inner_.applies_again(entry, remembered); });
  }
  void on_restored(Index last) override {
    owner_.begin("on_restored", {State::restored});
    owner_.require(std::exchange(owner_.reached_, last) <= last,
                   "restores a snapshot that is older than the state");
    owner_.state_ = State::whole;
    named("on_restored()", [&] { inner_.on_restored(last); });
  }
  bool may_block() const override { return inner_.may_block(); }

 protected:
  /// Checks the entry of apply() or on_time(), and injects the faults that both calls share.
  void advance(const char* call, const AppliedEntry& entry) {
    owner_.begin(call, {State::whole, State::staged});
    owner_.require(std::exchange(owner_.reached_, entry.index) < entry.index,
                   "applies an entry that the state covers");
    owner_.require(std::exchange(owner_.time_, entry.time) <= entry.time, "lets the time fall");
    owner_.throw_if_due(MachineCall::apply);
    const MachineCosts& costs = owner_.node_.machine_faults.costs;
    if (entry.index.value % costs.of_every == 0) owner_.spent_ += costs.command;
  }
  /// Makes the call, and notes its name for the report if it throws.
  template <class Call>
  auto named(const char* name, Call call) const {
    try {
      return call();
    } catch (const UndeclaredCommand&) {
      throw;
    } catch (const NewerFormat& error) {
      failed(name, {Errc::newer_format, error.what()});
      throw;
    } catch (const std::exception& error) {
      owner_.world_.transcript(owner_.group_).throwing_calls[error.what()] = name;
      failed(name, {Errc::machine_failed, error.what()});
      throw;
    }
  }
  /// The same for a call that can also return an error.
  template <class Call>
  auto fallible(const char* name, Call call) const {
    auto result = named(name, call);
    if (!result) failed(name, result.error());
    return result;
  }
  void failed(std::string_view name, Error why) const {
    World& world = owner_.world_;
    const auto& commands = world.transcript(owner_.group_).commands;
    if (const auto last = commands.find(owner_.reached_);
        name == "apply()" && last != commands.end()) {
      why.detail += " (command " + one_line(described(world.subject(), last->second.bytes)) + ")";
    }
    world.judge_earlier_machine(owner_.node_, owner_.group_, handed_to(name), why);
  }

  /// `after_refusal` is the machine's state if the restore fails for lack of disk space.
  template <class Restore>
  Result<void> restore_by(State after_refusal, Restore restore) {
    owner_.begin("restore", {State::whole, State::staged, State::torn, State::quarantined});
    if (Result<void> refused = owner_.refusal(MachineCall::restore); !refused) {
      if (refused.code() == Errc::storage_full) owner_.state_ = after_refusal;
      return refused;
    }
    ++owner_.restores_;
    Result<void> restored = fallible("restore()", restore);
    owner_.state_ = restored ? State::restored : after_refusal;
    if (restored) owner_.unwritten_.clear();
    return restored;
  }

  Base& inner_;
  FaultyMachine& owner_;
};

class FaultyMachine::VolatilePort final : public Port<StateMachine> {
 public:
  using Port::Port;

  Result<void> restore(SnapshotReader& snapshot) override {
    return restore_by(State::torn, [&] { return inner_.restore(snapshot); });
  }
};

// --- durable machines ---

class FaultyMachine::DurablePort final : public Port<DurableStateMachine> {
 public:
  using Port::Port;

  Result<void> commit(Index applied, std::span<const MetaRecord> meta) override {
    owner_.begin("commit", {State::whole, State::staged});
    owner_.require(std::exchange(owner_.reached_, applied) <= applied,
                   "commits less than the state covers");
    if (!owner_.unwritten_.empty()) {
      for (const MetaRecord& record : meta) owner_.unwritten_.erase(record.key);
      owner_.require(owner_.unwritten_.empty(), "repeats a commit without all of its records");
    }
    Result<void> result = owner_.refusal(MachineCall::commit);
    if (result) result = fallible("commit()", [&] { return inner_.commit(applied, meta); });
    if (result) {
      owner_.state_ = State::whole;
    } else if (result.code() == Errc::storage_full) {
      owner_.state_ = State::staged;
      for (const MetaRecord& record : meta) owner_.unwritten_.insert(record.key);
    }
    return result;
  }
  Result<void> restore(SnapshotReader& snapshot, Index applied,
                       std::span<const MetaRecord> meta) override {
    Result<void> restored =
        restore_by(owner_.state_, [&] { return inner_.restore(snapshot, applied, meta); });
    Damage& damage = owner_.node_.damage[owner_.group_];
    if (restored && damage.is_healing) damage.has_peers_store = true;
    return restored;
  }
  Result<void> quarantine_state() override {
    owner_.begin("quarantine_state", {State::whole, State::staged, State::quarantined});
    owner_.require(owner_.world_.profile().group.integrity.heal, "quarantines without healing");
    const Damage& damage = owner_.node_.damage[owner_.group_];
    if (damage.has_peers_store && !damage.is_unreadable) {
      owner_.world_.violated(
          owner_.group_, "H9",
          node_name(owner_.node_.id) + " keeps a peer's state in place of its own");
    }
    if (Result<void> refused = owner_.refusal(MachineCall::quarantine); !refused) return refused;
    owner_.state_ = State::quarantined;
    owner_.reached_ = {};
    owner_.time_ = {};
    return owner_.world_.profile().quarantines ? inner_.quarantine_state() : Result<void>();
  }
  Result<std::vector<MetaRecord>> load_meta() override {
    if (const auto failed = owner_.error_if_due(MachineCall::load_meta); !failed) {
      return failed.error();
    }
    return fallible("load_meta()", [&] { return inner_.load_meta(); });
  }
  void request_durable(Index upto) override {
    owner_.throw_if_due(MachineCall::request_durable);
    named("request_durable()", [&] { inner_.request_durable(upto); });
  }
  Index durable_index() const override { return inner_.durable_index(); }
  std::optional<Error> damage() const override { return inner_.damage(); }
  bool has_prior_state() const override { return inner_.has_prior_state(); }
};

FaultyMachine::FaultyMachine(StateMachine& inner, World& world, Node& node, GroupId group)
    : world_(world), node_(node), group_(group) {
  if (auto* const durable = inner.as_durable_machine()) {
    port_ = std::make_unique<DurablePort>(*durable, *this);
  } else {
    port_ = std::make_unique<VolatilePort>(inner, *this);
  }
}

// --- checks of libraft's calls ---

// Checks that a read is legal now, and accounts for its simulated time. State::failed is allowed,
// because a read that was queued before the replica failed may still run. The read's caller then
// receives the error that stopped the replica.
void FaultyMachine::is_read() {
  begin("a read function", {State::whole, State::staged, State::failed});
  spent_ += node_.machine_faults.costs.read;
}

void FaultyMachine::begin(const char* call, std::initializer_list<State> allowed) {
  ++calls_;
  allow(call, allowed);
}

void FaultyMachine::allow(const char* call, std::initializer_list<State> allowed) {
  constexpr std::array situations = {"without a reason",
                                     "while a commit waits for space",
                                     "after a restore has failed halfway",
                                     "after quarantine_state",
                                     "before on_restored",
                                     "after the machine has failed"};
  if (std::ranges::find(allowed, state_) != allowed.end()) return;
  require(false,
          std::string("calls ") + call + " " + situations.at(static_cast<std::size_t>(state_)));
}

void FaultyMachine::require(bool is_so, std::string_view what) {
  if (!is_so) world_.violated(group_, "contract", node_name(node_.id) + " " + std::string(what));
}

// --- faults ---

bool FaultyMachine::is_due(MachineCall call) {
  MachineFaults& faults = node_.machine_faults;
  if (faults.failing != call) return false;
  faults.failing.reset();
  faults.has_failed = true;
  if (call != MachineCall::capture_read) state_ = State::failed;
  world_.effects().hit(Fault::machine_error);
  world_.happened(node_.id, name_of_call(call) + " fails");
  return true;
}

void FaultyMachine::throw_if_due(MachineCall call) {
  if (is_due(call)) throw std::runtime_error("a simulated exception");
}

Result<void> FaultyMachine::error_if_due(MachineCall call) {
  if (node_.machine_faults.throws) throw_if_due(call);
  if (is_due(call)) return Error{Errc::storage_failed, "a simulated error"};
  return {};
}

/// Returns the error to inject into a call that writes, if any. This is either a scheduled failure,
/// or storage_full if the node's disk is full or the store's own quota is used up.
Result<void> FaultyMachine::refusal(MachineCall call) {
  if (Result<void> failed = error_if_due(call); !failed) return failed;
  // Never inject storage_full into commit() of a user-supplied durable state machine. That error
  // means that the store has kept its staged changes for a retry, which many stores do not support.
  if (call == MachineCall::commit && world_.subject().durable_machine) {
    is_blocked_ = false;
    return {};
  }
  const bool is_disk_full =
      world_.profile().has(Fault::machine_full) && node_.disk->faults().free_bytes() == 0;
  is_blocked_ = is_disk_full || world_.now() < node_.machine_faults.full_until;
  if (!is_blocked_) return {};
  world_.effects().hit(Fault::machine_full);
  world_.trace().event(node_.id, "finds no space", {}, [&] { return "in " + name_of_call(call); });
  world_.effects().reach(name_of_call(call) + " without space");
  return Error{Errc::storage_full, "the simulated store is full", full_store};
}

std::unique_ptr<SnapshotReader> FaultyMachine::captured(std::unique_ptr<SnapshotReader> reader) {
  spent_ += node_.machine_faults.costs.capture;
  if (!is_due(MachineCall::capture_read)) return reader;
  return std::make_unique<BreakingReader>(std::move(reader), node_.machine_faults.throws);
}

}  // namespace raft::sim
