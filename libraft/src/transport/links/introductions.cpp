#include "transport/links/introductions.hpp"

#include <algorithm>
#include <utility>
#include <variant>

#include "util/assert.hpp"

namespace raft::wire {
namespace {

Errc code_of(const Ending& ending) {
  if (!ending.is_refusal()) return Errc::timed_out;
  const std::optional<Refused>& refused = ending.verdict->refused;
  return refused && refused->reason == Refusal::id_taken ? Errc::id_taken : Errc::conflict;
}

}  // namespace

void Introductions::start(const std::string& address, GroupId group,
                          std::optional<ServiceBody> request, Done done) {
  lines_[address].waiting.push_back({address, group, std::move(request), std::move(done)});
  move_up(address);
}

void Introductions::move_up(const std::string& address) {
  const auto found = lines_.find(address);
  if (found == lines_.end()) return;
  Line& line = found->second;
  if (line.waiting.empty() && line.under_way == 0) {
    lines_.erase(found);
  } else if (!line.waiting.empty() && line.under_way < environment_.rules().introductions_max) {
    Attempt next = std::move(line.waiting.front());
    line.waiting.pop_front();
    next.is_of_line = true;
    ++line.under_way;
    start(std::move(next), environment_.rules().introduce_timeout);
  }
}

void Introductions::prove(const std::string& address, const Hello& hello,
                          util::UniqueFunction<void(Proof)> done) {
  const auto judge = [this, node = hello.node, instance = hello.instance,
                      dial = hello.dial](const Result<Introduction>& came) {
    if (!came || came->peer.node != node) return Proof::unknown;
    if (came->peer.instance == instance && dial != 0 && came->peer.dial == dial) {
      return Proof::given;
    }
    // A node of another cluster may have moved to the peer's former address.
    const Hello own = environment_.handler().hello(Purpose::introduce, NodeId{});
    return came->peer.cluster == own.cluster ? Proof::denied : Proof::unknown;
  };
  start({address, GroupId{}, std::nullopt,
         [judge, done = std::move(done)](const Result<Introduction>& came) mutable {
           done(judge(came));
         },
         hello.dial},
        environment_.rules().proof_timeout);
}

void Introductions::start(Attempt attempt, Duration timeout) {
  const std::uint64_t number = ++last_number_;
  const auto added = attempts_.emplace(number, std::move(attempt)).first;
  environment_.after(timeout, [this, number] { deadline_came(number); });
  added->second.dial = environment_.dial(
      added->second.address, Duration{0},
      [this, number](Result<Opened> opened) { dialled(number, std::move(opened)); });
}

void Introductions::close() {
  lines_.clear();
  for (auto& [number, attempt] : std::exchange(attempts_, {})) {
    if (attempt.dial) attempt.dial->cancel();
    if (attempt.connection) attempt.connection->close();
  }
}

// Also called for attempts that have ended before.
void Introductions::deadline_came(std::uint64_t number) {
  const auto found = attempts_.find(number);
  if (found != attempts_.end()) fail(found, Errc::timed_out, "no answer in time");
}

void Introductions::dialled(std::uint64_t number, Result<Opened> opened) {
  const auto attempt = attempts_.find(number);  // Ended attempts have cancelled their dial.
  attempt->second.dial = nullptr;
  if (!opened) return fail(attempt, opened.code(), opened.error().detail);
  Hello own = environment_.handler().hello(Purpose::introduce, NodeId{});
  own.dial = attempt->second.asked_dial;
  attempt->second.connection = (*opened)(own, *this);
}

void Introductions::hello_received(Connection& connection, const Hello& hello) {
  if (const auto refused = environment_.handler().judge(hello, true)) {
    return connection.refuse(*refused);
  }
  connection.accept();
}

void Introductions::established(Connection& connection) {
  control_.heard(*connection.peer());
  const auto attempt = attempt_of(connection);
  const std::optional<ServiceBody>& request = attempt->second.request;
  if (!request) return finish(attempt, Introduction{*connection.peer(), std::nullopt});
  connection.send(attempt->second.group,
                  ServiceMessage{environment_.own(), connection.node(), *request});
  connection.flush();
}

// The machine lets only service messages through.
void Introductions::received(Connection& connection, GroupId, Message&&) { connection.close(); }

void Introductions::received(Connection& connection, GroupId, ServiceMessage&& message) {
  const auto attempt = attempt_of(connection);
  auto* reply = std::get_if<ServiceReply>(&message.body);
  if (reply == nullptr) {
    return fail(attempt, Errc::conflict,
                std::string("answered with a ") + name_of(message.body) + " instead of a reply");
  }
  finish(attempt, Introduction{*connection.peer(), std::move(*reply)});
}

void Introductions::closed(Connection& connection, const Ending& ending) {
  fail(attempt_of(connection), code_of(ending), ending.text);
}

void Introductions::fail(Attempts::iterator attempt, Errc code, const std::string& why) {
  const Error error{code, attempt->second.address + ": " + why};
  // Where no node answers, the others would wait as long, one after the other.
  std::deque<Attempt> hopeless;
  if (attempt->second.is_of_line && (code == Errc::timed_out || !attempt->second.connection)) {
    hopeless.swap(lines_.at(attempt->second.address).waiting);
  }
  finish(attempt, error);
  for (Attempt& waiting : hopeless) waiting.done(error);
}

void Introductions::finish(Attempts::iterator attempt, Result<Introduction> result) {
  auto node = attempts_.extract(attempt);
  Attempt& ended = node.mapped();
  if (ended.dial) ended.dial->cancel();
  if (ended.connection) ended.connection->close();
  if (ended.is_of_line) {
    --lines_.at(ended.address).under_way;
    move_up(ended.address);
  }
  ended.done(std::move(result));
}

Introductions::Attempts::iterator Introductions::attempt_of(const Connection& connection) {
  const auto found = std::find_if(attempts_.begin(), attempts_.end(), [&](const auto& item) {
    return item.second.connection.get() == &connection;
  });
  RAFT_ASSERT(found != attempts_.end());
  return found;
}

}  // namespace raft::wire
