// How a node with nothing on disk begins: founding, joining, gathering; and what others answer it.
#include "replica/bootstrap/founding.hpp"

#include <catch2/catch.hpp>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/random.hpp"
#include "replica/bootstrap/beginning.hpp"
#include "replica/error_texts.hpp"
#include "storage/boot_mark.hpp"
#include "tests/libraft/replica/hand_ports.hpp"

namespace raft::replica::founding_cases {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

Instant at(Duration since_start) { return Instant(since_start); }

Member member(std::uint64_t id) {
  return {NodeId{id}, InstanceId{id, id}, "n" + std::to_string(id), Role::learner, false, "http"};
}

Joiner joiner() { return Joiner({"a", "b"}, member(4), BootNumber{3}, at(seconds(30))); }

Result<ServiceReply> reply(Errc code, const std::string& detail = {},
                           const std::string& leader = {}) {
  ServiceReply answer;
  answer.error = static_cast<std::uint8_t>(code);
  answer.detail = detail;
  answer.leader_address = leader;
  return answer;
}

bool goes_on(const Joiner::Outcome& outcome) {
  return std::holds_alternative<std::monostate>(outcome);
}

/// One life of a node on a disk, up to where its replica would be opened. Others are asked in vain,
/// unless a test connects them.
struct Life final : IdentityKeeper, test::HandTransport {
  explicit Life(sim::Disk& on, std::uint64_t id = 1, std::uint64_t instance = 1)
      : disk(on), store(on.engine(), GroupId{0}) {
    auto opened = storage::IdentityFile::open(disk.root(), NodeId{id}, {id, instance}, false);
    if (opened && opened->begin_life(disk.engine())) file = *std::move(opened);
  }

  std::shared_ptr<const storage::Identity> identity() const override { return file->identity(); }
  Result<void> change_identity(const std::function<void(storage::Identity&)>& change) override {
    storage::Identity changed = *file->identity();
    change(changed);
    return file->change(changed);
  }
  std::optional<Error> final_error() const override { return file->final_error(); }
  void introduce(const std::string& address, GroupId, std::optional<ServiceBody> request,
                 util::UniqueFunction<void(Result<Introduction>)> done) override {
    asked.push_back(address);
    const auto found = others.find(address);
    if (found == others.end()) return done(Error{Errc::timed_out, address + ": refused"});
    Life& other = *found->second;
    Introduction introduction;
    introduction.peer.node = other.identity()->node;
    introduction.peer.instance = other.identity()->instance;
    introduction.peer.cluster = other.identity()->cluster;
    if (!request) return done(introduction);
    other.beginning->receive(
        {identity()->node, other.identity()->node, *std::move(request)},
        [&](ServiceMessage answer) { introduction.reply = std::get<ServiceReply>(answer.body); },
        nullptr);
    done(introduction);
  }

  Result<std::optional<RecoveredLog>> begin(bool bootstrap) {
    GroupOptions options;
    options.founding.bootstrap = bootstrap;
    return begin(options);
  }
  Result<std::optional<RecoveredLog>> begin(const GroupOptions& options) {
    if (!file) return Errc::storage_failed;
    const std::string address = "n" + to_string(identity()->node);
    beginning.emplace(options, Home{address, "here", quiet},
                      Beginning::Ports{*this, *this, driver, worker, store, disk.engine(), log,
                                       take_backup, nullptr, nullptr, &files});
    return beginning->open();
  }
  void tick(Duration passed = milliseconds(200)) {
    driver.time += passed;
    beginning->tick(nullptr, {});
    worker.run_all();
  }

  sim::Disk& disk;
  std::optional<storage::IdentityFile> file;
  storage::LogStore store;
  storage::SnapshotFiles files{disk.files(), GroupId{0}};
  Beginning::TakeBackup take_backup;
  test::HandDriver driver;
  test::HandWorker worker;
  Duration quiet{0};
  std::vector<std::string> lines;
  util::Log log{
      [this](LogLevel, std::string_view, std::string_view line) { lines.emplace_back(line); },
      LogLevel::info};
  std::optional<Beginning> beginning;
  std::map<std::string, Life*> others;  ///< By address.
  std::vector<std::string> asked;
};

/// Nodes 1 to 3, started with one list or with several.
struct Three {
  Three() {
    for (Life* life : {&one, &two, &three}) {
      REQUIRE(life->file);
      for (Life* other : {&one, &two, &three}) {
        if (other != life) life->others["n" + to_string(other->identity()->node)] = other;
      }
    }
  }
  static GroupOptions list(const std::vector<std::uint64_t>& ids) {
    GroupOptions options;
    for (const std::uint64_t id : ids) {
      options.founding.initial_members.push_back({NodeId{id}, "n" + std::to_string(id), {}});
    }
    return options;
  }

