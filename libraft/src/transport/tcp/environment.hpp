// What all parts of one transport share.
#pragma once

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include <libraft/types.hpp>
#include "protocol/transport.hpp"
#include "transport/links/link_environment.hpp"
#include "transport/links/link_rules.hpp"
#include "transport/tcp/names.hpp"
#include "transport/tcp/peer_names.hpp"
#include "transport/tcp/tls.hpp"
#include "util/log.hpp"
#include "util/unique_function.hpp"

namespace raft::net {

class Connection;

/// The rules of all transports, and what only TCP needs.
struct TcpOptions : wire::LinkRules {
  /// How long a refused node may take to read the reason.
  Duration refusal_timeout = std::chrono::seconds(1);
};

struct Traffic {
  std::uint64_t connections_refused = 0;
  std::uint64_t frames_rejected = 0;
  std::uint64_t bytes_sent = 0;
  std::uint64_t bytes_received = 0;
};

/// Dials by TCP, and waits on the executor's clock. Handlers that run after the end of the
/// transport do not touch it.
class Environment : public wire::LinkEnvironment {
 public:
  /// `strand`: everything runs on it.
  Environment(boost::asio::any_io_executor strand, NodeId own, const TcpOptions& options,
              TransportHandler& handler, util::Log log);

  /// Functions given to after() are never called from here on.
  void close() { timers_.clear(); }

  Duration now() const override;
  std::uint64_t random() override { return random_(); }
  void after(Duration delay, util::UniqueFunction<void()> function) override;
  std::shared_ptr<wire::Dial> dial(const std::string& address, Duration pause,
                                   Dialled done) override;

  /// For new connections; absent: they are not encrypted.
  const std::optional<TlsCredentials>& tls() const { return tls_; }
  /// Connections whose certificates these do not accept end in a later turn.
  void set_tls(TlsCredentials credentials);
  /// Lets set_tls() find the connection, for as long as that lives.
  void add_encrypted(std::weak_ptr<Connection> connection);
  KnownNames& known_names() { return known_names_; }
  /// Warns once if a member with this name is accepted only because it is known.
  void warn_unless_listed(const std::string& name);

  const boost::asio::any_io_executor& executor() const { return executor_; }
  Duration refusal_timeout() const { return refusal_timeout_; }
  Traffic& traffic() { return traffic_; }
  const Traffic& traffic() const { return traffic_; }

 private:
  const boost::asio::any_io_executor executor_;
  const Duration refusal_timeout_;
  Names names_;
  std::optional<TlsCredentials> tls_;
  KnownNames known_names_;
  bool has_warned_of_names_ = false;
  std::vector<std::weak_ptr<Connection>> encrypted_;
  Traffic traffic_{};
  std::mt19937_64 random_{std::random_device{}()};
  std::vector<std::shared_ptr<boost::asio::steady_timer>>
      timers_;  ///< One for each pending function.
};

}  // namespace raft::net
