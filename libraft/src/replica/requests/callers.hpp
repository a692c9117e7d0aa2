// The pending requests of a replica in one table: found by ticket, by deadline, and by the event
// that each waits for.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <memory_resource>
#include <optional>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/membership.hpp>
#include <libraft/request.hpp>
#include <libraft/types.hpp>
#include "protocol/entry.hpp"
#include "util/unique_function.hpp"

namespace raft::replica {

inline constexpr Instant never = Instant::max();

/// `duration` from `now`, or `never` if that overflows.
constexpr Instant after(Instant now, Duration duration) {
  return duration < never - now ? now + duration : never;
}

/// A duration as the counters record it.
constexpr std::uint64_t microseconds(Duration duration) {
  return static_cast<std::uint64_t>(
      std::chrono::duration_cast<std::chrono::microseconds>(duration).count());
}

/// The limit for commands that wait for a leader or for its answer. All groups share a connection,
/// which closes when 64 MiB wait to be sent.
inline constexpr std::size_t unlogged_bytes_max = std::size_t{16} << 20;

// --- requests ---

struct Proposal {
  using Done = util::UniqueFunction<void(Result<Applied>)>;

  Command command;                    ///< Empty while `entry` has it.
  EntryPtr entry{};                   ///< Its entry in this node's log.
  std::uint32_t machine_version = 1;  ///< That the command needs.
  Term term{};  ///< Unless 0, only this node may log it, and only as the leader of that term.
  bool frees_space = false;
  bool is_behind_refused = false;  ///< Forwarded in a chain of which one was refused.
};

struct Read {
  /// Gets the index of the read; the machine has applied that much, or more. 0: a stale read, for
  /// which no leader was asked.
  using Function = util::UniqueFunction<void(Index)>;

  bool lease = false;
  Function function{};  ///< Runs between two applies; may be empty.
  Index index{};        ///< Confirmed by the leader.
};

/// A change with an `objection` is not sent again this shortly before its deadline. Otherwise the
/// deadline could pass while the leader's answer is on its way, and the outcome would be unknown.
inline constexpr Duration last_answer_wait = std::chrono::seconds(1);

struct Change {
  MembershipChange what;
  Term term{};         ///< Of the entry that begins it.
  Instant again_at{};  ///< When to forward it again after a refusal.
  /// The last refusal because a member was restoring. The caller gets it if time runs out.
  std::optional<Error> objection{};
};

struct Transfer {
  NodeId target;  ///< 0: anyone but the present leader.
  Term term{};    ///< Unless 0, no leader of another term is asked.
};

struct TakeSnapshot {};

/// Does nothing but wait for its event.
struct Wait {
  NodeId trusted{};  ///< For Awaited::ruling.
};

struct LogRead {
  /// What the machine knows of the entries; filled where it runs.
  struct Known {
    bool is_recorded = false;
    Index after;
    Index applied;
    std::vector<Index> skipped;
  };

  Index from;
  std::size_t bytes_max = 0;
  std::shared_ptr<LogPage> page;
  std::shared_ptr<Known> known = std::make_shared<Known>();
};

using Request = std::variant<Proposal, Read, Change, Transfer, TakeSnapshot, Wait, LogRead>;

/// Whether the request may change replicated state.
bool is_write(const Request& request);
/// Whether it may wait for ever, and so keeps no group awake.
bool only_waits(const Request& request);

// --- pending requests ---

using Done = util::UniqueFunction<void(Result<void>)>;
/// Only a proposal has a reply.
using AnyDone = std::variant<Proposal::Done, Done>;
using Ticket = std::uint64_t;

/// The event that a request waits for. Most kinds have a number, which their comment names.
enum class Awaited : std::uint8_t {
  leader,        ///< A leader to start or forward it to; none has accepted it.
  answer,        ///< The reply to the forwarded request of this number.
  entry,         ///< An entry to be applied at this index.
  simple_again,  ///< The end of a joint membership: a simple one is applied.
  successor,     ///< The node of this number to become leader.
  read_index,    ///< The core's answer to the read of this ticket.
  machine,       ///< The machine to apply this index.
  function,      ///< The function of a read to have run.
  snapshot,      ///< A snapshot that reaches this index.
  durability,    ///< The machine to have this index on disk.
  comparison,    ///< The end of a comparison at this index or above.
  membership,    ///< A membership to be applied at this index or above.
  leadership,    ///< This node to lead, with all entries of earlier terms applied.
  abdication,    ///< This node to no longer lead in this term.
  ruling,        ///< The end of a comparison with a trusted member, at this index or above.
  applied,       ///< As `machine`, but without a deadline.
};

struct Event {
  Awaited what = Awaited::leader;
  std::uint64_t number = 0;

