// Defines the templates that node.hpp declares. node.hpp includes this file at its end.
#pragma once

#include <boost/asio/associated_cancellation_slot.hpp>
#include <boost/asio/associated_executor.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/deferred.hpp>
#include <functional>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include <libraft/detail/read_function.hpp>
#include <libraft/node.hpp>

namespace raft {
namespace detail {

/// Starts an operation of a Group or a Node. It exposes that object's executor, because tokens such
/// as cancel_after need one for their timer.
template <class Object, class Start>
struct Initiation : Start {
  using executor_type = boost::asio::any_io_executor;

  Initiation(const Object* of, Start start) : Start(std::move(start)), object(of) {}
  executor_type get_executor() const noexcept { return object->executor(); }

  const Object* object;
};

/// Adapts the non-template member function `start` to any Asio completion token.
template <class Token, class Object, class... Values, class... Args>
auto initiate(std::remove_reference_t<Token>& token, Object* object,
              void (Object::*start)(Completion<Values...>, Args...),
              std::type_identity_t<Args>... args) {
  return boost::asio::async_initiate<Token, void(boost::system::error_code, Values...)>(
      Initiation(object,
                 [object, start](auto handler, Args... given) {
                   Error* const why = why_of(handler);
                   (object->*start)({std::move(handler), why}, std::move(given)...);
                 }),
      token, std::move(args)...);
}

/// Whether `co_await` corrupts memory if its operand, of the type `Operation`, is a call with this
/// argument. g++ 12 destroys a temporary lambda in that expression twice.
template <class Argument, class Operation>
constexpr bool is_destroyed_twice() {
#if __GNUC__ == 12 && !defined(__clang__)
  const bool is_awaitable = boost::asio::is_deferred<Operation>::value || requires(Operation of) {
    of.await_resume();
  };
  return is_awaitable && !std::is_lvalue_reference_v<Argument> &&
         !std::is_trivially_destructible_v<Argument>;
#else
  return false;
#endif
}

}  // namespace detail

template <class Token>
auto as_result(Token&& token) {
  return detail::AsResult<std::decay_t<Token>>(std::forward<Token>(token));
}

template <class Token>
auto Group::async_propose(Bytes command, ProposeOptions options, Token&& token) {
  return detail::initiate<Token>(token, this, &Group::start_propose, std::move(command),
                                 std::move(options));
}

template <class Token>
auto Group::async_propose(Bytes command, Token&& token) {
  return detail::initiate<Token>(token, this, &Group::start_propose, std::move(command), {});
}

template <class Token>
auto Group::async_read_barrier(ReadLevel level, Duration deadline, Token&& token) {
  return detail::initiate<Token>(token, this, &Group::start_read, level, deadline, {});
}

template <class Function, class Token>
auto Group::async_read(ReadLevel level, Duration deadline, Function&& function, Token&& token) {
  using Read = std::decay_t<Function>;
  using Value = detail::ReadResult<Read>;
  static_assert(!std::is_void_v<Value>, "return what was read");
  const auto start = [this](auto handler, ReadLevel at, Duration until, Read read) {
    auto value = std::make_shared<Value>();
    auto executor = boost::asio::get_associated_executor(handler, default_executor());
    auto slot = boost::asio::get_associated_cancellation_slot(handler);
    Error* const why = detail::why_of(handler);
    auto done = [value, handler = std::move(handler)](boost::system::error_code error) mutable {
      std::move(handler)(error, error ? Value() : std::move(*value));
    };
    start_read({boost::asio::bind_cancellation_slot(
                    slot, boost::asio::bind_executor(executor, std::move(done))),
                why},
               at, until, [value, read = std::move(read)](Index applied) mutable {
                 *value = detail::call_read(read, applied);
               });
  };
  const auto initiate = [&] {
    return boost::asio::async_initiate<Token, void(boost::system::error_code, Value)>(
        detail::Initiation(this, start), token, level, deadline,
        Read(std::forward<Function>(function)));
  };
  static_assert(!detail::is_destroyed_twice<Function, decltype(initiate())>(),
                "g++ 12 would destroy this lambda twice: store it in a variable before co_await, "
                "and pass that without std::move");
  return initiate();
}

template <class Function, class Token>
auto Group::async_read(ReadLevel level, Function&& function, Token&& token) {
  return async_read(level, Duration{0}, std::forward<Function>(function),
                    std::forward<Token>(token));
}

template <class Token>
auto Group::async_change_membership(MembershipChange change, Token&& token) {
  return detail::initiate<Token>(token, this, &Group::start_change, std::move(change));
}

template <class Token>
auto Group::async_add_member(Member member, Token&& token) {
  return detail::initiate<Token>(token, this, &Group::start_add, std::move(member));
}

template <class Token>
auto Group::async_transfer_leadership(NodeId target, Token&& token) {
  return detail::initiate<Token>(token, this, &Group::start_transfer, target);
}

template <class Token>
auto Group::async_take_snapshot(Token&& token) {
  return detail::initiate<Token>(token, this, &Group::start_snapshot);
}

template <class Token>
auto Group::async_prepare_stop(Duration budget, Token&& token) {
  return detail::initiate<Token>(token, this, &Group::start_prepare_stop, budget);
}

template <class Token>
auto Group::async_backup(ReadLevel level, Duration deadline, Token&& token) {
  return async_read(
      level, deadline, [this] { return back_up(); }, std::forward<Token>(token));
}

template <class Token>
auto Group::async_compare(Token&& token) {
  return detail::initiate<Token>(token, this, &Group::start_compare);
}

template <class Token>
auto Group::async_trust_state(NodeId trusted, Token&& token) {
  return detail::initiate<Token>(token, this, &Group::start_trust, trusted);
}

template <class Token>
auto Group::async_await_applied(Index index, Token&& token) {
  return detail::initiate<Token>(token, this, &Group::start_await_applied, index);
}

template <class Token>
auto Group::async_read_log(Index from, std::size_t bytes_max, Token&& token) {
  return detail::initiate<Token>(token, this, &Group::start_read_log, from, bytes_max);
}

template <class Token>
auto Group::async_set_priority(std::uint32_t priority, Token&& token) {
  return detail::initiate<Token>(token, this, &Group::start_set_priority, priority);
}

template <class Token>
auto Group::async_await_leadership(Token&& token) {
  return detail::initiate<Token>(token, this, &Group::start_await_leadership);
}

template <class Token>
auto Group::async_await_leadership_end(Term term, Token&& token) {
  return detail::initiate<Token>(token, this, &Group::start_await_leadership_end, term);
}

template <class Token>
auto Group::async_await_membership(Index after, Token&& token) {
  return detail::initiate<Token>(token, this, &Group::start_await_membership, after);
}

template <class Token>
auto Node::async_stop_group(GroupId id, Duration grace, Token&& token) {
  return detail::initiate<Token>(token, this, &Node::start_stop_group, id, grace);
}

template <class Token>
auto Node::async_stop(Duration grace, Token&& token) {
  return detail::initiate<Token>(token, this, &Node::start_stop, grace);
}

}  // namespace raft
