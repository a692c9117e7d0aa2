// Inbound connections until their hello has been judged.
#pragma once

#include <chrono>
#include <list>
#include <memory>
#include <string>

#include "transport/links/bulk_links.hpp"
#include "transport/links/connection.hpp"
#include "transport/links/control_links.hpp"
#include "transport/links/introductions.hpp"
#include "transport/links/link_environment.hpp"
#include "util/log_throttle.hpp"

namespace raft::wire {

/// Any client may connect, so the number of connections here is limited: a crowd of them neither
/// fills the memory nor keeps peers out. Connections for an introduction stay here, for they may
/// come from any node as well.
///
/// Before a hello in a peer's name is accepted, that peer is asked at its address whether the hello
/// is its own. Without TLS a false one could replace the link with the live peer.
class Reception final : public Connection::Owner {
 public:
  Reception(LinkEnvironment& environment, ControlLinks& control, BulkLinks& bulk,
            Introductions& introductions)
      : environment_(environment), control_(control), bulk_(bulk), introductions_(introductions) {}

  void arrived(Opened opened);
  /// Asks peers that were accepted before their addresses were known.
  void prove_peers();
  void close();

 private:
  struct Newcomer {
    std::shared_ptr<Connection> connection;
    bool has_asked = false;  ///< The one request of an introduction was received.
  };
  using Newcomers = std::list<Newcomer>;

  void hello_received(Connection& connection, const Hello& hello) override;
  void established(Connection& connection) override;
  void received(Connection& connection, GroupId group, Message&& message) override;
  void received(Connection& connection, GroupId group, ServiceMessage&& message) override;
  void closed(Connection& connection, const Ending& ending) override;

  void ask_at_its_address(const std::shared_ptr<Connection>& connection,
                          util::UniqueFunction<void(Connection&, Introductions::Proof)> then);
  void answered(Connection& connection, Introductions::Proof proof);
  void prove_peers_later();
  void judge(Connection& connection);
  Newcomers::iterator find(const Connection& connection);
  void close_oldest();
  void log(const std::string& kind, const std::string& line);

  LinkEnvironment& environment_;
  ControlLinks& control_;
  BulkLinks& bulk_;
  Introductions& introductions_;
  Newcomers newcomers_;      ///< The oldest first.
  bool will_prove_ = false;  ///< prove_peers() will run again by itself.
  util::LogThrottle throttle_{std::chrono::seconds(10)};
};

}  // namespace raft::wire
