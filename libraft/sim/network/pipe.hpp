// The packets under way in one direction of a connection.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>

#include <libraft/types.hpp>
#include "sim/network/packet.hpp"

namespace raft::sim {

/// Packets in the order of their arrival. Packets that came due while the path was blocked stay at
/// the front until release().
class Pipe {
 public:
  /// Behind everything that was pushed in order before.
  void push(Packet packet);
  /// Before the last one, or so much later that others may overtake it: Raft's messages pass Raft's
  /// messages only.
  void push_before_last(Packet packet);
  /// At its own time, whatever comes before or after it.
  void push_aside(Packet packet);

  /// The arrival of the first packet that is not held; absent: there is none.
  std::optional<Duration> next_due() const;
  /// The first one; none may be held.
  Packet pop();

  bool empty() const { return packets_.empty(); }
  bool can_be_overtaken() const;
  /// Holds what is due and tells how many packets that were.
  std::size_t hold(Duration now);
  bool holds_any() const { return held_ > 0; }
  /// When the first held packet should have arrived.
  Duration held_since() const { return packets_.front().due; }
  /// Delivers the held packets at this instant.
  void release(Duration due);
  /// Drops the held packets, except for forwarded commands and the end of the connection, which a
  /// system sends again. Returns how many were lost, and releases the rest.
  std::size_t lose_held(Duration due);
  /// A limit on the bandwidth has ended: packets that it has delayed arrive by this instant.
  void hurry(Duration due);
  /// All packets arrive by this instant.
  void deliver_by(Duration due);
  void clear();
  /// Only the first bytes of the first packet arrive, and then the connection breaks.
  void break_at(std::size_t bytes);
  std::size_t first_bytes() const { return packets_.front().bytes.size(); }

  /// Sent and not yet there.
  std::size_t bytes() const { return bytes_; }

  /// Sends the bytes at that speed, behind earlier ones. Returns when the last one has left.
  Duration occupy(Duration now, std::size_t bytes, std::uint64_t bytes_per_second);

 private:
  using Position = std::deque<Packet>::iterator;

  void insert(Position before, Packet packet);

  std::deque<Packet> packets_;  ///< By `due`, but for those held.
  std::size_t held_ = 0;        ///< So many at the front.
  std::size_t bytes_ = 0;       ///< Of all packets.
  Duration last_due_{0};        ///< Of what was pushed in order.
  Duration busy_until_{0};
};

}  // namespace raft::sim
