#include "sim/clients/inquiries.hpp"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "sim/machine/own_command.hpp"
#include "sim/world/digest.hpp"
#include "storage/snapshot_format.hpp"
#include "util/crc32c.hpp"

namespace raft::sim {
namespace {

using std::chrono::microseconds;

bool was_cancelled(const Result<Applied>& result) {
  return !result && result.code() == Errc::timed_out;
}

}  // namespace

replica::Done without_reply(const Inquiries::Answer& answer) {
  return [answer](const Result<void>& result) {
    answer(result ? Result<Applied>(Applied{}) : result.error());
  };
}

/// Commands that one caller proposes in this order, without waiting for their answers.
struct Inquiries::Pipeline {
  std::vector<Command> commands;
  std::size_t sent = 0;
  std::uint64_t gap_micros_max = 0;
};

Inquiries::Inquiries(World& world, Calls& calls, GroupId group)
    : world_(world),
      calls_(calls),
      group_(group),
      checkers_(world.checkers(group)),
      random_(world.profile().seed * 16 + 9 + (group.value << 32)),
      last_number_((group.value + 1) << 40) {}

void Inquiries::start() {
  if (world_.profile().inquiry_pause == Duration{0}) return;
  world_.on_entry([this](NodeId node, GroupId group, Phase phase) {
    if (has_stopped_ || group != group_ || phase == Phase::asleep) return;
    if (phase == Phase::replaying) return read_stale(node);
    if (phase == Phase::joining) await_membership(node);
    const bool changes_leader = phase == Phase::campaigning || phase == Phase::transferring;
    if (changes_leader && random_.between(0, 2) == 0) pipeline(node);
    if (random_.between(0, 4) == 0) ask_something(node);
  });
  go_on();
}

void Inquiries::go_on() {
  const Duration pause =
      world_.profile().inquiry_pause * (world_.profile().is_quiet(group_) ? 10 : 1);
  world_.later(draw_between(random_, Duration{0}, 2 * pause), [this] {
    if (has_stopped_) return;
    const std::vector<NodeId> up = world_.up();
    if (!up.empty()) ask_something(up[random_.between(0, up.size())]);
    go_on();
  });
}

void Inquiries::ask_something(NodeId node) {
  static constexpr std::array kinds = {
      &Inquiries::read_stale,       &Inquiries::read_stale,       &Inquiries::back_up,
      &Inquiries::await_leadership, &Inquiries::await_membership, &Inquiries::pipeline,
      &Inquiries::propose_invalid,  &Inquiries::await_applied,    &Inquiries::read_log};
  (this->*kinds.at(random_.between(0, kinds.size())))(node);
}

void Inquiries::ask(NodeId node, const char* what, const Call& call, const Answer& answer,
                    Duration patience) {
  if (!world_.is_up(node)) return;
  const std::uint64_t number = calls_.begin(node, what);
  world_.on_node(node, Duration{0}, [this, node, call, answer, number, patience] {
    if (world_.replica(node, group_) == nullptr) return static_cast<void>(calls_.answered(number));
    GroupLife& life = *world_.node(node).process->group(group_);
    const replica::Ticket ticket =
        call(life, [this, answer, number](const Result<Applied>& result) {
          if (calls_.answered(number, result) && answer) answer(result);
        });
    life.cancel_later(patience, ticket);
  });
}

Instant Inquiries::deadline(NodeId node, Duration patience) const {
  return world_.node(node).clock.at(world_.now()) + patience;
}

void Inquiries::require(bool is_so, const char* invariant, NodeId node, const std::string& what) {
  if (!is_so) world_.violated(group_, invariant, node_name(node) + " " + what);
}

// --- reads ---

void Inquiries::read_stale(NodeId node) {
  const auto call = [this, node](GroupLife& life, const Answer& answer) {
    const auto has_run = std::make_shared<bool>(false);
    const auto function = [this, node, &life, has_run](Index) {
      *has_run = true;
      life.is_read();
      const Index applied = life.observed().applied();
      require(!checkers_.has_commands(applied, life.committed_at_start()), "R8", node,
              "serves a stale read at " + to_string(applied) + ", but its disk had committed " +
                  to_string(life.committed_at_start()));
    };
    ++life.stale_reads;
    const auto done = [this, node, &life, has_run, answer](const Result<Applied>& result) {
      --life.stale_reads;
      require(!result || *has_run, "R3", node, "answers a stale read that has not run");
      answer(result);
    };
    return life.replica()->read(ReadLevel::stale, deadline(node), function, without_reply(done));
  };
  ask(node, "stale read", call, {});
}

void Inquiries::back_up(NodeId node) {
  const auto call = [this, node](GroupLife& life, const Answer& answer) {
    const auto function = [this, node, &life](Index granted) {
      life.is_read();
      check_backup(node, *life.replica()->back_up(), granted);
    };
    return life.replica()->read(ReadLevel::linearizable, deadline(node), function,
                                without_reply(answer));
  };
  ask(node, "backup", call, {});
}

/// Checks that the backup is a valid snapshot file that ends at a committed entry, at or after the
/// read index `granted`.
void Inquiries::check_backup(NodeId node, SnapshotReader& backup, Index granted) {
  const Result<Bytes> bytes = read_all(backup);
  if (!bytes) {
    const bool has_reason = bytes.code() == Errc::storage_full || bytes.code() == Errc::healing ||
                            world_.node(node).machine_faults.has_failed ||
                            world_.node(node).damage_of(group_).has_struck ||
                            !world_.works(node, group_);
    return require(has_reason, "A3", node, "cannot make a backup: " + bytes.error().detail);
  }
  DiskFaults none;
  SimulatedFiles files(none);
  files.restore({{"backup", *bytes}});
  const Result<SnapshotInfo> found = storage::verify_snapshot(files, "backup");
  if (!found) return require(false, "A3", node, "makes a damaged backup: " + found.error().detail);
  checkers_.catch_up_to(found->meta.last.index);
  require(found->meta.last.index >= granted && checkers_.log().has(found->meta.last), "A3", node,
          "makes a backup up to " + to_string(found->meta.last) + " for a read of " +
              to_string(granted));
  // But for the node's own date, it equals every snapshot of that entry.
  storage::SnapshotHead head = *storage::read_snapshot_head(files, "backup");
  head.meta.founding_date = {};
  Bytes undated = storage::encode_snapshot_head(head.meta, head.records) +
                  bytes->substr(head.machine_begin, head.machine_end - head.machine_begin);
  undated += storage::encode_snapshot_trailer(util::crc32c(undated));
  checkers_.snapshot_file(node, SnapshotInfo{head.meta, undated.size(), util::crc32c(undated)},
                          undated);
  world_.effects().reach("backup verified");
}

// --- the log ---

/// An index near the end of the committed log.
Index Inquiries::somewhere() {
  const std::uint64_t end = checkers_.committed().value + 4;
  return {end - random_.between(0, std::min<std::uint64_t>(end + 1, 40))};
}

void Inquiries::await_applied(NodeId node) {
  const auto call = [this, node, index = somewhere()](GroupLife& life, const Answer& answer) {
    const auto done = [=, this, &life](const Result<Applied>& result) {
      require(!result || life.replica()->status().applied >= index, "A11", node,
              "reports entry " + to_string(index) + " as applied before it is");
      answer(result);
    };
    return life.replica()->await_applied(index, without_reply(done));
  };
  ask(node, "await applied", call, {});
}

void Inquiries::read_log(NodeId node) {
  const Index from = somewhere();
  const std::size_t bytes_max = std::size_t{1} << random_.between(0, 14);
  const auto call = [=, this](GroupLife& life, const Answer& answer) {
    const auto page = std::make_shared<LogPage>();
    const auto done = [=, this](const Result<Applied>& result) {
      if (result) check_page(node, std::max(from, Index{1}), *page);
      require(result || result.code() != Errc::compacted || page->next > from, "A11", node,
              "calls an entry compacted, and names no later one to read");
      answer(result);
    };
    return life.replica()->read_log(from, bytes_max, page, without_reply(done));
  };
  ask(node, "log read", call, {});
}

/// Checks that the page holds exactly the commands that were executed in its range.
void Inquiries::check_page(NodeId node, Index from, const LogPage& page) {
  auto given = page.commands.begin();
  bool is_right = page.next > from;
  for (Index index = from; is_right && index < page.next; index = index.next()) {
    const std::optional<std::uint64_t> executed = checkers_.executed(index);
    if (!executed) continue;
    is_right = given != page.commands.end() && given->id.index == index &&
               checkers_.log().has(given->id) && digest_of(given->command) == executed;
    if (is_right) ++given;
  }
  require(is_right && given == page.commands.end(), "A11", node,
          "reads other commands from " + to_string(from) + " on than were executed");
}

// --- calls that wait ---

void Inquiries::compare(NodeId node) {
  const auto call = [this, node](GroupLife& life, const Answer& answer) {
    const Index commit = life.replica()->core().commit();
    const bool was_healing = life.replica()->is_healing();
    const auto done = [=, this, &life](const Result<Applied>& result) {
      if (result) {
        const std::optional<StateComparison> last = life.replica()->status().comparison;
        require(last && last->index > commit, "A4", node,
                "reports a comparison that began earlier");
        require(!was_healing, "A4", node, "compares a state that it has given up");
      }
      answer(result);
    };
    return life.replica()->compare(without_reply(done));
  };
  ask(node, "comparison", call, {});
}

void Inquiries::await_membership(NodeId node) {
  const bool asks_for_any = random_.between(0, 2) == 0;
  const auto call = [this, node, asks_for_any](GroupLife& life, const Answer& answer) {
    const Index after = asks_for_any ? Index{} : life.replica()->applied_membership().index;
    const std::optional<Index> named = life.replica()->core().own_membership().named_by();
    const bool is_due =
        asks_for_any && named && life.replica()->applied_membership().index >= *named;
    const auto done = [=, this, &life](const Result<Applied>& result) {
      require(!is_due || !was_cancelled(result), "A6", node, "does not report its membership");
      answer(result);
      if (!result) return;
      const LoggedMembership& told = life.replica()->applied_membership();
      const LoggedMembership committed = checkers_.log().membership_at(told.index);
      require(told.index > after && committed.index == told.index &&
                  *committed.membership == *told.membership,
              "A6", node, "reports a membership that is not new or not committed");
      // A node that was removed and erased must not report a membership from before its removal.
      // Search the log backwards, from the erasure to `told.index`, for a membership without the
      // node.
      bool is_former = false;
      for (Index at = world_.node(node).erased_under[group_]; at > told.index && !is_former;) {
        const LoggedMembership later = checkers_.log().membership_at(at);
        is_former = later.membership->find(node) == nullptr;
        at = later.index.prev();
      }
      require(!is_former, "A2", node,
              "reports the membership of " + to_string(told.index) + ", of its former life");
    };
    return life.replica()->await_membership(after, without_reply(done));
  };
  ask(node, "await membership", call, {});
}

void Inquiries::await_leadership(NodeId node) {
  const auto call = [this, node](GroupLife& life, const Answer& answer) {
    const auto led = [&life] {
      const core::Core& core = life.replica()->core();
      const bool is_so = core.is_leader() && life.is_undisturbed() &&
                         core.applied_index() >= core.leader_state()->term_start;
      return is_so ? core.term() : Term{};
    };
    return life.replica()->await_leadership([=, this, term = led()](const Result<Applied>& result) {
      require(!was_cancelled(result) || term == Term{} || term != led(), "A1", node,
              "leads, and is not told so");
      answer(result);
    });
  };
  ask(node, "await leadership", call, [this, node](const Result<Applied>& result) {
    if (result) lead(node, result->id);
  });
}

/// Simulates an application that does leader-only work until the node loses leadership.
void Inquiries::lead(NodeId node, EntryId leadership) {
  const Term term = leadership.term;
  const CommittedEntry* const applied = checkers_.log().at(leadership.index);
  require(checkers_.leader_of(term) == node && applied != nullptr && applied->place.term == term,
          "A1", node, "is told that it leads term " + to_string(term) + " before it does");
  if (has_stopped_) return;

  const auto await_end = [this, node, term](GroupLife& life, const Answer& answer) {
    const auto has_ended = std::make_shared<bool>(false);
    const auto leads = [&life, term] {
      return life.replica()->core().is_leader() && life.replica()->core().term() == term;
    };
    life.later(inquiry_patience / 3, [=, this, &life] {
      if (leads()) return;
      life.later(inquiry_patience / 3, [=, this] {
        require(*has_ended, "A1", node, "is not told that its leadership has ended");
      });
    });
    const auto done = [=, this, &life](const Result<Applied>& result) {
      *has_ended = true;
      require(!result || !leads() || !life.is_undisturbed(), "A1", node,
              "is told that its leadership has ended, and leads on");
      answer(result);
    };
    return life.replica()->await_leadership_end(term, without_reply(done));
  };
  ask(node, "await end of leadership", await_end, {});

  world_.later(microseconds(random_.between(0, 1'000'000)), [this, node, term] {
    if (has_stopped_) return;
    replica::Proposal bound{fresh_command()};
    bound.term = term;
    bound.frees_space = true;
    propose(node, bound, [this, node, term](const Result<Applied>& result) {
      require(!result || result->id.term == term, "A1", node,
              "logs a command outside the term to which it is bound");
    });
  });
}

// --- proposals ---

Command Inquiries::fresh_command(std::size_t bytes) {
  return {{}, 0, own_command(++last_number_, bytes)};
}

void Inquiries::propose(NodeId node, const replica::Proposal& proposal, const Answer& answer,
                        Duration patience) {
  const std::uint64_t request = ++last_number_;
  checkers_.proposed(request, proposal.command);
  const auto call = [this, node, proposal, patience](GroupLife& life, const Answer& done) {
    return life.replica()->submit(replica::Proposal(proposal), deadline(node, patience), done);
  };
  const char* const what = proposal.term == Term{} ? "write" : "bound write";
  ask(
      node, what, call,
      [this, request, answer](const Result<Applied>& result) {
        checkers_.answered(request, result);
        if (answer) answer(result);
      },
      patience);
}

void Inquiries::propose_sized(NodeId node, std::size_t bytes, const Answer& answer) {
  const Command command = fresh_command(bytes);
  const std::size_t size = command.bytes.size();
  propose(node, {command}, [this, node, size, answer](const Result<Applied>& result) {
    const std::size_t limit = world_.profile().group.limits.command_bytes_max;
    require(result ? size <= limit : result.code() != Errc::too_large || size > limit, "A5", node,
            "misjudges a command of " + std::to_string(size) + " bytes");
    if (result && size == limit) world_.effects().reach("command of the largest size");
    if (answer) answer(result);
  });
}

void Inquiries::propose_invalid(NodeId node) {
  replica::Proposal proposal{fresh_command()};
  switch (random_.between(0, 3)) {
    case 0:
      proposal.command.client = "numbered from 0";
      break;
    case 1:
      proposal.command.client = Bytes(65, 'c');
      proposal.command.sequence = 1;
      break;
    default:
      proposal.machine_version = world_.subject().machine_version + 1;
  }
  propose(node, proposal, [this, node](const Result<Applied>& result) {
    require(!result, "A5", node, "accepts a command that can never succeed");
  });
}

// Proposes several commands without waiting for replies. The exception is the first request of a
// session, which must be answered before the second is sent.
void Inquiries::pipeline(NodeId node) {
  const auto line = std::make_shared<Pipeline>();
  line->gap_micros_max = std::uint64_t{1} << random_.between(6, 18);
  const bool has_session = random_.between(0, 2) == 0;
  const Bytes session = has_session ? "p" + std::to_string(++last_number_) : "";
  for (std::uint64_t left = random_.between(3, 13); left > 0; --left) {
    Command& command = line->commands.emplace_back(fresh_command());
    command.client = session;
    command.sequence = has_session ? line->commands.size() : 0;
  }
  if (!has_session) return send_next(node, line);
  propose(node, {line->commands[line->sent++]}, [this, node, line](const Result<Applied>& result) {
    if (result) send_next(node, line);
  });
}

/// Submits the pipeline's commands one at a time. Each command is scheduled only when the previous
/// one reaches the replica, so commands cannot be reordered.
void Inquiries::send_next(NodeId node, const std::shared_ptr<Pipeline>& line) {
  if (has_stopped_ || line->sent == line->commands.size()) return;
  const Command& command = line->commands[line->sent++];
  const std::uint64_t request = ++last_number_;
  checkers_.proposed(request, command);
  const auto call = [this, node, line, &command](GroupLife& life, const Answer& answer) {
    life.later(microseconds(random_.between(0, line->gap_micros_max)),
               [this, node, line] { send_next(node, line); });
    return life.replica()->propose(command, deadline(node), answer);
  };
  ask(node, "write", call, [this, node, line, request](const Result<Applied>& result) {
    if (result) checkers_.acknowledged(request, result->id, digest_of(result->reply));
    check_order(node, *line);
    // Check again later, since a command with an unknown outcome may still be applied.
    world_.later(inquiry_patience, [this, node, line] { check_order(node, *line); });
  });
}

void Inquiries::check_order(NodeId node, const Pipeline& line) {
  Index newest;
  for (const Command& command : line.commands) {
    const std::optional<Index> index = world_.executed_at(command.bytes, group_);
    if (!index) continue;
    if (*index < newest) {
      return require(false, "D12", node,
                     "has a caller's command applied at " + to_string(*index) +
                         ", and an earlier one at " + to_string(newest));
    }
    newest = std::max(newest, *index);
  }
}

}  // namespace raft::sim
