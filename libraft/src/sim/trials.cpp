#include "sim/trials.hpp"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "sim/faults/damage.hpp"

namespace raft::sim {
namespace {

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;

constexpr GroupId tried_group{};

}  // namespace

Trials::Trials(World& world, Operator& its_operator, Inquiries& inquiries)
    : world_(world),
      operator_(its_operator),
      inquiries_(inquiries),
      random_(world.profile().seed * 16 + 10),
      timeout_(world.profile().group.timing.election_timeout) {}

void Trials::run_one() {
  struct Candidate {
    void (Trials::*run)();
    bool is_allowed;
  };
  const Profile& profile = world_.profile();
  if (world_.checkers().violation() || !world_.leader()) return;
  const auto may = [&](Fault fault) { return profile.allowed.contains(fault); };
  const Integrity& integrity = profile.group.integrity;
  const std::size_t size = voters().size();
  const bool hangs = may(Fault::machine_hang) && profile.machine_blocks && size >= 3;
  const bool keeps_leaders = !profile.has(Fault::priorities);
  const bool differs = may(Fault::damage) && integrity.compare && may_damage();
  const bool can_heal = differs && integrity.heal;
  const bool breaks = can_heal && profile.is_durable;
  const bool sleeps = may(Fault::group_stop) && profile.groups > 1 && profile.group.check_quorum;
  std::vector<Candidate> trials = {
      {&Trials::stalls_leader, hangs},
      {&Trials::slows_leader, size >= 3 && may(Fault::slow_disk) && keeps_leaders},
      {&Trials::stalls_everyone, hangs && keeps_leaders},
      {&Trials::damages_leader, breaks && may(Fault::low_space)},
      {&Trials::stalls_followers, hangs},
      {&Trials::slows_links, may(Fault::slow_link) && profile.has(Fault::large_commands)},
      {&Trials::deserts_leader, sleeps},
      {&Trials::rots_log, size >= 3 && may(Fault::running_rot) && keeps_leaders},
      {&Trials::stalls_source, can_heal && hangs && size >= 5},
      {&Trials::leaves_one_learner, breaks && may(Fault::membership)},
      {&Trials::copies_wrong_state, can_heal},
      {&Trials::restarts_wrong_state, differs},
      {&Trials::waits_for_election, may(Fault::partition) && profile.group.check_quorum},
      {&Trials::counts_messages, random_.between(0, 3) == 0},
      {&Trials::idles_for_hours, profile.has(Fault::idle_hours)}};
  std::erase_if(trials, [](const Candidate& trial) { return !trial.is_allowed; });
  if (trials.empty()) return;
  (this->*trials[random_.between(0, trials.size())].run)();
}

void Trials::begin(const char* name) {
  leader_ = world_.leader();
  world_.happened(leader_, std::string("trial: ") + name);
}

void Trials::require(bool is_so, const char* invariant, const std::string& what) {
  if (!is_so) world_.violated(tried_group, invariant, what);
}

std::vector<NodeId> Trials::voters() const {
  return world_.checkers().membership().membership->voters();
}

std::vector<NodeId> Trials::followers() {
  std::vector<NodeId> ids = voters();
  std::erase(ids, world_.leader());
  for (std::size_t left = ids.size(); left > 1; --left) {
    std::swap(ids[left - 1], ids[random_.between(0, left)]);
  }
  return ids;
}

bool Trials::may_damage() const {
  return is_sound(world_, tried_group) && std::ranges::all_of(world_.ids(), [&](NodeId id) {
           return can_be_damaged(world_, id, tried_group);
         });
}

/// Whether, within 20 T and 10 s, several writes in a row take less than a second each.
bool Trials::serves(NodeId through, bool frees_space) {
  constexpr int wanted = 3;
  const Duration end = world_.now() + 20 * timeout_ + seconds(10);
  int in_a_row = 0;
  while (in_a_row < wanted && world_.now() < end && !world_.checkers().violation()) {
    const auto is_done = std::make_shared<bool>(false);
    replica::Proposal proposal{inquiries_.fresh_command()};
    proposal.frees_space = frees_space;
    inquiries_.propose(through, proposal,
                       [is_done](const Result<Applied>& result) { *is_done = result.has_value(); });
    in_a_row = world_.run_until([&] { return *is_done; }, seconds(1)) ? in_a_row + 1 : 0;
  }
  return in_a_row == wanted;
}

/// A comparison waits for a member that hangs as long as a transfer does.
bool Trials::heals() {
  const Duration patience = world_.profile().group.timing.snapshot_patience;
  return world_.run_until([&] { return is_sound(world_, tried_group); },
                          100 * timeout_ + 3 * patience + seconds(30));
}

void Trials::restart(NodeId id) {
  if (world_.is_up(id)) world_.stop(id);
  operator_.start(id);
}

void Trials::compares() {
  if (const NodeId leader = world_.leader()) inquiries_.compare(leader);
  world_.run_for(2 * timeout_ + seconds(1));
}

// --- machines that hang ---

void Trials::stalls_leader() {
  if (voters().size() < 3) return;
  const bool lags = random_.between(0, 2) == 0;
  begin(lags ? "the leader lags" : "the leader hangs");
  MachineFaults& faults = world_.node(leader_).machine_faults;
  faults.lag = seconds(4);
  (lags ? faults.slow_until : faults.hung_until) = world_.now() + hours(1);
  require(serves(followers().front(), false), "V14",
          "no writes while the machine of the leader " + to_string(leader_) + " is stuck");
}

// Each write takes half an election timeout, so nothing looks stuck.
void Trials::slows_leader() {
  Node& node = world_.node(world_.leader());
  const bool is_of_machine = world_.profile().machine_blocks && random_.between(0, 2) == 0;
  if (node.disk_weather->is_shared && !is_of_machine) return;
  begin("the leader is slow");
  if (is_of_machine) {
    node.machine_faults.lag = timeout_ / 2;
    node.machine_faults.slow_until = world_.now() + hours(1);
  } else {
    node.disk_weather->latency_min = timeout_ / 4;
  }
  const NodeId through = followers().front();
  const Duration end = world_.now() + 80 * timeout_ + seconds(10);
  bool is_named = false;
  while (world_.leader() == leader_ && world_.now() < end && !world_.checkers().violation()) {
    for (const MemberVersion& member : world_.replica(leader_)->status().member_versions) {
      is_named = is_named || (member.id == leader_ && member.health && member.health->is_slow);
    }
    static_cast<void>(answer_to(through, inquiries_.fresh_command()));
  }
  require(world_.leader() != leader_, "V26", "a slow leader does not hand over");
  require(is_named, "A7", "a slow leader is not reported as slow");
  require(node.process->voice().has_warned("handing leadership over"), "V26",
          "a leader hands over without a warning");
}

void Trials::stalls_everyone() {
  begin("all machines hang");
  const Term term = world_.checkers().newest_term();
  for (const NodeId id : world_.ids()) {
    world_.node(id).machine_faults.hung_until = world_.now() + hours(1);
  }
  inquiries_.propose(leader_, {inquiries_.fresh_command()}, {});
  world_.run_for(12 * timeout_ + seconds(1));
  require(world_.checkers().newest_term() == term, "V27",
          "the leader changes although all machines hang");
  require(world_.node(leader_).process->voice().has_warned("entries wait"), "V27",
          "a machine hangs without a warning");
}

void Trials::stalls_followers() {
  std::vector<NodeId> ids = followers();
  if (ids.size() < 2) return;
  begin("a minority hangs");
  const NodeId healthy = ids.back();
  ids.resize(ids.size() / 2);
  for (const NodeId id : ids) {
    MachineFaults& faults = world_.node(id).machine_faults;
    (random_.between(0, 2) == 0 ? faults.hung_until : faults.full_until) = world_.now() + hours(1);
  }
  require(serves(healthy, false), "V16", "no writes while the machines of a minority are stuck");
}

// --- damage ---

void Trials::damages_leader() {
  if (!may_damage() || !world_.profile().is_durable) return;
  begin("the leader is damaged on short disks");
  const NodeId healthy = followers().front();
  for (const NodeId id : world_.ids()) world_.node(id).disk_weather->is_full = true;
  world_.run_for(2 * timeout_);
  damage_state(world_, leader_, tried_group, true);
  world_.run_for(2 * timeout_);
  require(serves(healthy, true), "V15",
          "no space can be freed while the leader " + to_string(leader_) + " is damaged");
}

// After a restart the leader has no entries in memory.
void Trials::rots_log() {
  begin("the log rots that a follower needs");
  const NodeId absent = followers().front();
  const Index needed = world_.replica(absent)->core().log().last_index().next();
  world_.stop(absent);
  if (!serves(leader_, false)) return;
  for (const NodeId id : world_.up()) restart(id);
  if (!world_.run_until([&] { return bool(world_.leader()); }, 20 * timeout_)) return;
  const NodeId leader = world_.leader();
  if (!serves(leader, false) || !world_.rot_entry(leader, needed)) return;
  operator_.start(absent);
  const Index end = world_.checkers().committed();
  const auto has_caught_up = [&] {
    return world_.works(absent) && world_.replica(absent)->core().applied_index() >= end;
  };
  require(world_.run_until(has_caught_up, 20 * timeout_ + seconds(40)), "V28",
          node_name(absent) + " does not catch up with a leader whose log has rotted");
}

void Trials::stalls_source() {
  std::vector<NodeId> ids = followers();
  if (!may_damage() || ids.size() < 4) return;
  begin("a source of healing hangs");
  // The member with the lowest id is the most obvious source.
  const NodeId damaged = ids.back();
  ids.pop_back();
  const NodeId stuck = *std::ranges::min_element(ids);
  world_.node(stuck).machine_faults.hung_until = world_.now() + hours(1);
  damage_state(world_, damaged, tried_group, false);
  inquiries_.compare(leader_);
  // Copies that no comparison has confirmed yet outvote no other member.
  world_.later(10 * timeout_ + seconds(2), [this] { operator_.resolve_split(tried_group); });
  require(heals(), "H6",
          node_name(damaged) + " does not heal while " + node_name(stuck) + " hangs");
}

void Trials::leaves_one_learner() {
  if (!may_damage() || !world_.profile().is_durable) return;
  const auto has_learner = [&] {
    const Membership& members = *world_.checkers().membership().membership;
    return !members.is_joint() && voters().size() < members.members.size();
  };
  if (!has_learner()) operator_.demote(followers().front());
  if (!world_.run_until(has_learner, 4 * timeout_)) return;
  world_.run_for(2 * timeout_);
  begin("only a learner is sound");
  for (const NodeId id : voters()) damage_state(world_, id, tried_group, true);
  world_.run_for(2 * timeout_);
  // Without a restart the leader would lead on.
  for (const NodeId id : voters()) restart(id);
  require(heals(), "H7", "the voters do not heal from a sound learner");
}

// A follower is away while another state goes wrong. It returns behind the log's beginning, or
// without its state, so that it may get the wrong one.
void Trials::copies_wrong_state() {
  if (!may_damage()) return;
  begin("a wrong state may be copied");
  const NodeId absent = followers().front();
  const bool must_heal = random_.between(0, 2) == 0;
  world_.stop(absent);
  if (must_heal) lose_state(world_, absent, tried_group);
  if (must_heal) compares();
  // The most obvious source of healing is the member with the lowest id.
  const NodeId lowest = voters().at(voters().front() == absent ? 1 : 0);
  damage_state(world_, must_heal ? lowest : leader_, tried_group, false);
  if (!must_heal) {
    if (random_.between(0, 2) == 0) compares();
    for (std::uint64_t written = 0; written <= world_.profile().group.retention.trailing_entries;
         ++written) {
      static_cast<void>(answer_to(leader_, inquiries_.fresh_command()));
    }
    operator_.take_snapshot(leader_);
    world_.run_for(seconds(1));
  }
  world_.node(absent).damage[tried_group].is_healed_wrongly = false;
  operator_.start(absent);
  const Duration end = world_.now() + 100 * timeout_ + seconds(60);
  while (!is_sound(world_, tried_group) && world_.now() < end && !world_.checkers().violation()) {
    world_.run_for(seconds(1));
    require(!must_heal || !world_.node(absent).damage_of(tried_group).is_healed_wrongly, "H8",
            node_name(absent) + " heals from a state that was wrong before it asked");
    operator_.resolve_split(tried_group);
    compares();
  }
  require(is_sound(world_, tried_group) || is_beyond_repair(world_),
          operator_.has_seen_split() ? "H5" : "H2", "a wrong state is not repaired");
}

// The replica is cut off as soon as it knows its verdict, so that it cannot heal.
void Trials::restarts_wrong_state() {
  if (!may_damage()) return;
  begin("a wrong state is restarted");
  const NodeId id = followers().front();
  const auto is_out = std::make_shared<bool>(false);
  world_.on_entry([&world = world_, id, is_out](NodeId node, GroupId, Phase phase) {
    if (node != id || phase != Phase::healing || std::exchange(*is_out, true)) return;
    world.later(Duration{0}, [&world, id] {
      for (const NodeId other : world.ids()) world.network().block(other, id);
    });
  });
  damage_state(world_, id, tried_group, false);
  static_cast<void>(answer_to(leader_, inquiries_.fresh_command()));
  world_.run_for(timeout_);
  operator_.take_snapshot(id);
  world_.run_for(seconds(1));
  inquiries_.compare(leader_);
  if (!world_.run_until([&] { return *is_out || !world_.works(id); }, seconds(10))) {
    const StateComparison last =
        world_.replica(leader_)->status().comparison.value_or(StateComparison{});
    return require(last.verdict != StateComparison::Verdict::split || voters().size() < 3 ||
                       !last.absent.empty() || !last.copies.empty(),
                   "H2", "a sound majority does not outvote a wrong state");
  }
  world_.run_for(seconds(2));
  restart(id);
  for (int reads = 0; reads < 3; ++reads) {
    inquiries_.read_stale(id);
    world_.run_for(timeout_);
  }
}

// --- links ---

void Trials::slows_links() {
  constexpr std::size_t bytes = 200'000;
  const GroupOptions& options = world_.profile().group;
  if (voters().size() < 2 || options.limits.command_bytes_max < bytes) return;
  if (world_.profile().has(Fault::priorities)) return;  // They may move the leadership.
  begin("the links are slow");
  const Term term = world_.checkers().newest_term();
  const auto rate = static_cast<std::uint64_t>(seconds(bytes) / (3 * timeout_));
  for (const NodeId from : world_.ids()) {
    for (const NodeId to : world_.ids()) {
      if (from != to) world_.network().limit(from, to, rate);
    }
  }
  const Command command = inquiries_.fresh_command(bytes);
  inquiries_.propose(leader_, {command}, {});
  const bool is_applied = world_.run_until(
      [&] { return world_.executed_at(command.bytes, tried_group).has_value(); }, 10 * timeout_);
  world_.run_for(2 * timeout_);
  require(world_.checkers().newest_term() == term && world_.leader() == leader_, "V17",
          "a command that takes three election timeouts to send deposes the leader");
  require(is_applied, "V17", "a large command does not commit on slow links");
}

// --- delay and cost ---

// The leader is cut off with a read and a write under way on every node. None has a deadline.
void Trials::waits_for_election() {
  if (voters().size() < 3 || world_.profile().has(Fault::priorities)) return;
  begin("requests wait for an election");
  const Term term = world_.checkers().newest_term();
  const auto open = std::make_shared<std::size_t>(0);
  for (const NodeId id : world_.ids()) {
    world_.network().block(id, leader_);
    world_.network().block(leader_, id);
    Command command = inquiries_.fresh_command();
    command.client = "waiter " + to_string(id);
    command.sequence = 1;
    *open += 2;
    world_.on_node(id, Duration{0}, [&world = world_, id, command, open] {
      const auto done = [open](const auto&) { --*open; };
      world.replica(id)->read(ReadLevel::linearizable, replica::never, {}, done);
      world.replica(id)->propose(command, replica::never, done);
    });
  }
  const auto is_replaced = [&] {
    return world_.leader() && world_.checkers().newest_term() > term;
  };
  require(world_.run_until(is_replaced, 20 * timeout_ + seconds(1)), "V1",
          "a leader that is cut off is not replaced");
  // Broken connections end the waiting for answers that the block has lost.
  for (const NodeId id : world_.ids()) {
    if (id != leader_) world_.network().reset(id, leader_);
  }
  world_.network().heal_all();
  require(world_.run_until([&] { return *open == 0; }, 10 * timeout_ + seconds(6)), "V20",
          "requests still wait although a new leader is elected");
}

// For each follower a write needs an append, its answer, and news of the commit with its answer.
void Trials::counts_messages() {
  constexpr std::uint64_t writes = 20;
  constexpr std::uint64_t messages_each_max = 5;
  begin("messages are counted");
  const auto sent = [&] {
    std::uint64_t sum = 0;
    for (const NodeId from : world_.ids()) {
      for (const NodeId to : world_.ids()) sum += world_.checkers().news(from, to);
    }
    return sum;
  };
  const Term term = world_.checkers().newest_term();
  const std::uint64_t before = sent();
  for (std::uint64_t write = 0; write < writes; ++write) {
    static_cast<void>(answer_to(leader_, inquiries_.fresh_command()));
  }
  const std::uint64_t used = sent() - before;
  require(used <= writes * messages_each_max * (world_.ids().size() - 1) ||
              world_.checkers().newest_term() != term,
          "V21", std::to_string(writes) + " writes cost " + std::to_string(used) + " messages");
}

// --- sleep ---

// The followers stop the group at some time before or after the leader would fall asleep.
void Trials::deserts_leader() {
  if (voters().size() < 2) return;
  begin("the followers stop the group");
  if (!answer_to(leader_, inquiries_.fresh_command())) return;
  world_.run_for(draw_between(random_, timeout_ / 2, 5 * timeout_ / 2));
  if (world_.leader() != leader_) return;
  for (const NodeId id : followers()) operator_.stop_group(id, Duration{0}, hours(1), false);
  const auto has_stepped_down = [&] { return !world_.replica(leader_)->core().is_leader(); };
  require(world_.run_until(has_stepped_down, 6 * timeout_ + seconds(3)), "V18",
          node_name(leader_) + " leads on although no follower runs the group");
}

// --- sessions ---

Result<Applied> Trials::answer_to(NodeId node, const Command& command) {
  const auto answer = std::make_shared<std::optional<Result<Applied>>>();
  inquiries_.propose(node, {command},
                     [answer](const Result<Applied>& result) { *answer = result; });
  world_.run_until([&] { return answer->has_value(); }, seconds(4));
  return answer->value_or(Errc::unknown_outcome);
}

// All clocks jump together, as if the cluster had been idle. The log's time follows the leader's.
void Trials::idles_for_hours() {
  begin("hours pass");
  const Term term = world_.checkers().newest_term();
  std::uint64_t sequence = 0;
  for (const minutes silence : {minutes(0), minutes(59), minutes(59), minutes(61)}) {
    for (const NodeId id : world_.ids()) world_.jump_clock(id, silence);
    world_.run_for(2 * timeout_);
    Command command = inquiries_.fresh_command();
    command.client = "idler";
    command.sequence = ++sequence;
    const Result<Applied> answer = answer_to(leader_, command);
    const bool has_expired = !answer && answer.code() == Errc::session_expired;
    // A new leader continues from the time of the last entry.
    if (world_.checkers().newest_term() != term || (!answer && !has_expired)) return;
    require(has_expired == (silence > hours(1)), "D13",
            std::string("a session ") + (has_expired ? "has expired" : "lives on") + " after " +
                std::to_string(silence.count()) + " minutes");
    require(has_expired != world_.executed_at(command.bytes, tried_group).has_value(), "D13",
            "a command of an expired session is executed");
  }
  world_.effects().hit(Fault::idle_hours);
}

}  // namespace raft::sim
