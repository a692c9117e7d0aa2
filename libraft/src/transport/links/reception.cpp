#include "transport/links/reception.hpp"

#include <algorithm>
#include <utility>
#include <variant>

namespace raft::wire {

using Proof = Introductions::Proof;

void Reception::arrived(Opened opened) {
  if (newcomers_.size() >= environment_.rules().newcomers_max) close_oldest();
  // The dialler's hello sets purpose and target.
  const Hello own = environment_.handler().hello(Purpose::control, NodeId{});
  newcomers_.push_back({opened(own, *this)});
}

// A peer sends its hello at once, so the oldest connection is the least likely to be from one.
void Reception::close_oldest() {
  Connection& oldest = *newcomers_.front().connection;
  log("full" + oldest.remote_host(),
      "sent away " + oldest.remote() + ": too many connections without a hello");
  oldest.close();
  newcomers_.pop_front();
}

void Reception::close() {
  for (Newcomer& newcomer : newcomers_) newcomer.connection->close();
  newcomers_.clear();
}

void Reception::hello_received(Connection& connection, const Hello& hello) {
  if (hello.purpose == Purpose::introduce || !control_.is_named(hello.node)) {
    return judge(connection);
  }
  ask_at_its_address(connection.shared_from_this(), [this](Connection& asked, Proof proof) {
    if (find(asked) == newcomers_.end()) return;
    answered(asked, proof);
    asked.answered();
  });
}

void Reception::ask_at_its_address(const std::shared_ptr<Connection>& connection,
                                   util::UniqueFunction<void(Connection&, Proof)> then) {
  introductions_.prove(
      control_.named_address_of(*connection->peer()), *connection->peer(),
      [this, weak = std::weak_ptr(connection), then = std::move(then)](Proof proof) mutable {
        const auto alive = weak.lock();
        if (!alive) return;
        if (proof == Proof::given) alive->prove();
        if (proof == Proof::unknown) alive->proof_failed();
        // The peer may only have been busy, so the second attempt comes soon.
        if (proof == Proof::unknown && alive->failed_proofs() == 1) {
          environment_.after(environment_.rules().proof_timeout, [this, weak] {
            if (const auto link = weak.lock(); link && link->is_established()) prove_peers();
          });
        }
        then(*alive, proof);
      });
}

void Reception::prove_peers() {
  for (const auto& link : control_.unproven()) {
    ask_at_its_address(link, [this](Connection& asked, Proof proof) {
      switch (proof) {
        case Proof::given:
          return control_.proven(asked);
        case Proof::denied:
          return control_.disconnect(asked,
                                     "at its address it says that this connection is not its own");
        case Proof::unknown:
          return prove_peers_later();
      }
    });
  }
}

void Reception::prove_peers_later() {
  if (std::exchange(will_prove_, true)) return;
  environment_.after(environment_.rules().proof_pause, [this] {
    will_prove_ = false;
    prove_peers();
  });
}

// If no node answers at the peer's address, the peer may have moved, or cannot be dialled from
// here. Then it is accepted as unproven, unless there is a link on which the peer is heard.
void Reception::answered(Connection& connection, Proof proof) {
  const Hello& hello = *connection.peer();
  const bool is_beside = hello.purpose == Purpose::control && control_.is_heard(hello.node);
  if (proof == Proof::given || (proof == Proof::unknown && !is_beside)) return judge(connection);
  const auto refused = environment_.handler().judge(hello, false);
  connection.refuse(
      refused.value_or(Refused{Refusal::wrong_node,
                               {},
                               {},
                               "another process is already node " + to_string(hello.node) +
                                   ", whose address is " + control_.named_address_of(hello)}));
}

void Reception::judge(Connection& connection) {
  const Hello& hello = *connection.peer();
  if (const auto refused = environment_.handler().judge(hello, connection.is_proven())) {
    return connection.refuse(*refused);
  }
  if (hello.purpose == Purpose::introduce) {
    control_.heard(hello);
    const bool is_own =
        control_.has_dialled(hello.node, hello.dial) || bulk_.has_dialled(hello.node, hello.dial);
    return connection.accept(is_own ? hello.dial : 0);
  }
  const bool is_taken =
      hello.purpose == Purpose::control ? control_.adopt(connection) : bulk_.adopt(connection);
  if (is_taken) newcomers_.erase(find(connection));
}

void Reception::established(Connection& connection) {
  // The other side's deadline began earlier, so it closes first.
  connection.limit_life(environment_.rules().introduce_timeout, "the introduction took too long");
}

// The machine lets only service messages through on an introduction.
void Reception::received(Connection& connection, GroupId, Message&&) { connection.close(); }

void Reception::received(Connection& connection, GroupId group, ServiceMessage&& message) {
  const auto newcomer = find(connection);
  const bool may_ask = std::holds_alternative<JoinRequest>(message.body) ||
                       std::holds_alternative<FoundingRequest>(message.body) ||
                       std::holds_alternative<AdmissionRequest>(message.body);
  if (newcomer->has_asked || !may_ask) {
    log("question" + connection.remote_host(),
        "closed the connection of " + connection.remote() +
            ": an introduction is for one request to join or to bootstrap");
    connection.close();
    newcomers_.erase(newcomer);
    return;
  }
  newcomer->has_asked = true;
  if (auto* admission = std::get_if<AdmissionRequest>(&message.body)) {
    admission->asker = *connection.peer();
  }
  environment_.handler().received(group, std::move(message), connection.make_reply());
}

void Reception::closed(Connection& connection, const Ending& ending) {
  newcomers_.erase(find(connection));
  if (!ending.verdict) return;
  // A peer that dials another node here may have exchanged addresses with it. Its hello says where
  // the peer is now.
  const std::optional<Hello>& dialler = connection.peer();
  if (dialler && dialler->target && dialler->target != environment_.own()) {
    Hello hello = *dialler;
    hello.purpose = Purpose::introduce;
    control_.heard(hello);
  }
  log(ending.kind() + connection.remote_host(),
      "connection from " + connection.remote() + " ended: " + ending.text);
  const std::optional<Refused>& refused = ending.verdict->refused;
  if (refused && refused->reason == Refusal::version && !ending.refused_by_peer()) {
    environment_.handler().dialled_by_other_version(connection.remote_host());
  }
}

Reception::Newcomers::iterator Reception::find(const Connection& connection) {
  return std::find_if(newcomers_.begin(), newcomers_.end(), [&](const Newcomer& newcomer) {
    return newcomer.connection.get() == &connection;
  });
}

void Reception::log(const std::string& kind, const std::string& line) {
  const auto passed = throttle_.pass(kind, line, environment_.now());
  if (passed) RAFT_LOG(environment_.log(), warning, *passed);
}

}  // namespace raft::wire
