#include "core/policy/contact.hpp"

#include <algorithm>
#include <cstddef>

namespace raft::core {
namespace {

/// In election timeouts: the longest time that a message is expected to wait on a link.
constexpr int link_delay_max = 20;

/// Converts `heard`, a message's send time on the peer's clock, to a local arrival time. It assumes
/// the link's current delay, which `arrival` shows.
Instant delayed(Duration heard, Arrival arrival) {
  if (heard == Duration{0}) return Instant::min();
  return arrival.at - std::max(arrival.clock - heard, Duration{0});
}

/// Whether the recorded send time of the peer's last message is capped at the peer's latest
/// timestamp. The send time can be too high after this process was suspended, because stood_still()
/// adds the length of the suspension to it.
///
/// The cap is skipped soon after an idle group wakes up. At that time, a lower timestamp more
/// likely means that a congested link has delivered an old one.
bool caps_clock(Arrival arrival, Instant last_heard, Duration awake, Duration election_timeout) {
  return arrival.at > last_heard && awake > link_delay_max * election_timeout;
}

}  // namespace

Instant first_answer_due(Instant now, Duration election_timeout) {
  return now + link_delay_max * election_timeout;
}

Instant first_answer_due_after_sleep(Instant now, Duration election_timeout) {
  constexpr int queue_max = 5;
  return now + queue_max * election_timeout;
}

// --- the leader's side ---

void PeerContact::connected(Instant answer_due) {
  is_lost_ = false;
  first_answer_due_ = answer_due;
  forget_session();
}

void PeerContact::lost() {
  is_lost_ = true;
  forget_session();
}

void PeerContact::forget_session() {
  heartbeat_sent_.reset();
  heard_clock_ = {};
}

void PeerContact::heartbeat_sent(Instant now) {
  if (!heartbeat_sent_) heartbeat_sent_ = now;
  last_sent_ = now;
}

void PeerContact::answered(Duration clock, Instant waking_until, Instant now) {
  is_lost_ = false;
  last_heard_ = now;
  heard_clock_ = clock;
  // A peer that answers a message from before the sleep has yet to fall asleep and be woken.
  first_answer_due_ = std::min(first_answer_due_, waking_until);
}

void PeerContact::heartbeat_answered(Instant now) {
  if (!heartbeat_sent_) return;
  const Duration sample = now - *heartbeat_sent_;
  heartbeat_sent_.reset();
  round_trip_ = round_trip_ == Duration{0} ? sample : (round_trip_ * 7 + sample) / 8;
}

void PeerContact::is_sending(Arrival arrival, Instant waking_until, Instant now,
                             Duration election_timeout) {
  if (caps_clock(arrival, last_heard_, now - waking_until, election_timeout)) {
    heard_clock_ = std::min(heard_clock_, arrival.clock);
  }
  last_heard_ = std::max(last_heard_, delayed(heard_clock_, arrival));
  bytes_arrived_ = arrival.at;
}

void PeerContact::stood_still(Duration duration) {
  last_heard_ += duration;
  bytes_arrived_ += duration;
  if (heard_clock_ != Duration{0}) heard_clock_ += duration;
  heartbeat_sent_.reset();
}

bool PeerContact::is_in_contact(Instant now, Duration election_timeout) const {
  const Instant contact =
      now < first_answer_due_ ? std::max(last_heard_, bytes_arrived_) : last_heard_;
  return now - contact < election_timeout;
}

bool PeerContact::is_heartbeat_due(Instant now, Duration heartbeat) const {
  // The answers to appends wait for the peer's disk, and those to heartbeats do not.
  const bool is_overdue = !heartbeat_sent_ && now - last_heard_ >= 2 * heartbeat;
  return is_overdue || now - last_sent_ >= heartbeat;
}

bool PeerContact::needs_announcement(const std::vector<EntryPtr>& entries) const {
  if (heard_clock_ != Duration{0}) return false;
  constexpr std::size_t quick_bytes_max = std::size_t{8} << 10;
  std::size_t bytes = 0;
  for (const EntryPtr& entry : entries) bytes += size_of(*entry);
  return bytes > quick_bytes_max;
}

// --- the follower's side ---

void LeaderContact::heard(PeerSession session, Duration clock, Instant now) {
  is_lost_ = false;
  last_heard_ = now;
  session_ = session;
  clock_ = clock;
  answered_ = now;
  next_due_ = {};
}

Duration LeaderContact::is_sending(Arrival arrival, Instant now, Duration election_timeout) {
  if (caps_clock(arrival, last_heard_, now - next_due_, election_timeout)) {
    clock_ = std::min(clock_, arrival.clock);
  }
  const Instant contact = now < next_due_ ? arrival.at : delayed(clock_, arrival);
  if (contact <= last_heard_) return Duration{0};
  const Duration gained = contact - last_heard_;
  last_heard_ = contact;
  return gained;
}

bool LeaderContact::answer_if_due(Instant now, Duration heartbeat) {
  if (now - answered_ < 2 * heartbeat) return false;
  answered_ = now;
  return true;
}

void LeaderContact::stood_still(Duration duration) {
  last_heard_ += duration;
  if (clock_ != Duration{0}) clock_ += duration;
}

}  // namespace raft::core
