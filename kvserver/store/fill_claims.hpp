// The keys whose values clients are computing, so that a deletion can outdate such a value.
#pragma once

#include <map>
#include <optional>

#include <libraft/ordered_map.hpp>
#include "kvserver/store/records.hpp"

namespace kv {

/// A claim ends with any write or deletion of its key. A client that fails leaves its claim, so
/// above a bound the older claims are dropped. That only keeps a value from being stored.
class FillClaims {
 public:
  /// The arguments must outlive this object.
  FillClaims(raft::OrderedMap& map, State& state) : map_(map), state_(state) {}

  /// Claims the key with the present entry, unless it has a claim. Returns the claim's entry.
  Index add(BytesView key);
  /// Whether the key has had a claim without a break since the entry `since`.
  bool has_lasted(BytesView key, Index since);
  void end(BytesView key);
  void end_under(BytesView prefix);

  /// The map has other content now.
  void forget() { copy_.reset(); }

 private:
  using Claims = std::map<Bytes, Index, std::less<>>;

  Claims& claims();
  Claims::iterator erase(Claims::iterator claim);
  void drop_older_half();

  raft::OrderedMap& map_;
  State& state_;
  std::optional<Claims> copy_;  // Of the records, since each write asks for its key.
};

}  // namespace kv
