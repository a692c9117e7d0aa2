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
    condition,   ///< The condition of `operation` does not hold, or its value is no number.
    too_large,   ///< With `operation` the values read exceed values_read_max.
    malformed,   ///< The store could not apply the command.
    full,        ///< The data is above its limit, and no key may be evicted.
    crowded,     ///< Too many watchers, lists or backups are open.
    forgotten,   ///< The history no longer has the changes that were asked for.
    draining,    ///< This node is shutting down.
    reused,      ///< Another request was carried out under this session number.
    reply_gone,  ///< The request was carried out before, and a value that it has read is gone.
    /// A key has passed its deadline, but a full disk keeps this node from applying its expiry.
    overdue,
  };

  Refusal(Cause why, std::string text) : cause(why), detail(std::move(text)) {}
  Refusal(raft::Error reported, Attempt during) : error(std::move(reported)), attempt(during) {}

  const char* what() const noexcept override { return detail.c_str(); }

  Cause cause = Cause::cluster;
  std::string detail;  ///< For a person. With `cluster` it adds to what `error` says.
  raft::Error error;
  Attempt attempt;
  std::size_t operation = 0;  ///< Its place in the command, from 0.
  /// condition: the key's last change, 0 if it is absent. forgotten: the oldest change held.
  raft::Index index;
  /// An earlier attempt or an earlier part of the operation may have changed data.
  bool may_have_written = false;
};

}  // namespace kv