  GroupOptions begin_on_backup() {
    one.take_backup = [this](const std::string&, const std::vector<Member>& founders) {
      Bytes state = "state";
      return one.files.write(with_founders({{Term{3}, Index{9}}, {}, {}}, founders), "records",
                             [&](std::size_t) { return std::exchange(state, {}); });
    };
    GroupOptions options = list({1, 2, 3});
    options.founding.backup = "file";
    for (Life* life : {&one, &two, &three}) REQUIRE(life->begin(options));
    return options;
  }

  sim::Disk disks[3];
  Life one{disks[0], 1};
  Life two{disks[1], 2};
  Life three{disks[2], 3};
};

MembershipPtr membership_of(const RecoveredLog& log) {
  REQUIRE(log.memberships.size() == 1);
  return log.memberships.front().membership;
}

Introduction answer_of(std::uint64_t node, ClusterId cluster = {}, Errc error = Errc{},
                       const std::string& detail = {}) {
  Introduction introduction;
  introduction.peer.node = NodeId{node};
  introduction.peer.instance = {node, 7};
  introduction.peer.cluster = cluster;
  introduction.reply.emplace();
  introduction.reply->error = static_cast<std::uint8_t>(error);
  introduction.reply->detail = detail;
  return introduction;
}

std::vector<Member> listed() {
  std::vector<Member> members;
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    members.push_back(
        {NodeId{id}, {}, std::string(1, static_cast<char>('a' + id - 1)), Role::voter, false, {}});
  }
  members.front().instance = {1, 7};
  return members;
}

Gathering gathering() { return {NodeId{1}, BootNumber{3}, listed()}; }

}  // namespace

// --- founding ---

// An entry that counted as committed at once would be on one disk only, and so would be the first
// writes.
TEST_CASE("the founding entry names all as voters and is not committed yet",
          "[replica][founding]") {
  const PersistWork work = founding_work({}, NodeId{4}, {member(4), member(7)});
  REQUIRE(work.entries.size() == 1);
  const Entry& entry = *work.entries.front();
  CHECK(entry.id() == EntryId{Term{1}, Index{1}});
  REQUIRE(entry.membership());
  const Membership& membership = **entry.membership();
  CHECK(membership.voters() == std::vector{NodeId{4}, NodeId{7}});
  CHECK(membership.names(NodeId{7}, InstanceId{7, 7}));
  CHECK(membership.members.front().attributes == "http");
  CHECK_FALSE(membership.is_joint());
  REQUIRE(work.hard_state);
  CHECK(work.hard_state->term == Term{1});
  CHECK(work.hard_state->vote == NodeId{4});
  CHECK(work.hard_state->commit == Index{0});
}

// --- joining ---

TEST_CASE("a joiner asks one seed after the other with a pause", "[replica][joining]") {
  Joiner one = joiner();
  auto ask = one.next(at(seconds(0)));
  REQUIRE(ask);
  CHECK(ask->address == "a");
  CHECK(ask->request.member == member(4));
  CHECK(ask->request.id.boot == BootNumber{3});
  CHECK_FALSE(one.next(at(seconds(1))));  // The answer is awaited.

  CHECK(goes_on(one.answered(Errc::timed_out, at(seconds(1)))));
  CHECK_FALSE(one.next(at(seconds(1) + milliseconds(199))));
  const auto second = one.next(at(seconds(1) + milliseconds(200)));
  REQUIRE(second);
  CHECK(second->address == "b");
  CHECK(second->request.id.number != ask->request.id.number);
  CHECK(goes_on(one.answered(reply(Errc::conflict), at(seconds(2)))));
  CHECK(one.next(at(seconds(3)))->address == "a");
}

// Without the hint a newcomer would find the leader by luck only.
TEST_CASE("a joiner follows the hint to the leader at once", "[replica][joining]") {
  Joiner one = joiner();
  static_cast<void>(one.next(at(seconds(0))));
  CHECK(goes_on(one.answered(reply(Errc::not_leader, {}, "leader"), at(seconds(1)))));
  CHECK(one.next(at(seconds(1)))->address == "leader");
  // The hint may be old: then it is the seeds' turn again.
  CHECK(goes_on(one.answered(Errc::timed_out, at(seconds(2)))));
  CHECK(one.next(at(seconds(3)))->address == "b");
  CHECK(goes_on(one.answered(reply(Errc::not_leader), at(seconds(3)))));
  CHECK_FALSE(one.next(at(seconds(3))));
}

