// kvserver's store as a user of the simulator: the very machine of the server, over its memory
// engine, and by seed as a durable machine that falls back to an earlier flush. Keys expire and are
// evicted meanwhile. Bugs that such a store might have are planted, to see that they are noticed.
#include <array>
#include <catch2/catch.hpp>
#include <chrono>
#include <memory>
#include <string>

#include <libraft/sim.hpp>
#include "kvserver/kv/command.hpp"
#include "kvserver/kv/store.hpp"

namespace {

namespace sim = raft::sim;
using kv::Kind;
using raft::Bytes;
using raft::BytesView;

enum class Bug {
  none,
  own_clock,       // A key expires by the clock of the node.
  own_limit,       // What is evicted depends on a setting of the node.
  forgotten_tick,  // An entry without a command lets no time pass.
  own_reads,       // The reads of a node decide what it evicts, not those in the log.
};

Bytes key_of(std::uint64_t number) { return "key" + std::to_string(number); }

/// Of the first keys clients know every value: each is replaced as a whole, and what they read is
/// judged. On the others everything else that the server can be asked for happens.
constexpr std::uint64_t registers = 4;
constexpr std::uint64_t keys = 9;

/// A store as one process has it. The bugs are in what it is told, so that it needs no hooks.
class StoreMachine final : public raft::StateMachine {
 public:
  StoreMachine(Bug bug, std::uint64_t process) : bug_(bug), process_(process) {}

  Bytes apply(const raft::AppliedEntry& entry) override {
    time_ = entry.time;
    raft::AppliedEntry seen = entry;
    Bytes changed;
    const auto command = kv::decode_command(entry.command);
    if (bug_ == Bug::own_clock) {
      seen.time.since_founding += std::chrono::milliseconds(100 * process_);
    }
    if (bug_ == Bug::own_limit && command->size() == 1 && (*command)[0].kind == Kind::set_limit) {
      const Bytes limit = std::to_string(1000 + 100 * process_);
      changed = kv::encode(kv::Command{{Kind::set_limit, {}, limit}});
      seen.command = changed;
    }
    if (bug_ == Bug::own_reads && command->size() == 1 && (*command)[0].kind == Kind::mark_read) {
      changed = mark_of(key_of(registers + process_ % (keys - registers)));
      seen.command = changed;
    }
    if (bug_ == Bug::forgotten_tick && command->empty()) return {};
    return store_->machine().apply(seen);
  }
  std::unique_ptr<raft::SnapshotReader> capture() override { return store_->machine().capture(); }
  raft::Result<void> restore(raft::SnapshotReader& snapshot) override {
    const auto restored = store_->machine().restore(snapshot);
    time_.since_founding = raft::Duration(static_cast<std::int64_t>(store_->state().time));
    return restored;
  }
  std::optional<Bytes> value_of(const Bytes& key) const {
    const auto item = store_->get(key);
    if (!item || !*item) return std::nullopt;
    return (*item)->value;
  }

  /// The command that says that the key was read here.
  Bytes mark_of(const Bytes& key) const {
    Bytes marks;
    const auto item = store_->get(key);
    if (item && *item) kv::append_mark({key, (*item)->expires}, marks);
    return kv::encode(kv::Command{{Kind::mark_read, {}, marks}});
  }

  std::optional<std::string> check(std::uint64_t keys_max) const {
    if (store_->state().keys > keys_max) return "more keys than were ever set";
    bool is_over = false;
    const auto read = store_->scan({}, [&](BytesView, const kv::ItemView& item) {
      is_over = item.expires != raft::LogTime{} && item.expires <= time_;
      return !is_over;
    });
    if (read && !is_over) return {};
    return "a key is due and still there";
  }
  kv::State state() const { return store_->state(); }

