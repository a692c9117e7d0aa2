#include "sim/what_if/copy.hpp"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "core/describe.hpp"
#include "core/invariants.hpp"
#include "sim/checkers/ghost.hpp"
#include "sim/what_if/notes.hpp"

namespace raft::sim::what_if {
namespace {

/// Between an input and the end of its turn, and until the next input.
constexpr Duration moment = std::chrono::nanoseconds(100);

bool has_work(const core::Ready& ready) {
  return !ready.send.empty() || ready.persist || ready.restore || !ready.apply.empty() ||
         !ready.reads.empty() || !ready.fetch.empty() || !ready.snapshot_to.empty() ||
         ready.snapshot_wanted || ready.soft_state || !ready.accusations.empty();
}

core::SoftState soft_state_of(const core::Core& core) {
  return {core.role(), core.leader_at_hand(), core.removed()};
}

template <class Item>
void extend(std::vector<Item>& all, const std::vector<Item>& more) {
  all.insert(all.end(), more.begin(), more.end());
}

bool has_kind(const std::vector<core::Note>& notes, core::NoteKind kind) {
  return std::ranges::count(notes, kind, &core::Note::kind) > 0;
}

}  // namespace

Copy::Copy(const core::Core& original) : core_(original), now_(original.now()) {
  take([](core::Core& core, Instant now) {
    core.applied(core.is_restoring() ? Index{} : core.handed_out(), now);
  });
}

/// W1.
core::Ready Copy::step(const Input& input) {
  const Facts before(core_);
  const core::SoftState soft = soft_state_of(core_);
  const bool has_readers = core_.is_leader() && core_.leader_state()->reads.has_waiting();
  input(core_, now_ += moment);
  if (core_.now() != now_) found("W1", "not take the time from an input");
  const bool asks_for_turn = core_.has_ready() || has_readers;
  core::Ready ready = core_.take_ready(now_ += moment);
  if (core_.now() != now_) found("W1", "not take the time from its turn");
  if (!asks_for_turn && has_work(ready)) found("W1", "have work, and ask for no turn");
  if (ready.soft_state.value_or(soft) != soft_state_of(core_)) found("W1", "hide a new role");
  if (const auto kind = wrong_note(before, core_, ready)) {
    found("W1", std::string("log the wrong notes about: ") + to_string(*kind));
  }
  core::Previous none;
  if (const auto broken = check_invariants(core_, none)) found("W1", "break " + *broken);
  return ready;
}

Copy& Copy::take(const Input& input) {
  at_ = now_ + moment;
  out_ = step(input);
  std::optional<PersistWork> unwritten = out_.persist;
  const auto may_apply = [this] {
    return hung_ != Part::machine && !core_.is_restoring() &&
           core_.applied_index() < core_.handed_out();
  };
  while (hung_ != Part::disk && (unwritten || may_apply())) {
    core::Ready more = step([&](core::Core& core, Instant now) {
      unwritten ? core.persisted(unwritten->number, now) : core.applied(core.handed_out(), now);
    });
    unwritten = std::move(more.persist);
    extend(out_.send, more.send);
    extend(out_.reads, more.reads);
    extend(out_.notes, more.notes);
    if (more.restore) out_.restore = more.restore;
  }
  return *this;
}

Copy& Copy::receive(NodeId from, Term term, const MessageBody& body, bool is_proven) {
  return take([&](core::Core& core, Instant now) {
    core.receive({from, core.id(), term, body, now.time_since_epoch()}, now, is_proven);
  });
}

Copy& Copy::tick() { return take(&core::Core::tick); }

Copy& Copy::hang(Part part) {
  hung_ = part;
  return *this;
}

Copy& Copy::wait(Duration time) { return wait_until(now_ + time); }

Copy& Copy::wait_until(Instant instant) {
  now_ = std::max(now_, instant);
  return *this;
}

bool Copy::noted(core::NoteKind kind) const { return has_kind(out_.notes, kind); }

bool Copy::accuses(core::NoteKind kind) const { return has_kind(out_.accusations, kind); }

bool Copy::is_silent() const {
  return out_.send.empty() && !out_.persist && out_.accusations.empty();
}

void Copy::expect(bool is_so, const char* what) const {
  if (!is_so) found("W2", what);
}

void Copy::found(const char* invariant, const std::string& what) const {
  throw Finding(invariant, node_name(core_.id()) + " would " + what + ": " + describe(core_));
}

std::vector<NodeId> Copy::others() const {
  std::vector<NodeId> ids;
  for (const Member& member : members().members) {
    if (member.id != core_.id()) ids.push_back(member.id);
  }
  return ids;
}

std::vector<NodeId> Copy::other_voters() const {
  std::vector<NodeId> ids = others();
  std::erase_if(ids, [this](NodeId id) { return !members().is_voter(id); });
  return ids;
}

}  // namespace raft::sim::what_if
