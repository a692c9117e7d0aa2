// Records the log indexes of the most recently skipped commands, so that readers of the log can
// omit them. A command is skipped if its client session has already executed it or has expired.
// From cluster version 3 on, these indexes are part of the replicated state.
#pragma once

#include <cstddef>
#include <set>
#include <vector>

#include <libraft/state_machine.hpp>
#include <libraft/types.hpp>

namespace raft::replica {

inline constexpr std::size_t skipped_commands_max = 4096;

class SkippedCommands {
 public:
  /// Records that skipped commands are known only for log indexes above `index`. This function and
  /// add() append records to `changes`, which the caller must store to persist the update.
  void begin_after(Index index, std::vector<MetaRecord>& changes);
  void add(Index index, std::vector<MetaRecord>& changes);

  Index known_after() const { return known_after_; }
  const std::set<Index>& indexes() const { return indexes_; }

  void save(std::vector<MetaRecord>& records) const;
  /// Returns false if the record does not belong to this table, or cannot be read.
  bool load(const MetaRecord& record);

 private:
  Index known_after_;
  std::set<Index> indexes_;
};

}  // namespace raft::replica
