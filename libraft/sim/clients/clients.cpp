#include "sim/clients/clients.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include <libraft/session_pool.hpp>
#include "replica/machine/guarded.hpp"
#include "sim/faults/releases.hpp"
#include "sim/world/digest.hpp"

namespace raft::sim {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;

constexpr int attempts_max = 40;
constexpr std::uint64_t cancelled_percent = 4;
// How many clients with a session give up after a refusal, although they could try again.
constexpr std::uint64_t given_up_percent = 20;
// A busy client sends so many requests that its session drops the oldest replies.
constexpr std::uint64_t busy_percent = 30;
constexpr Duration busy_pause_max = milliseconds(4);
// Clients choose their sequence numbers. Sometimes one skips a few, up to more than a session
// keeps.
constexpr std::uint64_t skipped_percent = 2;
constexpr std::uint64_t skipped_max = 100;
constexpr std::uint64_t single_every = 5;

/// A leader knows the deadline of a forwarded command only as exactly as the clocks run.
bool keeps_deadlines(const Profile& profile) {
  return !profile.has(Fault::drift) && !profile.has(Fault::clock_jump);
}

bool is_certainly_not_applied(Errc code) {
  return code != Errc::unknown_outcome && code != Errc::session_expired;
}

}  // namespace

Clients::Clients(World& world, Calls& calls, GroupId group)
    : world_(world),
      calls_(calls),
      group_(group),
      checkers_(world.checkers(group)),
      random_(world.profile().seed * 16 + 8 + (group.value << 32)),
      inquiries_(world, calls, group),
      last_command_(group.value * 1'000'000) {}

void Clients::start(std::uint64_t operations) {
  operations_ = operations;
  inquiries_.start();
  // The clients end with the faults if they wait for answers during a quarter of their time.
  const Profile& profile = world_.profile();
  const auto each = static_cast<std::int64_t>(operations / profile.clients + 1);
  const Duration usual_pause_max = std::max(profile.length() * 3 / 2 / each, busy_pause_max);
  for (std::size_t i = 0; i < profile.clients; ++i) {
    Client client;
    client.number = ++last_client_;
    client.pause_max = usual_pause_max;
    if (i % 2 == 0) end_session(client);
    if (i == 0 && chance(busy_percent)) client.pause_max = busy_pause_max;
    clients_.push_back(std::move(client));
    go_on_later(i);
  }
}

/// The next session has another name and counts from 1. Some names are like those of a pool.
void Clients::end_session(Client& client) {
  const BytesView kind = client.number % 3 == 0 ? SessionPool::name_prefix : "c";
  client.session = Bytes(kind) + std::to_string(client.number);
  client.sequence = 0;
}

void Clients::go_on_later(std::size_t client) {
  const auto pause_max = static_cast<std::uint64_t>(
      std::chrono::duration_cast<microseconds>(clients_[client].pause_max).count());
  const Duration pause = microseconds(random_.between(100, pause_max));
  world_.later(pause, [this, client] { go_on(client); });
}

void Clients::go_on(std::size_t client) {
  if (has_stopped_ || asked_ >= operations_) return;
  ++asked_;
  ++busy_;
  if (chance(world_.profile().read_percent)) {
    begin_read(client);
  } else {
    begin_write(client);
  }
}

void Clients::ended(std::size_t client) {
  --busy_;
  go_on_later(client);
}

NodeId Clients::anyone() {
  const NodeId leader = world_.leader(group_);
  const bool asks_leader = chance(50);
  if (leader && asks_leader) return leader;
  std::vector<NodeId> up;
  for (const NodeId id : world_.up()) {
    if (world_.replica(id, group_) != nullptr) up.push_back(id);
  }
  if (up.empty()) return {};
  return up[random_.between(0, up.size())];
}

Instant Clients::deadline(NodeId node) {
  const Duration from_now = milliseconds(random_.between(100, 3000));
  return world_.node(node).clock.at(world_.now()) + from_now;
}

Draw Clients::draw() {
  return [this](std::uint64_t low, std::uint64_t high) { return random_.between(low, high); };
}