TEST_CASE("a joiner that gives up reports what the leader has said", "[replica][joining]") {
  Joiner one = joiner();
  const auto answer = [&](const Result<ServiceReply>& said, int second) {
    REQUIRE(one.next(at(seconds(second))));
    return one.answered(said, at(seconds(second)));
  };
  const auto hint = reply(Errc::not_leader, {}, "leader");
  const bool is_reached = GENERATE(true, false);
  answer(hint, 1);
  answer(is_reached ? reply(Errc::busy, "the reason") : Error{Errc::timed_out, "the reason"}, 1);
  std::string expected = "the reason";
  Result<ServiceReply> last = hint;
  SECTION("although a follower has answered last") {}
  SECTION("although the last seed is down") { last = Error{Errc::timed_out, "b is down"}; }
  SECTION("unless no seed names it any more") {
    last = reply(Errc::not_leader);
    for (const int second : {2, 3}) answer(last, second);
    expected = "knows no leader";
  }
  CHECK_THAT(std::get<Error>(answer(last, 30)).detail, Catch::EndsWith(expected));
}

TEST_CASE("a joiner ends when it is taken in", "[replica][joining]") {
  Joiner one = joiner();
  static_cast<void>(one.next(at(seconds(0))));
  ServiceReply taken;
  taken.cluster = {7, 8};
  const auto outcome = one.answered(taken, at(seconds(1)));
  REQUIRE(std::holds_alternative<Joiner::Joined>(outcome));
  CHECK(std::get<Joiner::Joined>(outcome).cluster == ClusterId{7, 8});
}

// Trying on with an id that another instance has would go on for ever, and look like patience.
TEST_CASE("an id that is taken ends the joining at once", "[bug-36][replica][joining]") {
  for (const Errc code : {Errc::id_taken, Errc::invalid_argument}) {
    Joiner one = joiner();
    static_cast<void>(one.next(at(seconds(0))));
    const auto outcome = one.answered(reply(code, "remove it first"), at(seconds(1)));
    REQUIRE(std::holds_alternative<Error>(outcome));
    CHECK(std::get<Error>(outcome).code == code);
    CHECK(std::get<Error>(outcome).detail == "remove it first");
  }
}

TEST_CASE("a joiner gives up in time and says what it heard last", "[replica][joining]") {
  Joiner one = joiner();
  static_cast<void>(one.next(at(seconds(0))));
  CHECK(one.last_answer() == "a has not answered");
  CHECK(goes_on(one.answered(reply(Errc::no_leader), at(seconds(29)))));
  CHECK(one.last_answer() == message(Errc::no_leader));
  static_cast<void>(one.next(at(seconds(30))));
  const auto outcome = one.answered(reply(Errc::conflict, "a change"), at(seconds(30)));
  REQUIRE(std::holds_alternative<Error>(outcome));
  CHECK(std::get<Error>(outcome).code == Errc::timed_out);
  CHECK(std::get<Error>(outcome).detail.find("a change") != std::string::npos);
}

// --- gathering ---

// Founding before all have answered could found beside a cluster that lives already; and a node
// that lost its directory since it answered would be a voter that does not exist.
TEST_CASE("gathering ends when all others have agreed in a row", "[replica][gathering]") {
  Gathering one = gathering();
  CHECK(one.is_founder());
  const auto ask = one.next(at(seconds(0)));
  REQUIRE(ask);
  CHECK(ask->address == "b");
  CHECK(ask->request.instance == InstanceId{1, 7});
  CHECK(ask->request.members.size() == 3);
  CHECK(ask->request.members.front().instance == InstanceId{});  // All send the same list.
  CHECK_FALSE(one.next(at(seconds(0))));
  CHECK(one.answered(answer_of(2), {}, at(seconds(0))));
  CHECK(one.missing().empty());
  CHECK(one.next(at(seconds(0)))->address == "c");
  CHECK(one.answered(Error{Errc::timed_out, "c: refused"}, {}, at(seconds(1))));
  CHECK(one.missing() == "node 3 at c: refused");
  CHECK_FALSE(one.next(at(seconds(1))));
  CHECK(one.next(at(seconds(2)))->address == "b");
  Introduction wiped = answer_of(2);
  wiped.peer.instance = {2, 8};
  CHECK(one.answered(wiped, {}, at(seconds(2))));
  CHECK_FALSE(one.is_complete());
  CHECK(one.next(at(seconds(2)))->address == "c");
  CHECK(one.answered(answer_of(3), {}, at(seconds(2))));
  CHECK(one.is_complete());
  CHECK(one.missing().empty());
  CHECK(one.members()[1].instance == InstanceId{2, 8});
}

