// State machines that own a checked store, and pass every call on to its machine.
#pragma once

#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "tests/simulation/sim/kv/checked_store.hpp"

namespace kv::simulated {

/// The calls that both kinds of machine have.
template <class Interface>
class Forwarding : public Interface {
 public:
  /// `version` is the newest of the release that the run plays.
  Forwarding(std::unique_ptr<Store> store, Tamper tamper, std::uint32_t version = machine_version)
      : checked_(std::move(store), std::move(tamper)),
        real_(dynamic_cast<Interface&>(checked_.store().machine())),
        has_deadlines_(version >= pins_version) {}

  const CheckedStore& checked() const { return checked_; }

  /// D6 wants a retry to get the bytes of the first reply, so both get what a session remembers.
  /// CheckedStore judges the values that this leaves out.
  Bytes apply(const raft::AppliedEntry& entry) override {
    whole_reply_ = checked_.apply(entry);
    return real_.reply_to_remember(entry, whole_reply_);
  }
  Bytes reply_to_remember(const raft::AppliedEntry& entry, BytesView) const override {
    return real_.reply_to_remember(entry, whole_reply_);
  }
  bool applies_again(const raft::AppliedEntry& entry, BytesView remembered) const override {
    return real_.applies_again(entry, remembered);
  }
  std::optional<raft::Deadline> next_deadline() const override {
    return has_deadlines_ ? real_.next_deadline() : std::nullopt;
  }
  void on_time(const raft::AppliedEntry& entry) override { checked_.on_time(entry); }
  raft::KnownCommands known_commands() const override { return real_.known_commands(); }
  void expect(std::span<const BytesView> commands) override { real_.expect(commands); }
  std::unique_ptr<raft::SnapshotReader> capture() override { return real_.capture(); }
  std::unique_ptr<raft::SnapshotReader> capture_for_digest() override {
    return real_.capture_for_digest();
  }
  void on_restored(Index last) override { real_.on_restored(last); }
  bool may_block() const override { return real_.may_block(); }

 protected:
  CheckedStore checked_;
  Interface& real_;

 private:
  const bool has_deadlines_;
  Bytes whole_reply_;  // To the last entry.
};

class InMemory final : public Forwarding<raft::StateMachine> {
 public:
  using Forwarding::Forwarding;

  Result<void> restore(raft::SnapshotReader& snapshot) override {
    Loading loading(snapshot, checked_);
    auto restored = real_.restore(loading);
    if (restored) checked_.restored();
    return restored;
  }

 private:
  /// Has the store checked before each part of a snapshot.
  class Loading final : public raft::SnapshotReader {
   public:
    Loading(SnapshotReader& snapshot, CheckedStore& checked)
        : snapshot_(snapshot), checked_(checked) {}

    Result<Bytes> read(std::size_t max) override {
      checked_.loading();
      return snapshot_.read(max);
    }

   private:
    SnapshotReader& snapshot_;
    CheckedStore& checked_;
  };
};

class OnDisk final : public Forwarding<raft::DurableStateMachine> {
 public:
  using Forwarding::Forwarding;

  Result<void> commit(Index applied, std::span<const raft::MetaRecord> meta) override {
    auto committed = real_.commit(applied, meta);
    if (committed) checked_.committed();
    return committed;
  }
  Result<void> restore(raft::SnapshotReader& snapshot, Index applied,
                       std::span<const raft::MetaRecord> meta) override {
    auto restored = real_.restore(snapshot, applied, meta);
    if (restored) checked_.restored();
    return restored;
  }
  Result<std::vector<raft::MetaRecord>> load_meta() override { return real_.load_meta(); }
  Index durable_index() const override { return real_.durable_index(); }
  void request_durable(Index upto) override { real_.request_durable(upto); }
  std::optional<raft::Error> damage() const override { return real_.damage(); }
  bool has_prior_state() const override { return real_.has_prior_state(); }
  Result<void> quarantine_state() override { return real_.quarantine_state(); }
};

inline const CheckedStore& checked_store_of(const raft::StateMachine& machine) {
  if (const auto* on_disk = dynamic_cast<const OnDisk*>(&machine)) return on_disk->checked();
  return dynamic_cast<const InMemory&>(machine).checked();
}

}  // namespace kv::simulated
