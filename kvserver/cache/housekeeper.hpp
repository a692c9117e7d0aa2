// The entries that a node proposes without a client: as the leader, those that let keys expire and
// put its limit in force.
#pragma once

#include <boost/asio/awaitable.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cstdint>

#include "kvserver/cache/backend.hpp"

namespace kv {

/// Used on the backend's executor only, which runs no handler after this is destroyed.
class Housekeeper {
 public:
  /// The backend outlives it.
  Housekeeper(Backend& backend, std::uint64_t data_bytes_max);

  void start();
  void stop();

 private:
  boost::asio::awaitable<void> tick();

  Backend& backend_;
  const std::uint64_t data_bytes_max_;
  boost::asio::steady_timer tick_timer_;
  bool has_stopped_ = false;
};

}  // namespace kv
