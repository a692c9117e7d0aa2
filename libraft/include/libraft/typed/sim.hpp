// Typed state machines in the simulator. Link both libraft::sim and libraft::raft.
#pragma once

#include <libraft/test_cluster.hpp>
#include <libraft/typed/service.hpp>

namespace raft::sim {

/// One applied command, for TypedSubject::check_each(). Valid during the check.
template <class State, class Command>
struct Step {
  Command command;
  Reply<Command> reply;
  const AppliedEntry& entry;
  const State& before;
  const State& after;
};

/// A Subject with its machines, its version and the texts of its reports filled in. `Earlier` is
/// the state of the previous release, for upgrades. For simulate(), set `command` to a function
/// that returns encode() of a command.
template <class State, class Earlier = State>
struct TypedSubject : Subject {
  static_assert(std::is_same_v<State, Earlier> || Earlier::version + 1 == State::version,
                "the earlier release must have the previous version");

  static TypedSubject in_memory() {
    TypedSubject subject;
    subject.machine = [] { return std::make_unique<InMemory<State>>(); };
    subject.earlier_machine = [] { return std::make_unique<InMemory<Earlier>>(); };
    if (std::is_same_v<State, Earlier>) subject.earlier_machine = nullptr;
    return subject;
  }
  static TypedSubject on_disk() {
    TypedSubject subject;
    subject.durable_machine = open<State>;
    if (!std::is_same_v<State, Earlier>) subject.earlier_durable_machine = open<Earlier>;
    subject.fills_disk = subject.tears_appends = true;
    return subject;
  }

  template <class Command>
  static Bytes encode(const Command& given) {
    return Codec<State>::encode(given);
  }

  /// Adds a Subject::check, which takes `const State&`. It skips nodes of the earlier release.
  void check_state(const std::function<std::optional<std::string>(const State&)>& rule) {
    check = [rule, other = std::move(check)](const StateMachine& checked) {
      const auto* const typed = dynamic_cast<const TypedMachine<State>*>(&checked);
      const std::optional<std::string> broken = typed ? rule(typed->state()) : std::nullopt;
      return broken || !other ? broken : other(checked);
    };
  }

  /// Adds a Subject::check_command for the commands of one type.
  template <class Command>
  void check_each(
      const std::function<std::optional<std::string>(const Step<State, Command>&)>& rule) {
    check_command = [rule, other = std::move(check_command)](const Transition& made) {
      std::optional<std::string> broken;
      if (auto given = Codec<State>::template decode<Command>(made.entry.command)) {
        broken = rule({*std::move(given), Codec<State>::template decode_reply<Command>(made.reply),
                       made.entry, state_of(made.before), state_of(made.after)});
      }
      return broken || !other ? broken : other(made);
    };
  }

 private:
  TypedSubject() {
    machine_version = State::version;
    describe = {Codec<State>::command_text, Codec<State>::reply_text};
  }
  template <class Release>
  static std::unique_ptr<DurableStateMachine> open(const std::string& folder) {
    return std::make_unique<OnDisk<Release>>(folder);
  }
  static const State& state_of(const StateMachine& typed) {
    return dynamic_cast<const TypedMachine<State>&>(typed).state();
  }
};

/// The service of a node, which stays valid across restarts. Its queries need a node that runs
/// `State`, and not another release.
template <class State>
Service<State> service_of(TestCluster& cluster, NodeId id) {
  using Machine = TypedMachine<State>;
  return {cluster.node(id), [&cluster, id]() -> Machine& { return cluster.machine<Machine>(id); }};
}

}  // namespace raft::sim
