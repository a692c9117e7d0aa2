// A text to which every command is appended, in memory and as a durable machine that can be
// damaged.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <libraft/file_snapshot.hpp>
#include <libraft/state_machine.hpp>

namespace raft::test {

/// The state of one node. It outlives the machines, so that a test can look at it and change it.
struct Text {
  std::string content;
  bool is_rotten = false;   ///< Captures and commits find that.
  bool is_busy = false;     ///< Reading a capture fails, without damage.
  bool is_full = false;     ///< A restore finds that.
  bool keeps_files = true;  ///< Else quarantine_state() does nothing, as by default.
  std::optional<Error> damage;
  Index applied;
  std::map<Bytes, Bytes> meta;
  std::vector<std::string> quarantined;

  Bytes apply(const AppliedEntry& entry) {
    return std::to_string((content += entry.command).size());
  }

  std::unique_ptr<SnapshotReader> capture() const {
    struct Unreadable final : SnapshotReader {
      Result<Bytes> read(std::size_t) override { return Error{Errc::corrupt, "a rotten block"}; }
    };
    if (is_rotten) return std::make_unique<Unreadable>();
    if (is_busy) return failed_snapshot(Error{Errc::busy, "not now"});
    return snapshot_of(content);
  }

  Result<void> restore(SnapshotReader& snapshot) {
    content = read_all(snapshot).value();
    is_rotten = false;
    damage.reset();
    return {};
  }
};

class VolatileText final : public StateMachine {
 public:
  explicit VolatileText(Text& text) : text_(text) { text_ = {}; }

  Bytes apply(const AppliedEntry& entry) override { return text_.apply(entry); }
  std::unique_ptr<SnapshotReader> capture() override { return text_.capture(); }
  Result<void> restore(SnapshotReader& snapshot) override {
    if (text_.is_full) return Error{Errc::storage_full, "no space"};
    return text_.restore(snapshot);
  }
  bool may_block() const override { return false; }

 private:
  Text& text_;
};

class DurableText final : public DurableStateMachine {
 public:
  explicit DurableText(Text& text) : text_(text) {}

  Bytes apply(const AppliedEntry& entry) override { return text_.apply(entry); }
  std::unique_ptr<SnapshotReader> capture() override { return text_.capture(); }
  Result<void> commit(Index applied, std::span<const MetaRecord> meta) override {
    if (text_.is_rotten) return Error{Errc::corrupt, "a rotten block"};
    text_.applied = applied;
    for (const MetaRecord& record : meta) {
      text_.meta.erase(record.key);
      if (record.value) text_.meta.emplace(record.key, *record.value);
    }
    return {};
  }
  Result<std::vector<MetaRecord>> load_meta() override {
    std::vector<MetaRecord> records;
    records.reserve(text_.meta.size());
    for (const auto& [key, value] : text_.meta) records.push_back({key, value});
    return records;
  }
  Index durable_index() const override { return text_.applied; }
  bool has_prior_state() const override { return false; }
  void request_durable(Index) override {}
  std::optional<Error> damage() const override { return text_.damage; }
  Result<void> restore(SnapshotReader& snapshot, Index applied,
                       std::span<const MetaRecord> meta) override {
    if (text_.is_full) return Error{Errc::storage_full, "no space"};
    text_.restore(snapshot).value();
    text_.meta.clear();
    return commit(applied, meta);
  }
  Result<void> quarantine_state() override {
    if (!text_.keeps_files) return {};
    text_.quarantined.push_back(std::exchange(text_.content, {}));
    text_.applied = {};
    text_.meta.clear();
    return {};
  }

 private:
  Text& text_;
};

}  // namespace raft::test
