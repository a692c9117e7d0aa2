// Why an operation of the cache has failed, in the cache's own terms.
#pragma once

#include <cstddef>
#include <cstdint>
#include <exception>
#include <string>
#include <utility>

#include <libraft/error.hpp>
#include <libraft/types.hpp>

namespace kv {

/// The circumstances of a call of libraft that has failed.
struct Attempt {
  bool is_write = true;          ///< A read that fails has never applied anything.
  bool deadline_passed = false;  ///< The operation's own timeout is over.
};

/// Thrown by the operations of Cache and by the reads of Backend.
struct Refusal : std::exception {
  enum class Cause : std::uint8_t {
    cluster,     ///< libraft or the store reported `error`.
    condition,   ///< The condition of `operation` fails, or it increments a non-number.
    too_large,   ///< At `operation`, the total size of the values read exceeds values_read_max.
    malformed,   ///< The store could not apply the command.
    full,        ///< The data is above its limit, and no key may be evicted.
    crowded,     ///< Too many watchers, lists or backups are open.
    forgotten,   ///< The history no longer has the changes that were asked for.
    draining,    ///< This node is shutting down.
    reused,      ///< A different request has already used this session and sequence number.
    reply_gone,  ///< A retried request was already executed, and a value that it read is gone.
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
