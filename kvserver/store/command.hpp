// The one kind of command that travels in log entries, a transaction, and the replies it earns.
#pragma once

#include <boost/container/small_vector.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/types.hpp>

namespace kv {

using raft::Bytes;
using raft::BytesView;
using raft::Index;

/// The newest version of the state machine that this program runs. It runs all earlier ones too.
inline constexpr std::uint32_t machine_version = 6;
/// The first version that takes clients' writes. Earlier ones are only replayed from stored logs.
inline constexpr std::uint32_t writable_version = 4;
/// The first version that has pins, Operation::keeps_ttl and Machine::on_time().
inline constexpr std::uint32_t pins_version = 5;
/// The first version that has claims of fills, and in which a touch can end a pin.
inline constexpr std::uint32_t fills_version = 6;

// Parts of the format: every replica must refuse the same commands.

/// A longer or an empty key makes a command malformed.
inline constexpr std::size_t key_bytes_max = 4096;
inline constexpr std::size_t operations_max = 128;
inline constexpr std::size_t marks_max = 512;  ///< Of one mark_read.
/// Of all values together that a command answers, or a reader asks for at once. No value is larger.
inline constexpr std::size_t values_read_max = std::size_t{4} << 20;
inline constexpr char too_much_read[] = "values of more than 4 MiB are asked for at once";

// What must hold when a command is applied, else it changes nothing.

/// Nothing is asked.
struct Always {
  bool operator==(const Always&) const = default;
};
/// The key's last change is the entry at `since`, as told by Item::change_index and Reply. Index 0:
/// the key must be absent.
struct Unchanged {
  Index since;
  bool operator==(const Unchanged&) const = default;
};
/// The key is present, whatever its value.
struct Exists {
  bool operator==(const Exists&) const = default;
};
/// The key is absent, and has not been written or deleted since the claim_fill at `since`.
struct Claimed {
  Index since;
  bool operator==(const Claimed&) const = default;
};
using Condition = std::variant<Always, Unchanged, Exists, Claimed>;

enum class Kind : std::uint8_t {
  put = 1,    ///< The key gets the value, and the time to live or none.
  erase,      ///<
  increment,  ///< Adds `value`, a whole number in digits, to the key's. An absent key counts as 0
              ///< and gets the time to live; of another one it stays.
  touch,      ///< Only the time to live changes.
  get,        ///< Reads in the order of the log.
  erase_prefix,  ///< Erases keys that begin with `key`, which may be empty: the first
                 ///< erased_at_once.
  set_limit,     ///< Bounds State::bytes by `value`, in digits; 0: no bound. Without a key.
  mark_read,     ///< Version 2. Counts the keys in `value`, see append_mark(), as used. No key.
  claim_fill,    ///< Version 6. A client begins to compute the key's value; see Claimed.
  cancel_fills,  ///< Version 6. Ends the claims of the keys that begin with `key`, as if it had
                 ///< erased them.
};

/// What the decoder and the cache must know about a kind of operation.
struct KindTraits {
  std::uint32_t since = 0;    ///< The first version that has the kind, or 0 if none has it.
  bool needs_key = false;     ///< An empty key makes the command malformed.
  bool changes_size = false;  ///< growth_of() may be other than 0.
  bool reads_value = false;   ///< The reply has the key's value, which a session does not keep.
  bool erases = false;        ///< It deletes keys and stores none, so a short disk admits it.
};

/// The switch has no default, so the compiler names a kind that is missing.
constexpr KindTraits traits_of(Kind kind) {
  switch (kind) {
    case Kind::put:
    case Kind::increment:
      return {.since = 1, .needs_key = true, .changes_size = true};
    case Kind::erase:
      return {.since = 1, .needs_key = true, .changes_size = true, .erases = true};
    case Kind::touch:
      return {.since = 1, .needs_key = true, .changes_size = true, .reads_value = true};
    case Kind::get:
      return {.since = 1, .needs_key = true, .reads_value = true};
    case Kind::erase_prefix:
      return {.since = 1, .erases = true};
    case Kind::set_limit:
      return {.since = 1};
    case Kind::mark_read:
      return {.since = 2};
    case Kind::claim_fill:
      return {.since = fills_version, .needs_key = true};
    case Kind::cancel_fills:
      return {.since = fills_version, .erases = true};
  }
  return {};
}

/// A write with a time to live of at most this may pin its key without asking. A part of the
/// format.
inline constexpr raft::Duration short_ttl = std::chrono::minutes(1);
inline bool is_short_ttl(raft::Duration ttl) { return ttl.count() != 0 && ttl <= short_ttl; }

/// From version 6 on, a write with so many bytes at most that requires its key to be absent may do
/// so with a longer time to live. Parts of the format.
inline constexpr std::size_t lock_value_bytes_max = 256;
inline constexpr raft::Duration lock_ttl_max = std::chrono::hours(1);

/// Whether a put, an increment or a touch pins its key. A put can end a pin, and from version 6 on
/// so can a touch with `no`.
enum class Pin : std::uint8_t {
  /// If the time to live is short. Format 1 has only this value. A node proposes that format until
  /// it hears of version 5, and its client may then rely on the protection that version 4 gives.
  if_short,
  /// If the time to live is short, and the write has a condition or creates a counter.
  by_default,
  yes,
  no,
};

/// A view: encode() copies the bytes once, into the log entry, and decode_command() copies none.
/// They belong to the caller of encode() or to the decoded entry.
struct Operation {
  Kind kind = Kind::get;
  BytesView key{};
  BytesView value{};
  Condition condition = Always{};
  raft::Duration ttl{0};         ///< From the entry's time on; 0: none.
  bool has_default_ttl = false;  ///< The node has chosen `ttl`, not the client. Not encoded.
  Pin pin = Pin::if_short;
  bool keeps_ttl = false;  ///< The key must exist, and keeps its deadline and its pin. `ttl` is 0.
  bool operator==(const Operation&) const = default;
};

/// All operations or none, on a key each. An empty command lets time pass: like every other one it
/// removes keys that are due.
using Command = std::vector<Operation>;

/// A hash of a client's request. From version 2 on a command may carry one, and its remembered
/// replies then do, so that another request under the same session number can be told from a retry.
using Fingerprint = std::optional<std::uint64_t>;

/// The bytes to propose. What the format cannot hold comes out as a command that is malformed
/// everywhere, so callers check `key_bytes_max` first and need not check again.
/// The format is the lowest that holds the command.
///
/// From version 4 on a fingerprint may come with `begun`: an index that was committed when the
/// client's attempt began.
Bytes encode(const Command& command, Fingerprint fingerprint = {}, std::optional<Index> begun = {});

/// How many operations the bytes hold, as far as they can be read.
std::size_t count_operations(BytesView bytes);

/// The views point into `bytes`. Never reads outside them. Errors: newer_format for a format or a
/// kind of operation that `version` does not have; else corrupt, with what is wrong.
raft::Result<Command> decode_command(BytesView bytes, std::uint32_t version = machine_version);

/// The first version of the state machine that can apply these bytes, for raft::KnownCommands.
/// Absent: none can. It reads only the format and the kinds, so a malformed command may pass.
std::optional<std::uint32_t> version_of(BytesView bytes);

/// Whether an operation has a pin or keeps a ttl, which needs `pins_version`.
bool has_options(const Command& command);

/// A key that a client has read on some node. Its deadline leads to its records without a look at
/// its value; if that has changed since, the key was used again anyway.
struct Mark {
  BytesView key;
  raft::LogTime expires;
};
/// Adds to the value of a mark_read.
void append_mark(const Mark& mark, Bytes& value);
/// The views point into `value`. Absent: it is malformed.
std::optional<std::vector<Mark>> decode_marks(BytesView value);

enum class Outcome : std::uint8_t {
  created = 1,  ///< The key was absent.
  replaced,     ///< The key had a value.
  deleted,
  found,      ///< The reply has the value: of get and touch the key's, of increment the new one, of
              ///< erase_prefix the number of keys.
  not_found,  ///< Nothing to delete, read or touch.
  // From here on nothing has changed, and this was the last operation that was looked at.
  precondition_failed,
  not_a_number,  ///< The value, or what it would become, is no whole number of 64 bits.
  too_large,     ///< The replies would have more than `values_read_max`.
  malformed,     ///< The command breaks the rules of its format.
  full,          ///< Version 4. There is no room for what the command adds. Its only reply.
};
inline bool has_failed(Outcome outcome) { return outcome >= Outcome::precondition_failed; }

/// What came of an operation. The same on every replica, and given again to a repeated request.
struct Reply {
  Outcome outcome = Outcome::malformed;
  /// created, replaced, deleted, full: the index of this command's own entry. found,
  /// precondition_failed: the key's last change, 0 if it is absent; of erase_prefix 0 if no such
  /// key is left. Of claim_fill, the entry of the key's oldest claim that still lasts. Else 0.
  Index change_index{};
  Bytes value{};
  raft::Duration ttl{0};     ///< found: what is left of it; 0: none.
  bool lacks_value = false;  ///< found: the reply is a remembered one; see abridge().
  bool is_pinned = false;    ///< found: the key is pinned.
  bool operator==(const Reply&) const = default;
};

/// One for each operation. If one failed, the last one is its reply: so its place is known.
using Replies = boost::container::small_vector<Reply, 1>;

/// Whether the machine had no room for the command.
inline bool is_refusal(const Replies& replies) {
  return !replies.empty() && replies.back().outcome == Outcome::full;
}

/// The usual reply is short enough for a string without an allocation.
Bytes encode(const Replies& replies);
/// Errors: corrupt. The store could not apply the command if there are no bytes and `command` is
/// not empty.
raft::Result<Replies> decode_replies(BytesView bytes);

/// What a session remembers of encoded replies from version 2 on: the command's fingerprint, and
/// the replies without the values of get and touch, which may be large and must not outlive their
/// keys. decode_replies() reads the result.
Bytes abridge(BytesView command, BytesView replies);
/// Of the command that earned these replies, if they are remembered ones.
Fingerprint fingerprint_in(BytesView replies);
/// See encode().
std::optional<Index> begun_in(BytesView command);
/// Whether the reply is a refusal of the same request, and the command's attempt began after it. An
/// earlier one, or a copy that libraft has logged, could take effect after the client's next write.
bool is_new_attempt(BytesView command, BytesView remembered);

/// Digits with or without a minus sign, as an increment and its result are written. Absent: it is
/// no such number of 64 bits.
std::optional<std::int64_t> parse_integer(BytesView text);

}  // namespace kv
