// What an erased replica still owes the others, and what a crash leaves of an erasure.
#include "replica/host/erasure.hpp"

#include <catch2/catch.hpp>

#include "core/core.hpp"
#include "core/random.hpp"
#include "storage/keys.hpp"
#include "storage/snapshot_files.hpp"
#include "storage/snapshot_format.hpp"
#include "tests/libraft/replica/hand_group.hpp"
#include "tests/libraft/replica/hand_ports.hpp"

namespace raft::replica::erasure_cases {
namespace {

constexpr GroupId erased_group{2};
constexpr NodeId erased_node{3};
constexpr InstanceId erased_instance{3, 3};

EntryPtr entry_naming(std::uint64_t index, const std::vector<std::uint64_t>& ids,
                      std::uint32_t version = 1) {
  auto membership = std::make_shared<Membership>();
  membership->version.library = version;
  for (const std::uint64_t id : ids) membership->members.push_back({NodeId{id}, {id, id}, "host"});
  return std::make_shared<const Entry>(Entry{Term{4}, Index{index}, {}, MembershipPtr(membership)});
}

/// Node 3. In each of the groups 1 to 3 it has voted for node 1 in term 5, and has two entries of
/// term 4 and a snapshot file.
struct ErasingNode final : IdentityKeeper {
  ErasingNode() {
    open_identity();
    for (const GroupId group : {GroupId{1}, GroupId{2}, GroupId{3}}) {
      storage::LogStore store(disk.engine(), group);
      REQUIRE(store.recover());
      write(store, {0,
                    HardState{Term{5}, NodeId{1}, Index{1}},
                    {},
                    {entry_naming(1, {3}), entry_naming(2, {1, 2, 3})}});
      REQUIRE(
          disk.files().create(storage::snapshot_name(group, {Term{4}, Index{1}})).value()->sync());
    }
    REQUIRE(disk.files().sync_folder());
  }

  void open_identity() {
    file = storage::IdentityFile::open(disk.root(), erased_node, erased_instance, false).value();
  }
  std::shared_ptr<const storage::Identity> identity() const override { return file->identity(); }
  Result<void> change_identity(const std::function<void(storage::Identity&)>& change) override {
    storage::Identity changed = *identity();
    change(changed);
    return file->change(changed);
  }
  std::optional<Error> final_error() const override { return file->final_error(); }

  void write(storage::LogStore& store, const PersistWork& work) {
    storage::KvBatch batch;
    store.stage(work, batch);
    REQUIRE(disk.engine().write(batch, true));
  }
  Result<void> erase() { return erase_group(erased_group, disk.engine(), disk.files(), *this); }
  Result<void> delete_it() {
    return delete_group(erased_group, disk.engine(), disk.files(), *this);
  }
  std::vector<GroupId> listed() { return stored_groups(disk.engine(), *identity()).value(); }
  void start() {
    core::Options options;
    options.id = erased_node;
    options.instance = erased_instance;
    core.emplace(options, core::Recovered{log.recover().value(), {}}, now);
  }
  /// What the core sends, once its disk has confirmed all.
  std::vector<Message> sent() {
    std::vector<Message> all;
    while (core->has_ready()) {
      const core::Ready ready = core->take_ready(now);
      all.insert(all.end(), ready.send.begin(), ready.send.end());
      if (!ready.persist) continue;
      write(log, *ready.persist);
      core->persisted(ready.persist->number, now);
    }
    return all;
  }
  std::vector<Message> receive(std::uint64_t from, std::uint64_t term, MessageBody body) {
    core->receive({NodeId{from}, erased_node, Term{term}, std::move(body)}, now);
    return sent();
  }
  bool votes_for(std::uint64_t candidate, std::uint64_t term, EntryId last) {
    const auto replies = receive(candidate, term, VoteRequest{last, false, erased_instance});
    return std::get<VoteReply>(replies.at(0).body).granted;
  }
  /// From node 1 in term 6; it is committed at once.
  void append(const EntryPtr& entry) {
    const Index before = entry->index.prev();
    receive(1, 6,
            AppendRequest{
                {{}, {}, entry->index}, {before.value > 0 ? Term{4} : Term{}, before}, {entry}});
  }

