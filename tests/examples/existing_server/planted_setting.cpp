// Runs the example's own test on a machine whose apply() checks a limit from the settings. The test
// must fail, which it does only if each new machine gets other settings.
#include "machine.hpp"

struct LimitedMachine final : raft::MemoryMachine {
  static constexpr std::uint32_t version = Machine::version;

  explicit LimitedMachine(const Settings& settings)
      : bytes_max(settings.write_bytes_max), inner(settings) {}

  std::string apply(const raft::AppliedEntry& entry) override {
    return entry.command.size() > bytes_max ? "error: too long" : inner.apply(entry);
  }
  std::optional<raft::Deadline> next_deadline() const override { return inner.next_deadline(); }
  void on_time(const raft::AppliedEntry& entry) override { inner.on_time(entry); }
  std::string save() const override { return inner.save(); }
  void load(const std::string& saved) override { inner.load(saved); }
  std::unique_ptr<raft::SnapshotReader> capture_for_digest() override {
    return inner.capture_for_digest();
  }

  std::size_t bytes_max;
  Machine inner;
  Store& store = inner.store;
};

#define Machine LimitedMachine  // NOLINT(readability-identifier-naming)
#include "test.cpp"             // NOLINT(bugprone-suspicious-include)
