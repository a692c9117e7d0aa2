// The hashes of recently evicted keys, by which the eviction order notices that one returns.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include <libraft/ordered_map.hpp>
#include "kvserver/store/records.hpp"

namespace kv {

class Ghosts {
 public:
  /// Describes a key that is written again after its eviction.
  struct Return {
    Queue lost_by;                 ///< The queue from which the key was evicted.
    std::uint64_t of_other_queue;  ///< How many recent evictions came from the other queue,
    std::uint64_t all;             ///< and from both.
  };

  virtual ~Ghosts() = default;

  virtual void add(BytesView key, Queue lost_by) = 0;
  /// Removes the key's ghost. Returns nothing if it has none.
  virtual std::optional<Return> take(BytesView key) = 0;
  /// Stages what is kept in memory.
  virtual void save() {}

 protected:
  /// A part of the format.
  static std::uint64_t hash_of(BytesView key);
};

/// Appends each change to a journal in the map, and looks ghosts up in a table in memory. The table
/// is a function of the journal, so a replica that restarts builds the same one.
class GhostJournal final : public Ghosts {
 public:
  /// The arguments must outlive this object.
  GhostJournal(raft::OrderedMap& map, State& state) : map_(map), state_(state) {}

  void add(BytesView key, Queue lost_by) override;
  std::optional<Return> take(BytesView key) override;
  void save() override;

 private:
  std::uint64_t wanted() const;
  void append(std::uint64_t entry);
  void close_page();
  void build_table();
  void replay(std::uint64_t entry, std::uint64_t number);

  raft::OrderedMap& map_;
  State& state_;
  std::vector<std::uint64_t> table_;
  Bytes page_;  // The last one, while it is not full.
  bool is_page_changed_ = false;
};

}  // namespace kv
