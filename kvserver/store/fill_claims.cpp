// "f" key -> index:u64       The entry that made the claim, little-endian.
#include "kvserver/store/fill_claims.hpp"

#include <algorithm>
#include <iterator>
#include <vector>

#include <libraft/bytes.hpp>

namespace kv {
namespace {

constexpr BytesView claim_prefix = "f";
// Parts of the format.
constexpr std::uint64_t claims_bytes_max = std::uint64_t{2} << 20;
constexpr std::uint64_t claim_overhead = 64;

Bytes claim_key(BytesView key) { return Bytes(claim_prefix).append(key); }

}  // namespace

Index FillClaims::add(BytesView key) {
  const auto [claim, is_new] = claims().emplace(key, state_.applied);
  if (!is_new) return claim->second;
  Bytes index;
  raft::util::Writer(index).u64(state_.applied.value);
  map_.put(claim_key(key), index).value();
  ++state_.claims.count;
  state_.claims.bytes += claim_overhead + key.size();
  if (state_.claims.bytes > claims_bytes_max) drop_older_half();
  return state_.applied;
}

bool FillClaims::has_lasted(BytesView key, Index since) {
  const auto claim = claims().find(key);
  return claim != claims().end() && claim->second <= since;
}

void FillClaims::end(BytesView key) {
  if (state_.claims.count == 0) return;
  if (const auto claim = claims().find(key); claim != claims().end()) erase(claim);
}

void FillClaims::end_under(BytesView prefix) {
  if (state_.claims.count == 0) return;
  auto claim = claims().lower_bound(prefix);
  while (claim != claims().end() && claim->first.starts_with(prefix)) claim = erase(claim);
}

FillClaims::Claims& FillClaims::claims() {
  if (copy_) return *copy_;
  Claims& claims = copy_.emplace();
  map_.walk({claim_prefix}, [&claims](BytesView record, BytesView index) {
    claims.emplace(record.substr(claim_prefix.size()), Index{raft::util::Reader(index).u64()});
    return true;
  });
  return claims;
}

FillClaims::Claims::iterator FillClaims::erase(Claims::iterator claim) {
  map_.erase(claim_key(claim->first));
  --state_.claims.count;
  state_.claims.bytes -= claim_overhead + claim->first.size();
  return claims().erase(claim);
}

void FillClaims::drop_older_half() {
  std::vector<Index> indexes;
  indexes.reserve(claims().size());
  for (const auto& [key, index] : claims()) indexes.push_back(index);
  const auto middle = indexes.begin() + std::ssize(indexes) / 2;
  std::ranges::nth_element(indexes, middle);
  for (auto claim = claims().begin(); claim != claims().end();) {
    claim = claim->second <= *middle ? erase(claim) : std::next(claim);
  }
}

}  // namespace kv
