// Requests to a group, and their results.
#pragma once

#include <chrono>
#include <cstdint>
#include <utility>
#include <vector>

#include <libraft/types.hpp>

namespace raft {

/// For requests without a deadline of their own.
inline constexpr Duration default_deadline = std::chrono::seconds(30);

enum class ReadLevel : std::uint8_t {
  linearizable,  ///< Sees every write acknowledged before the call, on any node.
  lease,         ///< The same, and without a network round where GroupOptions::lease_reads is on.
  stale,         ///< The present state of this node.
};

/// The result of a proposal. If the command was sent again, also by libraft itself, `id` may name
/// the later copy. So it is no fencing token: let apply() put `entry.index` into the reply instead.
struct Applied {
  Bytes reply{};  ///< From StateMachine::apply.
  EntryId id{};   ///< Where in the log.
};

/// A command that was applied, as the log has it.
struct LoggedCommand {
  EntryId id{};
  LogTime time{};
  Bytes command{};
  /// As AppliedEntry::version. The log has no replies: a reader that needs them applies the
  /// commands to a machine of its own.
  ClusterVersion version{};
};

/// A stretch of the log: see Group::async_read_log().
struct LogPage {
  std::vector<LoggedCommand> commands{};  ///< By ascending index.
  Index next{};                           ///< Where to go on reading.
};

/// The client and number of a request: it is executed once, however often it is proposed, and each
/// attempt gets the same reply. A client may have up to 64 requests under way, but number 1 must be
/// answered before it sends number 2. After a higher number, number 1 is `session_expired`.
///
/// That holds while the client is remembered: until it has been silent for an hour in which the
/// group had a leader, or until 65,536 other clients of its kind have been heard from since. The
/// kinds are single requests, clients that have only sent number 1, and the others. A forgotten
/// client's requests are `session_expired`, except for number 1 and a single request: these begin a
/// new session, and so are executed again.
///
/// For the first two kinds, the limit of 65,536 spares those of the last 30 seconds, up to 400,000
/// together. Beyond that, a new single request gets `busy`, and a new number 1 takes the place of
/// an earlier number 1.
///
/// All of this needs version 5 of the library.
///
/// The replies of all clients may take 256 MiB. Beyond that the largest are dropped, and a
/// repetition of such a request ends with `unknown_outcome` without being executed. A cluster of
/// library version 1 forgets the clients that were silent longest instead.
///
/// This and ProposeOptions have constructors because of g++ 12: see node.hpp.
struct Session {
  Session() = default;
  Session(Bytes name, std::uint64_t number) : client(std::move(name)), sequence(number) {}

  /// For the only request of a name, such as a UUID. No load makes the group forget it within 30
  /// seconds.
  static Session single(Bytes name) { return {std::move(name), single_number}; }
  /// Stands for such a request. No counter gets this far, and no release has given it a meaning.
  static constexpr std::uint64_t single_number = 0xd3c1'7a05'9e42'b6f1;

  Bytes client;                ///< 1 to 64 bytes. Draw a new name whenever you count from 1.
  std::uint64_t sequence = 0;  ///< From 1, each request one higher.
};

struct ProposeOptions {
  ProposeOptions() = default;
  ProposeOptions(Duration within) : deadline(within) {}
  ProposeOptions(Session once, Duration within = Duration{0})
      : session(std::move(once)), deadline(within) {}

  Session session;  ///< An empty client: no session.
  /// From now. Then `no_leader` if nothing was sent, else `unknown_outcome`. 0: default_deadline.
  Duration deadline{0};
  /// The version of the state machine that the command needs, unless StateMachine::known_commands()
  /// names a higher one. While the cluster runs an older one, the command is refused with
  /// `version_too_old`; Status::version_waits_for names the members.
  std::uint32_t machine_version = 1;
  /// Binds the command to this node's leadership in that term, which
  /// Group::async_await_leadership() gives: it is never forwarded, and ends with `not_leader`
  /// unless it was logged in that term.
  Term term{};
  /// The command frees disk space, so it is accepted while the disk is short.
  bool frees_space = false;
};

}  // namespace raft