TEST_CASE("gathering refuses to found beside a cluster", "[bug-36][replica][gathering]") {
  Gathering one = gathering();
  static_cast<void>(one.next(at(seconds(0))));
  const auto [answer, own, code] = GENERATE(table<Introduction, ClusterId, Errc>({
      {answer_of(2, {1, 1}), ClusterId{2, 2}, Errc::conflict},
      {answer_of(2, {1, 1}, Errc::id_taken, "remove it"), ClusterId{}, Errc::id_taken},
      {answer_of(2, {}, Errc::conflict, "lists differ"), ClusterId{}, Errc::conflict},
      {answer_of(3), ClusterId{}, Errc::invalid_argument},
  }));
  const Result<void> answered = one.answered(answer, own, at(seconds(0)));
  REQUIRE_FALSE(answered);
  CHECK(answered.code() == code);
  CHECK_FALSE(one.is_complete());
}

// It was named as a voter of a cluster that it has not heard of yet.
TEST_CASE("who waits for the founder bears that another node has its address",
          "[found-22][replica][gathering]") {
  Gathering two(NodeId{2}, BootNumber{3}, listed());
  REQUIRE(two.next(at(seconds(0)))->address == "a");
  CHECK(two.answered(answer_of(3), {}, at(seconds(0))));
  CHECK_FALSE(two.is_complete());
}

// Catches a second group that cannot be founded once the first one has made the cluster.
TEST_CASE("gathering for a further group accepts nodes of the own cluster",
          "[replica][gathering][groups]") {
  Gathering one = gathering();
  static_cast<void>(one.next(at(seconds(0))));
  CHECK(one.answered(answer_of(2, {1, 1}), {1, 1}, at(seconds(0))));
}

TEST_CASE("a founder without a cluster adopts that of its members, if they have only one",
          "[replica][gathering][groups]") {
  Gathering one = gathering();
  static_cast<void>(one.next(at(seconds(0))));
  CHECK(one.answered(answer_of(2, {1, 1}), {}, at(seconds(0))));
  CHECK(one.cluster() == ClusterId{1, 1});
  static_cast<void>(one.next(at(seconds(0))));
  CHECK(one.answered(answer_of(3, {2, 2}), {}, at(seconds(0))).code() == Errc::conflict);
}

TEST_CASE("a node without a cluster agrees to one founder at a time, the smallest first",
          "[replica][gathering][groups]") {
  FounderChoice choice;
  CHECK(choice.agree(NodeId{2}, at(seconds(10))));
  CHECK_FALSE(choice.agree(NodeId{1}, at(seconds(11))));  // Node 2 may be founding just now.
  CHECK_FALSE(choice.agree(NodeId{2}, at(seconds(12))));
  CHECK(choice.agree(NodeId{1}, at(seconds(13))));
  CHECK_FALSE(choice.agree(NodeId{2}, at(seconds(15))));
  CHECK(choice.agree(NodeId{2}, at(seconds(16))));  // Node 1 has stopped asking.
}

// Catches writes that are acknowledged by fewer than a majority of the list.
TEST_CASE("the smallest id founds a cluster in which all of the list vote",
          "[replica][gathering][founding]") {
  Three nodes;
  const auto second = nodes.two.begin(Three::list({2, 3, 1}));
  REQUIRE((second && *second));  // It takes part from the start, with nothing.
  nodes.two.beginning->opened();
  CHECK((*second)->last == Index{0});
  const auto first = nodes.one.begin(Three::list({1, 2, 3}));
  REQUIRE(first);
  CHECK_FALSE(*first);
  nodes.one.others.erase("n3");
  nodes.one.tick();
  nodes.one.tick();
  CHECK_FALSE(nodes.one.beginning->take_founded());
  CHECK(nodes.one.beginning->waiting_for() == "node 3 at n3: refused");
  CHECK(nodes.one.lines == std::vector<std::string>{"waiting for node 3 at n3: refused"});
  nodes.one.tick(seconds(9));
  CHECK(nodes.one.lines.size() == 1);
  nodes.one.tick(seconds(1));
  CHECK(nodes.one.lines.size() == 2);

  REQUIRE(nodes.three.begin(Three::list({3, 2, 1})));
  nodes.three.beginning->opened();
  nodes.one.others["n3"] = &nodes.three;
  for (int i = 0; i < 4; ++i) nodes.one.tick();
  const auto founded = nodes.one.beginning->take_founded();
  REQUIRE(founded);
  CHECK(membership_of(*founded)->voters() == std::vector{NodeId{1}, NodeId{2}, NodeId{3}});
  CHECK(membership_of(*founded)->names(NodeId{3}, InstanceId{3, 1}));
  CHECK(nodes.one.beginning->waiting_for().empty());
  CHECK(nodes.one.identity()->cluster);
  CHECK(nodes.one.lines.back().find(" in here, with the members 1 at n1, 2 at n2, 3 at n3") !=
        std::string::npos);
}

