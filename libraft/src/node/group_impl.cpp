#include "node/group_impl.hpp"

#include <utility>

#include "node/node_impl.hpp"

namespace raft {
namespace {

// See Group::status(). A copy costs a microsecond, and a process may run thousands of groups.
constexpr Duration status_age_max = std::chrono::milliseconds(100);
// Only durations change while a group sleeps.
constexpr Duration sleeping_status_age_max = std::chrono::seconds(5);

}  // namespace

Group::Impl::Impl(Node::Impl& node, GroupId id) : node_(node), id_(id), handle_(*this) {}

Group::Impl::~Impl() = default;

void Group::Impl::begin_run(std::unique_ptr<node::GroupRun> run) { run_ = std::move(run); }

std::unique_ptr<node::GroupRun> Group::Impl::end_run() {
  std::unique_ptr<node::GroupRun> run = std::move(run_);
  Status last = run->hosted().status();
  last.role = RoleNow::follower;
  last.leader = {};
  for (MemberStatus& member : last.members) member.replication.reset();
  last.waiting_for.clear();
  last.waits_to_be_added = false;
  last.pending_proposals = last.pending_reads = 0;
  if (!last.failure) last.failure = Error{Errc::stopped, "the group is stopped"};
  publish(std::move(last));
  end_calls();
  return run;
}

/// Why a request is refused before it reaches a replica.
std::optional<Error> Group::Impl::reason_to_refuse() {
  if (!run_) node_.take_in_groups();
  if (!run_) return Error{Errc::stopped, "group " + to_string(id_) + " is stopped"};
  if (replica()) return std::nullopt;
  if (const auto& failure = hosted().failure()) return failure;
  if (is_winding_down()) return node::shutting_down();
  if (early_.size() >= hosted().options().limits.pending_proposals_max) {
    return Error{Errc::busy, "too many requests wait for the group to start"};
  }
  return std::nullopt;
}

void Group::Impl::opened() {
  opened_ = replica();
  // In the order of the calls, whose tickets count down.
  auto waiting = std::exchange(early_, {});
  for (auto at = waiting.rbegin(); at != waiting.rend(); ++at) at->second.go_on({});
}

void Group::Impl::tick(Instant now) {
  if (!early_.empty()) {
    const std::string missing = hosted().status().waiting_for;
    end_early({Errc::no_leader, "waiting for " + (missing.empty() ? "other nodes" : missing),
               Cause::not_started},
              now);
  }
  if (now < publish_again_) return;
  const bool is_asleep = replica() != nullptr && replica()->is_asleep();
  publish_again_ = now + status_age_max;
  if (std::exchange(was_asleep_, is_asleep) && is_asleep && now < publish_asleep_again_) return;
  publish_asleep_again_ = now + sleeping_status_age_max;
  publish_status();
}

void Group::Impl::end_early(const Error& error, Instant due) {
  std::vector<Early> ended;
  for (auto at = early_.begin(); at != early_.end();) {
    if (at->second.deadline > due) {
      ++at;
      continue;
    }
    ended.push_back(std::move(at->second));
    at = early_.erase(at);
  }
  for (Early& early : ended) early.go_on(error);
}

const node::Strand& Group::Impl::strand() const { return node_.strand(); }

void Group::Impl::publish_status() {
  if (run_) publish(hosted().status());
}

void Group::Impl::publish(Status status) {
  const util::MutexLock lock(status_mutex_);
  published_ = std::move(status);
}

Status Group::Impl::status() const {
  if (node_.strand().running_in_this_thread() && run_) return run_->hosted().status();
  const util::MutexLock lock(status_mutex_);
  return published_;
}

// `life_` goes first: a handler that makes a new request must find the group stopped.
void Group::Impl::close() {
  life_.reset();
  end_calls();
}

void Group::Impl::end_calls() {
  for (auto& [number, asking] : std::exchange(introductions_, {})) {
    asking.call.complete(node::shutting_down());
  }
  end_early(node::shutting_down());
}

}  // namespace raft
