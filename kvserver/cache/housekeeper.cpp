#include "kvserver/cache/housekeeper.hpp"

#include <algorithm>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/detached.hpp>
#include <chrono>
#include <utility>

namespace kv {
namespace {

namespace asio = boost::asio;

constexpr raft::Duration look_interval = std::chrono::milliseconds(100);
// Without entries no key expires: a disk that stood still must not keep them alive.
constexpr raft::Duration pause_max = std::chrono::milliseconds(500);
constexpr raft::Duration proposal_deadline = std::chrono::seconds(5);

}  // namespace

Housekeeper::Housekeeper(Backend& backend, std::uint64_t data_bytes_max)
    : backend_(backend), data_bytes_max_(data_bytes_max), tick_timer_(backend.executor()) {}

void Housekeeper::start() { asio::co_spawn(backend_.executor(), tick(), asio::detached); }

void Housekeeper::stop() {
  has_stopped_ = true;
  tick_timer_.cancel();
}

// Keys expire and are evicted with the entries of the log. Where nothing is written, or not enough,
// the leader adds empty ones. They take a tenth of the time as a rule, however many keys are due.
asio::awaitable<void> Housekeeper::tick() {
  const Store& store = backend_.store();
  for (raft::Duration pause = look_interval; !has_stopped_;) {
    tick_timer_.expires_after(std::exchange(pause, look_interval));
    co_await tick_timer_.async_wait(asio::as_tuple(asio::deferred));
    const Position position = backend_.position();
    if (has_stopped_ || position.leader != position.self) continue;
    auto command = next_tick(store.state(), store.now(), data_bytes_max_);
    if (!command) continue;
    const auto begun = std::chrono::steady_clock::now();
    const auto applied = co_await backend_.propose(*std::move(command), proposal_deadline);
    if (applied) pause = std::min(9 * (std::chrono::steady_clock::now() - begun), pause_max);
  }
}

}  // namespace kv
