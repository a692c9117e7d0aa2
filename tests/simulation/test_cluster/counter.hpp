// The machine and the helpers that the tests of TestCluster share.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>

#include <libraft/test_cluster.hpp>

namespace cluster_test {

using namespace std::chrono_literals;
using raft::Errc;
using raft::NodeId;
using raft::sim::Task;
using raft::sim::TestCluster;
using raft::sim::TestFailure;

struct Counter : raft::MemoryMachine {
  std::string apply(const raft::AppliedEntry& entry) override {
    if (entry.command == "throw") throw std::runtime_error("no such command");
    return std::to_string(entry.command == "up" ? ++count : --count);
  }
  std::string save() const override { return std::to_string(count); }
  void load(const std::string& saved) override { count = std::stol(saved); }

  long count = 0;
};

inline raft::sim::Subject counter() {
  raft::sim::Subject subject;
  subject.machine = [] { return std::make_unique<Counter>(); };
  subject.check = [](const raft::StateMachine& machine) -> std::optional<std::string> {
    if (dynamic_cast<const Counter&>(machine).count >= 0) return std::nullopt;
    return "the count is negative";
  };
  return subject;
}

/// Only version 2 knows the command "reset".
struct ResettableCounter final : Counter {
  explicit ResettableCounter(bool is_new) : knows_reset(is_new) {}
  std::string apply(const raft::AppliedEntry& entry) override {
    if (entry.command != "reset") return Counter::apply(entry);
    if (!knows_reset) throw raft::NewerFormat("this kind of command");
    return std::to_string(count = 0);
  }

  const bool knows_reset;
};

inline raft::sim::Subject two_releases() {
  return {.machine = [] { return std::make_unique<ResettableCounter>(true); },
          .machine_version = 2,
          .earlier_machine = [] { return std::make_unique<ResettableCounter>(false); }};
}

/// The code of the Failure that the call throws; absent: it succeeds.
inline std::optional<Errc> error_of(const std::function<void()>& call) {
  try {
    call();
    return std::nullopt;
  } catch (const raft::Failure& failure) {
    return failure.code();
  }
}

inline long count_on(TestCluster& cluster, NodeId id,
                     raft::ReadLevel level = raft::ReadLevel::linearizable) {
  const auto count = [&] { return cluster.machine<Counter>(id).count; };
  return cluster.node(id).read(level, count, 1s);
}

}  // namespace cluster_test