Command Clients::fresh_command() {
  const Subject& subject = world_.subject();
  Bytes bytes = subject.command(draw(), ++last_command_);
  if (subject.follow_up || subject.next_attempt) {
    world_.transcript(group_).fresh_commands.insert(bytes);
  }
  return {{}, 0, std::move(bytes)};
}

/// Returns the ProposeOptions::machine_version. The replica itself asks the machine.
std::uint32_t Clients::version_of(const Command& command, NodeId node) const {
  const Subject& subject = world_.subject();
  const std::uint32_t declared = subject.version_of ? subject.version_of(command.bytes) : 1;
  const StateMachine& machine = world_.node(node).process->group(group_)->observed().inner();
  const std::uint32_t needed = version_needed_by(command.bytes, subject, machine);
  if (needed > subject.machine_version) {
    checkers_.violated("settings", (needed == declared ? "Subject::version_of returns "
                                                       : "known_commands() names version ") +
                                       std::to_string(needed) +
                                       ", so the command would never run: raise "
                                       "Subject::machine_version");
  }
  return declared;
}

// --- writes ---

void Clients::begin_write(std::size_t at) {
  Client& client = clients_[at];
  Write write;
  write.client = at;
  const std::optional<Bytes> follow_up = std::exchange(client.follow_up, std::nullopt);
  write.command = follow_up ? Command{{}, 0, *follow_up} : fresh_command();
  write.request = ++last_request_;
  if (!client.session.empty() && write.request % single_every == 0) {
    write.command.client = "r" + std::to_string(write.request);
    write.command.sequence = Session::single_number;
  } else if (!client.session.empty()) {
    write.command.client = client.session;
    const bool skips = client.sequence > 0 && chance(skipped_percent);
    client.sequence += skips ? random_.between(2, skipped_max) : 1;
    write.command.sequence = client.sequence;
  }
  write.number = noted_write(client.number, write.command);
  checkers_.proposed(write.request, write.command);
  attempt(write);
}

void Clients::attempt_later(const Write& write) {
  const Duration pause = milliseconds(random_.between(1, 300));
  world_.later(pause, [this, write] { attempt(write); });
}

void Clients::attempt(const Write& write) {
  Write next = write;
  ++next.attempts;
  if (has_stopped_ || next.attempts > attempts_max) return written(next, Errc::unknown_outcome);
  const NodeId node = anyone();
  if (!node) return attempt_later(next);
  if (next.attempts > 1) world_.effects().hit(Fault::client_retry);
  const Instant until = deadline(node);
  const std::uint64_t call = calls_.begin(
      node, "write", [this, next] { written(next, Errc::unknown_outcome); }, until);
  world_.on_node(node, Duration{0}, [this, node, next, until, call] {
    replica::Replica* replica = world_.replica(node, group_);
    const auto done = [this, node, next, until, call](const Result<Applied>& result) {
      if (!calls_.answered(call, result)) return;
      const bool is_last =
          !result && result.code() == Errc::unknown_outcome && next.command.client.empty();
      if (is_last && keeps_deadlines(world_.profile()) &&
          world_.node(node).clock.at(world_.now()) >= until) {
        checkers_.timed_out(next.command);
      }
      written(next, result);
    };
    if (replica == nullptr) return done(Errc::no_leader);
    may_cancel(node, replica->propose(next.command, until, done, version_of(next.command, node)));
  });
}

