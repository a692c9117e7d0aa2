// kvserver's store as a user of the simulator; kv/README.md says what is checked. Bugs that such a
// store might have are planted, to see that they are noticed.
#include <catch2/catch.hpp>
#include <chrono>
#include <list>
#include <set>

#include "tests/simulation/sim/kv/subject.hpp"

namespace kv::simulated {
namespace {

namespace sim = raft::sim;

sim::Options options() {
  sim::Options options;
  options.nodes = 5;
  options.operations = 120;
  return options;
}

/// What the runs amount to, and the most that any replica has counted.
struct Campaign {
  void run(std::uint64_t seed, StoreKind store, const sim::Options& options) {
    // Upgrades begin one version lower, so each raise has its seeds.
    const auto version = machine_version - static_cast<std::uint32_t>(seed % (machine_version - 1));
    sim::Subject observed = subject({store, version});
    observed.check = [this, check = observed.check](const raft::StateMachine& machine) {
      const State state = checked_store_of(machine).store().state();
      expired = std::max(expired, state.expired);
      evicted = std::max(evicted, state.evicted);
      refusals = std::max(refusals, checked_store_of(machine).refusals());
      retries = std::max(retries, checked_store_of(machine).successful_retries());
      wakings = std::max(wakings, checked_store_of(machine).wakings());
      pins = std::max(pins, checked_store_of(machine).pins_seen());
      has_kept_promise = has_kept_promise || state.pins.protected_until != 0;
      proven = std::max(proven, state.order.queued[kv::proven]);
      ghost_records = std::max(ghost_records, state.order.ghost_records);
      ghost_entries = std::max(ghost_entries, state.ghosts.entries);
      joins = std::max(joins, checked_store_of(machine).joins_seen());
      stored_fills = std::max(stored_fills, checked_store_of(machine).fills().stored);
      outdated_fills = std::max(outdated_fills, checked_store_of(machine).fills().outdated);
      if (state.keys != 0) versions.insert(state.version);
      return check(machine);
    };
    const sim::Summary one = sim::run(seed, options, observed);
    for (const auto& violation : one.violations) {
      FAIL_CHECK("seed " << seed << " " << violation.invariant << ": " << violation.what << "\n"
                         << violation.explanation);
    }
    all.add(one);
  }

