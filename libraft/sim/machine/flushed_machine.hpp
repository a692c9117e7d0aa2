// Turns any machine into a durable one, whose store loses at a power cut what it has not flushed.
#pragma once

#include <deque>
#include <map>
#include <utility>
#include <vector>

#include <libraft/state_machine.hpp>
#include "core/random.hpp"
#include "sim/faults/damage.hpp"
#include "util/unique_function.hpp"

namespace raft::sim {

/// The states that a durable machine has written to disk. A power cut may take any number of the
/// newest, but never the flushed one.
class FlushPoints {
 public:
  struct Point {
    Index applied;
    Bytes state;  ///< As the machine's capture gave it.
    std::map<Bytes, Bytes> meta;
  };

  bool empty() const { return points_.empty(); }
  const Point& newest() const { return points_.back(); }
  Index durable_index() const { return durable_; }
  void write(Point point);
  /// Makes all written states durable.
  void flush();
  void replace(Point point);
  /// True if a state was lost.
  bool power_cut(core::Random& random);

 private:
  std::deque<Point> points_;  ///< The flushed one first, if any was.
  Index durable_;
};

/// Sometimes writes a state without being asked, as a store does when its memory is full.
class FlushedMachine final : public DurableStateMachine {
 public:
  /// Gets a hash of the replicated records beside the machine, at the same entries on all nodes.
  using Listener = util::UniqueFunction<void(Index applied, std::uint64_t meta_digest)>;

  FlushedMachine(StateMachine& machine, FlushPoints& points, std::uint64_t seed, Listener listener)
      : machine_(machine), points_(points), random_(seed), listener_(std::move(listener)) {}

  /// Whether request_durable() was called since the last call; the caller then flushes.
  bool take_flush_wanted() { return std::exchange(flush_wanted_, false); }
  Result<void> flush();
  void suffer_from(const Damage& damage) { damage_ = &damage; }

  KnownCommands known_commands() const override { return machine_.known_commands(); }
  Bytes apply(const AppliedEntry& entry) override {
    is_staged_ = true;
    return machine_.apply(entry);
  }
  std::optional<Deadline> next_deadline() const override { return machine_.next_deadline(); }
  void on_time(const AppliedEntry& entry) override {
    is_staged_ = true;
    machine_.on_time(entry);
  }
  std::unique_ptr<SnapshotReader> capture() override { return machine_.capture(); }
  std::unique_ptr<SnapshotReader> capture_for_digest() override {
    return machine_.capture_for_digest();
  }
  Bytes reply_to_remember(const AppliedEntry& entry, BytesView reply) const override {
    return machine_.reply_to_remember(entry, reply);
  }
  bool applies_again(const AppliedEntry& entry, BytesView remembered) const override {
    return machine_.applies_again(entry, remembered);
  }
  void on_restored(Index last) override { machine_.on_restored(last); }
  std::optional<Error> damage() const override {
    return damage_ != nullptr ? damage_->error() : std::nullopt;
  }
  Result<void> quarantine_state() override {
    points_ = {};
    is_staged_ = true;  // No flush writes this state again.
    return {};
  }
  bool may_block() const override { return machine_.may_block(); }
  Result<void> commit(Index applied, std::span<const MetaRecord> meta) override;
  Result<std::vector<MetaRecord>> load_meta() override;
  Index durable_index() const override { return points_.durable_index(); }
  bool has_prior_state() const override { return false; }
  void request_durable(Index) override { flush_wanted_ = true; }
  Result<void> restore(SnapshotReader& snapshot, Index applied,
                       std::span<const MetaRecord> meta) override;

 private:
  void tell();
  void take(std::span<const MetaRecord> meta);
  Result<FlushPoints::Point> point();

  StateMachine& machine_;
  const Damage* damage_ = nullptr;
  FlushPoints& points_;
  core::Random random_;
  Listener listener_;
  Index applied_;
  std::map<Bytes, Bytes> meta_;
  bool flush_wanted_ = false;
  bool is_staged_ = false;  ///< The state is ahead of the last commit, as after apply() has thrown.
};

}  // namespace raft::sim
