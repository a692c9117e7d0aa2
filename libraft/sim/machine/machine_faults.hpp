// The faults currently injected into one node's state machines.
#pragma once

#include <cstdint>
#include <optional>

#include <libraft/types.hpp>

namespace raft::sim {

/// The calls of a state machine that can be made to fail.
enum class MachineCall : std::uint8_t {
  apply,
  commit,
  capture,
  capture_read,  ///< SnapshotReader::read() on the reader that capture() returned.
  restore,
  load_meta,
  request_durable,
  quarantine,
  count_  ///< The number of enumerators above.
};

/// The Error::cause that a simulated store returns when it is full. The library has none of this
/// value, so a checker can tell the store's error from that of a full disk.
inline constexpr raft::Cause full_store{255};

/// How long a machine's work takes on a worker.
struct MachineCosts {
  Duration job{0};
  Duration command{0};
  /// The `command` cost applies only if the log index is a multiple of this value.
  std::uint64_t of_every = 1;
  Duration capture{0};
  Duration read{0};
};

struct MachineFaults {
  Duration full_until{0};  ///< Until then, the store returns storage_full.
  Duration hung_until{0};  ///< Until then, state machine calls on worker threads hang.
  Duration slow_until{0};  ///< Until then, `costs` apply.
  MachineCosts costs{};
  std::optional<MachineCall> failing;  ///< The next call of this kind fails.
  /// Whether the `failing` call throws, even if it could return an error instead.
  bool throws = false;
  /// Whether a call has failed since the node last started. If so, the checkers tolerate a failed
  /// replica on this node.
  bool has_failed = false;

  bool is_calm(Duration now) const {
    return now >= full_until && now >= hung_until && now >= slow_until && !has_failed;
  }
  /// Ends all faults.
  void clear() { *this = MachineFaults{.failing = {}, .has_failed = has_failed}; }
};

}  // namespace raft::sim
