// Named counters in libraft's disk map. Only apply() and get() know about counters; copy the
// other functions as they are.
#pragma once

#include <libraft/ordered_map.hpp>
#include <sstream>
#include <string>

class MapCounters final : public raft::DurableStateMachine {
 public:
  explicit MapCounters(const std::string& folder) : map_(raft::open_disk_map(folder).value()) {}

  static std::optional<std::uint32_t> version_of(std::string_view command) {
    if (command.starts_with("add ") || command.starts_with("del ")) return 1;
    return std::nullopt;
  }
  raft::KnownCommands known_commands() const override { return version_of; }

  /// "add NAME AMOUNT" replies with the new value; "del NAME" replies with the deleted value.
  std::string apply(const raft::AppliedEntry& entry) override {
    std::istringstream words{std::string(entry.command)};
    std::string verb;
    std::string name;
    words >> verb >> name;
    if (verb != "add" && verb != "del") throw raft::NewerFormat("the command " + verb);
    std::uint64_t amount = 0;
    if (name.empty()) return "bad name";
    if (verb == "add" && !(words >> amount)) return "bad amount";
    const std::optional<raft::BytesView> old = map_->find(name);
    std::string value = std::to_string((old ? std::stoull(std::string(*old)) : 0) + amount);
    if (verb == "add" && !map_->put(name, value)) return "bad name";  // It is too long.
    if (verb == "del") map_->erase(name);
    return value;
  }

  /// For Server::read. Throws if the disk fails.
  std::string get(const std::string& name) const {
    std::string found = "0";
    const auto keep = [&found](raft::BytesView, raft::BytesView value) {
      found = value;
      return true;
    };
    map_->get({&name, 1}, keep).value();
    return found;
  }

  raft::Result<void> commit(raft::Index applied, std::span<const raft::MetaRecord> meta) override {
    return map_->commit(applied, meta);
  }
  raft::Result<void> restore(raft::SnapshotReader& snapshot, raft::Index applied,
                             std::span<const raft::MetaRecord> meta) override {
    return map_->restore(snapshot, applied, meta);
  }
  std::unique_ptr<raft::SnapshotReader> capture() override { return map_->capture(); }
  raft::Result<std::vector<raft::MetaRecord>> load_meta() override { return map_->load_meta(); }
  bool has_prior_state() const override { return false; }  // Only commit() and restore() write.
  raft::Index durable_index() const override { return map_->durable_index(); }
  void request_durable(raft::Index upto) override { map_->request_durable(upto); }
  std::optional<raft::Error> damage() const override { return map_->damage(); }
  raft::Result<void> quarantine_state() override { return map_->quarantine(); }

 private:
  const std::unique_ptr<raft::DurableMap> map_;
};
