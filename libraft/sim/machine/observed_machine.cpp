#include "sim/machine/observed_machine.hpp"

#include <bit>
#include <utility>
#include <vector>

#include <libraft/bytes.hpp>
#include "core/random.hpp"
#include "sim/faults/releases.hpp"
#include "sim/machine/own_command.hpp"
#include "sim/world/digest.hpp"

namespace raft::sim {
namespace {

constexpr std::size_t head_bytes = 24;

/// Reads some bytes first, and then those of another reader.
class HeadedReader final : public SnapshotReader {
 public:
  HeadedReader(Bytes head, std::unique_ptr<SnapshotReader> rest)
      : head_(std::move(head)), rest_(std::move(rest)) {}

  Result<Bytes> read(std::size_t max) override {
    if (head_.empty()) return rest_->read(max);
    Bytes slice = head_.substr(0, max);
    head_.erase(0, slice.size());
    return slice;
  }

 private:
  Bytes head_;
  std::unique_ptr<SnapshotReader> rest_;
};

/// A state below `small_state_bytes` is compared at every so many entries. The interval of a larger
/// one may grow with its size, so that the cost for each entry stays the same.
constexpr std::uint64_t small_state_interval = 8;
constexpr std::uint64_t small_state_bytes = std::uint64_t{64} << 10;

}  // namespace

std::chrono::milliseconds date_on(NodeId node, Index index) {
  using namespace std::chrono_literals;
  const auto apart = 400 * 24h + 1h + 1min + 1s + 1ms;
  const auto per_entry = node.value % 2 == 0 ? 1000ms : 1ms;
  return 1'000'000'000s + apart * static_cast<std::int64_t>(node.value % 21) +
         per_entry * static_cast<std::int64_t>(index.value);
}

ObservedMachine::ObservedMachine(NodeId node, std::unique_ptr<StateMachine> machine,
                                 const Subject& subject, Checkers& checkers, Executions& executions,
                                 Comparison* comparison, Recorder recorder, const Profile& profile)
    : node_(node),
      subject_(subject),
      checkers_(checkers),
      executions_(executions),
      comparison_(comparison),
      recorder_(recorder),
      may_block_(profile.machine_blocks),
      compares_large_states_rarely_(profile.compares_large_states_rarely),
      compared_every_(small_state_interval),
      machine_(std::move(machine)) {
  if (comparison_ != nullptr) comparison_->started(node_);
}

KnownCommands ObservedMachine::known_commands() const {
  return machine_->known_commands().with([](BytesView command) {
    return is_own_command(command) ? std::optional<std::uint32_t>(1) : std::nullopt;
  });
}

void ObservedMachine::expect(std::span<const BytesView> commands) {
  std::vector<BytesView> users(commands.begin(), commands.end());
  std::erase_if(users, is_own_command);
  if (!users.empty()) machine_->expect(users);
}

Bytes ObservedMachine::reply_to_remember(const AppliedEntry& entry, BytesView reply) const {
  if (is_own_command(entry.command)) return Bytes(reply);
  const sandbox::Date date = own_date();
  Bytes remembered = machine_->reply_to_remember(entry, reply);
  checkers_.remembered(entry.index, digest_of(remembered));
  return remembered;
}

bool ObservedMachine::applies_again(const AppliedEntry& entry, BytesView remembered) const {
  const sandbox::Date date = own_date();
  return !is_own_command(entry.command) && machine_->applies_again(entry, remembered);
}

Bytes ObservedMachine::apply(const AppliedEntry& entry) {
  const std::uint64_t command = digest_of(entry.command);
  const bool is_own = is_own_command(entry.command);
  if (!is_own) recorder_.applies(entry);
  before_call(entry, is_own ? 1 : version_needed_by(entry.command, subject_, *machine_));
  Bytes reply;
  bool read_clock = false;
  if (is_own) {
    reply = to_string(entry.index);
  } else {
    const sandbox::Date date(date_on(node_, entry.index));
    reply = machine_->apply(entry);
    read_clock = date.was_read();
  }
  if (!is_own) recorder_.replied(entry, reply);
  executions_.emplace(command, entry.index);
  checkers_.applied(node_, entry.index, command, digest_of(reply));
  if (!is_own && subject_.next_attempt && subject_.next_attempt(entry.command, reply)) {
    checkers_.put_off(entry.index);
  }
  after_call(entry, reply, read_clock);
  return reply;
}

std::optional<Deadline> ObservedMachine::next_deadline() const {
  const sandbox::Date date = own_date();
  deadline_ = machine_->next_deadline();
  if (deadline_ && deadline_->machine_version > subject_.machine_version) {
    checkers_.violated(
        "settings", "next_deadline() names version " + std::to_string(deadline_->machine_version) +
                        ", so on_time() would never run: raise Subject::machine_version");
  }
  checkers_.deadline(node_, applied_, deadline_);
  return deadline_;
}

void ObservedMachine::on_time(const AppliedEntry& entry) {
  AppliedEntry recorded = entry;
  recorded.command = time_call;
  recorder_.applies(recorded);
  before_call(entry, 1);
  bool read_clock = false;
  {
    const sandbox::Date date(date_on(node_, entry.index));
    machine_->on_time(entry);
    read_clock = date.was_read();
  }
  recorder_.replied(recorded, {});
  checkers_.told(node_, entry);
  after_call(recorded, {}, read_clock);
}

void ObservedMachine::before_call(const AppliedEntry& entry, std::uint32_t needed_version) {
  checkers_.version(node_, entry, needed_version);
  checkers_.advances(node_, entry, next_deadline());
  is_staged_ = static_cast<bool>(subject_.durable_machine);
}

void ObservedMachine::after_call(const AppliedEntry& entry, const Bytes& reply, bool read_clock) {
  applied_ = entry.index;
  if (comparison_ != nullptr) {
    const auto shown = is_staged_ ? std::nullopt : std::optional(state());
    comparison_->executed(node_, entry, reply, shown, read_clock);
  }
  if (!is_staged_) {
    const bool is_time = entry.command == time_call;
    if (is_time || !is_own_command(entry.command)) check();
    const bool is_small = compared_every_ == small_state_interval;
    if ((is_time && is_small) || entry.index.value % compared_every_ == 0) compare_state();
  }
  next_deadline();  // Compares it with that of the other nodes.
}

void ObservedMachine::reopened(Index command) {
  applied_ = command;
  recorder_.reopened(command);
  if (comparison_ == nullptr) return;
  comparison_->reopened(node_, command);
  comparison_->committed(node_, applied_, state());
}

void ObservedMachine::committed() {
  if (!std::exchange(is_staged_, false)) return;
  if (comparison_ != nullptr) comparison_->committed(node_, applied_, state());
  compare();
}

void ObservedMachine::violated(const char* invariant, const std::string& what,
                               const std::string& explanation) {
  if (comparison_ != nullptr && !checkers_.violation()) comparison_->found(explanation);
  checkers_.violated(invariant, "the store of node " + to_string(node_) + " " + what);
}

Bytes ObservedMachine::state_of(StateMachine& machine) {
  const sandbox::Date date = own_date();
  if (subject_.digest) return subject_.digest(machine);
  return whole(machine.capture_for_digest());
}

Bytes ObservedMachine::whole(const std::unique_ptr<SnapshotReader>& view) {
  Result<Bytes> all = read_all(*view);
  if (all) return *std::move(all);
  checkers_.violated("D8", "a capture cannot be read: " + all.error().detail);
  return {};
}

/// Makes the same read on every node that reaches this entry, as a client of any of them might.
void ObservedMachine::read_something() {
  core::Random random(applied_.value);
  const Draw draw = [&](std::uint64_t low, std::uint64_t high) {
    return random.between(low, high);
  };
  const sandbox::Date date = own_date();
  const Bytes before = state();
  const Bytes reply = subject_.read(*machine_, draw);
  const Bytes after = state();
  checkers_.read_by_user(node_, applied_, digest_of(reply));
  if (comparison_ != nullptr) comparison_->read(node_, applied_, reply);
  // A state whose bytes differ at each call is not the fault of the read.
  if (before == after || state() != after) return;
  checkers_.violated("D8", "a read changes the machine of node " + to_string(node_) + " at " +
                               to_string(applied_));
  if (comparison_ != nullptr) comparison_->changed_by_read(node_, applied_, before, after);
}

void ObservedMachine::compare() {
  if (is_staged_) return;
  check();
  compare_state();
}

void ObservedMachine::check() {
  if (!subject_.check) return;
  const sandbox::Date date = own_date();
  const auto wrong = subject_.check(*machine_);
  if (!wrong) return;
  recorder_.check_failed(applied_);
  checkers_.violated("check", *wrong);
}

void ObservedMachine::compare_state() {
  if (subject_.read) read_something();
  const Bytes now = state();
  checkers_.state(node_, applied_, digest_of(now));
  if (!compares_large_states_rarely_) return;
  compared_every_ = small_state_interval * std::bit_ceil(now.size() / small_state_bytes + 1);
}

std::unique_ptr<SnapshotReader> ObservedMachine::capture() {
  const Bytes now = state();
  if (flaw_ != 0 || subject_.digest || whole(machine_->capture()) != now) {
    checkers_.allow_unequal_snapshots();
  }
  Bytes head;
  util::Writer out(head);
  out.u64(applied_.value);
  out.u64(digest_of(now));
  out.u64(flaw_);
  return std::make_unique<HeadedReader>(std::move(head), machine_->capture());
}

Result<void> ObservedMachine::restore(SnapshotReader& snapshot) {
  return restore_by(snapshot, [this](SnapshotReader& own) { return machine_->restore(own); });
}

// P3: the restored state must be the captured one of that index.
Result<void> ObservedMachine::restore_by(
    SnapshotReader& snapshot, const std::function<Result<void>(SnapshotReader&)>& restore) {
  Result<Bytes> bytes = read_all(snapshot);
  if (!bytes) return bytes.error();
  if (bytes->size() < head_bytes) return Error{Errc::corrupt, "a snapshot without its head"};
  util::Reader in(*bytes);
  const Index applied{in.u64()};
  const std::uint64_t captured = in.u64();
  const std::uint64_t flaw = in.u64();
  bytes->erase(0, head_bytes);
  recorder_.loads(applied_, applied);
  const Result<void> restored = restore(*snapshot_of(*bytes));
  if (!restored) return restored;
  applied_ = applied;
  flaw_ = flaw;
  is_staged_ = false;
  const Bytes now = state();
  if (comparison_ != nullptr) {
    const bool has_digest = digest_of(*bytes) != captured;
    comparison_->restored(node_, applied_, has_digest ? std::nullopt : std::optional(*bytes), now);
  }
  if (digest_of(now) != captured) {
    checkers_.violated("P3", "node " + to_string(node_) + " restored another state than that of " +
                                 to_string(applied));
  }
  checkers_.restored(node_, applied_, captured);
  return restored;
}

void ObservedMachine::on_restored(Index last) {
  if (damage_ != nullptr) damage_->is_unreadable = false;
  machine_->on_restored(last);
  next_deadline();  // Compares it with that of the machine which took the snapshot.
}

std::unique_ptr<SnapshotReader> ObservedMachine::capture_for_digest() {
  struct Unreadable final : SnapshotReader {
    Result<Bytes> read(std::size_t) override { return Error{Errc::corrupt, "a rotten block"}; }
  };
  if (damage_ != nullptr && damage_->error()) return std::make_unique<Unreadable>();
  return snapshot_of(flaw_ == 0 ? state() : state() + std::to_string(flaw_));
}

}  // namespace raft::sim
