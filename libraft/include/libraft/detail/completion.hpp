// Asio adapters for the asynchronous calls. Completion erases a handler's type, so that the
// compiled library can call it. ResultHandler builds a Result, which includes an error's text.
#pragma once

#include <boost/asio/any_completion_handler.hpp>
#include <boost/asio/associator.hpp>
#include <boost/asio/async_result.hpp>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include <libraft/error_code.hpp>

namespace raft::detail {

template <class... Values>
struct Completion {
  boost::asio::any_completion_handler<void(boost::system::error_code, Values...)> handler;
  /// If not null, the library stores the whole error here before the handler runs.
  Error* why = nullptr;
};

/// Combines an operation's error code and value into one Result, and calls `handler` with it.
template <class Handler>
struct ResultHandler {
  void operator()(boost::system::error_code error) {
    std::move(handler)(error ? Result<void>(error_of(error)) : Result<void>());
  }
  template <class Value>
  void operator()(boost::system::error_code error, Value value) {
    std::move(handler)(error ? Result<Value>(error_of(error)) : Result<Value>(std::move(value)));
  }
  Error error_of(boost::system::error_code error) {
    return {static_cast<Errc>(error.value()), std::move(why->detail), why->cause};
  }

  Handler handler;
  /// It is on the heap, so that the library's pointer to it stays valid when the handler is moved.
  std::unique_ptr<Error> why = std::make_unique<Error>();
};

/// Finds a handler's buffer for the error (ResultHandler::why), or null if it has none. The
/// lookup uses Asio's associators, so it also works if another adapter wraps the ResultHandler.
template <class Handler, class Fallback, class = void>
struct FindWhy {
  using type = Error*;
  static type get(const Handler&, const Fallback& = {}) noexcept { return nullptr; }
};

template <class Handler, class Fallback>
using AssociatedWhy = FindWhy<Handler, Fallback>;

template <class Handler>
inline constexpr bool is_result_handler = false;
template <class Handler>
inline constexpr bool is_result_handler<ResultHandler<Handler>> = true;

template <class Handler, class Fallback>
struct FindWhy<ResultHandler<Handler>, Fallback> {
  using type = Error*;
  static type get(const ResultHandler<Handler>& handler, const Fallback& = {}) noexcept {
    return handler.why.get();
  }
};

template <class Handler, class Fallback>
struct FindWhy<
    Handler, Fallback,
    std::enable_if_t<!is_result_handler<Handler>, std::void_t<typename boost::asio::associator<
                                                      AssociatedWhy, Handler, Fallback>::type>>>
    : boost::asio::associator<AssociatedWhy, Handler, Fallback> {};

template <class Handler>
Error* why_of(const Handler& handler) {
  return FindWhy<Handler, Error*>::get(handler, nullptr);
}

/// The completion token that as_result() returns. It has a constructor only to avoid a g++ 12
/// coroutine bug; see node.hpp.
template <class Token>
struct AsResult {
  explicit AsResult(Token inner) : token(std::move(inner)) {}
  Token token;
};

/// Wraps the handler in a ResultHandler, and passes that to `initiation`.
template <class Initiation>
struct ResultInitiation {
  template <class Handler, class... Args>
  void operator()(Handler handler, Args&&... args) {
    std::move(initiation)(ResultHandler<Handler>{std::move(handler)}, std::forward<Args>(args)...);
  }

  Initiation initiation;
};

/// A ResultInitiation that also exposes the executor of the wrapped initiation.
template <class Initiation>
struct ResultInitiationOn : ResultInitiation<Initiation> {
  using executor_type = typename Initiation::executor_type;
  executor_type get_executor() const noexcept { return this->initiation.get_executor(); }
};

template <class Initiation>
auto with_result(Initiation initiation) {
  if constexpr (requires { typename Initiation::executor_type; }) {
    return ResultInitiationOn<Initiation>{{std::move(initiation)}};
  } else {
    return ResultInitiation<Initiation>{std::move(initiation)};
  }
}

template <class Value = void>
struct ResultSignature {
  using type = void(Result<Value>);
};

}  // namespace raft::detail

template <template <class, class> class Associator, class Handler, class Fallback>
struct boost::asio::associator<Associator, raft::detail::ResultHandler<Handler>, Fallback>
    : Associator<Handler, Fallback> {
  static auto get(const raft::detail::ResultHandler<Handler>& outer) noexcept {
    return Associator<Handler, Fallback>::get(outer.handler);
  }
  static auto get(const raft::detail::ResultHandler<Handler>& outer,
                  const Fallback& fallback) noexcept {
    return Associator<Handler, Fallback>::get(outer.handler, fallback);
  }
};

template <class Token, class... Value>
struct boost::asio::async_result<raft::detail::AsResult<Token>,
                                 void(boost::system::error_code, Value...)> {
  using Signature = typename raft::detail::ResultSignature<Value...>::type;

  template <class Initiation, class Adapted, class... Args>
  static auto initiate(Initiation initiation, Adapted&& adapted, Args&&... args) {
    Token token = std::forward<Adapted>(adapted).token;
    return boost::asio::async_initiate<Token, Signature>(
        raft::detail::with_result(std::move(initiation)), token, std::forward<Args>(args)...);
  }
};
