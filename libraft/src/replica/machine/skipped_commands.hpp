// Records the indexes of the newest commands that were not executed, because their session had
// already executed them or had expired. A reader of the log must leave them out. This is replicated
// state, since version 3.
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
  /// Notes that the table has no information about entries up to `index`. This function and add()
  /// append the records that they change to `changes`.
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
