// Exactly-once execution: the last requests of each client with their replies (thesis 6.3). Part of
// the replicated state: every replica holds the same table.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include <libraft/state_machine.hpp>
#include <libraft/types.hpp>
#include "protocol/entry.hpp"

namespace raft::replica {

// All replicas must agree on these, so they are constants.
inline constexpr std::size_t session_window = 64;   ///< Replies kept per client.
inline constexpr std::size_t sessions_max = 65536;  ///< Beyond: the one silent longest ends.
/// The limit for the records of all sessions. A snapshot's head holds them all, and is in memory as
/// a whole. Beyond it, version 1 ends the session that was silent longest. Version 2 drops the
/// largest reply and keeps its number, so that no request is executed twice.
inline constexpr std::size_t sessions_bytes_max = std::size_t{256} << 20;
inline constexpr std::size_t client_bytes_max = 64;
inline constexpr Duration session_lifetime = std::chrono::hours(1);  ///< Of silence.
/// From version 5 on, `sessions_max` spares the clients with one request for this long.
inline constexpr Duration first_request_lifetime = std::chrono::seconds(30);
/// The limit for those. Each takes at most 400 bytes of memory, or else has a droppable reply.
inline constexpr std::size_t first_requests_max = 160'000'000 / 400;

/// The answer to a command that has got Verdict::no_room.
Error no_room_for_session();

class Sessions {
 public:
  enum class Verdict : std::uint8_t {
    fresh,     ///< To be executed, then remembered.
    repeated,  ///< Executed before; the reply is at hand.
    expired,   ///< Below the window, or above 1 from an unknown client: never executed.
    repeated_without_reply,  ///< Executed before; the reply was dropped for its size.
    no_room,                 ///< A single request that could not be remembered: not executed.
  };

  /// `tracks_changes`: take_changes() will be called, for a durable machine.
  explicit Sessions(bool tracks_changes) : tracks_changes_(tracks_changes) {}
  // A copy would hold views of the original's names.
  Sessions(Sessions&&) = default;
  Sessions& operator=(Sessions&&) = default;

  /// From now on the rules and records of libraft's version 2 apply.
  void raise();
  /// From now on `sessions_max` holds twice, as in version 3: for the clients that have only sent
  /// number 1, and for the others.
  void count_newcomers_apart() { counts_apart_ = true; }
  /// From now on the rules of version 5 apply, which request.hpp describes.
  void make_lasting() { is_lasting_ = true; }
  /// The log's time has advanced by `gap` without a leader. No client could retry meanwhile, so
  /// that time does not count from version 5 on.
  void pause(Duration gap);

  /// Judges a command with a client; also ends sessions that were silent too long.
  Verdict judge(const Command& command, LogTime time);
  /// The reply to a repeated command.
  Bytes reply(const Command& command) const;
  void remember(const Command& command, LogTime time, const Bytes& reply);

  std::size_t size() const { return clients_.size(); }
  /// For how long the least recently active client has been silent at `time`; 0 without clients.
  Duration longest_silence(LogTime time) const;

  /// The records that changed since the last call, for a durable machine: one for each client in
  /// version 1, one for each reply in version 2.
  void take_changes(std::vector<MetaRecord>& records);
  /// The next take_changes() gives all records.
  void change_all();
  /// The records of all clients, for a snapshot.
  void save(std::vector<MetaRecord>& records) const;
  /// Takes one record in. False: it is none of this table's, or not readable.
  bool load(const MetaRecord& record);

 private:
  /// There may be millions, so a reply has no allocation of its own unless it is large.
  struct Reply {
    static constexpr std::size_t dropped = ~std::size_t{0};

    std::uint64_t sequence = 0;
    LogTime time;                ///< Of the request. Version 1 stores only the client's last one.
    std::size_t size = dropped;  ///< Of its bytes, which are in Client::tiny or in `droppable_`.
  };
  struct Client {
    LogTime last_heard;
    std::vector<Reply> replies;  ///< The newest `session_window`, by ascending sequence.
    std::vector<char> tiny;      ///< The bytes of those that are tiny, in the same order.
    bool is_single = false;      ///< Its number 1 came as a single request.

    std::uint64_t highest() const { return replies.empty() ? 0 : replies.back().sequence; }
    /// The position that the reply with this sequence has, or would get.
    std::size_t position_of(std::uint64_t sequence) const;
    bool has(std::uint64_t sequence) const;
    /// The number under which the reply at this position is stored.
    std::uint64_t stored_number(std::size_t position) const;
    /// Where in `tiny` the reply at this position begins.
    std::ptrdiff_t offset_of(std::size_t position) const;
  };
  using Request = std::pair<Bytes, std::uint64_t>;  ///< Client and sequence.
  // Names that are views point to the keys of `clients_`.
  using BySilence = std::set<std::pair<LogTime, BytesView>>;  ///< The longest silent first.
  using BySize = std::map<std::tuple<std::size_t, BytesView, std::uint64_t>, Bytes>;

  BySilence& peers_of(const Client& client) {
    if (client.highest() > 1) return regulars_;
    return client.is_single ? singles_ : newcomers_;
  }
  /// The times of the table are the log's, without the pauses.
  LogTime own_time(LogTime time) const { return {time.since_founding - paused_}; }
  std::uint64_t number_of(const Command& command) const {
    return is_lasting_ ? command.number() : command.sequence;
  }
  std::size_t window_of(BytesView name) const;
  bool is_full() const { return singles_.size() + newcomers_.size() >= first_requests_max; }
  /// Of all clients; there is one.
  const BySilence::value_type& quietest() const;
  /// Absent: the reply at this position was dropped.
  std::optional<BytesView> bytes_of(BytesView name, const Client& client,
                                    std::size_t position) const;
  Client& add(const Bytes& client_name, std::uint64_t sequence, bool is_single, LogTime time,
              std::optional<BytesView> bytes);
  void forget(BytesView name, Client& client, std::size_t position);
  void drop(BytesView name, Client& client, std::size_t position);
  void make_room();
  void end(BytesView name);
  void expire(LogTime time);
  void changed(BytesView name, std::uint64_t sequence);
  MetaRecord record_of(const Bytes& name, const Client& client) const;
  MetaRecord record_of(const Request& request) const;
  MetaRecord pause_record() const;

  std::map<Bytes, Client, std::less<>> clients_;
  std::size_t bytes_ = 0;  ///< Depends on the clients alone, so that all replicas agree.
  BySilence singles_;
  BySilence newcomers_;  ///< Have only sent number 1.
  BySilence regulars_;
  BySize droppable_;  ///< The replies that are not tiny, by size, client and sequence.
  bool is_raised_ = false;
  bool counts_apart_ = false;
  bool is_lasting_ = false;
  Duration paused_{0};  ///< The sum of all pauses.
  bool has_pause_changed_ = false;
  bool tracks_changes_;
  std::set<Bytes> changed_clients_;    ///< Records of version 1.
  std::set<Request> changed_replies_;  ///< Records of version 2.
};

}  // namespace raft::replica
