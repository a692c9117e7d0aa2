// Checks the contents of a user's store after a crash, and suggests likely causes of a violation.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <libraft/state_machine.hpp>
#include "sim/sandbox/image.hpp"

namespace raft::sim {

class ObservedMachine;
struct Store;

/// Opens the user's machine on the files in a folder. An exception is returned as an error.
using StoreOpener = std::function<Result<std::unique_ptr<StateMachine>>(const std::string& folder)>;

/// A violation of a store's contract that is not reported yet.
struct Breach {
  const char* invariant;
  std::string what;           ///< The rest of a sentence that begins "the store of node 3".
  std::string explanation{};  ///< Further details, as lines that each end in a newline.
};

/// Describes the crash or restart that preceded the opening of a store.
struct Crash {
  std::string when;   ///< Describes the event for the report, such as "a restart".
  Index promised{};   ///< The highest durable_index() before the crash.
  Index inherited{};  ///< The store's applied index at its last opening before the crash.
  bool is_in_restore = false;
  bool is_disk_full = false;
  std::vector<std::string> losses{};
};

/// Returns `meta` plus a record that holds the index `applied`. When a store is reopened, the
/// checks read that record to learn which of the store's commits survived.
std::vector<MetaRecord> with_index(std::span<const MetaRecord> meta, Index applied);
bool is_index_record(BytesView key);

class StoreChecks {
 public:
  struct Opened {
    Index applied;  ///< The applied index that the store recovered from its files.
    std::optional<Breach> breach;
  };

  StoreChecks(ObservedMachine& observed, const Store& store, StoreOpener open)
      : observed_(observed), store_(store), open_(std::move(open)) {}

  Result<std::unique_ptr<StateMachine>> open(const std::string& folder) const {
    return open_(folder);
  }
  /// Checks a store that was just opened after `crash`. Returns an error if load_meta() fails.
  Result<Opened> check_opened(DurableStateMachine& machine, const Crash& crash) const;
  /// Checks that the store would recover from `crash`. `image` holds the files that the crash would
  /// leave. A separate state machine is opened on them, so the running one is unaffected.
  std::optional<Breach> check_image(const sandbox::Image& image, Crash crash) const;

 private:
  std::optional<Breach> check_state(Index applied, const Bytes& state, const Crash& crash) const;

  ObservedMachine& observed_;
  const Store& store_;
  const StoreOpener open_;
};

}  // namespace raft::sim
