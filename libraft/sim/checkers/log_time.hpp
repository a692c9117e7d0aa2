// Checks one group's clock across elections, against true time (L8 to L11).
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "core/core.hpp"

namespace raft::replica {
class Replica;
}

namespace raft::sim {

class World;

class LogTimeChecks {
 public:
  /// A replica of the group, on a node of the world.
  struct Watched {
    World& world;
    GroupId group;
    const core::Core& core;
  };

  void life_begins(const Watched& of);
  void before_receive(const Watched& of, const Message& message);
  void after_receive(const Watched& of, const Message& message);
  void sends(const Watched& of, const Message& message);
  void stepped(const Watched& of);
  void ticked(const Watched& of, const replica::Replica& replica);

 private:
  using Source = TimeEstimate::Source;

  /// A reading of the log's clock, and when it was taken.
  struct Reading {
    LogTime time{};
    Instant own{};
    Duration truth{0};
  };
  /// Between what a node's estimate must lie.
  struct Range {
    Source worst = Source::none;  ///< What it must claim at least.
    Source best = Source::none;
    LogTime low{};
    LogTime monotonic_high{};
    LogTime dated_high{};

    LogTime high(Source source) const {
      return source == Source::monotonic ? monotonic_high : dated_high;
    }
  };
  struct Vote {
    NodeId voter;
    TimeEstimate estimate;
    Instant came;
  };
  struct Witness {
    std::map<Term, Reading> newest;        ///< In this life.
    std::map<Term, Reading> most_delayed;  ///< In all lives.
    std::map<Term, std::uint64_t>
        heard_in;  ///< The last Node::host_boots in which it heard a term.
    Duration date_read_at{0};
    std::map<Term, Duration> date_read_before;  ///< When it first heard the term.
    Term dated_at_start;
    bool has_stored_date = false;  ///< At the start of this life, of whatever term.
    std::size_t steps_seen = 0;
    Duration ticked_since_step{0};
    std::size_t steps_stored = 0;  ///< Steps of its date that the node had time to store.
    /// By the term of each vote in this life. A reply may leave after the next term's vote.
    std::map<Term, Range> ranges;
    Term campaign;
    LogTime last_time;        ///< Of its log, when it was last seen without leading.
    std::vector<Vote> votes;  ///< Of `campaign`.
    // Before the message that it is receiving.
    Term term;
    bool expects_vote = false;
  };
  struct Start {
    NodeId leader;
    Reading reading;
  };

  void heard(const Watched& of, Term term, LogTime time);
  Range range_of(const Watched& of, Term term) const;
  void check_election(const Watched& of);
  void check_promise(const Watched& of, Term last_term);

  std::map<NodeId, Witness> nodes_;
  std::map<Term, Start> starts_;
  Duration outages_count_from_{0};  ///< True time. No node could have measured an earlier one.
};

}  // namespace raft::sim