// Catches a snapshot that names a directory which was lost while the file was copied.
TEST_CASE("the first snapshot names the founders that agreed last",
          "[replica][gathering][founding]") {
  Three nodes;
  const GroupOptions options = nodes.begin_on_backup();
  nodes.one.tick();
  nodes.one.tick();
  CHECK_FALSE(nodes.one.beginning->take_founded());

  sim::Disk new_disk;
  Life three(new_disk, 3, 2);
  REQUIRE(three.begin(options));
  nodes.one.others["n3"] = &three;
  for (int i = 0; i < 6; ++i) nodes.one.tick();
  const auto founded = nodes.one.beginning->take_founded();
  REQUIRE(founded);
  CHECK(membership_of(*founded)->names(NodeId{3}, InstanceId{3, 2}));
  CHECK(founded->base.membership.membership->members == membership_of(*founded)->members);
  const SnapshotInfo file = nodes.one.files.recover([](EntryId) { return true; }).value().value();
  CHECK(*file.meta.membership.membership == *founded->base.membership.membership);
  auto contents = nodes.one.files.open(file).value();
  CHECK(contents.head_records() == "records");
  CHECK(contents.read(100).value() == "state");
}

TEST_CASE(
    "a founder that stops gives up the copy of its first snapshot, and founds at its next start",
    "[replica][gathering][founding]") {
  Three nodes;
  nodes.begin_on_backup();
  nodes.one.tick();
  nodes.one.beginning->tick(nullptr, {});
  CHECK_THAT(nodes.one.beginning->waiting_for(), Catch::StartsWith("the disk"));
  nodes.one.beginning->close();
  nodes.one.worker.run_all();
  CHECK(nodes.disks[0].files().list().value().size() == 1);
  const SnapshotInfo file = nodes.one.files.recover([](EntryId) { return true; }).value().value();
  CHECK_FALSE(file.meta.membership.membership->names(NodeId{3}, InstanceId{3, 1}));

  nodes.begin_on_backup();
  for (int i = 0; i < 6; ++i) nodes.one.tick();
  CHECK(nodes.one.beginning->take_founded());
}

// An operator who sees no warning believes that the backup is restored.
TEST_CASE("a node that does not read its backup says so", "[replica][founding]") {
  const auto has_warned = [](const Life& life, const std::string& reason) {
    return std::ranges::count(life.lines, "the backup file is not restored: " + reason) == 1;
  };
  Three nodes;
  nodes.begin_on_backup();
  CHECK(has_warned(nodes.two, "only the member with the smallest id reads a backup"));
  for (const std::string& line : nodes.one.lines)
    CHECK_THAT(line, !Catch::Contains("not restored"));

  sim::Disk used;
  REQUIRE(Life(used).begin(true));
  Life again(used);
  REQUIRE(again.begin({.founding = {.bootstrap = true, .backup = "file"}}));
  CHECK(has_warned(again, "the data directory holds a member already"));

  sim::Disk empty;
  Life joining(empty);
  REQUIRE(joining.begin({.founding = {.join = {"n2"}, .backup = "file"}}));
  CHECK(has_warned(joining, "this node bootstraps no cluster"));
}

