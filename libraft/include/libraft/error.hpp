// All error codes, and Result, a value or an error. Standard library only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <stdexcept>
#include <string>
#include <utility>
#include <variant>

namespace raft {

/// Each code says whether the request was applied, and so what its caller should do.
enum class Errc : std::uint8_t {
  not_leader = 1,    ///< Not applied. Between nodes: ask another one.
  no_leader,         ///< Not applied. There was no leader until the deadline.
  busy,              ///< Not applied. Too much is in flight; back off.
  dropped,           ///< Not applied. Another entry, or a later command, has taken its place.
  unknown_outcome,   ///< May or may not be applied. Retry only with a session.
  session_expired,   ///< Not applied; whether an earlier request of that number was is forgotten.
  conflict,          ///< The present state does not allow it; the detail says why.
  id_taken,          ///< The node id belongs to another instance. Remove that member first.
  invalid_argument,  ///< The request can never succeed as it is.
  too_large,         ///< The command exceeds Limits::command_bytes_max, or a member its bounds.
  timed_out,         ///< It did not end in time, or was cancelled; no data changed.
  removed,           ///< This node is no longer a member.
  storage_full,      ///< Not applied. Disk space or descriptors are short; recovers by itself.
  corrupt,           ///< Stored or received bytes are not what was written.
  storage_failed,    ///< The disk failed. Final for this process.
  stopped,           ///< Not applied. The group is shutting down.
  data_missing,      ///< A file of the data directory is gone. Restore it, or join anew.
  newer_format,      ///< The data or the cluster is of a newer version. Start that one.
  transferring,      ///< Not applied. Between nodes: leadership is being handed over.
  machine_failed,    ///< The state machine threw or broke its contract. Its replica stops.
  version_too_old,   ///< Not applied. The request needs a newer version than the cluster runs.
  healing,           ///< Not applied. This replica's state is being replaced; ask another node.
  compacted,         ///< The log no longer has these entries. Read the state instead.
};

/// The size of tables by Errc; [0] is for success.
inline constexpr std::size_t errc_count = static_cast<std::size_t>(Errc::compacted) + 1;

/// The name of the value, as in the source: "not_leader".
const char* to_string(Errc);
/// One sentence for a person.
const char* message(Errc);

/// Tells apart the cases of one code that a program may treat differently.
enum class Cause : std::uint8_t {
  none,
  cancelled,         ///< timed_out, unknown_outcome: the caller has cancelled the request.
  not_started,       ///< no_leader: this node does not take part yet; see Status::waiting_for.
  member_restoring,  ///< conflict: a change of members needs a member that restores a snapshot.
  no_successor,      ///< conflict: no new voter could be elected yet.
  cluster_exists,    ///< conflict: a bootstrap has met a cluster, which this node may join.
  not_reached,       ///< timed_out: the leader cannot dial this joining node at its address.
  no_digest,         ///< conflict: the member that is to be trusted has no state of its own.
  state_differs,     ///< corrupt: a comparison has found this replica's state wrong.
  no_space,          ///< storage_full, storage_failed: the disk or the quota is full.
  sessions_full,     ///< busy: the group has no room to remember another Session::single().
};

/// An error. Programs decide by `code` and `cause`.
struct Error {
  Errc code{};
  /// For a person: the file, the key, the address. Its wording changes between releases.
  std::string detail{};
  Cause cause = Cause::none;
};

/// Whether the request was certainly not applied and may succeed later, so that it can be sent
/// again without a session. With a session, unknown_outcome can be retried too.
constexpr bool may_retry(Errc code) {
  switch (code) {
    case Errc::not_leader:
    case Errc::no_leader:
    case Errc::busy:
    case Errc::dropped:
    case Errc::storage_full:
    case Errc::transferring:
    case Errc::healing:
      return true;
    default:
      return false;
  }
}

/// An Error as an exception, thrown by Result::value() and Server.
class Failure : public std::runtime_error {
 public:
  explicit Failure(const Error& error)
      : std::runtime_error(error.detail.empty() ? message(error.code) : error.detail),
        code_(error.code),
        cause_(error.cause) {}

  Errc code() const { return code_; }
  Cause cause() const { return cause_; }

 private:
  Errc code_;
  Cause cause_;
};

/// Thrown by a state machine for a command or a snapshot that only a newer version of the program
/// understands. The replica stops with newer_format before it passes that entry, and continues
/// there once the program is upgraded.
class NewerFormat : public Failure {
 public:
  /// `what`: the part that was not understood, such as "command kind 8".
  explicit NewerFormat(std::string what) : Failure({Errc::newer_format, std::move(what)}) {}
};

/// The error for a failed file operation. `detail` contains the system's message as strerror()
/// gives it. storage_full if space, descriptors or memory are short, for that may be temporary;
/// else storage_failed. Not for a failed sync, after which written data may be lost for any reason.
/// For state machines with files of their own.
Error storage_error(std::string detail);

namespace detail {

/// The program asked a successful Result for its error.
[[noreturn]] inline void no_error() {
  std::fputs("libraft: a result that succeeded was asked for its error\n", stderr);
  std::abort();
}

/// The program took the value of a failed Result.
[[noreturn]] inline void no_value() {
  std::fputs("libraft: a result that failed was asked for its value\n", stderr);
  std::abort();
}

}  // namespace detail

/// A value or an error. Check which it is before you access either.
template <class T>
class [[nodiscard]] Result {
 public:
  Result(const T& value) : state_(std::in_place_index<0>, value) {}
  Result(T&& value) : state_(std::in_place_index<0>, std::move(value)) {}
  Result(Errc code) : state_(std::in_place_index<1>, Error{code, {}}) {}
  Result(Error error) : state_(std::in_place_index<1>, std::move(error)) {}

  bool has_value() const { return state_.index() == 0; }
  explicit operator bool() const { return has_value(); }

  T& operator*() & { return *present(std::get_if<0>(&state_)); }
  const T& operator*() const& { return *present(std::get_if<0>(&state_)); }
  T&& operator*() && { return std::move(*present(std::get_if<0>(&state_))); }
  T* operator->() { return present(std::get_if<0>(&state_)); }
  const T* operator->() const { return present(std::get_if<0>(&state_)); }

  /// Throws Failure if there is none.
  T value() && {
    if (!has_value()) throw Failure(error());
    return *std::move(*this);
  }

  const Error& error() const {
    if (has_value()) detail::no_error();
    return *std::get_if<1>(&state_);
  }
  Errc code() const { return error().code; }

 private:
  template <class Pointer>
  static Pointer present(Pointer value) {
    if (value == nullptr) detail::no_value();
    return value;
  }

  std::variant<T, Error> state_;
};

template <>
class [[nodiscard]] Result<void> {
 public:
  Result() = default;
  Result(Errc code) : error_{code, {}}, failed_(true) {}
  Result(Error error) : error_(std::move(error)), failed_(true) {}

  bool has_value() const { return !failed_; }
  explicit operator bool() const { return has_value(); }
  /// Throws Failure if it failed.
  void value() const {
    if (failed_) throw Failure(error_);
  }

  const Error& error() const {
    if (has_value()) detail::no_error();
    return error_;
  }
  Errc code() const { return error().code; }

 private:
  Error error_{};
  bool failed_ = false;
};

}  // namespace raft
