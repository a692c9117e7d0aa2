// The text of `raftctl status`. Catches a trouble without a next command, a false alarm, and advice
// that a shell would misread.
#include <catch2/catch.hpp>
#include <cstdio>
#include <functional>
#include <stdexcept>
#include <string>

#include "node/control/advice.hpp"
#include "node/control/report.hpp"
#include "protocol/hello.hpp"
#include "protocol/phrases.hpp"
#include "util/printable.hpp"

namespace control_tests::reports {

using namespace raft;
using namespace raft::control;
using namespace std::chrono_literals;
using Catch::Contains;

/// Node 1 leads the healthy members 1 and 2.
NodeView healthy() {
  Status status{.id = {1},
                .role = RoleNow::leader,
                .leader = {1},
                .voters_reached = 2,
                .voters_needed = 2,
                .commit = {9},
                .applied = {9},
                .last_index = {9}};
  status.membership.membership =
      std::make_shared<const Membership>(Membership{{Member({1}, "a:1"), Member({2}, "b:1")}});
  status.members = {{{1}, MemberState::ok, MemberHealth{.applied = {9}}},
                    {{2}, MemberState::ok, MemberHealth{.applied = {6}}}};
  status.members[1].replication = Replication{.match = {7}};
  return {{.id = {1}, .cluster = {1, 2}, .address = "a:1"}, {{{{2}, "b:1", true}}}, {status}};
}

TEST_CASE("a healthy node shows who leads and who lags, and no trouble", "[control][report]") {
  NodeView view = healthy();
  view.groups[0].members[0].health->apply_delay = 9s;  // Of a stall that has ended.
  CHECK(report_on(view, "d", false).text ==
        "node 1 at a:1, cluster 00000000000000010000000000000002\n"
        "group 0: leader in term 0, committed 9, applied 9, version 1 (libraft 1)\n"
        "  1  a:1  voter, leader, this node, applied 9\n"
        "  2  b:1  voter, 2 entries behind, applied 6\n");
}

TEST_CASE("each trouble comes with its next command", "[control][report]") {
  struct Case {
    std::function<void(Status&)> cause;
    std::string next;
    bool is_own;
  };
  const std::string own_status = "raftctl status 'my dir' --group=0";
  const std::string other_status = "raftctl status DIRECTORY --group=0";
  const std::string wait = "raftctl status 'my dir' --wait=10m --healthy --group=0";
  const auto fails = [](Errc code) { return [code](Status& s) { s.failure = Error{code}; }; };
  const std::vector<Case> cases{
      {[](Status& s) { s.members[1].state = MemberState::silent; },
       "raftctl remove 'my dir' 2 --group=0", false},
      {[](Status& s) { s.change_waits_for = "node 2 stays a learner"; }, other_status, false},
      {[](Status& s) { s.members[1].replication->snapshot_failed = true; }, other_status, false},
      {[](Status& s) { s.members[1].health->is_slow = true; }, other_status, false},
      {[](Status& s) { s.members[1].health->is_short = true; }, other_status, false},
      {[](Status& s) { s.members[1].health->is_healing = true; }, other_status, false},
      {[](Status& s) { s.members[0].health->is_slow = true; },
       "raftctl transfer 'my dir' --group=0", false},
      {[](Status& s) { s.members[0].health->apply_delay = 9s, s.applied = {8}; }, own_status, true},
      {[](Status& s) { s.shortage = Error{Errc::storage_full}; }, "df -h 'my dir'", true},
      {[](Status& s) { s.damage = Error{Errc::corrupt}; }, own_status, true},
      {[](Status& s) { s.comparison = {.verdict = StateComparison::Verdict::split}; },
       "raftctl trust 'my dir' ID --group=0", true},
      {[](Status& s) { s.leader = {}; }, other_status, true},
      {[](Status& s) { s.waiting_for = "node 2"; }, other_status, true},
      {[](Status& s) { s = {.failure = Error{Errc::corrupt}}; }, own_status, true},
      {fails(Errc::machine_failed), own_status, true},
      {[](Status& s) { s.receiving_bytes_total = 9; }, wait, false},
      {[](Status& s) { s.members[0].state = MemberState::restoring; }, wait, false},
      {[](Status& s) { s.snapshot_failure = Error{Errc::storage_full}; },
       "raftctl snapshot 'my dir' --group=0", false},
      {[](Status& s) { s.version_waits_for = "node 2 holds version 1"; }, own_status, false}};
  for (const Case& each : cases) {
    NodeView view = healthy();
    each.cause(view.groups[0]);
    const Report report = report_on(view, "my dir", true);
    CHECK_THAT(report.text, Contains(":\n      " + each.next + "\n"));
    CHECK(report.own_trouble.empty() != each.is_own);
  }
}

TEST_CASE("a node that is cut off names a check and a recipe, but no change", "[control][report]") {
  NodeView view = healthy();
  Status& status = view.groups[0];
  status.leader = {};
  status.voters_reached = 1;
  SECTION("without a majority") {}
  SECTION("after a failure") {
    status.failure =
        Error{GENERATE(Errc::id_taken, Errc::corrupt, Errc::data_missing, Errc::storage_failed,
                       Errc::conflict, Errc::timed_out, Errc::removed)};
  }
  for (const bool has_groups : {false, true}) {
    const Report report = report_on(view, "d", has_groups);
    CHECK_FALSE(report.own_trouble.empty());
    CHECK_THAT(report.text, Contains("raftctl status DIRECTORY\n") &&
                                Contains(status.failure ? recipe::replace : recipe::recover));
    for (const char* harm : {"raftctl join", "raftctl remove", "raftctl recover", "empty"}) {
      CHECK_THAT(report.text, !Contains(harm));
    }
  }
}

// Catches a gate that opens although the next stop would cost a majority, or that never opens.
TEST_CASE("own troubles and absent voters are problems of health", "[control][report]") {
  using Problems = std::vector<std::string>;
  NodeView view = healthy();
  view.groups.push_back(view.groups[0]);
  Status& second = view.groups[1];
  CHECK(health_problems(view).empty());

  second.members[1].state = MemberState::silent;
  CHECK(health_problems(view) == Problems{"voter 2 is away"});
  Membership members = *second.membership.membership;
  members.members[1].role = Role::learner;
  second.membership.membership = std::make_shared<const Membership>(members);
  CHECK(health_problems(view).empty());
  members.outgoing = {{1}, {2}};  // The learner still counts in the old half.
  second.membership.membership = std::make_shared<const Membership>(members);
  CHECK(health_problems(view) == Problems{"voter 2 is away"});

  second.failure = Error{Errc::removed};
  second.is_removed = true;
  CHECK(health_problems(view).empty());

  view.groups[0].members[1].state = MemberState::silent;
  view.groups[0].waiting_for = "space";
  CHECK(health_problems(view) == Problems{"waiting for space", "voter 2 is away"});
}

// Catches a gate that misses a stopped replica of an idle group, or that waits for a report which
// an old release never sends.
TEST_CASE("a voter is away if it does not answer its leader", "[control][report]") {
  NodeView view = healthy();
  Status& status = view.groups[0];
  status.members[1].health.reset();
  CHECK(health_problems(view).empty());
  SECTION("for an election timeout") { status.members[1].replication->is_overdue = true; }
  SECTION("since the election") { status.members[1].replication->match = {}; }
  CHECK(health_problems(view) == std::vector<std::string>{"voter 2 is away"});
}

TEST_CASE("a peer without a cluster is no second cluster", "[control][report]") {
  const auto warns = [](const std::string& why) {
    NodeView view = healthy();
    view.groups[0].members[1].state = MemberState::silent;
    view.transport.peers[0] = {{2}, "b:1", false, "we refused it: wrong cluster, " + why};
    view.transport.peers[0].is_of_other_cluster =
        cause_in_text(Refused{Refusal::wrong_cluster, {}, {}, why}) == Cause::cluster_exists;
    const Report report = report_on(view, "d", false);
    CHECK(report.own_trouble.empty());
    return report.text.find(recipe::second_cluster) != std::string::npos;
  };
  CHECK(warns("this is cluster 12, not 34"));
  CHECK_FALSE(warns("this is cluster 12, not none"));
  CHECK_FALSE(warns("this node belongs to no cluster yet"));
}

TEST_CASE("a certificate gets a warning from 30 days before its end", "[control][report]") {
  constexpr std::int64_t day = 86400;
  const auto text_at = [](std::int64_t now) {
    NodeView view = healthy();
    view.transport.certificate = TransportStatus::Certificate{100 * day};
    view.unix_seconds = now;
    const Report report = report_on(view, "d", false);
    CHECK(report.own_trouble.empty());
    return report.text;
  };
  CHECK_THAT(text_at(70 * day - 1), !Contains("certificate"));
  CHECK_THAT(text_at(70 * day), Contains("this node expires in 30 days"));
  CHECK_THAT(text_at(100 * day), Contains("has expired") && Contains("raftctl reload-tls d\n"));
}

TEST_CASE("a peer's text brings no control byte into the report", "[control][report]") {
  NodeView view = healthy();
  view.groups[0].members[1].state = MemberState::silent;
  view.transport.peers[0] = {{2}, "b:1", false, "\x1b[2J\nforged"};
  CHECK_THAT(report_on(view, "d", false).text,
             Contains("voter, AWAY") && Contains("not connected: \\x1b[2J\\x0aforged\n"));
}

TEST_CASE("a shell reads a quoted word as it was", "[control][report]") {
  for (const std::string text :
       {"plain/1", "", "a b", "it's", "$(x) `y` *", "~", "[::1]:7", "a\\nb", "\n\\'\033f\xff"}) {
    const std::string word = util::shell_word(text);
    CHECK(word.find_first_of("\n\x1b\xff") == word.npos);
    ::setenv("WORD", word.c_str(), 1);
    // NOLINTNEXTLINE(bugprone-command-processor): the shell is the judge here.
    FILE* const shell = ::popen(R"(bash -c "printf '<%s>' $WORD")", "r");
    if (shell == nullptr) throw std::runtime_error("cannot start a shell");
    std::string printed(100, '\0');
    printed.resize(std::fread(printed.data(), 1, printed.size(), shell));
    ::pclose(shell);
    CHECK(printed == "<" + text + ">");
  }
}

}  // namespace control_tests::reports