// Two clusters that both believe to be the one: {1, 3} and {2}, say.
TEST_CASE("lists that differ are refused on both sides, and both are shown",
          "[replica][gathering]") {
  Three nodes;
  const auto other = GENERATE(std::vector<std::uint64_t>{2, 3}, std::vector<std::uint64_t>{1, 2});
  REQUIRE(nodes.one.begin(Three::list({1, 2, 3})));
  REQUIRE(nodes.two.begin(Three::list(other)));
  nodes.one.tick();
  REQUIRE(nodes.one.driver.failures.size() == 1);
  const Error& why = nodes.one.driver.failures.front();
  CHECK(why.code == Errc::conflict);
  CHECK(why.detail.find("1 at n1, 2 at n2, 3 at n3") != std::string::npos);
  CHECK(why.detail.find("node 2 was started with") != std::string::npos);
  CHECK(nodes.two.lines.back() == why.detail);
}

// A voter that stops for good: it had not heard of the founding when the founder lost its disk.
TEST_CASE("who waits for a founder waits on while that one joins", "[replica][gathering]") {
  Three nodes;
  nodes.two.others.erase("n3");
  REQUIRE(nodes.two.begin(Three::list({1, 2, 3})));
  nodes.two.beginning->opened();
  GroupOptions anew;
  anew.founding.join = {"n3"};
  REQUIRE(nodes.one.begin(anew));
  nodes.one.beginning->opened();
  nodes.two.tick();
  nodes.two.tick(seconds(1));
  CHECK(nodes.two.driver.failures.empty());
  CHECK(nodes.two.beginning->waiting_for() ==
        "node 1 at n1: node 1 wants to join a running cluster; node 3 at n3: refused");
}

// It would undo a removal that has come while it was down.
TEST_CASE("a node whose join was answered asks again only if its start says so",
          "[replica][joining]") {
  struct Answering final : test::HandTransport {
    void introduce(const std::string&, GroupId, std::optional<ServiceBody> request,
                   util::UniqueFunction<void(Result<Introduction>)> done) override {
      ++(request ? joins : introductions);
      Introduction answer = answer_of(1);
      answer.reply->cluster = {7, 7};
      if (answers) done(answer);
    }
    bool answers = false;
    int joins = 0;
    int introductions = 0;
  };
  sim::Disk disk;
  const auto live = [&](Founding founding, bool answers) {
    Life life(disk, 4);
    Answering member;
    member.answers = answers;
    Beginning beginning(
        {.founding = std::move(founding)}, {"n4", "here", {}},
        {life, member, life.driver, life.worker, life.store, disk.engine(), life.log});
    const auto log = beginning.open();
    REQUIRE((log && *log));
    core::Options options;
    options.id = NodeId{4};
    const core::Core core(options, core::Recovered{**log, {}}, life.driver.time);
    beginning.opened();
    beginning.tick(&core, {});
    life.worker.run_all();
    REQUIRE_FALSE(beginning.failure());
    return std::pair(member.joins, member.introductions);
  };
  CHECK(live(join_through({"n1"}), false) == std::pair(1, 0));
  CHECK(live({}, true) == std::pair(1, 0));
  CHECK(live({}, true) == std::pair(0, 1));  // It still tells its address, which may be new.
  CHECK(live(join_through({"n1"}), true) == std::pair(1, 0));
  CHECK(live({}, true) == std::pair(0, 1));
}

// A large snapshot takes minutes, in which an operator would look for a fault of the network.
TEST_CASE("a newcomer that the leader has reached waits for data", "[replica][founding]") {
  Three nodes;
  GroupOptions waits;
  waits.founding.wait_to_be_added = true;
  const auto log = nodes.two.begin(waits);
  REQUIRE((log && *log));
  core::Options options;
  options.id = NodeId{2};
  options.instance = {2, 1};
  core::Core core(options, core::Recovered{**log, {}}, nodes.two.driver.time);
  Beginning& beginning = *nodes.two.beginning;
  beginning.tick(&core, {});
  CHECK(beginning.waiting_for() == "a member to add this node and to reach it at n2");

  core.receive({NodeId{1}, NodeId{2}, Term{2}, Heartbeat{}}, nodes.two.driver.time);
  beginning.tick(&core, {});
  CHECK(beginning.waiting_for() == "node 1, the leader, to send the cluster's data");
}

