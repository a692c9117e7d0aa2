// Collects the commands and tables of a typed state machine.
#pragma once

#include <libraft/typed/tables.hpp>

namespace raft::detail {

struct CommandType {
  std::string_view name;
  std::uint32_t since;
  const Type* type;
  const Type* reply;
  void (*apply)(void* state, const void* command, const AppliedEntry&, Visit take_reply);
};

/// docs/internals/typed-format.md has the formats. Nothing changes after the constructor.
class Schema {
 public:
  /// A command whose head is read and checked.
  struct Head {
    const CommandType* command;
    std::uint32_t version;
    BytesView fields;
  };

  /// Throws invalid_argument if the declarations contradict each other.
  Schema(std::uint32_t newest, std::span<const CommandType> all_commands,
         std::span<const TableType> all_tables);

  Bytes encode(const CommandType& type, const void* command) const;
  /// Absent: this release has no such command. Throws conflict if the command comes from a release
  /// with other structs.
  std::optional<Head> head_of(BytesView bytes) const;
  std::optional<std::uint32_t> version_of(BytesView bytes) const;
  bool decode(const CommandType& type, BytesView bytes, void* command) const;
  /// Throws invalid_argument.
  void decode_reply(const CommandType& type, BytesView bytes, void* reply) const;
  std::string command_text(BytesView bytes) const;
  std::string reply_text(BytesView command, BytesView reply) const;

  /// The record that the state has while the cluster runs this version.
  std::string record(std::uint32_t in_force) const;
  /// Checks the first record of a store or a snapshot, and returns the version that wrote it.
  Result<std::uint32_t> check(BytesView key, BytesView stored) const;

  const std::uint32_t version;
  const std::span<const CommandType> commands;
  const std::span<const TableType> tables;

 private:
  std::map<std::uint32_t, Bytes> fingerprints_;  ///< Of version 1, and of each that adds something.
};

template <class T>
constexpr std::string_view unqualified_name() {
  std::string_view name = __PRETTY_FUNCTION__;
  name.remove_prefix(name.find("T = ") + 4);
  name = name.substr(0, name.find_first_of(";]"));
  return name.ends_with('>') ? "" : name.substr(name.rfind(':') + 1);
}

template <class Command>
struct ReplyOf {
  using type = void;
  using Stored = std::tuple<>;
};
template <class Command>
requires(!std::is_void_v<typename Command::Reply>) struct ReplyOf<Command> {
  using type = typename Command::Reply;
  using Stored = type;
};

template <class State>
struct ChangesOf {
  using type = List<>;
};
template <class State>
requires requires { typename State::Changes; }
struct ChangesOf<State> {
  using type = typename State::Changes;
};

template <class State, class T>
inline constexpr const Type* type_in = &type_of<typename ChangesOf<State>::type, T>;

template <class State, class Command>
auto call_apply(State& state, const Command& command, [[maybe_unused]] const AppliedEntry& entry) {
  if constexpr (requires { state.apply(command, entry); }) {
    return state.apply(command, entry);
  } else {
    return state.apply(command);
  }
}

template <class State, class Command>
void apply_command(void* state, const void* command, const AppliedEntry& entry, Visit take_reply) {
  const auto run = [&] {
    return call_apply(*static_cast<State*>(state), *static_cast<const Command*>(command), entry);
  };
  static_assert(std::is_same_v<decltype(run()), typename ReplyOf<Command>::type>,
                "apply() must return the command's Reply, or void if it declares none");
  if constexpr (std::is_void_v<decltype(run())>) {
    run();
    take_reply(nullptr);
  } else {
    const auto reply = run();
    take_reply(&reply);
  }
}

template <class State, class Command>
constexpr CommandType describe_command() {
  CommandType type{unqualified_name<Command>(), 1, type_in<State, Command>,
                   type_in<State, typename ReplyOf<Command>::Stored>,
                   apply_command<State, Command>};
  if constexpr (requires { Command::stored_as; }) type.name = Command::stored_as;
  if constexpr (requires { Command::since_version; }) type.since = Command::since_version;
  return type;
}

template <class State, class Member, class Key, class Value>
constexpr TableType describe_table(const Table<Key, Value>*) {
  static_assert(type_in<State, Key>->fits_key, "a key can have no double and no added field");
  const Field field = named(typename ChangesOf<State>::type{}, Member::pointer, Member::name);
  TableType type{
      field.name,
      field.since,
      type_in<State, Key>,
      type_in<State, std::conditional_t<std::is_void_v<Value>, std::tuple<>, Value>>,
      [](void* state) -> TableBase& { return static_cast<State*>(state)->*Member::pointer; },
      nullptr};
  if constexpr (std::is_same_v<MemberType<State, Member>, Timers<Key>>) {
    type.on_timer = [](void* object, const void* due, [[maybe_unused]] const AppliedEntry& entry) {
      State& state = *static_cast<State*>(object);
      const Key& key = *static_cast<const Key*>(due);
      if constexpr (requires { state.on_timer(key, entry); }) {
        state.on_timer(key, entry);
      } else {
        state.on_timer(key);
      }
    };
  }
  return type;
}

template <class State, class... Command, template <class...> class L, class... Member>
const Schema& make_schema(List<Command...>, L<Member...> members) {
  require_all_members<State>(members);
  static_assert((std::is_base_of_v<TableBase, MemberType<State, Member>> && ...),
                "only a Table or Timers is replicated, so the state may have no other data member");
  static constexpr std::array<CommandType, sizeof...(Command)> commands{
      describe_command<State, Command>()...};
  static constexpr std::array<TableType, sizeof...(Member)> tables{
      describe_table<State, Member>(static_cast<MemberType<State, Member>*>(nullptr))...};
  static const Schema schema(State::version, commands, tables);
  return schema;
}

template <class State>
const Schema& schema_of() {
  static_assert(boost::describe::has_describe_members<State>::value,
                "name the state's tables with BOOST_DESCRIBE_STRUCT");
  return make_schema<State>(typename State::Commands{}, Members<State>{});
}

template <class Command, class... Known>
constexpr std::size_t position_in(List<Known...>) {
  static_assert((std::is_same_v<Command, Known> || ...), "this is none of the state's Commands");
  std::size_t position = 0;
  static_cast<void>(((std::is_same_v<Command, Known> || (++position, false)) || ...));
  return position;
}

}  // namespace raft::detail
