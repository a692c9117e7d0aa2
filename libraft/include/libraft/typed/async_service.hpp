// A Group whose commands, replies and queries have types.
#pragma once

#include <libraft/node.hpp>
#include <libraft/typed/machine.hpp>

namespace raft {
namespace detail {

/// Decodes the reply for `handler`.
template <class State, class Command, class Handler>
struct ReplyHandler {
  void operator()(boost::system::error_code error, const Applied& applied) {
    Reply<Command> reply{};
    try {
      if (!error) reply = Codec<State>::template decode_reply<Command>(applied.reply);
    } catch (const Failure& failure) {
      error = make_error_code(failure.code());
    }
    std::move(handler)(error, std::move(reply));
  }

  Handler handler;
};

}  // namespace detail

/// One replica of a typed state machine on your own Node. Threads, completion, cancellation and
/// errors are those of Group. Copies refer to the same group.
template <class State>
class AsyncService {
 public:
  /// Starts the group, with State::version as its GroupOptions::machine_version. Throws the errors
  /// of Node::start_group(), which also says how long the machine must live.
  AsyncService(Node& node, GroupOptions options, TypedMachine<State>& machine)
      : machine_(&machine) {
    options.machine_version = State::version;
    group_ = node.start_group(std::move(options), machine.state_machine()).value();
  }
  /// Uses a group that runs this machine already, such as that of a Service.
  AsyncService(Group& running, TypedMachine<State>& machine)
      : group_(&running), machine_(&machine) {}

  /// As Group::async_propose(), and completes with (error_code, Reply<Command>). Throws
  /// invalid_argument for an enum whose value has no enumerator.
  template <class Given, class Token>
  auto async_execute(Given&& command, ProposeOptions options, Token&& token) const {
    using Command = std::decay_t<Given>;
    const auto start = [group = group_](auto handler, Bytes bytes, ProposeOptions given) {
      using Handler = detail::ReplyHandler<State, Command, decltype(handler)>;
      group->async_propose(std::move(bytes), std::move(given), Handler{std::move(handler)});
    };
    const auto initiate = [&] {
      using Signature = void(boost::system::error_code, Reply<Command>);
      return boost::asio::async_initiate<Token, Signature>(
          detail::Initiation(group_, start), token, Codec<State>::encode(command),
          Codec<State>::template options_for<Command>(std::move(options)));
    };
    static_assert(!detail::is_destroyed_twice<Given, decltype(initiate())>(),
                  "g++ 12 would destroy this command twice: store it in a variable before "
                  "co_await, and pass that without std::move");
    return initiate();
  }
  template <class Given, class Token>
  auto async_execute(Given&& command, Token&& token) const {
    return async_execute(std::forward<Given>(command), {}, std::forward<Token>(token));
  }

  /// As Group::async_read(), for a query that takes `const State&`, and optionally an Index.
  template <class Query, class Token>
  auto async_read(ReadLevel level, Duration deadline, Query&& query, Token&& token) const {
    auto function = [machine = machine_, own = std::forward<Query>(query)](Index applied) mutable {
      return machine->run(own, applied);
    };
    const auto initiate = [&] {
      return group_->async_read(level, deadline, function, std::forward<Token>(token));
    };
    static_assert(!detail::is_destroyed_twice<Query, decltype(initiate())>(),
                  "g++ 12 would destroy this lambda twice: store it in a variable before co_await, "
                  "and pass that without std::move");
    return initiate();
  }
  template <class Query, class Token>
  auto async_read(ReadLevel level, Query&& query, Token&& token) const {
    return async_read(level, {}, std::forward<Query>(query), std::forward<Token>(token));
  }

  Group& group() const { return *group_; }

 private:
  Group* group_ = nullptr;
  TypedMachine<State>* machine_;
};

}  // namespace raft

template <template <class, class> class Associator, class State, class Command, class Handler,
          class Fallback>
struct boost::asio::associator<Associator, raft::detail::ReplyHandler<State, Command, Handler>,
                               Fallback> : Associator<Handler, Fallback> {
  static auto get(const raft::detail::ReplyHandler<State, Command, Handler>& outer,
                  const auto&... fallback) noexcept {
    return Associator<Handler, Fallback>::get(outer.handler, fallback...);
  }
};
