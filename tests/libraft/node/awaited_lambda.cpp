// g++ 12 must refuse the two reads below that it would corrupt, and no other.
#include <boost/asio/deferred.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <string>

#include <libraft/node.hpp>

namespace asio = boost::asio;

asio::awaitable<void> read(raft::Group& group, std::string key) {
  constexpr auto level = raft::ReadLevel::stale;
  const auto named = [key] { return key; };
  co_await group.async_read(level, named, asio::use_awaitable);
  co_await group.async_read(
      level, [&key] { return key; }, asio::use_awaitable);
  group.async_read(
      level, [key] { return key; }, [](auto, const auto&) {});

  co_await group.async_read(
      level, [key] { return key; }, raft::as_result(asio::use_awaitable));
  co_await group.async_read(
      level, [key] { return key; }, asio::deferred);
}
