// Makes a state machine of the store.
#pragma once

#include <libraft/state_machine.hpp>
#include <map>

#include "store.hpp"

struct Machine final : raft::MemoryMachine {
  static constexpr std::uint32_t version = 2;  ///< Version 1 had no deadlines.

  explicit Machine(const Settings& settings) : store(settings) {}

  std::string apply(const raft::AppliedEntry& entry) override {
    const std::int64_t now = millis_of(entry);
    if (entry.command.starts_with("add ")) return store.add(std::string(entry.command), now);
    if (entry.command == "expire") return store.expire(now);  // From a log of version 1.
    throw raft::NewerFormat("this kind of command");
  }
  static std::optional<std::uint32_t> version_of(std::string_view command) {
    if (command.starts_with("add ") || command == "expire") return 1;
    return std::nullopt;
  }
  raft::KnownCommands known_commands() const override { return version_of; }

  std::optional<raft::Deadline> next_deadline() const override {
    if (store.by_end.empty()) return std::nullopt;
    const std::chrono::milliseconds end(store.by_end.begin()->first);
    return raft::Deadline({end}, /*since_version=*/2);
  }
  void on_time(const raft::AppliedEntry& entry) override { store.expire(millis_of(entry)); }

  std::string save() const override { return store.dump(); }
  void load(const std::string& saved) override { store.load(saved); }
  std::unique_ptr<raft::SnapshotReader> capture_for_digest() override {
    // This reads the data itself, so that a field which the dump loses makes the digests differ.
    std::ostringstream sorted;
    for (const auto& [key, item] : std::map(store.items.begin(), store.items.end())) {
      sorted << key << ' ' << item.value << ' ' << item.end << '\n';
    }
    return raft::snapshot_of(sorted.str());
  }

  static std::int64_t millis_of(const raft::AppliedEntry& entry) {
    return entry.time.since_founding / std::chrono::milliseconds(1);
  }

  Store store;
};