  sim::Summary all;
  std::uint64_t expired = 0;
  std::uint64_t evicted = 0;
  std::uint64_t refusals = 0;
  std::uint64_t retries = 0;
  std::uint64_t wakings = 0;
  std::uint64_t pins = 0;
  bool has_kept_promise = false;  // The version rose to 5 beside a key in its last minute.
  std::uint64_t proven = 0;
  std::uint64_t ghost_records = 0;
  std::uint64_t ghost_entries = 0;
  std::uint64_t joins = 0;
  std::uint64_t stored_fills = 0;
  std::uint64_t outdated_fills = 0;
  std::set<std::uint32_t> versions;
};

enum class Bug {
  own_clock,       // A key expires by the clock of the node.
  own_limit,       // What is evicted depends on a setting of the node.
  forgotten_tick,  // An entry without a command lets no time pass.
  own_reads,       // The reads of a node decide what it evicts, not those in the log.
  old_rules,       // All nodes keep the rules of version 2, which do not hold the bound.
  no_refusals,     // All nodes keep the rules of version 3, which execute every write.
  false_event,     // All nodes tell watchers of a deletion that has not happened.
  not_woken,       // All nodes learn the time from commands only.
  lost_pin,        // All nodes ignore pin=true.
  no_default_pin,  // All nodes leave a short lock or counter unpinned.
  touch_unpins,    // All nodes write a touched key anew.
  evicted_pin,     // All nodes remove a pinned key when they make room.
  lost_deadline,   // All nodes take ttl=keep for ttl=0.
  lasting_pin,     // All nodes ignore a touch's pin=false.
  no_lock_pin,     // All nodes leave a lock of more than a minute unpinned.
  missed_erasure,  // All nodes skip the deletion of an absent key.
  missed_prefix,   // All nodes ignore the announcement of a prefix's deletion.
  lost_claim,      // All nodes ignore claims.
};

void tamper_with_fills(Bug bug, const Store& store, Operation& operation) {
  const bool is_skipped = (bug == Bug::missed_erasure && operation.kind == Kind::erase &&
                           !store.get(operation.key).value()) ||
                          (bug == Bug::missed_prefix && operation.kind == Kind::cancel_fills) ||
                          (bug == Bug::lost_claim && operation.kind == Kind::claim_fill);
  if (is_skipped) operation.kind = Kind::get;
}

// The bugs of pins and fills, in which all replicas agree. `command` is a view of `bytes`.
void tamper_with_pins(Bug bug, const Store& store, Command command, Bytes& bytes) {
  std::list<Bytes> texts;
  for (Operation& operation : command) {
    if (bug == Bug::lost_pin && operation.pin == Pin::yes) operation.pin = Pin::no;
    if (bug == Bug::no_default_pin && operation.pin == Pin::by_default) operation.pin = Pin::no;
    if (bug == Bug::lost_deadline) operation.keeps_ttl = false;
    if (bug == Bug::lasting_pin && operation.kind == Kind::touch && operation.pin == Pin::no) {
      operation.pin = operation.ttl > short_ttl ? Pin::by_default : Pin::no;
    }
    if (bug == Bug::no_lock_pin && operation.pin != Pin::yes && operation.kind == Kind::put &&
        operation.ttl > short_ttl) {
      operation.pin = Pin::no;
    }
    tamper_with_fills(bug, store, operation);
    if (bug != Bug::touch_unpins || operation.kind != Kind::touch) continue;
    if (const auto item = store.get(operation.key).value(); item && item->is_pinned) {
      operation.kind = Kind::put;
      operation.value = texts.emplace_back(item->value);
    }
  }
  if (bug == Bug::evicted_pin && command.empty()) {
    const auto take = [&](BytesView key, const ItemView& item) {
      if (item.is_pinned) command.push_back({Kind::erase, texts.emplace_back(key)});
      return command.empty();
    };
    store.scan({}, take).value();
  }
  bytes = encode(command, fingerprint_in(bytes.substr(1)), begun_in(bytes));
}

Tamper tamper_of(Bug bug, std::uint64_t process) {
  return [bug, process](Store& store, raft::AppliedEntry& entry, Bytes& bytes) {
    const Command command = decode_command(bytes).value();
    const auto is = [&](Kind kind) { return command.size() == 1 && command[0].kind == kind; };
    if (bug >= Bug::lost_pin) {
      tamper_with_pins(bug, store, command, bytes);
    } else if (bug == Bug::own_clock) {
      entry.time.since_founding += std::chrono::milliseconds(100 * process);
    } else if (bug == Bug::own_limit && is(Kind::set_limit)) {
      bytes = encode(Command{{Kind::set_limit, {}, std::to_string(2000 + 100 * process)}});
    } else if (bug == Bug::forgotten_tick && command.empty()) {
      entry.time.since_founding = raft::Duration(static_cast<std::int64_t>(store.state().time));
    } else if (bug == Bug::not_woken && entry.command.empty()) {
      entry.time.since_founding = raft::Duration(static_cast<std::int64_t>(store.state().time));
    } else if (bug == Bug::own_reads && is(Kind::mark_read)) {
      Bytes marks;
      append_mark({other_key(process), {}}, marks);
      bytes = with_deadlines(encode(Command{{Kind::mark_read, {}, marks}}), store);
    } else if (bug == Bug::old_rules) {
      entry.version.machine = std::min(entry.version.machine, 2U);
    } else if (bug == Bug::no_refusals) {
      entry.version.machine = std::min(entry.version.machine, 3U);
    } else if (bug == Bug::false_event && command.empty()) {
      store.changes().add({entry.index, {{Event::erase, register_key(0)}}});
    }
  };
}

// A capture that is not frozen, a restore that keeps an old key, a reply that differs on replay, a
// key that expires on one node earlier than on another: whatever only shows behind crashes and
// snapshots.
TEST_CASE("the key-value store survives whole clusters under faults", "[sim][kv]") {
  Campaign campaign;
  for (std::uint64_t seed = 1; seed <= 60; ++seed) campaign.run(seed, StoreKind::memory, options());
  CHECK(campaign.all.operations_done > 1000);
  CHECK(campaign.all.snapshots_installed > 0);
  CHECK(campaign.all.stores_set_back > 0);  // Of those seeds that make the store a durable machine.
  CHECK(campaign.all.hits[sim::Fault::crash] > 0);
  CHECK(campaign.all.hits[sim::Fault::upgrade] > 0);
  CHECK(campaign.expired > 3);
  CHECK(campaign.evicted > 3);
  CHECK(campaign.refusals > 3);
  CHECK(campaign.retries > 0);
  CHECK(campaign.proven > 1);
  CHECK(campaign.ghost_records > 0);
  CHECK(campaign.ghost_entries > 0);
  CHECK(campaign.joins > 0);
  CHECK(campaign.stored_fills > 0);
  CHECK(campaign.outdated_fills > 0);
  CHECK(campaign.versions == std::set<std::uint32_t>{1, 2, 3, 4, 5, 6});
  CHECK(campaign.wakings > 0);
  CHECK(campaign.pins > 50);
  // Only the seeds that rise to version 5 can reach this, and few of them do.
  for (std::uint64_t seed = 61; seed <= 2000 && !campaign.has_kept_promise; seed += 5)
    campaign.run(seed, StoreKind::memory, options());
  CHECK(campaign.has_kept_promise);
}

TEST_CASE("the store on RocksDB survives whole clusters under faults", "[sim][kv][rocksdb]") {
  Campaign campaign;
  sim::Options few = options();
  few.nodes = 3;
  for (std::uint64_t seed = 1; seed <= 4; ++seed) campaign.run(seed, StoreKind::rocksdb, few);
  CHECK(campaign.all.operations_done > 50);
  CHECK(campaign.evicted > 0);
}

TEST_CASE("a machine that takes a copy of a refused command for a new attempt is noticed",
          "[sim][kv][mutant]") {
  struct Eager final : Forwarding<raft::StateMachine> {
    using Forwarding::Forwarding;
    Result<void> restore(raft::SnapshotReader& snapshot) override {
      return real_.restore(snapshot);
    }
    bool applies_again(const raft::AppliedEntry&, BytesView remembered) const override {
      return is_refusal(decode_replies(remembered).value());
    }
  };
  sim::Subject eager = subject();
  eager.machine = [] { return std::make_unique<Eager>(Store::in_memory(1000), Tamper()); };
  eager.read = {};
  eager.check = {};
  eager.registers = {};
  std::vector<sim::Summary::Violation> found;
  for (std::uint64_t seed = 1; seed <= 200 && found.empty(); ++seed) {
    found = sim::run(seed, options(), eager).violations;
  }
  REQUIRE_FALSE(found.empty());
  CHECK(found.front().invariant == "D6");
}

TEST_CASE("a store whose nodes disagree on what is gone is noticed", "[sim][kv][mutant]") {
  const Bug bug = GENERATE(Bug::own_clock, Bug::own_limit, Bug::forgotten_tick, Bug::own_reads,
                           Bug::old_rules, Bug::no_refusals, Bug::false_event, Bug::not_woken);
  CAPTURE(static_cast<int>(bug));
  std::uint64_t processes = 0;
  Setup setup;
  // Those rules cannot read the commands of version 5.
  if (bug == Bug::old_rules || bug == Bug::no_refusals) setup.version = 4;
  setup.bug = [&] { return tamper_of(bug, ++processes); };
  std::uint64_t seed = 1;
  while (seed <= 40 && sim::run(seed, options(), subject(setup)).violations.empty()) {
    ++seed;
    processes = 0;
  }
  CHECK(seed <= 40);
}

TEST_CASE("a store that breaks a rule of pins or fills is noticed", "[sim][kv][mutant][pin]") {
  const auto row =
      GENERATE(table<Bug, std::string>({{Bug::lost_pin, "lacks its pin"},
                                        {Bug::no_default_pin, "lacks its pin"},
                                        {Bug::touch_unpins, "lacks its pin"},
                                        {Bug::evicted_pin, "is protected and gone"},
                                        {Bug::lost_deadline, "has not kept its deadline"},
                                        {Bug::lasting_pin, "has a pin"},
                                        {Bug::no_lock_pin, "lacks its pin"},
                                        {Bug::missed_erasure, "an outdated value"},
                                        {Bug::missed_prefix, "an outdated value"},
                                        {Bug::lost_claim, "a valid fill"}}));
  const Bug bug = std::get<0>(row);
  CAPTURE(static_cast<int>(bug));
  Setup setup;
  setup.bug = [bug] { return tamper_of(bug, 0); };
  std::vector<sim::Summary::Violation> found;
  for (std::uint64_t seed = 1; seed <= 100 && found.empty(); ++seed) {
    found = sim::run(seed, options(), subject(setup)).violations;
  }
  REQUIRE_FALSE(found.empty());
  CHECK_THAT(found.front().what, Catch::Contains(std::get<1>(row)));
}

}  // namespace
}  // namespace kv::simulated