 private:
  const Bug bug_;
  const std::uint64_t process_;
  raft::LogTime time_;
  std::unique_ptr<kv::Store> store_ = kv::Store::in_memory();
};

kv::Condition some_condition(const sim::Draw& draw) {
  switch (draw(0, 8)) {
    case 0:
      return kv::Exists{};
    case 1:
      return kv::Unchanged{};  // Absent.
    case 2:
      return kv::Unchanged{raft::Index{draw(1, 200)}};
    default:
      return kv::Always{};
  }
}

// None, soon, or so late that the key may be evicted.
raft::Duration some_ttl(const sim::Draw& draw) {
  switch (draw(0, 3)) {
    case 0:
      return {};
    case 1:
      return std::chrono::milliseconds(draw(1, 3000));
    default:
      return std::chrono::seconds(draw(61, 600));
  }
}

/// What clients have read lately, on any node: the commands that mark it.
using Marks = std::array<Bytes, keys>;

Bytes some_command(const sim::Draw& draw, std::uint64_t number, const Marks& marks) {
  constexpr std::array<Kind, 6> kinds{Kind::put,   Kind::put, Kind::erase,
                                      Kind::touch, Kind::get, Kind::increment};
  const std::uint64_t what = draw(0, 10);
  if (what == 0) return kv::encode(kv::Command{});
  if (what == 1) {
    const Bytes limit = std::to_string(draw(1000, 2500));
    return kv::encode(kv::Command{{Kind::set_limit, {}, limit}});
  }
  if (const Bytes& mark = marks[draw(registers, keys)]; what == 2 && !mark.empty()) return mark;
  const std::uint64_t first = draw(0, keys);
  const Bytes text = std::to_string(number) + Bytes(draw(0, 200), 'v');
  if (first < registers) return kv::encode(kv::Command{{Kind::put, key_of(first), text}});
  kv::Command command;
  std::array<Bytes, 2> names;
  const std::uint64_t count = draw(1, 3);
  for (std::uint64_t at = 0; at < count; ++at) {
    names[at] = key_of(registers + (first + at) % (keys - registers));
    kv::Operation operation{kinds[draw(0, kinds.size())], names[at]};
    operation.value = operation.kind == Kind::increment ? BytesView("7") : BytesView(text);
    operation.condition = some_condition(draw);
    operation.ttl = some_ttl(draw);
    command.push_back(operation);
  }
  return kv::encode(command);
}

/// The most that any replica has counted.
struct Reached {
  std::uint64_t expired = 0;
  std::uint64_t evicted = 0;
  std::uint64_t proven = 0;
  std::uint64_t ghost_records = 0;
};

sim::Subject store_subject(Bug bug, Reached& reached) {
  sim::Subject subject;
  subject.machine = [bug, processes = std::make_shared<std::uint64_t>(0)] {
    return std::make_unique<StoreMachine>(bug, ++*processes);
  };
  subject.machine_version = kv::machine_version;
  subject.version_of = [](BytesView bytes) {
    return kv::version_of(kv::decode_command(bytes).value());
  };
  const auto marks = std::make_shared<Marks>();
  subject.command = [marks](const sim::Draw& draw, std::uint64_t number) {
    return some_command(draw, number, *marks);
  };
  subject.check = [marks, &reached](const raft::StateMachine& machine) {
    const auto& store = static_cast<const StoreMachine&>(machine);
    const kv::State state = store.state();
    const std::uint64_t read = registers + state.applied.value % (keys - registers);
    (*marks)[read] = store.mark_of(key_of(read));
    reached.expired = std::max(reached.expired, state.expired);
    reached.evicted = std::max(reached.evicted, state.evicted);
    reached.proven = std::max(reached.proven, state.order.queued[kv::EvictionOrder::proven]);
    reached.ghost_records = std::max(reached.ghost_records, state.order.ghost_records);
    return store.check(keys);
  };
  sim::Registers known;
  known.set_by = [](raft::BytesView bytes) -> std::optional<sim::Registers::Set> {
    const auto command = kv::decode_command(bytes);
    if (!command || command->size() != 1) return std::nullopt;
    const kv::Operation& put = command->front();
    if (put.kind != Kind::put || put.key >= BytesView(key_of(registers))) return std::nullopt;
    return sim::Registers::Set{Bytes(put.key), Bytes(put.value)};
  };
  known.value_of = [](const raft::StateMachine& machine, const Bytes& key) {
    return static_cast<const StoreMachine&>(machine).value_of(key);
  };
  for (std::uint64_t number = 0; number < registers; ++number) known.keys.push_back(key_of(number));
  subject.registers = std::move(known);
  return subject;
}

sim::Options options() {
  sim::Options options;
  options.nodes = 5;
  options.operations = 120;
  return options;
}

}  // namespace

// A capture that is not frozen, a restore that keeps an old key, a reply that differs on replay, a
// key that expires on one node earlier than on another: whatever only shows behind crashes and
// snapshots.
TEST_CASE("the key-value store survives whole clusters under faults", "[sim][kv]") {
  sim::Summary all;
  Reached reached;
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    // Upgrades begin one version lower, so each raise has its seeds.
    sim::Subject subject = store_subject(Bug::none, reached);
    subject.machine_version -= static_cast<std::uint32_t>(seed % (kv::machine_version - 1));
    const sim::Summary one = sim::run(seed, options(), subject);
    for (const auto& violation : one.violations) {
      INFO("seed " << violation.seed << " " << violation.invariant << ": " << violation.what);
      CHECK(false);
    }
    all.add(one);
  }
  CHECK(all.operations_done > 1000);
  CHECK(all.snapshots_installed > 0);
  CHECK(all.stores_set_back > 0);  // Of those seeds that make the store a durable machine.
  CHECK(all.hits[sim::Fault::crash] > 0);
  CHECK(all.hits[sim::Fault::upgrade] > 0);
  CHECK(reached.expired > 3);
  CHECK(reached.evicted > 3);
  CHECK(reached.proven > 1);
  CHECK(reached.ghost_records > 0);
}

TEST_CASE("a store whose nodes disagree on what is gone is noticed", "[sim][kv][mutant]") {
  const Bug bug = GENERATE(Bug::own_clock, Bug::own_limit, Bug::forgotten_tick, Bug::own_reads);
  Reached reached;
  CAPTURE(static_cast<int>(bug));
  std::uint64_t seed = 1;
  while (seed <= 40 && sim::run(seed, options(), store_subject(bug, reached)).violations.empty())
    ++seed;
  CHECK(seed <= 40);
}
