// All short sequences of events, against what <libraft/state_machine.hpp> promises a machine.
#include "replica/lifecycle/machine_state.hpp"

#include <catch2/catch.hpp>
#include <set>
#include <string>
#include <unordered_set>
#include <vector>

namespace raft::replica::lifecycle::machine_state_cases {

using Kind = Job::Kind;

enum class Step : std::uint8_t {
  entry,
  read,
  capture,
  flush,
  snapshot,
  damage,
  differs,
  time_passes,
  job_succeeds,
  job_lacks_space,
  job_finds_damage,
  job_throws,
  count
};

/// A replica's side of the state, and a machine that knows which calls it must not get.
struct World {
  World(bool durable, bool heals)
      : is_durable(durable), now{{}, heals}, state(Serving{}, durable) {}

  void expect(bool holds, const char* promise) {
    if (!holds && broken.empty()) broken = promise;
  }
  bool has_failed() const { return std::holds_alternative<Failed>(state.condition()); }

  void take(Step step) {
    const Error corrupt{Errc::corrupt, {}};
    switch (step) {
      case Step::entry:
        if (!state.follows_log()) break;
        state.handle(EntriesCommitted{{std::make_shared<const Entry>(
                         Entry{Term{1}, Index{++handed_out}, {}, Noop{}})}},
                     now);
        break;
      case Step::read:
        if (state.healing() != nullptr || has_failed()) break;
        reads.insert(++last_read);
        state.handle(ReadAsked{last_read}, now);
        break;
      case Step::capture:
        state.handle(CaptureAsked{}, now);
        break;
      case Step::flush:
        if (is_durable) state.handle(FlushAsked{Index{executed}}, now);
        break;
      case Step::snapshot:
        state.handle(SnapshotArrived{{{{Term{1}, Index{++handed_out}}, {}, {}}}}, now);
        break;
      case Step::damage:
        is_wrong = true;
        state.handle(TroubleFound{corrupt}, now);
        break;
      case Step::differs:
        if (!state.follows_log()) break;
        is_wrong = needs_mark = true;
        state.handle(TroubleFound{corrupt, true}, now);
        break;
      case Step::time_passes:
        now.now += longest_pause;
        break;
      case Step::job_succeeds:
        end_job({});
        break;
      case Step::job_lacks_space:
        end_job(Errc::storage_full);
        break;
      case Step::job_finds_damage:
        end_job(corrupt);
        break;
      default:
        end_job(Errc::machine_failed);
    }
    if (state.healing() != nullptr || has_failed()) reads.clear();
    if (const Job* job = state.begin_job(now)) check(*job);
  }

  void check(const Job& job) {
    const Kind kind = job.kind;
    const bool uses_state = kind == Kind::apply || kind == Kind::commit || kind == Kind::read ||
                            kind == Kind::capture || kind == Kind::flush;
    expect(!has_thrown, "no call after an exception");
    expect(!uses_state || !is_wrong, "a wrong state is not used");
    expect(!uses_state || !is_torn, "a state in pieces is not used");
    expect(kind != Kind::capture || committed == executed, "no capture before the commit");
    expect(kind != Kind::apply || job.entries.front()->index.value == executed + 1, "no gap");
    expect(!is_set_aside || kind == Kind::restore, "a restore follows the quarantine");
    expect(kind != Kind::quarantine || (is_wrong && now.may_heal), "only damage is set aside");
    if (kind != Kind::restore) return;
    expect(job.file.meta.last.index.value == handed_out, "the newest snapshot is restored");
    expect(!is_wrong || !is_durable || is_set_aside, "what is replaced is set aside first");
    expect(!needs_mark || (is_marked && is_kept && job.unmarks), "what differs is kept first");
  }

  void end_job(const Result<void>& result) {
    if (!state.job()) return;
    const Job job = state.job().value();
    const bool only_reads = job.kind == Kind::read || job.kind == Kind::refuse_reads;
    const bool lacks_space = !result && result.code() == Errc::storage_full;
    if (!result && only_reads) return;
    if (lacks_space && (job.kind == Kind::capture || job.kind == Kind::flush)) return;
    if (lacks_space && job.kind == Kind::apply && !is_durable) return;
    if (job.kind == Kind::apply) executed = job.entries.back()->index.value;
    if (job.kind == Kind::restore && lacks_space) is_torn = !is_durable;
    has_thrown = has_thrown || (!result && result.code() == Errc::machine_failed);
    is_wrong = is_wrong || (!result && result.code() == Errc::corrupt);
    if (result) succeeded(job);
    const std::optional<Job> done = state.handle(JobEnded{result}, now);
    if (!done) return;
    for (const std::uint64_t ticket : done->reads) reads.erase(ticket);
    for (const EntryPtr& entry : done->entries) {
      expect(entry->index.value == ++reported, "each entry is reported once, in order");
    }
    if (done->kind == Kind::restore) reported = done->file.meta.last.index.value;
    expect(reported <= committed, "only what is committed is reported");
  }

