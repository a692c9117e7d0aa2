#include "sim/observed_machine.hpp"

#include <utility>

#include <libraft/bytes.hpp>
#include "core/random.hpp"
#include "sim/digest.hpp"

namespace raft::sim {
namespace {

constexpr std::size_t head_bytes = 16;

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

/// States are compared at every so many entries, at the same ones on all nodes.
constexpr std::uint64_t compared_every = 8;

}  // namespace

ObservedMachine::ObservedMachine(NodeId node, bool is_old, const Subject& subject,
                                 Checkers& checkers, Executions& executions, Comparison* comparison,
                                 bool may_block)
    : node_(node),
      subject_(subject),
      checkers_(checkers),
      executions_(executions),
      comparison_(comparison),
      may_block_(may_block),
      machine_(is_old && subject.earlier_machine ? subject.earlier_machine() : subject.machine()) {
  if (comparison_ != nullptr) comparison_->started(node_);
}

Bytes ObservedMachine::apply(const AppliedEntry& entry) {
  const std::uint64_t command = digest_of(entry.command);
  checkers_.version(node_, entry, subject_.version_of ? subject_.version_of(entry.command) : 1);
  Bytes reply = machine_->apply(entry);
  applied_ = entry.index;
  executions_.emplace(command, entry.index);
  checkers_.applied(node_, entry.index, command, digest_of(reply));
  if (comparison_ != nullptr) comparison_->executed(node_, entry, reply, saved());
  if (entry.index.value % compared_every == 0) compare();
  return reply;
}

Bytes ObservedMachine::saved() {
  const auto view = machine_->capture();
  Result<Bytes> state = read_all(*view);
  if (state) return *std::move(state);
  checkers_.violated("D8", "a capture cannot be read: " + state.error().detail);
  return {};
}

/// Makes the same read on every node that reaches this entry, as a client of any of them might.
void ObservedMachine::read_something() {
  core::Random random(applied_.value);
  const Draw draw = [&](std::uint64_t low, std::uint64_t high) {
    return random.between(low, high);
  };
  const Bytes before = saved();
  const Bytes reply = subject_.read(*machine_, draw);
  const Bytes after = saved();
  checkers_.read_by_user(node_, applied_, digest_of(reply));
  if (comparison_ != nullptr) comparison_->read(node_, applied_, reply);
  if (before == after) return;
  checkers_.violated("D8", "a read changes the machine of node " + to_string(node_) + " at " +
                               to_string(applied_));
  if (comparison_ != nullptr) comparison_->changed_by_read(node_, applied_, before, after);
}

void ObservedMachine::compare() {
  if (subject_.check) {
    if (const auto wrong = subject_.check(*machine_)) checkers_.violated("check", *wrong);
  }
  if (subject_.read) read_something();
  checkers_.state(node_, applied_, digest_of(saved()));
}

std::unique_ptr<SnapshotReader> ObservedMachine::capture() {
  Bytes head;
  util::Writer out(head);
  out.u64(applied_.value);
  out.u64(digest_of(saved()));
  return std::make_unique<HeadedReader>(std::move(head), machine_->capture());
}

// P3: the restored state must be the captured one of that index.
Result<void> ObservedMachine::restore(SnapshotReader& snapshot) {
  Result<Bytes> bytes = read_all(snapshot);
  if (!bytes) return bytes.error();
  if (bytes->size() < head_bytes) return Error{Errc::corrupt, "a snapshot without its head"};
  util::Reader in(*bytes);
  const Index applied{in.u64()};
  const std::uint64_t captured = in.u64();
  bytes->erase(0, head_bytes);
  const Result<void> restored = machine_->restore(*snapshot_of(*bytes));
  if (!restored) return restored;
  applied_ = applied;
  const Bytes state = saved();
  if (comparison_ != nullptr) comparison_->restored(node_, applied_, *bytes, state);
  if (digest_of(state) != captured) {
    checkers_.violated("P3", "node " + to_string(node_) + " restored another state than that of " +
                                 to_string(applied));
  }
  checkers_.restored(node_, applied_, captured);
  return restored;
}

}  // namespace raft::sim
