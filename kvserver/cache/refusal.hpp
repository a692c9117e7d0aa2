// The errors of cache operations, independent of HTTP.
#pragma once

#include <cstddef>
#include <cstdint>
#include <exception>
#include <string>
#include <utility>

#include <libraft/error.hpp>
#include <libraft/types.hpp>

namespace kv {

/// Describes a failed libraft call.
struct Attempt {
  bool is_write = true;          ///< False for a read, whose failure cannot have changed data.
  bool deadline_passed = false;  ///< The operation's own timeout has expired.
  bool changes_members = false;
};

/// Thrown by the operations of Cache and by the reads of Backend.
struct Refusal : std::exception {
  enum class Cause : std::uint8_t {
    cluster,  ///< libraft or the store reported `error`.
    /// The operation at position `operation` failed its condition, or tried to increment a value
    /// that is not a number.
    condition,
    /// The values read up to and including `operation` exceed values_read_max in total.
    too_large,
    malformed,  ///< The store could not apply the command.
    full,       ///< The data is above its limit, and no key may be evicted.
    crowded,    ///< Too many watchers, lists or backups are open.
    forgotten,  ///< The history no longer has the changes that were asked for.
    draining,   ///< This node is shutting down.
    reused,     ///< A different request has already used this session and sequence number.
    /// A retried request was already executed, but its reply cannot be rebuilt because a value that
    /// it read is no longer stored.
    reply_gone,
    /// A key has passed its deadline, but a full disk keeps this node from applying its expiry.
    overdue,
  };

  Refusal(Cause why, std::string text) : cause(why), detail(std::move(text)) {}
  Refusal(raft::Error reported, Attempt during) : error(std::move(reported)), attempt(during) {}

  const char* what() const noexcept override { return detail.c_str(); }

  Cause cause = Cause::cluster;
  std::string detail;  ///< A readable message. For Cause::cluster, it supplements `error`.
  raft::Error error;
  Attempt attempt;
  std::size_t operation = 0;  ///< The position of the failed operation in the command, from 0.
  /// For Cause::condition, the index of the key's last change, or 0 if the key does not exist. For
  /// Cause::forgotten, the index of the oldest change in the history.
  raft::Index index;
  /// An earlier attempt or an earlier part of the operation may have changed data.
  bool may_have_written = false;
};

}  // namespace kv
