// How often each fault took effect, and which situations a run has reached, so that a campaign can
// show what it has tried.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <utility>

#include <libraft/sim.hpp>

namespace raft::sim {

class Effects {
 public:
  void hit(Fault fault) { ++hits_[static_cast<std::size_t>(fault)]; }
  std::uint64_t of(Fault fault) const { return hits_[static_cast<std::size_t>(fault)]; }

  /// The name is that of a reach counter in Summary::reached.
  void reach(std::string situation) { reached_.insert(std::move(situation)); }
  const std::set<std::string>& reached() const { return reached_; }

 private:
  std::array<std::uint64_t, static_cast<std::size_t>(Fault::count_)> hits_{};
  std::set<std::string> reached_;
};

}  // namespace raft::sim