/// Sometimes cancels a request; a proposed command may be applied all the same.
void Clients::may_cancel(NodeId node, std::uint64_t ticket) {
  if (!chance(cancelled_percent)) return;
  const Duration patience = microseconds(random_.between(0, 20'000));
  world_.node(node).process->group(group_)->cancel_later(patience, ticket);
}

void Clients::written(const Write& write, const Result<Applied>& result) {
  Client& client = clients_[write.client];
  if (result) {
    ++counts_.done;
    checkers_.acknowledged(write.request, result->id, digest_of(result->reply));
    if (write.number) {
      // An earlier attempt may have been executed, at another index.
      const auto executed = world_.executed_at(write.command.bytes, group_);
      history_.write_returned(*write.number, executed.value_or(result->id.index));
    }
    if (tries_again(write, result->reply)) return;
    if (const auto& follow_up = world_.subject().follow_up) {
      client.follow_up = follow_up(draw(), write.command.bytes, result->reply);
      if (client.follow_up) {
        world_.transcript(group_).parents[*client.follow_up].emplace(write.command.bytes,
                                                                     result->reply);
      }
    }
    return ended(write.client);
  }
  const bool is_full = result.code() == Errc::busy || result.code() == Errc::too_large;
  if (is_full && world_.profile().has(Fault::small_limits)) {
    world_.effects().hit(Fault::small_limits);
  }
  const bool has_session = !write.command.client.empty();
  const bool is_certain = !write.is_in_doubt && is_certainly_not_applied(result.code());
  const bool may_go_on = !has_stopped_ && write.attempts < attempts_max &&
                         world_.profile().allowed.contains(Fault::client_retry);
  if (has_session && result.code() == Errc::session_expired && write.attempts == 1) {
    checkers_.violated("D6", "a live session expired: " + client.session);
  }
  // A request with a session may be repeated, whatever became of the earlier attempts.
  const bool gives_up = is_certain && chance(given_up_percent);
  if (may_go_on && has_session && !gives_up && result.code() != Errc::session_expired) {
    Write next = write;
    next.is_in_doubt = !is_certain;
    return attempt_later(next);
  }
  if (may_go_on && is_certain && !has_session && write.attempts < 4) {
    // Certainly not executed: may be repeated without a session, too.
    return attempt_later(write);
  }
  if (is_certain) {
    ++counts_.refused;
    checkers_.refused_for_good(write.request);
    if (write.number) history_.failed(*write.number);
  } else {
    ++counts_.unknown;
  }
  if (!is_certain || has_session) client.number = ++last_client_;
  if (has_session) end_session(client);
  ended(write.client);
}

bool Clients::tries_again(const Write& write, BytesView reply) {
  const auto& next_attempt = world_.subject().next_attempt;
  if (!next_attempt || write.command.client.empty()) return false;
  std::optional<Bytes> bytes = next_attempt(write.command.bytes, reply);
  if (!bytes || chance(given_up_percent)) return false;
  world_.transcript(group_).parents[*bytes].emplace(write.command.bytes, reply);
  Write next = write;
  next.command.bytes = *std::move(bytes);
  next.request = ++last_request_;
  next.number = noted_write(clients_[write.client].number, next.command);
  checkers_.proposed(next.request, next.command);
  attempt_later(next);
  return true;
}

void Clients::flood(NodeId id, std::uint64_t proposals) {
  if (!world_.works(id, group_)) return;
  for (std::uint64_t i = 0; i < proposals; ++i) write_on(id, nullptr);
}

// --- reads ---

void Clients::begin_read(std::size_t client) {
  const NodeId node = anyone();
  if (!node) return ended(client);
  read(node, client);
}

void Clients::read(NodeId node, std::optional<std::size_t> client) {
  struct Seen {
    bool ran = false;
    Value value;
    Index at;
    Index granted;
    std::optional<Checkers::ReadToken> token;
  };
  const auto seen = std::make_shared<Seen>();
  const std::uint64_t drawn = random_.between(0, 3);
  const ReadLevel level = drawn == 0 ? ReadLevel::lease : ReadLevel::linearizable;
  const Instant until = deadline(node);
  const auto& registers = world_.subject().registers;
  std::optional<History::Number> number;
  Bytes key;
  if (registers) {
    key = registers->keys[random_.between(0, registers->keys.size())];
    number = history_.call_read(client ? clients_[*client].number : ++last_client_, key);
  }
  const auto returned = [this, client](bool ok) {
    if (ok) ++counts_.reads;
    if (client) ended(*client);
  };
  const auto given_up = [this, seen, returned] {
    if (seen->token) checkers_.read_failed(*seen->token);
    returned(false);
  };
  const std::uint64_t call = calls_.begin(node, "read", given_up, until);
  world_.on_node(node, Duration{0}, [=, this] {
    replica::Replica* replica = world_.replica(node, group_);
    seen->token = checkers_.read_invoked();
    const auto done = [=, this](const Result<void>& result) {
      if (!calls_.answered(call, result)) return;
      if (!result) {
        checkers_.read_failed(*seen->token);
        if (number) history_.failed(*number);
        return returned(false);
      }
      if (!seen->ran) checkers_.violated("R3", "a read is answered without having run");
      checkers_.read_served(node, *seen->token, seen->at, seen->granted);
      if (number) history_.read_returned(*number, seen->value, seen->at);
      returned(true);
    };
    if (replica == nullptr) return done(Errc::no_leader);
    GroupLife& life = *world_.node(node).process->group(group_);
    const std::uint64_t ticket = replica->read(
        level, until,
        [=, this, &life](Index granted) {
          const ObservedMachine& machine = life.observed();
          life.is_read();
          seen->ran = true;
          seen->granted = granted;
          seen->at = machine.applied();
          const auto& of = world_.subject().registers;
          // libraft would only fail the read, and a history without reads is always linearizable.
          const auto looked = replica::guarded(Errc::machine_failed, "Registers::value_of", [&] {
            if (of) seen->value = of->value_of(machine.inner(), key);
            return Result<void>();
          });
          if (!looked) checkers_.violated("D9", looked.error().detail);
        },
        done);
    may_cancel(node, ticket);
  });
}

// --- after the faults ---

bool Clients::writes_something(Duration at_most) {
  const auto done = std::make_shared<bool>(false);
  const Duration end = world_.now() + at_most;
  // One after the other: with small limits some commands are refused for their size.
  while (!*done && world_.now() < end && !world_.checkers().violation()) {
    if (const NodeId leader = world_.leader(group_)) write_on(leader, done);
    world_.run_until([&] { return *done; },
                     std::min<Duration>(milliseconds(200), end - world_.now()));
  }
  return *done;
}

void Clients::write_on(NodeId id, const std::shared_ptr<bool>& done) {
  const Command command = fresh_command();
  const std::uint64_t request = ++last_request_;
  const std::optional<History::Number> number = noted_write(++last_client_, command);
  checkers_.proposed(request, command);
  const Instant until = deadline(id);
  const std::uint64_t call = calls_.begin(id, "write", {}, until);
  world_.on_node(id, Duration{0}, [=, this] {
    replica::Replica* const replica = world_.replica(id, group_);
    if (replica == nullptr) return static_cast<void>(calls_.answered(call));
    replica->propose(
        command, until,
        [=, this](const Result<Applied>& result) {
          if (!calls_.answered(call)) return;
          if (result) {
            checkers_.acknowledged(request, result->id, digest_of(result->reply));
            if (number) history_.write_returned(*number, result->id.index);
            if (done) *done = true;
            return;
          }
          if (result.code() == Errc::busy) world_.effects().hit(Fault::overload);
          if (!is_certainly_not_applied(result.code())) return;
          checkers_.refused_for_good(request);
          if (number) history_.failed(*number);
        },
        version_of(command, id));
  });
}

std::optional<History::Number> Clients::noted_write(std::uint64_t client, const Command& command) {
  const auto& registers = world_.subject().registers;
  auto set = registers ? registers->set_by(command.bytes) : std::nullopt;
  if (!set) return std::nullopt;
  return history_.call_write(client, std::move(set->key), std::move(set->value));
}

void Clients::read_everywhere() {
  for (const NodeId id : world_.up()) {
    if (world_.works(id, group_)) read(id, std::nullopt);
  }
}

std::deque<Clients> clients_of_all_groups(World& world, Calls& calls) {
  std::deque<Clients> clients;
  for (const GroupId group : world.groups()) clients.emplace_back(world, calls, group);
  return clients;
}

}  // namespace raft::sim
