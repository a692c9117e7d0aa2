// The numbers that identify message types and entry types, on the wire and on disk. A number never
// changes and is never reused. To change the meaning of a type, add a new Kind, and set `since` to
// the protocol version that introduces it.
#pragma once

#include <cstdint>

#include "protocol/entry.hpp"
#include "protocol/message.hpp"
#include "protocol/service.hpp"

namespace raft {

struct Kind {
  std::uint8_t number = 0;  ///< Unique among the alternatives of one variant.
  std::uint32_t since = 1;  ///< The first protocol version that supports this kind.
};

/// A type that is not listed below gets number 0, which causes a compile error in the codec.
template <class Body>
inline constexpr Kind kind_of{};

// clang-format off
template <> inline constexpr Kind kind_of<Noop>{1};
template <> inline constexpr Kind kind_of<Command>{2};
template <> inline constexpr Kind kind_of<MembershipPtr>{3};
template <> inline constexpr Kind kind_of<Compare>{4, 2};

template <> inline constexpr Kind kind_of<PreVoteRequest>{1};
template <> inline constexpr Kind kind_of<PreVoteReply>{2};
template <> inline constexpr Kind kind_of<VoteRequest>{3};
template <> inline constexpr Kind kind_of<VoteReply>{4};
template <> inline constexpr Kind kind_of<AppendRequest>{5};
template <> inline constexpr Kind kind_of<AppendAccepted>{6};
template <> inline constexpr Kind kind_of<AppendRejected>{7};
template <> inline constexpr Kind kind_of<Heartbeat>{8};
template <> inline constexpr Kind kind_of<HeartbeatReply>{9};
template <> inline constexpr Kind kind_of<SnapshotOffer>{10};
template <> inline constexpr Kind kind_of<SnapshotDeclined>{11};
template <> inline constexpr Kind kind_of<TimeoutNow>{12};
template <> inline constexpr Kind kind_of<Removed>{13};

template <> inline constexpr Kind kind_of<ProposeRequest>{1};
template <> inline constexpr Kind kind_of<ProposeReply>{2};
template <> inline constexpr Kind kind_of<ChangeRequest>{3};
template <> inline constexpr Kind kind_of<TransferRequest>{4};
template <> inline constexpr Kind kind_of<ServiceReply>{5};
template <> inline constexpr Kind kind_of<JoinRequest>{6};
template <> inline constexpr Kind kind_of<ChunkRequest>{7};
template <> inline constexpr Kind kind_of<Chunk>{8};
template <> inline constexpr Kind kind_of<ReadRequest>{9};
template <> inline constexpr Kind kind_of<ReadReply>{10};
template <> inline constexpr Kind kind_of<FoundingRequest>{11};
template <> inline constexpr Kind kind_of<PlacesKnown>{12};
// Number 13 is retired.
template <> inline constexpr Kind kind_of<VersionRequest>{14};
template <> inline constexpr Kind kind_of<VersionReply>{15};
template <> inline constexpr Kind kind_of<CompareRequest>{16};
template <> inline constexpr Kind kind_of<DigestRequest>{17};
template <> inline constexpr Kind kind_of<DigestReply>{18};
template <> inline constexpr Kind kind_of<HealRequest>{19};
template <> inline constexpr Kind kind_of<HealReply>{20};
template <> inline constexpr Kind kind_of<AdmissionRequest>{21};
template <> inline constexpr Kind kind_of<NodeHeartbeat>{22};
template <> inline constexpr Kind kind_of<SleepRequest>{23};
template <> inline constexpr Kind kind_of<WakeRequest>{24};
// clang-format on

}  // namespace raft