  auto operator<=>(const Event&) const = default;
};

struct Caller {
  Request request;
  AnyDone done;  ///< Called once.
  Instant deadline = never;
  NodeId from{};  ///< The node that forwarded the request; 0: asked here.
  Event event{};  ///< Changed by Callers only.
  Instant asked{};
  NodeId asked_node{};           ///< The node it was last forwarded to,
  Term asked_in{};               ///< and the term that it led.
  Instant answer_due = never;    ///< Set once an entry of its successor is applied.
  bool may_be_applied = false;   ///< An earlier attempt was sent and never answered.
  std::size_t bytes = 0;         ///< Of its command, while no entry has it; counted by Callers.
  std::size_t logged_bytes = 0;  ///< The same while one has.
  std::uint64_t chain = 0;       ///< In which a proposal of this node is under way; set by Callers.
  Instant sent{};                ///< When it was last forwarded,
  Duration round_trip{0};        ///< and how long the leader's refusal took.
};

/// The term to whose leader the request is bound; 0: none.
inline Term bound_term(const Caller& caller) {
  const auto* proposal = std::get_if<Proposal>(&caller.request);
  return proposal != nullptr ? proposal->term : Term{};
}

/// Keeps this node's proposals in order by chains. Those of one chain go to one leader, which logs
/// them in order and refuses all that follow a refused one. So a proposal that has to be sent again
/// has not been overtaken within its chain. It ends the chain, and no proposal leaves in the next
/// one while one of the last is still under way. One that a former leader is slow to answer leaves
/// its chain, and is never sent again.
class Callers {
 public:
  /// Chains are numbered from `first_chain` on, which differs from life to life.
  explicit Callers(std::uint64_t first_chain = 1) : chain_(first_chain) {}

  Ticket add(Caller&& caller);
  /// Null: the request is completed.
  Caller* find(Ticket ticket);
  Caller& at(Ticket ticket) { return callers_.at(ticket).caller; }
  const Caller& at(Ticket ticket) const { return callers_.at(ticket).caller; }
  bool is_pending(Ticket ticket) const { return callers_.contains(ticket); }
  void remove(Ticket ticket);

  void wait_for(Ticket ticket, Event event);
  /// Moves the deadline to `latest` if it is later.
  void hurry(Ticket ticket, Instant latest);

  /// The first caller that waits for this event.
  std::optional<Ticket> waiting_for(Event event) const { return first(event, event); }
  /// The first that waits for this event or one of the same kind with a lower number.
  std::optional<Ticket> waiting_up_to(Event event) const { return first({event.what}, event); }
  std::vector<Ticket> all(Awaited what) const;
  /// The first whose deadline has come; with `never`, of all.
  std::optional<Ticket> due(Instant now) const;
  /// The changes of members, in the order of their calls.
  const std::set<Ticket>& changes() const { return changes_; }

  std::uint64_t chain() const { return chain_; }
  /// The number under which the leader knows the present chain.
  std::uint64_t chain_label() const { return chain_ + cuts_; }
  void end_chain();
  /// The leader has logged the chain up to this question, and refuses the rest. Only that rest
  /// becomes a former chain, so that new proposals need not wait for the leader's machine.
  void cut_chain(std::uint64_t question);
  /// Nothing can overtake the proposal any more.
  void leave_chain(Caller& caller);
  /// The request will never be sent again. A proposal leaves its chain, and its command is freed.
  void release(Caller& caller);
  bool has_former_chain() const { return in_former_chains_ > 0; }

  bool empty() const { return callers_.empty(); }
  bool only_wait() const { return callers_.size() == waits_; }
  std::size_t reads() const { return reads_; }
  std::size_t writes() const { return writes_; }
  /// Of the entries that proposals keep in memory until they are applied.
  std::size_t logged_bytes() const { return logged_bytes_; }
  /// Whether a command of this size may wait for a leader. The largest may if it is alone.
  bool has_room(std::size_t bytes) const {
    return unlogged_bytes_ == 0 || unlogged_bytes_ + bytes <= unlogged_bytes_max;
  }

 private:
  using ByEvent = std::pmr::set<std::pair<Event, Ticket>>;
  using ByDeadline = std::pmr::set<std::pair<Instant, Ticket>>;

  /// A request, and its places in the two indexes.
  struct Row {
    explicit Row(Caller&& from) : caller(std::move(from)) {}

    Caller caller;
    ByEvent::iterator by_event;
    ByDeadline::iterator by_deadline;
  };

  std::optional<Ticket> first(Event from, Event to) const;
  void count_bytes(Caller& caller);

  std::pmr::unsynchronized_pool_resource memory_;  ///< Thousands of requests come and go.
  std::pmr::map<Ticket, Row> callers_{&memory_};
  ByEvent by_event_{&memory_};
  ByDeadline by_deadline_{&memory_};
  std::set<Ticket> changes_;
  std::size_t reads_ = 0;
  std::size_t writes_ = 0;
  std::size_t waits_ = 0;
  std::size_t unlogged_bytes_ = 0;
  std::size_t logged_bytes_ = 0;
  Ticket last_ticket_ = 0;
  std::uint64_t chain_;
  std::uint64_t cuts_ = 0;
  std::size_t in_chain_ = 0;
  std::size_t in_former_chains_ = 0;
};

}  // namespace raft::replica
