// Chooses the peers to which a thrifty leader sends late. Safety does not depend on it: to Raft
// this is a delay in the network.
//
// A thrifty leader sends at once only to the majority that answered first last time. The other
// peers are spares: they get the same entries at the next tick, in one message (Moraru et al.,
// "There Is More Consensus in Egalitarian Parliaments").
#pragma once

#include <cstddef>
#include <map>

#include <libraft/membership.hpp>
#include <libraft/types.hpp>
#include "protocol/message.hpp"

namespace raft::core {

struct Progress;

/// Whether one peer is a spare.
struct Spare {
  bool for_appends = false;     ///< The last commit did not need it.
  bool for_reads = false;       ///< The last read round did not need it.
  Instant has_clients_until{};  ///< It has forwarded a request lately, and so is no spare.
};

/// Chooses the spares for appends when a majority has just reached `commit`. Without `is_allowed`
/// no peer is a spare.
void choose_append_spares(std::map<NodeId, Progress>& peers, Index commit, bool is_allowed,
                          Instant now);
/// Chooses the spares for reads when a majority has just confirmed `round`. It need not be the one
/// with the quickest disks.
void choose_read_spares(std::map<NodeId, Progress>& peers, const Membership& membership,
                        ReadRound round, bool is_allowed, Instant now);

/// Limits the bytes that a leader defers for its spares.
class DeferredBytes {
 public:
  /// To defer more than `message_bytes_max`, which one message holds, would save nothing.
  explicit DeferredBytes(std::size_t message_bytes_max) : bytes_max_(message_bytes_max) {}

  void appended(std::size_t bytes) { bytes_since_recall_ += bytes; }
  bool is_recall_due() const { return bytes_since_recall_ >= bytes_max_; }
  void recalled() { bytes_since_recall_ = 0; }

 private:
  std::size_t bytes_max_;
  std::size_t bytes_since_recall_ = 0;  ///< Appended since spares were last sent their entries.
};

}  // namespace raft::core
