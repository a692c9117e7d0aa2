// The faults of one node's state machines, as the nemesis has set them.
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
  capture_read,  ///< SnapshotReader::read() of a capture.
  restore,
  load_meta,
  request_durable,
  quarantine,
  count_  ///< Not a call.
};

/// The detail of the error that a full store gives.
inline constexpr const char* full_store_text = "the simulated store is full";

/// How long a machine's work takes on a worker.
struct MachineCosts {
  Duration job{0};
  Duration command{0};
  std::uint64_t of_every = 1;  ///< Only commands whose index is a multiple of this take time.
  Duration capture{0};
  Duration read{0};
};

struct MachineFaults {
  Duration full_until{0};  ///< Until then, the store returns storage_full.
  Duration hung_until{0};  ///< Until then, no call on a worker returns.
  Duration slow_until{0};  ///< Until then, `costs` apply.
  MachineCosts costs{};
  std::optional<MachineCall> failing;  ///< The next call of this kind fails.
  bool throws = false;                 ///< That call throws, even if it could return an error.
  bool has_failed = false;  ///< A call has failed in the present process, so a replica may stop.

  bool is_calm(Duration now) const {
    return now >= full_until && now >= hung_until && now >= slow_until && !has_failed;
  }
  /// Ends all faults.
  void clear() { *this = MachineFaults{.failing = {}, .has_failed = has_failed}; }
};

}  // namespace raft::sim