// A member that was cut off while the others moved, and had moved itself before: nobody finds it.
TEST_CASE("a member looks for whoever is missing, beside a leader too", "[replica][moving]") {
  Three nodes;
  REQUIRE(nodes.two.begin(Three::list({1, 2, 3})));
  REQUIRE(nodes.three.begin(Three::list({1, 2, 3})));
  REQUIRE(nodes.one.begin(Three::list({1, 2, 3})));
  for (int i = 0; i < 3; ++i) nodes.one.tick();
  const auto founded = nodes.one.beginning->take_founded();
  REQUIRE(founded);
  core::Options options;
  options.id = NodeId{1};
  options.instance = {1, 1};
  core::Core core(options, core::Recovered{*founded, {}}, nodes.one.driver.time);
  AppendRequest nothing_new;
  nothing_new.mark.session = {1};
  nothing_new.mark.commit = founded->last;
  nothing_new.prev = EntryId{founded->hard_state.term, founded->last};
  core.receive({NodeId{2}, NodeId{1}, Term{2}, nothing_new}, nodes.one.driver.time);
  REQUIRE(core.leader() == NodeId{2});
  REQUIRE(core.own_membership().was_named());

  nodes.one.asked.clear();
  nodes.one.beginning->tick(&core, {{NodeId{2}, {}}, {NodeId{3}, {}}});
  CHECK(nodes.one.asked.empty());
  nodes.one.driver.time += seconds(1);
  nodes.one.beginning->tick(&core, {{NodeId{2}, {}}});
  nodes.one.beginning->tick(&core, {{NodeId{2}, {}}});
  CHECK(nodes.one.asked == std::vector<std::string>{"n2"});
  nodes.one.driver.time += seconds(1);
  nodes.one.beginning->tick(&core, {{NodeId{2}, {}}});
  CHECK(nodes.one.asked == std::vector<std::string>{"n2", "n3"});
}

TEST_CASE("a node that is not in its own list says so", "[replica][gathering]") {
  Three nodes;
  const auto begun = nodes.three.begin(Three::list({1, 2}));
  REQUIRE_FALSE(begun);
  CHECK(begun.code() == Errc::invalid_argument);
  CHECK(begun.error().detail.find("1 at n1, 2 at n2") != std::string::npos);
}

// --- a founder alone ---

// The founder of a living cluster comes back with an empty disk, and the flag that it was first
// started with: it would lead a second cluster at an address that the first one counts on.
TEST_CASE("who founds alone waits for a call, and asks the caller", "[replica][founding]") {
  Three nodes;
  nodes.one.quiet = founding_quiet;
  GroupOptions alone;
  alone.founding.bootstrap = true;
  const auto begun = nodes.one.begin(alone);
  REQUIRE(begun);
  CHECK_FALSE(*begun);
  nodes.one.tick();
  CHECK(nodes.one.lines.size() == 1);
  REQUIRE(nodes.two.begin(Three::list({1, 2})));
  Hello hello;
  SECTION("which is no member of anything: it founds") {
    hello.address = "nowhere";
    nodes.one.beginning->claimed(hello);
    nodes.one.tick(founding_quiet);
    CHECK(nodes.one.asked == std::vector<std::string>{"nowhere"});
    CHECK_FALSE(nodes.one.beginning->take_founded());  // A member would call again.
    nodes.one.tick(founding_quiet);
    CHECK(nodes.one.beginning->take_founded());
    CHECK(nodes.one.driver.failures.empty());
  }
  SECTION("whose word it takes where it says that it is, or was") {
    struct Old final : test::HandTransport {
      void introduce(const std::string&, GroupId, std::optional<ServiceBody>,
                     util::UniqueFunction<void(Result<Introduction>)> done) override {
        done(answer_of(2, {1, 1}, error, id_is_taken(member(1))));
      }
      Errc error = GENERATE(Errc::id_taken, Errc::conflict);
    } old;
    nodes.one.beginning.emplace(
        alone, Home{"n1", "here", founding_quiet},
        Beginning::Ports{nodes.one, old, nodes.one.driver, nodes.one.worker, nodes.one.store,
                         nodes.disks[0].engine(), nodes.one.log});
    REQUIRE(nodes.one.beginning->open());
    hello.address = "n2";
    nodes.one.beginning->claimed(hello);
    nodes.one.tick();
    REQUIRE(nodes.one.driver.failures.size() == 1);
    CHECK(nodes.one.driver.failures.front().code == old.error);
    nodes.one.tick(founding_quiet);
    CHECK_FALSE(nodes.one.beginning->take_founded());
    CHECK_FALSE(nodes.one.identity()->cluster);
  }
}

