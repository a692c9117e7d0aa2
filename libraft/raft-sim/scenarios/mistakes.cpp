// What operators get wrong when they start a node. Each mistake is made on outsiders.
#include <chrono>
#include <functional>
#include <string>
#include <vector>

#include "protocol/limits.hpp"
#include "replica/host/erasure.hpp"
#include "scenarios/outsider.hpp"
#include "scenarios/scenarios.hpp"
#include "storage/keys.hpp"
#include "storage/snapshot_format.hpp"

namespace raft::sim::scenarios {
namespace {

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr NodeId first_id{101};
constexpr NodeId second_id{102};
constexpr NodeId third_id{103};
constexpr ClusterId other_cluster{7, 7};

Founding alone() { return {.bootstrap = true}; }

Founding together(const std::vector<const Outsider*>& nodes) {
  Founding founding;
  for (const Outsider* node : nodes) founding.initial_members.push_back({node->id, node->address});
  return founding;
}

bool refuses(Stage& stage, const Result<void>& started, Errc error, const std::string& what) {
  const std::string got = started ? "runs" : "says " + started.error().detail;
  return stage.require(!started && started.code() == error && !started.error().detail.empty(), "O3",
                       "a node with " + what + " " + got);
}

bool fails(Stage& stage, const Outsider& node, Errc error, const std::string& what) {
  return stage.eventually("O3", seconds(4), [&] {
    return node.failure() == error ? ""
                                   : "a node " + what + " does not fail with " + to_string(error);
  });
}

bool waits(Stage& stage, const Outsider& node, const std::string& words) {
  return stage.eventually("O3", seconds(2), [&] {
    const Status status = node.status();
    const bool says_so = status.waiting_for.find(words) != std::string::npos;
    return says_so && !status.failure ? "" : "a node does not say that it waits for " + words;
  });
}

bool starts(Stage& stage, const Result<void>& started) {
  return stage.require(started.has_value(), "O3",
                       "a right start is refused: " + (started ? "" : started.error().detail));
}

bool leads(Stage& stage, Outsider& node, const Founding& founding) {
  return starts(stage, node.start(founding)) && stage.eventually("O3", seconds(4), [&] {
    return node.leads() ? "" : "a founder does not come to lead";
  });
}

/// Leaves a node that is down, with a cluster of its own, a snapshot, and a log behind that.
bool has_run(Stage& stage, Outsider& node) {
  GroupOptions options;
  options.founding = alone();
  options.retention.trailing_entries = 0;
  if (!starts(stage, node.start(options))) return false;
  const auto calls = [&](const std::function<void(replica::Replica&)>& call, Duration pause) {
    node.run([call](replica::Host&, replica::HostedGroup& group) { call(*group.replica()); });
    stage.world.run_for(pause);
    stage.world.run_until([&] { return node.leads(); }, seconds(2));
  };
  const auto writes = [](replica::Replica& replica) {
    replica.propose({"client", 1, "command"}, replica::never, [](const Result<Applied>&) {});
  };
  calls(writes, milliseconds(20));
  calls([](replica::Replica& replica) { replica.take_snapshot([](const Result<void>&) {}); }, {});
  const bool is_compacted = stage.eventually("O3", seconds(4), [&] {
    return node.status().first_index > Index{1} ? "" : "a founder does not compact its log";
  });
  for (int times = 0; times < 3; ++times) calls(writes, milliseconds(20));
  node.stop();
  return is_compacted;
}

// --- options ---

void gives_wrong_foundings(Stage& stage) {
  using Change = std::function<void(GroupOptions&)>;
  const auto lists = [](const std::vector<InitialMember>& members) -> Change {
    return [members](GroupOptions& to) { to.founding.initial_members = members; };
  };
  const Change changes[] = {
      [](auto& to) { to.founding = {}; },
      [](auto& to) { to.founding.from_store = true; },
      [](auto& to) { to.founding = {.bootstrap = true, .backup = "file", .from_store = true}; },
      [](auto& to) {
        to.founding = {.initial_members = {{second_id, "x"}}};
      },
      lists({{first_id, std::string(address_bytes_max + 1, 'x')}}),
      lists({{NodeId{}, "x"}}),
      lists({{first_id, "x"}, {first_id, "y"}}),
      lists(std::vector<InitialMember>(members_max + 1))};
  for (std::size_t at = 0; at < std::size(changes); ++at) {
    Outsider node(stage.world, first_id);
    GroupOptions options;
    options.founding = alone();
    changes[at](options);
    refuses(stage, node.start(options), Errc::invalid_argument,
            "the wrong founding number " + std::to_string(at));
  }
}

// --- directories ---

struct Mishap {
  const char* what;
  Errc error;
  std::function<void(Outsider&, Founding&)> befall;
};

/// Each mishap befalls the node as it is now, and none may cost it its data.
void refuses_each(Stage& stage, Outsider& node, const std::vector<Mishap>& mishaps) {
  const Disk::Backup disk = node.disk.backup();
  const std::optional<HollowStore> store = node.store;
  for (const Mishap& mishap : mishaps) {
    Founding founding;
    mishap.befall(node, founding);
    refuses(stage, node.start(founding), mishap.error, mishap.what);
    node.stop();
    node.id = first_id;
    node.disk.restore(disk);
    node.store = store;
  }
  const ClusterId cluster = node.cluster();
  leads(stage, node, stage.chance(50) ? alone() : Founding{.cluster = cluster});
  stage.require(node.cluster() == cluster, "O3", "a second bootstrap founds another cluster");
}

/// Changes the files of one folder.
auto edits(SimulatedFiles& (Disk::*folder)(), const std::function<void(Bytes&)>& edit) {
  return [=](Outsider& node, Founding&) {
    SimulatedFiles::Backup files = (node.disk.*folder)().backup();
    for (auto& [name, content] : files) edit(content);
    (node.disk.*folder)().restore(files);
  };
}

void damages_directory(Stage& stage) {
  Outsider node(stage.world, first_id);
  if (!has_run(stage, node)) return;
  const Disk::Backup old = node.disk.backup();
  if (!leads(stage, node, {}) || !leads(stage, node, {})) return;
  node.stop();
  const std::uint64_t draw = stage.random.next();
  const auto flips = [draw](Bytes& file) { file[draw % file.size()] ^= 0x10; };
  const auto cuts = [draw](Bytes& file) { file.resize(draw % file.size()); };
  const auto loses = [](const Bytes& key) {
    return [key](Outsider& of, Founding&) { of.disk.engine().damage(key, std::nullopt); };
  };
  // The log ends with the entries of the two restarts.
  const Bytes entry =
      std::prev(node.disk.engine().backup().lower_bound(storage::cluster_key()), 2)->first;
  refuses_each(
      stage, node,
      {{"another id", Errc::id_taken, [](Outsider& of, auto&) { of.id = second_id; }},
       {"another cluster id", Errc::conflict,
        [](auto&, Founding& to) { to.cluster = other_cluster; }},
       {"no identity", Errc::data_missing, [](Outsider& of, auto&) { of.disk.root().restore({}); }},
       {"an old identity", Errc::data_missing,
        [&](Outsider& of, auto&) { of.disk.root().restore(old.root); }},
       {"an old log", Errc::data_missing,
        [&](Outsider& of, auto&) { of.disk.engine().restore(old.engine); }},
       {"no snapshot", Errc::data_missing,
        [](Outsider& of, auto&) { of.disk.files().restore({}); }},
       {"a rotten identity", Errc::corrupt, edits(&Disk::root, flips)},
       {"a part of its identity", Errc::corrupt, edits(&Disk::root, cuts)},
       {"a part of its snapshot", Errc::corrupt, edits(&Disk::files, cuts)},
       {"another file as its snapshot", Errc::corrupt,
        edits(&Disk::files, [](Bytes& file) { file[0] = '?'; })},
       {"no term", Errc::corrupt, loses(storage::hard_state_key(GroupId{}))},
       {"a hole in its log", Errc::corrupt, loses(entry)}});
}

void mixes_up_stores(Stage& stage) {
  Outsider node(stage.world, first_id);
  Outsider other(stage.world, second_id);
  node.store = other.store = HollowStore{.has_prior_state = true};
  refuses(stage, node.start(alone()), Errc::conflict, "a store that no log has written");
  refuses(stage, node.start(Founding{.wait_to_be_added = true}), Errc::conflict,
          "a store that it would join with");
  node.store = other.store = HollowStore{};
  if (!has_run(stage, node) || !has_run(stage, other)) return;
  const HollowStore foreign = *other.store;
  if (!leads(stage, other, {})) return;
  other.stop();
  refuses_each(
      stage, node,
      {{"another cluster's store", Errc::conflict,
        [&](Outsider& of, auto&) { of.store = foreign; }},
       {"a store ahead of its log", Errc::corrupt,
        [&](Outsider& of, auto&) { of.store = other.store; }},
       {"an empty store", Errc::data_missing, [](Outsider& of, auto&) { of.store.emplace(); }},
       {"a store with strange records", Errc::corrupt,
        [](Outsider& of, auto&) { of.store->meta["strange"] = "x"; }},
       {"a store with damaged records", Errc::corrupt, [&](Outsider& of, auto&) {
          auto& meta = of.store->meta;
          std::next(meta.begin(), static_cast<std::ptrdiff_t>(stage.random.between(0, meta.size())))
              ->second += "x";
        }}});

  Outsider heir(stage.world, third_id);
  heir.store = foreign;
  refuses(stage, heir.start(alone()), Errc::corrupt, "a store and no log");
  const Founding on_store{.bootstrap = true, .from_store = true};
  heir.store->is_damaged = true;
  refuses(stage, heir.start(on_store), Errc::corrupt, "a damaged store to found on");
  heir.store = foreign;
  if (!leads(stage, heir, on_store)) return;
  stage.require(heir.status().applied > foreign.applied, "O3",
                "a founder repeats its store's indexes");
}

/// One operation of the disk fails at some point of a founding, a restart or an erasure.
void meets_disk_errors(Stage& stage) {
  Outsider node(stage.world, first_id);
  const bool is_durable = stage.chance(50);
  if (is_durable) node.store.emplace();
  const bool restarts = stage.chance(50);
  if (restarts && !has_run(stage, node)) return;
  const Founding founding{.bootstrap = true, .from_store = is_durable && !restarts};
  const bool erases = restarts && stage.chance(40);
  const Disk::Backup disk = node.disk.backup();
  const std::optional<HollowStore> store = node.store;
  for (std::uint64_t before = 0; before < 60 && !stage.has_failed(); ++before) {
    node.disk.restore(disk);
    node.store = store;
    node.disk.faults().fail_operation_after(before, false);
    const Result<void> result = erases ? node.erase() : node.start(founding);
    if (result) break;
    refuses(stage, result, Errc::storage_failed, "a disk that fails");
    node.stop();
    const ClusterId cluster = node.cluster();
    if (erases && starts(stage, node.erase()) && is_durable) node.store.emplace();
    starts(stage, node.start(founding));
    stage.require(!cluster || node.cluster() == cluster, "O3", "a node changes its cluster");
    node.stop();
  }
}

void erases_damaged_log(Stage& stage) {
  Outsider node(stage.world, first_id);
  if (!has_run(stage, node)) return;
  const auto is_stored = [&] {
    const auto groups = replica::stored_groups(node.disk.engine(), {});
    return groups && !groups->empty();
  };
  const Bytes key =
      stage.chance(50)
          ? storage::base_key(GroupId{})
          : std::prev(node.disk.engine().backup().lower_bound(storage::cluster_key()))->first;
  node.disk.engine().rot(key, stage.random.between(0, 1 << 20));
  refuses(stage, node.start(Founding{}), Errc::corrupt, "a rotten log");
  stage.require(is_stored(), "O3", "a damaged group is not listed");
  if (!starts(stage, node.erase())) return;
  stage.require(!is_stored() && node.disk.files().names().empty(), "O3", "an erasure leaves data");
  refuses(stage, node.start(Founding{}), Errc::invalid_argument, "an erased group and no founding");
  refuses(stage, node.start(Founding{.join = {"x"}, .cluster = other_cluster}), Errc::conflict,
          "another cluster to join");
  refuses(stage,
          node.start(Founding{.cluster = other_cluster, .initial_members = {{first_id, "x"}}}),
          Errc::conflict, "another cluster to found");
}

// --- founding with others ---

void gives_wrong_lists(Stage& stage) {
  Outsider founder(stage.world, first_id);
  Outsider second(stage.world, second_id);
  Outsider third(stage.world, third_id);
  const Founding both = together({&founder, &second});
  starts(stage, founder.start(both));
  if (!waits(stage, founder, "node " + to_string(second_id))) return;
  founder.run([](replica::Host& host, replica::HostedGroup& group) {
    group.stop(replica::never);
    if (group.may_close()) host.let_go(group.id());
  });
  stage.world.run_for(milliseconds(10));

  starts(stage, second.start(together({&founder, &second, &third})));
  if (!waits(stage, second, "node " + to_string(first_id))) return;
  starts(stage, founder.start(both));
  if (!fails(stage, founder, Errc::conflict, "whose list differs")) return;
  second.stop();
  third.address = second.address;
  starts(stage, third.start(Founding{.wait_to_be_added = true}));
  starts(stage, founder.start(both));
  if (!fails(stage, founder, Errc::invalid_argument, "that finds another at an address")) return;
  third.stop();
  stage.require(!founder.cluster() && !second.cluster(), "O3", "a wrong list founds a cluster");

  starts(stage, second.start(both));
  starts(stage, founder.start(both));
  stage.eventually("O3", seconds(5), [&] {
    const bool is_founded =
        (founder.leads() || second.leads()) && founder.cluster() == second.cluster();
    return is_founded ? "" : "a list that was corrected founds no cluster";
  });
}

// --- beside the cluster ---

std::optional<Errc> answer_of(Stage& stage, Outsider& asker, const std::string& address,
                              GroupId group, const ServiceBody& question) {
  const auto error = std::make_shared<std::optional<Errc>>(Errc::timed_out);
  asker.run([=](replica::Host& host, replica::HostedGroup&) {
    host.driver().transport().introduce(
        address, group, question, [=](const Result<Introduction>& came) {
          if (!came || !came->reply) return;
          *error = came->reply->error == 0 ? std::nullopt
                                           : std::optional(static_cast<Errc>(came->reply->error));
        });
  });
  stage.world.run_for(milliseconds(20));
  return *error;
}

void asks_wrong_nodes(Stage& stage) {
  Outsider asker(stage.world, first_id);
  Outsider waiting(stage.world, second_id);
  starts(stage, asker.start(Founding{.wait_to_be_added = true}));
  if (!starts(stage, waiting.start(Founding{.wait_to_be_added = true}))) return;
  waits(stage, waiting, "a member to add this node");
  const std::string member = stage.world.node(stage.anyone()).address;
  const GroupId unknown{999};
  const auto says = [&](const std::string& address, GroupId group, const ServiceBody& question,
                        std::optional<Errc> error) {
    stage.require(answer_of(stage, asker, address, group, question) == error, "O3",
                  address + " gives a wrong answer to a stranger's " + name_of(question));
  };
  says(member, {}, AdmissionRequest{}, Errc::conflict);
  says(member, unknown, AdmissionRequest{}, std::nullopt);
  says(member, {}, FoundingRequest{{}, {1, 1}, {Member{first_id, {}, "x"}}}, Errc::conflict);
  says(member, unknown, FoundingRequest{{}, {1, 1}, {Member{first_id, {}, "x"}}}, Errc::not_leader);
  says(waiting.address, {}, AdmissionRequest{}, std::nullopt);
  waiting.run([](replica::Host& host, replica::HostedGroup& group) { host.let_go(group.id()); });
  says(waiting.address, {}, AdmissionRequest{}, Errc::conflict);
}

void joins_in_vain(Stage& stage) {
  const std::string member = stage.world.node(stage.anyone()).address;
  Outsider twin(stage.world, stage.anyone());
  GroupOptions options;
  options.machine_version = stage.world.subject().machine_version;
  options.founding = {.join = {member}, .join_timeout = seconds(2)};
  starts(stage, twin.start(options));
  if (!fails(stage, twin, Errc::id_taken, "that joins under a member's id")) return;

  Outsider node(stage.world, first_id);
  node.advertised = stage.chance(50) ? "nowhere:1" : member;
  options.founding.join_timeout = seconds(1);
  starts(stage, node.start(options));
  waits(stage, node, "cannot be reached");
  fails(stage, node, Errc::timed_out, "that cannot be reached");
  stage.require(stage.members().find(first_id) == nullptr, "O3",
                "a node is added that cannot be reached");
}

/// A member has lost its disk, and still has the flag with which it once founded the cluster.
void bootstraps_again(Stage& stage) {
  const NodeId id = stage.spare();
  if (!id) return;
  stage.world.stop(id);
  {
    Outsider node(stage.world, id);
    node.address = stage.world.node(id).address;
    node.quiet = seconds(stage.chance(50) ? 10 : 0);
    starts(stage, node.start(alone()));
    if (node.quiet > Duration{0}) waits(stage, node, "members that know this node");
    stage.eventually("O3", seconds(9), [&] {
      return node.failure() == Errc::id_taken ? ""
                                              : "a member without its disk runs a second cluster";
    });
  }
  stage.its_operator.start(id);
}

}  // namespace

void makes_mistakes(Stage& stage) {
  for (const auto mistake :
       {gives_wrong_foundings, damages_directory, mixes_up_stores, meets_disk_errors,
        erases_damaged_log, gives_wrong_lists, asks_wrong_nodes, joins_in_vain, bootstraps_again}) {
    if (stage.chance(40) && !stage.has_failed()) mistake(stage);
  }
  if (!stage.has_failed()) draws_first_starts(stage.world);
}

}  // namespace raft::sim::scenarios