  void succeeded(const Job& job) {
    if (job.kind == Kind::apply || job.kind == Kind::commit) committed = executed;
    is_marked = is_marked || job.kind == Kind::mark;
    is_kept = is_kept || job.kind == Kind::keep;
    is_set_aside = is_set_aside || job.kind == Kind::quarantine;
    if (job.kind != Kind::restore) return;
    committed = executed = job.file.meta.last.index.value;
    is_wrong = is_torn = is_set_aside = needs_mark = is_marked = is_kept = false;
  }

  /// With space, time and a sound member, all wishes are granted.
  void recover() {
    for (int times = 0; times < 40 && !state.is_idle() && !has_failed(); ++times) {
      take(state.job()              ? Step::job_succeeds
           : state.needs_snapshot() ? Step::snapshot
                                    : Step::time_passes);
    }
    expect(has_failed() || (state.is_idle() && reads.empty() && reported == handed_out),
           "it comes to rest");
  }

  /// Equal for worlds that no later step can tell apart.
  std::string outline() const {
    std::string text;
    const auto add = [&](auto value) { text += static_cast<char>('0' + static_cast<int>(value)); };
    for (const bool flag : {is_wrong, is_torn, is_set_aside, needs_mark, is_marked, is_kept})
      add(flag);
    for (const std::uint64_t index : {executed, committed, reported}) add(handed_out - index);
    add(reads.size());
    add(state.condition().index());
    add(state.shortage() == nullptr ? 0 : 1 + (state.shortage()->until > now.now ? 1 : 0));
    if (const std::optional<Job>& job = state.job()) {
      add(job->kind);
      add(job->entries.size() + job->reads.size());
      add(job->file.meta.last.index.value == handed_out);
    }
    const auto* serving = std::get_if<Serving>(&state.condition());
    const auto* blocked = std::get_if<Blocked>(&state.condition());
    if (serving != nullptr || blocked != nullptr) {
      const PendingWork& pending_work =
          serving != nullptr ? serving->pending_work : blocked->pending_work;
      add((pending_work.capture ? 2 : 0) + (pending_work.flush ? 1 : 0));
    } else if (const Healing* healing = state.healing()) {
      add(healing->step);
      add(healing->file.has_value());
    }
    return text;
  }

  bool is_durable;
  Circumstances now;
  MachineState state;
  std::string steps;
  std::string broken;
  std::uint64_t handed_out = 0, executed = 0, committed = 0, reported = 0, last_read = 0;
  std::set<std::uint64_t> reads;
  bool is_wrong = false, is_torn = false, is_set_aside = false, has_thrown = false;
  bool needs_mark = false, is_marked = false, is_kept = false;
};

TEST_CASE("no sequence of ten events breaks a promise to the state machine",
          "[found-14][machine-state]") {
  const bool is_durable = GENERATE(false, true);
  const bool heals = GENERATE(false, true);
  std::vector<World> worlds{World(is_durable, heals)};
  std::unordered_set<std::string> seen;
  std::set<std::size_t> conditions;
  for (int depth = 0; depth < 10; ++depth) {
    for (const World& before : std::exchange(worlds, {})) {
      for (int step = 0; step < static_cast<int>(Step::count); ++step) {
        World after = before;
        after.steps += " " + std::to_string(step);
        after.take(static_cast<Step>(step));
        if (after.broken.empty() && !seen.insert(after.outline()).second) continue;
        conditions.insert(after.state.condition().index());
        if (!after.has_failed()) worlds.push_back(after);
        after.recover();
        if (!after.broken.empty()) FAIL(after.broken << ", after the steps" << after.steps);
      }
    }
  }
  CHECK(conditions.size() == (is_durable ? 5 : 4));  // Only a commit blocks.
}

TEST_CASE("reads and entries take turns", "[machine-state]") {
  World world(false, false);
  for (const Step step : {Step::read, Step::read, Step::entry, Step::job_succeeds})
    world.take(step);
  CHECK(world.state.job().value().kind == Kind::apply);
  for (const Step step : {Step::entry, Step::job_succeeds}) world.take(step);
  CHECK(world.state.job().value().kind == Kind::read);
}

}  // namespace raft::replica::lifecycle::machine_state_cases
