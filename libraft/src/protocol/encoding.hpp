// All that libraft sends and stores as bytes: one form of each value in each version, on the wire
// and on disk.
// docs/internals/wire-format.md has the layout.
#pragma once

#include <cstdint>
#include <optional>

#include <libraft/types.hpp>

namespace raft {

/// Terms, indexes, offsets and durations are below: no cluster reaches it, and term + 1 cannot
/// overflow.
inline constexpr std::uint64_t term_limit = std::uint64_t{1} << 62;

/// Appends a Message, ServiceMessage, Hello, Refused, HardState, Entry, SnapshotMeta,
/// LoggedMembership or std::span<const EntryPtr>. A null membership is written as an empty one.
///
/// `version` is that of libraft's protocol: of the connection, or of the file. Returns the oldest
/// version that can express the value. If that is above `version`, the bytes lack part of its
/// meaning and must not be used. A message has at least the fields of `oldest_wire_version`.
template <class Value>
std::uint32_t encode(const Value& value, Bytes& out, std::uint32_t version = 1);

/// Appends a value in the oldest version that can express it, and returns that version. So an older
/// release reads all that is stored until the cluster is raised.
template <class Value>
std::uint32_t encode_oldest(const Value& value, Bytes& out) {
  const std::size_t begin = out.size();
  const std::uint32_t needed = encode(value, out, 1);
  if (needed == 1) return needed;
  out.resize(begin);
  return encode(value, out, needed);
}

/// The same types, but EntryPtr for an entry, and a vector of them for a span. Absent: the bytes
/// are not exactly one valid value.
///
/// They may be hostile. What is there can be relied upon: places in the log have a term and an
/// index or neither, the entries of an append are contiguous and their terms in order, a membership
/// names each node once and has a voter. Only what a user asks to change may be nonsense: the
/// leader refuses that, where a decoder would break the connection of the node that forwards it.
/// Memory is allocated in proportion to the bytes that are there, never to a claimed length.
template <class Value>
std::optional<Value> decode(BytesView bytes, std::uint32_t version = 1);

struct VersionRange {
  std::uint16_t min = 0;
  std::uint16_t max = 0;
};
/// What a hello offers, readable however the rest of it may look in the future.
std::optional<VersionRange> versions_of(BytesView hello);

}  // namespace raft
