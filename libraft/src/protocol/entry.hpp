// An entry of the replicated log.
#pragma once

#include <cstddef>
#include <memory>
#include <variant>

#include <libraft/membership.hpp>
#include <libraft/request.hpp>
#include <libraft/types.hpp>

namespace raft {

/// The first entry of a new leader. Once it is committed, so is everything before it (thesis 6.4).
struct Noop {
  bool operator==(const Noop&) const = default;
};

/// A command for the state machine. With a client it is executed once per (client, sequence).
struct Command {
  Bytes client;
  std::uint64_t sequence = 0;
  Bytes bytes;

  /// See Session::single(). It is the same request as number 1 of that client.
  bool is_single() const { return sequence == Session::single_number; }
  std::uint64_t number() const { return is_single() ? 1 : sequence; }
  bool operator==(const Command&) const = default;
};

/// Every replica hashes its state as of this entry. Since version 2.
struct Compare {
  NodeId trusted{};  ///< Its digest is right, whatever the others have; 0: none. Since version 3.

  bool operator==(const Compare&) const = default;
};

using EntryBody = std::variant<Noop, Command, MembershipPtr, Compare>;

struct Entry {
  Term term;
  Index index;
  LogTime time;
  EntryBody body;

  EntryId id() const { return {term, index}; }
  const Command* command() const { return std::get_if<Command>(&body); }
  const MembershipPtr* membership() const { return std::get_if<MembershipPtr>(&body); }
};

/// Entries never change once made; the log, messages and the apply queue share them.
using EntryPtr = std::shared_ptr<const Entry>;

/// The size of an entry for limits in bytes: its payload and a fixed amount for its header.
std::size_t size_of(const Entry&);

/// Equal in all fields; memberships by value.
bool operator==(const Entry&, const Entry&);

}  // namespace raft