// Catches a second cluster beside members of a release whose hellos this node cannot read.
TEST_CASE("a dialler of another wire version postpones a bootstrap", "[replica][founding]") {
  Three nodes;
  nodes.one.quiet = nodes.two.quiet = founding_quiet;
  const auto [is_alone, is_founder] =
      GENERATE(table<bool, bool>({{true, true}, {false, true}, {false, false}}));
  Life& dialled = is_founder ? nodes.one : nodes.two;
  const GroupOptions both = Three::list({1, 2});
  const GroupOptions first = is_alone ? Three::list({1}) : both;
  REQUIRE(nodes.one.begin(first));
  REQUIRE(nodes.two.begin(is_alone ? Three::list({2}) : both));
  const auto founds_within = [&](Duration time) {
    for (; time > Duration{0}; time -= seconds(1)) {
      for (Life* life : {&nodes.two, &nodes.one}) life->tick(seconds(1));
    }
    return nodes.one.beginning->take_founded().has_value();
  };
  for (int dials = 0; dials < 5; ++dials) {
    dialled.beginning->dialled_by_other_version("10.0.0.9");
    CHECK_FALSE(founds_within(other_version_quiet - seconds(1)));
  }
  CHECK_THAT(dialled.lines.back(), Catch::Contains("10.0.0.9 to be upgraded or stopped"));
  CHECK(founds_within(seconds(3)));
}

// --- on the disk ---

// Would catch a founder that a power cut leaves with a cluster and no log: it counts as a member,
// so that it is not to found any more, and as empty, so that it cannot start either.
TEST_CASE("a founding that is cut off has not begun, or goes on without being told",
          "[replica][founding][crash]") {
  core::Random random(1);
  bool was_found_cut_off = false;
  for (std::uint64_t cut = 0;; ++cut) {
    INFO("cut after " << cut << " changes");
    sim::Disk disk;
    disk.faults().power_off_after(cut);
    const bool founded = Life(disk).begin(true).has_value();
    disk.power_on(random);
    {
      const auto left = storage::read_identity(disk.root());
      const bool belonged = left && *left && (*left)->cluster;
      Life again(disk);
      REQUIRE(again.file);
      const auto log = again.begin(false);
      CHECK((log.has_value() || (!founded && !belonged)));
      if (log) {
        REQUIRE(*log);
        CHECK((*log)->last == Index{1});
        CHECK(again.identity()->cluster);
        was_found_cut_off = was_found_cut_off || !belonged;
      }
    }
    Life last(disk);
    CHECK(last.begin(true).has_value());
    CHECK(last.identity()->cluster);
    if (founded) break;
    REQUIRE(cut < 20);
  }
  CHECK(was_found_cut_off);
}

// Would catch a node that leads a cluster of its own where it was told to join one.
TEST_CASE("a founding that was cut off is not gone on with by who is to join another cluster",
          "[replica][founding]") {
  sim::Disk disk;
  {
    Life cut_off(disk);
    REQUIRE(cut_off.file);
    storage::KvBatch batch;
    REQUIRE(cut_off.store.recover());
    cut_off.store.stage(founding_work({}, NodeId{1}, {member(1)}), batch);
    storage::stage_cluster({3, 4}, batch);
    REQUIRE(disk.engine().write(batch, true));
  }
  Life life(disk);
  GroupOptions joining;
  joining.founding.join = {"elsewhere:1"};
  joining.founding.cluster = {1, 2};
  CHECK(life.begin(joining).code() == Errc::conflict);
  CHECK(life.identity()->cluster == ClusterId{3, 4});
  CHECK(life.begin(true).has_value());
}

TEST_CASE("a founder without space has not begun, and founds once there is some",
          "[replica][founding][space]") {
  core::Random random(1);
  sim::Disk disk;
  {
    Life life(disk);
    REQUIRE(life.file);
    disk.faults().set_full(true);
    CHECK(life.begin(true).code() == Errc::storage_full);
    CHECK_FALSE(life.identity()->cluster);
  }
  disk.faults().set_full(false);
  disk.power_on(random);
  Life next(disk);
  CHECK(next.begin(true).has_value());
  CHECK(next.identity()->cluster);
}

// Would catch a node that takes another directory's log for its own.
TEST_CASE("a log beside an identity that names no cluster is refused", "[replica][founding]") {
  sim::Disk disk;
  Life life(disk);
  REQUIRE(life.file);
  PersistWork work = founding_work({}, NodeId{1}, {member(1)});
  work.entries.push_back(std::make_shared<const Entry>(Entry{Term{2}, Index{2}, {}, Noop{}}));
  work.hard_state->term = Term{2};
  storage::KvBatch batch;
  REQUIRE(life.store.recover());
  life.store.stage(work, batch);
  REQUIRE(disk.engine().write(batch, true));
  CHECK(life.begin(true).code() == Errc::corrupt);
}

}  // namespace raft::replica::founding_cases
