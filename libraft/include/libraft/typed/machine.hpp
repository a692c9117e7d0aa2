// Makes a state machine of a state from <libraft/typed/tables.hpp>.
#pragma once

#include <functional>

#include <libraft/detail/engine.hpp>
#include <libraft/request.hpp>

namespace raft {

template <class Key, class Value>
class Scan;

namespace detail {

template <class Type>
inline constexpr bool has_scan = false;
template <template <class...> class Holder, class... Parts>
inline constexpr bool has_scan<Holder<Parts...>> = (has_scan<Parts> || ...);
template <class Key, class Value>
inline constexpr bool has_scan<Scan<Key, Value>> = true;

}  // namespace detail

/// The result of a command's apply(), or an empty tuple if that is void.
template <class Command>
using Reply = typename detail::ReplyOf<Command>::Stored;

/// Converts a state's commands and replies, for calls that take bytes, such as Server::read_log().
template <class State>
class Codec {
 public:
  /// Throws invalid_argument for an enum whose value has no enumerator.
  template <class Command>
  static Bytes encode(const Command& command) {
    return schema().encode(type<Command>(), &command);
  }
  /// Absent: the bytes are no such command.
  template <class Command>
  static std::optional<Command> decode(BytesView bytes) {
    Command command{};
    if (!schema().decode(type<Command>(), bytes, &command)) return std::nullopt;
    return command;
  }
  /// Throws invalid_argument if the bytes are no reply to such a command.
  template <class Command>
  static Reply<Command> decode_reply(BytesView bytes) {
    Reply<Command> reply{};
    schema().decode_reply(type<Command>(), bytes, &reply);
    return reply;
  }
  /// Adds what the command declares to the options of its proposal.
  template <class Command>
  static ProposeOptions options_for(ProposeOptions options) {
    if constexpr (requires { Command::frees_space; }) options.frees_space |= Command::frees_space;
    return options;
  }

  /// For people: `Take{queue: "mail", lease: 500ms}`.
  static std::string command_text(BytesView command) { return schema().command_text(command); }
  static std::string reply_text(BytesView command, BytesView reply) {
    return schema().reply_text(command, reply);
  }
  static std::optional<std::uint32_t> version_of(BytesView command) {
    return schema().version_of(command);
  }

 private:
  static const detail::Schema& schema() { return detail::schema_of<State>(); }
  template <class Command>
  static const detail::CommandType& type() {
    return schema().commands[detail::position_in<Command>(typename State::Commands{})];
  }
};

/// What InMemory and OnDisk have in common.
///
/// The state keeps a description of its commands and tables, and each command has a fingerprint of
/// it. A store, a snapshot, a backup or a command from a release whose structs differ is refused
/// with `conflict`, and with the name of what differs. The order of the fields counts only in keys.
template <class State>
class TypedMachine {
 public:
  /// Use it only in a function that libraft runs between two applies, such as that of a read.
  const State& state() const { return state_; }
  virtual StateMachine& state_machine() = 0;

  /// Runs a query, which takes the state and optionally the index of the last applied entry.
  template <class Query>
  auto run(Query& query, [[maybe_unused]] Index applied) const {
    if constexpr (std::is_invocable_v<Query&, const State&, Index>) {
      return call(query, state_, applied);
    } else {
      return call(query, state_);
    }
  }
  /// The same for Server::read_when(), whose notifier must be that of `watch`.
  template <class Query>
  auto run(Query& query, Index applied, detail::Watch& watch) {
    const detail::WatchedRun watched(store(), watch);
    return run(query, applied);
  }

 protected:
  ~TypedMachine() = default;
  virtual typed::Store& store() = 0;

  State state_{};

 private:
  template <class Query, class... Arguments>
  static auto call(Query& query, const Arguments&... arguments) {
    using Result = std::remove_cvref_t<std::invoke_result_t<Query&, const Arguments&...>>;
    static_assert(!detail::has_scan<Result>, "a scan must not leave its query: return its rows");
    return std::invoke(query, arguments...);
  }
};

/// Keeps the tables in a memory map. A restart rebuilds them from a snapshot and the log.
template <class State>
class InMemory : public TypedMachine<State>, public detail::MemoryEngine {
 public:
  InMemory() : MemoryEngine(detail::schema_of<State>(), &this->state_) {}

  KnownCommands known_commands() const override { return Codec<State>::version_of; }
  StateMachine& state_machine() final { return *this; }

 private:
  typed::Store& store() final { return *store_; }
};

/// Keeps the tables in a disk map. Its snapshots are the same as those of InMemory.
template <class State>
class OnDisk : public TypedMachine<State>, public detail::DiskEngine {
 public:
  /// Throws the errors of open_disk_map(); `conflict` if a struct has changed or the store belongs
  /// to another machine; `newer_format` if a newer version has written it.
  explicit OnDisk(const std::string& folder, const DiskMapOptions& options = {})
      : OnDisk(open_disk_map(folder, options).value()) {}
  explicit OnDisk(std::unique_ptr<DurableMap> map)
      : DiskEngine(detail::schema_of<State>(), &this->state_, std::move(map)) {}

  KnownCommands known_commands() const override { return Codec<State>::version_of; }
  StateMachine& state_machine() final { return *this; }

 private:
  typed::Store& store() final { return *store_; }
};

}  // namespace raft
