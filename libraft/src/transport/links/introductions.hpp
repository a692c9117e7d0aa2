// Asks the node at an address for its identity, and at most one request more.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include <libraft/error.hpp>
#include "protocol/service.hpp"
#include "transport/links/connection.hpp"
#include "transport/links/control_links.hpp"
#include "transport/links/link_environment.hpp"
#include "util/unique_function.hpp"

namespace raft::wire {

/// The asking side; Reception is the other.
class Introductions final : public Connection::Owner {
 public:
  using Done = util::UniqueFunction<void(Result<Introduction>)>;

  Introductions(LinkEnvironment& environment, ControlLinks& control)
      : environment_(environment), control_(control) {}

  void start(const std::string& address, GroupId group, std::optional<ServiceBody> request,
             Done done);

  enum class Proof : std::uint8_t {
    given,    ///< The node confirms that the connection is its own.
    denied,   ///< It denies that, or another directory runs under this id.
    unknown,  ///< No node answers at the address, or another one does, perhaps of another cluster.
  };
  /// Asks the node at its address whether this hello is its own.
  void prove(const std::string& address, const Hello& hello,
             util::UniqueFunction<void(Proof)> done);
  /// Drops all attempts without calling their functions.
  void close();

 private:
  struct Attempt {
    std::string address;
    GroupId group;
    std::optional<ServiceBody> request;
    Done done;
    std::uint64_t asked_dial = 0;  ///< See Hello::dial.
    std::shared_ptr<Dial> dial{};
    std::shared_ptr<Connection> connection{};
    bool is_of_line = false;  ///< Proofs do not wait.
  };
  using Attempts = std::map<std::uint64_t, Attempt>;

  void hello_received(Connection& connection, const Hello& hello) override;
  void established(Connection& connection) override;
  void received(Connection& connection, GroupId group, Message&& message) override;
  void received(Connection& connection, GroupId group, ServiceMessage&& message) override;
  void closed(Connection& connection, const Ending& ending) override;

  /// The introductions at one address. Thousands of groups may begin at once.
  struct Line {
    std::size_t under_way = 0;
    std::deque<Attempt> waiting;
  };

  void move_up(const std::string& address);
  void start(Attempt attempt, Duration timeout);
  void deadline_came(std::uint64_t number);
  void dialled(std::uint64_t number, Result<Opened> opened);
  void fail(Attempts::iterator attempt, Errc code, const std::string& why);
  void finish(Attempts::iterator attempt, Result<Introduction> result);
  Attempts::iterator attempt_of(const Connection& connection);

  LinkEnvironment& environment_;
  ControlLinks& control_;
  Attempts attempts_;
  std::map<std::string, Line> lines_;
  std::uint64_t last_number_ = 0;
};

}  // namespace raft::wire