  sim::Disk disk;
  std::optional<storage::IdentityFile> file;
  storage::LogStore log{disk.engine(), erased_group};
  std::optional<core::Core> core;
  Instant now{std::chrono::hours(1)};
};

}  // namespace

TEST_CASE("an erased replica does not vote twice in a term", "[replica][erasure]") {
  ErasingNode node;
  REQUIRE(node.erase());
  node.start();
  CHECK(node.core->log().last_index() == Index{});
  CHECK_FALSE(node.votes_for(2, 5, {Term{4}, Index{2}}));
  CHECK(node.core->hard_state().vote == NodeId{1});
  CHECK(node.votes_for(2, 6, {Term{4}, Index{2}}));
}

TEST_CASE("an erased replica elects no leader that lacks what it had", "[replica][erasure]") {
  ErasingNode node;
  REQUIRE(node.erase());
  if (GENERATE(false, true)) REQUIRE(node.erase());
  node.start();
  CHECK_FALSE(node.votes_for(2, 6, {Term{4}, Index{1}}));
  CHECK(node.votes_for(1, 6, {Term{4}, Index{2}}));

  node.append(entry_naming(1, {3}));  // By this entry it is the only voter.
  node.now += std::chrono::minutes(1);
  node.core->tick(node.now);
  CHECK(node.sent().empty());
  CHECK(node.core->role() == RoleNow::follower);
}

TEST_CASE("a damaged log is erased, unless its vote is lost", "[replica][erasure]") {
  ErasingNode node;
  SECTION("entries") {
    node.disk.engine().rot(storage::entry_key(erased_group, Index{1}), 100);
    REQUIRE(node.erase());
    node.start();
    CHECK_FALSE(node.votes_for(2, 6, {Term{5}, Index{1000}}));
    CHECK(node.votes_for(2, 7, {Term{6}, Index{3}}));
  }
  SECTION("hard state") {
    node.disk.engine().rot(storage::hard_state_key(erased_group), 100);
    CHECK(node.erase().code() == Errc::corrupt);
    CHECK(node.disk.files().list().value().size() == 3);
  }
}

TEST_CASE("a replica that begins empty ignores a removal from before it joined",
          "[replica][erasure]") {
  ErasingNode node;
  node.disk.engine().restore({});
  node.start();
  node.receive(1, 6, AppendRequest{{}, {Term{4}, Index{4}}, {}});
  const bool restarts = GENERATE(false, true);
  for (const EntryPtr& entry :
       {entry_naming(1, {1, 2}, 2), entry_naming(2, {1, 2, 3}, 2), entry_naming(3, {1, 2}, 2)}) {
    node.append(entry);
    if (restarts) node.start();
    CHECK_FALSE(node.core->removed());
  }
  node.append(entry_naming(4, {1, 2, 3}, 2));
  CHECK(node.core->own_membership().was_named());
  CHECK_FALSE(node.log.recover().value().hard_state.erased);
  node.append(entry_naming(5, {1, 2}, 2));
  CHECK(node.core->removed());
}

TEST_CASE("a replica that is removed while it catches up learns of it", "[replica][erasure]") {
  ErasingNode node;
  node.disk.engine().restore({});
  node.start();
  node.receive(1, 6, AppendRequest{{}, {Term{4}, Index{2}}, {}});
  node.receive(1, 6,
               AppendRequest{{{}, {}, Index{3}},
                             {},
                             {entry_naming(1, {1, 2}, 2), entry_naming(2, {1, 2, 3}, 2),
                              entry_naming(3, {1, 2}, 2)}});
  CHECK(node.core->removed());
  node.start();
  CHECK(node.core->removed());
}

TEST_CASE("an erased replica does not take its former removal for a new one",
          "[replica][erasure]") {
  ErasingNode node;
  REQUIRE(node.erase());
  node.start();
  node.receive(1, 6, AppendRequest{{}, {Term{4}, Index{4}}, {}});
  for (const EntryPtr& entry :
       {entry_naming(1, {3}), entry_naming(2, {1, 2, 3}), entry_naming(3, {1, 2})}) {
    node.start();
    node.append(entry);
    CHECK_FALSE(node.core->own_membership().was_named());
    CHECK_FALSE(node.core->removed());
  }
  node.append(entry_naming(4, {1, 2, 3}));
  CHECK(node.core->own_membership().was_named());
  CHECK_FALSE(node.log.recover().value().hard_state.erased);
  node.append(entry_naming(5, {1, 2}));
  CHECK(node.core->removed());
}

// Would catch a full copy of a dropped group that stays on the disk.
TEST_CASE("an erasure removes the group's damaged snapshots, and no others", "[replica][erasure]") {
  ErasingNode node;
  for (const GroupId group : {GroupId{1}, erased_group}) {
    REQUIRE(storage::SnapshotFiles(node.disk.files(), group).quarantine(Index{1}));
  }
  SECTION("at once") { REQUIRE(node.erase()); }
  SECTION("at the start after a crash") {
    storage::KvBatch batch;
    REQUIRE(node.log.stage_erasure(batch));
    REQUIRE(node.disk.engine().write(batch, true));
    REQUIRE(finish_erasures(node.disk.engine(), node.disk.files(), *node.identity()));
  }
  const EntryId last{Term{4}, Index{1}};
  const std::vector<std::string> kept{storage::snapshot_name(GroupId{1}, last) + ".damaged",
                                      storage::snapshot_name(GroupId{3}, last)};
  CHECK_THAT(node.disk.files().list().value(), Catch::UnorderedEquals(kept));
}

TEST_CASE("a power cut leaves a group whole or erased, and the others whole",
          "[replica][erasure][crash]") {
  core::Random random(GENERATE(1U, 2U, 3U, 4U));
  std::set<bool> outcomes;
  for (std::uint64_t cut = 0; cut < 30; ++cut) {
    INFO("cut after " << cut << " changes");
    ErasingNode node;
    const bool joins = cut % 2 == 1;
    if (joins) REQUIRE(node.change_identity([](auto& own) { own.joining[erased_group] = {"a"}; }));
    node.disk.faults().power_off_after(cut / 2);
    const bool is_confirmed = node.erase().has_value();
    node.disk.faults().power_off();
    node.disk.power_on(random);
    node.open_identity();
    REQUIRE(finish_erasures(node.disk.engine(), node.disk.files(), *node.identity()));

    const RecoveredLog left = node.log.recover().value();
    const bool is_erased = left.last == Index{};
    outcomes.insert(is_erased);
    CHECK(left.hard_state.term == Term{5});
    CHECK(left.hard_state.vote == NodeId{1});
    CHECK((is_erased ? left.hard_state.erased.last.index : left.last) == Index{2});
    const std::size_t files = node.disk.files().list().value().size();
    const std::size_t listed = stored_groups(node.disk.engine(), *node.identity()).value().size();
    CHECK((is_erased || files == 3));
    CHECK((listed == 3 || (is_erased && files == 2)));
    CHECK((listed == 2 || !is_confirmed));
    CHECK((is_confirmed || cut < 28));

    REQUIRE(node.erase());
    CHECK(node.disk.files().list().value().size() == 2);
    CHECK(stored_groups(node.disk.engine(), *node.identity()).value() ==
          std::vector<GroupId>{{1}, {3}});
  }
  CHECK(outcomes.size() == 2);
}

// Would catch a crash that leaves an erased group whose id is not refused, or a deleted one that a
// program starts again because it is listed.
TEST_CASE("a power cut leaves a group whole or deleted", "[replica][erasure][crash]") {
  core::Random random(GENERATE(1U, 2U, 3U, 4U));
  std::set<bool> outcomes;
  for (std::uint64_t cut = 0; cut < 15; ++cut) {
    INFO("cut after " << cut << " changes");
    ErasingNode node;
    REQUIRE(node.change_identity([](auto& own) { own.joining[erased_group] = {"a"}; }));
    node.disk.faults().power_off_after(cut);
    const bool is_confirmed = node.delete_it().has_value();
    node.disk.faults().power_off();
    node.disk.power_on(random);
    node.open_identity();

    const bool is_deleted = storage::is_deleted(node.disk.engine(), erased_group);
    outcomes.insert(is_deleted);
    CHECK((is_deleted || !is_confirmed));
    CHECK((is_confirmed || cut < 14));
    CHECK(node.log.recover().value().last == Index{is_deleted ? 0U : 2U});
    CHECK(node.listed().size() == (is_deleted ? 2U : 3U));
    CHECK(is_stored(erased_group, node.disk.engine(), *node.identity()).value() == !is_deleted);

    REQUIRE(node.file->begin_life(node.disk.engine()));
    REQUIRE(finish_erasures(node.disk.engine(), node.disk.files(), *node.identity()));
    CHECK(node.identity()->joining.empty() == is_deleted);
    CHECK(node.disk.files().list().value().size() == (is_deleted ? 2U : 3U));
  }
  CHECK(outcomes.size() == 2);
}

TEST_CASE("a deletion needs no vote, and outlasts an erasure", "[replica][erasure]") {
  ErasingNode node;
  SECTION("a sound replica") {}
  SECTION("a lost vote") { node.disk.engine().rot(storage::hard_state_key(erased_group), 100); }
  SECTION("damaged entries") {
    node.disk.engine().rot(storage::entry_key(erased_group, Index{1}), 100);
  }
  SECTION("an erased replica") { REQUIRE(node.erase()); }
  REQUIRE(node.delete_it());
  const std::uint64_t changes = node.disk.faults().changes();
  REQUIRE(node.delete_it());
  CHECK(node.disk.faults().changes() == changes);  // A repetition costs no write.
  REQUIRE(node.erase());
  CHECK(storage::is_deleted(node.disk.engine(), erased_group));
  CHECK(node.listed() == std::vector<GroupId>{{1}, {3}});

  // This is how a release that knows no deletion treats the tombstone.
  node.start();
  CHECK_FALSE(node.votes_for(2, 900, {Term{899}, Index{1'000'000}}));
}

// The leader's append was on its way when the replica was erased.
TEST_CASE("an erased replica stays in its term, and so costs its group no election",
          "[replica][erasure]") {
  test::HandGroup group(3);
  const NodeId leader = group.leader();
  const NodeId id = group.follower();
  const Term term = group.replica(id).core().term();
  test::HandNode& node = group.node(id);
  const std::vector<EntryPtr> entries = node.storage.store.read(Index{1}, Index{2}, 4096).value();
  storage::KvBatch batch;
  REQUIRE(node.storage.store.stage_erasure(batch));
  REQUIRE(node.disk.engine().write(batch, true));

  test::NoWitness witness;
  GroupOptions options;
  options.founding = wait_to_be_added();
  group.isolate(id);
  group.restart(id, options,
                std::make_unique<test::VolatileRegister>(witness, test::MachineTraits{false, 0}));
  group.settle();
  CHECK(group.replica(id).core().term() == term);
  group.replica(id).receive(Message{leader, id, term, AppendRequest{{}, {}, entries}});
  group.settle();
  CHECK(group.replica(id).core().log().last_index() == Index{2});
}

}  // namespace raft::replica::erasure_cases
