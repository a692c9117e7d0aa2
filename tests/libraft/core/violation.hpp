// How a broken invariant fails a test.
#pragma once

#include <stdexcept>

#include "core/describe.hpp"
#include "sim/checkers/checkers.hpp"

namespace raft::test {

/// The text begins with the invariant's id in docs/internals/invariants.md. Fails the test wherever
/// it is thrown.
struct Violation : std::logic_error {
  using std::logic_error::logic_error;
};

/// Throws what the checkers have found, if anything.
inline void require_none(const std::optional<sim::Violation>& found) {
  if (found) throw Violation(found->invariant + ": " + found->what);
}

/// Throws if a core believes that its whole log is on disk, and the disk has another one.
inline void require_same_log(const core::Core& core, const sim::DiskView& disk) {
  const core::Log& log = core.log();
  if (log.has_unstaged() || log.stable() != log.last_index() || log.last() == disk.last()) return;
  throw Violation("D3: the log on disk ends at " + to_string(disk.last()) + " | " +
                  core::describe(core));
}

}  // namespace raft::test
