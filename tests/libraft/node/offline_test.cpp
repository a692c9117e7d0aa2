// Data directories without a node: what is wrong with them, the last resort, and backups.
#include <libraft/offline.hpp>

#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <optional>

#include "node/index_skip.hpp"
#include "storage/snapshot_format.hpp"
#include "tests/libraft/node/durable_words.hpp"
#include "tests/libraft/node/nodes.hpp"

using boost::system::error_code;
using raft::Errc;
using raft::MachineKind;

namespace {

namespace fs = std::filesystem;

std::string bytes_of(const fs::path& file) {
  std::string bytes(fs::file_size(file), '\0');
  std::ifstream(file, std::ios::binary).read(bytes.data(), std::ssize(bytes));
  return bytes;
}

std::string recovery_mark(const std::string& directory) {
  return directory + "/snapshots/state-00000000000000000000.recovered";
}

void write(const fs::path& file, const std::string& bytes) {
  std::ofstream(file, std::ios::binary) << bytes;
}

std::map<std::string, std::string> files_below(const std::string& folder) {
  std::map<std::string, std::string> files;
  for (const auto& entry : fs::recursive_directory_iterator(folder)) {
    files[entry.path()] = entry.is_regular_file() ? bytes_of(entry.path()) : "";
  }
  return files;
}

void flip_byte_in(const fs::path& file, std::size_t at) {
  std::string bytes = bytes_of(file);
  bytes.at(at) = static_cast<char>(bytes.at(at) ^ 0x55);
  write(file, bytes);
}

fs::path newest_file_in(const fs::path& folder, const std::string& ending) {
  fs::path newest;
  for (const auto& entry : fs::directory_iterator(folder)) {
    if (entry.path().extension() == ending) newest = std::max(newest, entry.path());
  }
  REQUIRE_FALSE(newest.empty());
  return newest;
}

raft::Inspection inspect(const std::string& directory) {
  auto found = raft::inspect(directory, MachineKind::is_volatile);
  if (!found) FAIL(found.error().detail);
  return *std::move(found);
}

/// One node that has written, taken snapshots and shortened its log; stopped.
void leave_data(test::Nodes& nodes) {
  nodes.start(1, test::bootstrap());
  for (int i = 0; i < 120; ++i) REQUIRE_FALSE(nodes.propose(1, "word").first);
  nodes.run_until([&] { return nodes[1].group->status().first_index.value > 1; });
  nodes.stop(1);
}

/// All that a reader gives, in pieces of some size.
std::string drain(raft::SnapshotReader& reader, std::size_t max = 1000) {
  std::string all;
  for (;;) {
    const auto part = reader.read(max);
    if (!part) FAIL(part.error().detail);
    CHECK(part->size() <= max);
    if (part->empty()) return all;
    all += *part;
  }
}

std::string back_up(test::Nodes& nodes, raft::Group& group) {
  std::unique_ptr<raft::SnapshotReader> backup;
  group.async_backup(raft::ReadLevel::linearizable, std::chrono::seconds(5),
                     [&](error_code error, std::unique_ptr<raft::SnapshotReader> reader) {
                       CHECK_FALSE(error);
                       backup = std::move(reader);
                     });
  nodes.run_until([&] { return backup != nullptr; });
  // What is written now is not part of it.
  std::optional<error_code> written;
  group.async_propose("later", [&](error_code error, const raft::Applied&) { written = error; });
  nodes.run_until([&] { return written.has_value(); });
  return drain(*backup);
}

// Until then a worker thread may be restoring the machine.
void catch_up(test::Nodes& nodes, std::uint64_t id, std::uint64_t with) {
  nodes.run_until(
      [&] { return nodes[id].group->status().applied == nodes[with].group->status().applied; });
}

}  // namespace

TEST_CASE("an inspection tells what is there and changes nothing", "[node][offline]") {
  test::Nodes nodes;
  leave_data(nodes);
  const auto before = files_below(nodes.directory(1));
  const raft::Inspection found = inspect(nodes.directory(1));
  INFO(to_string(found));
  CHECK(files_below(nodes.directory(1)) == before);
  CHECK(found.findings.empty());
  REQUIRE(found.identity);
  CHECK(found.identity->id == raft::NodeId{1});
  CHECK(found.identity->cluster);
  CHECK(found.identity->boot.value == 1);
  REQUIRE(found.groups.size() == 1);
  const raft::GroupFiles& group = found.groups.begin()->second;
  CHECK(group.last.value > 120);
  CHECK(group.first.value > 1);
  CHECK(group.commit.value > 1);
  REQUIRE(group.memberships.size() == 1);
  CHECK(group.memberships.front().membership->is_voter({1}));
  REQUIRE_FALSE(group.snapshots.empty());
  CHECK(group.snapshots.back().last.index >= group.first.prev());
  CHECK_THAT(to_string(found), Catch::Contains("nothing is wrong"));
}

TEST_CASE("the directory of a running node is left alone", "[node][offline]") {
  test::Nodes nodes;
  nodes.start(1, test::bootstrap());
  const auto looked = raft::inspect(nodes.directory(1), MachineKind::is_volatile);
  CHECK(looked.code() == Errc::busy);
  CHECK_THAT(looked.error().detail, Catch::Contains("in use by process"));
  CHECK(raft::recover(nodes.directory(1), {1}, MachineKind::is_volatile).code() == Errc::busy);
  const std::string nowhere = nodes.directory(7);
  CHECK(raft::inspect(nowhere, MachineKind::is_volatile).code() == Errc::data_missing);
  CHECK(raft::recover(nowhere, {7}, MachineKind::is_volatile).code() == Errc::data_missing);
  CHECK_FALSE(fs::exists(nowhere));
}

// Would catch an inspection that ends with the first damage, as a start does.
TEST_CASE("all that is damaged is found at once", "[node][offline]") {
  test::Nodes nodes;
  leave_data(nodes);
  const fs::path folder = nodes.directory(1);
  const auto check = [&](const std::vector<std::string>& expected) {
    const raft::Inspection found = inspect(folder);
    INFO(to_string(found));
    REQUIRE(found.findings.size() == expected.size());
    for (std::size_t at = 0; at < expected.size(); ++at) {
      CHECK_THAT(found.findings[at], Catch::Contains(expected[at]));
    }
  };
  SECTION("a lost identity") {
    fs::remove(folder / "identity");
    check({"identity is missing"});
  }
  SECTION("a lost log") {
    fs::remove_all(folder / "log");
    check({"log is missing"});
  }
  SECTION("snapshots that are gone") {
    fs::remove_all(folder / "snapshots");
    check({"snapshots"});
    // A machine with a store of its own needs none.
    CHECK(raft::inspect(folder, MachineKind::is_durable)->findings.empty());
  }
  SECTION("everything") {
    flip_byte_in(folder / "identity", 20);
    flip_byte_in(newest_file_in(folder / "log", ".log"), 5000);
    flip_byte_in(newest_file_in(folder / "snapshots", ".snap"), 50);
    const raft::Inspection found = inspect(folder);
    INFO(to_string(found));
    REQUIRE(found.findings.size() >= 3);
    CHECK_THAT(found.findings.front(), Catch::Contains("identity: checksum mismatch"));
    CHECK_THAT(found.findings[1], Catch::Contains("has rotted at offset"));
    CHECK_THAT(found.findings.back(), Catch::Contains("checksum mismatch"));
    CHECK_FALSE(found.groups.empty());
    CHECK(raft::recover(folder, {1}, MachineKind::is_volatile).code() == Errc::corrupt);
  }
}

// The last resort. Would catch old members that take their leader back, or are taken for members.
TEST_CASE("one of three begins a new cluster that refuses the others", "[node][offline]") {
  test::Nodes nodes;
  nodes.form_cluster(3);
  for (const char* word : {"one", "two", "three"}) REQUIRE_FALSE(nodes.propose(2, word).first);
  nodes.run_until([&] { return nodes[3].words.words().size() == 3; });
  const raft::ClusterId old = nodes[3].node->identity().cluster;
  for (std::uint64_t id = 1; id <= 3; ++id) nodes.stop(id);

  CHECK(raft::recover(nodes.directory(3), {1}, MachineKind::is_volatile).code() == Errc::id_taken);
  const auto identity = bytes_of(nodes.directory(3) + "/identity");
  const auto founded = raft::recover(nodes.directory(3), {3}, MachineKind::is_volatile);
  if (!founded) FAIL(founded.error().detail);
  CHECK(*founded != old);
  const bool is_cut_off = GENERATE(false, true);
  if (is_cut_off) write(nodes.directory(3) + "/identity", identity);

  nodes.start(3, {});
  CHECK(nodes[3].node->identity().cluster == *founded);
  nodes.run_until([&] { return nodes.leader() == 3; });
  CHECK(nodes.propose(3, "four").second.reply == "4");
  CHECK(nodes[3].group->status().membership.membership->voters() == std::vector{raft::NodeId{3}});

  // Both old members are there again, and a majority of the old cluster.
  nodes.start(1, test::join(nodes[3].node->address()));
  nodes.start(2, test::join(nodes[1].node->address()));
  nodes.run_until([&] { return nodes[2].group->status().leader.value != 0; });
  CHECK(nodes[2].group->status().leader != raft::NodeId{3});
  CHECK(nodes[3].group->status().role == raft::RoleNow::leader);
  CHECK(nodes[3].failures.empty());
  CHECK(nodes.propose(3, "five").second.reply == "5");
  nodes.run_until([&] { return nodes[1].words.words().size() == 3; });

  // With an empty directory the same number joins.
  nodes.stop(1);
  nodes.stop(2);
  fs::remove_all(nodes.directory(1));
  nodes.start(1, test::join(nodes[3].node->address()));
  catch_up(nodes, 1, 3);
  CHECK(nodes[1].words.words().size() == 5);
}

TEST_CASE("a survivor without its identity gets it back from the log", "[node][offline]") {
  test::Nodes nodes;
  leave_data(nodes);
  fs::remove(nodes.directory(1) + "/identity");
  CHECK(raft::recover(nodes.directory(1), {2}, MachineKind::is_volatile).code() == Errc::conflict);
  REQUIRE(raft::recover(nodes.directory(1), {1}, MachineKind::is_volatile));
  nodes.start(1, {});
  CHECK(nodes.propose(1, "word").second.reply == "121");
}

// Would catch a backup that ends too early or is read in pieces of the wrong size, and a log whose
// indexes or time begin anew below those that the state knows.
TEST_CASE("a new cluster is founded on a backup", "[node][offline][backup]") {
  test::Nodes nodes;
  nodes.start(1, test::bootstrap());
  for (int i = 0; i < 30; ++i) REQUIRE_FALSE(nodes.propose(1, "word").first);
  const std::string backup = back_up(nodes, *nodes[1].group);
  nodes.stop(1);
  test::TemporaryFolder folder;
  const std::string path = folder.path() + "/backup";
  write(path, backup);
  const auto verified = raft::verify_backup(path);
  if (!verified) FAIL(verified.error().detail);
  CHECK(verified->last.index.value > 30);
  raft::Founding founding = test::bootstrap();
  founding.backup = path;

  SECTION("and goes on from there, also without the file") {
    nodes.start(4, founding);
    const raft::Applied more = nodes.propose(4, "more").second;
    CHECK(more.reply == "31");
    CHECK(distance(verified->last.index, more.id.index) > raft::skipped_indexes_min);
    nodes.run_until([&] { return nodes[4].group->status().applied >= more.id.index; });
    nodes.start(5, test::join(nodes[4].node->address()));
    catch_up(nodes, 5, 4);
    CHECK(nodes[5].words.words().size() == 31);
    nodes.stop(4);
    fs::remove(path);
    nodes.start(4, founding);
    nodes.run_until([&] { return nodes[4].words.words().size() == 31; });
  }
  SECTION("unless it is damaged") {
    write(path, backup.substr(0, backup.size() - 1));
    CHECK(raft::verify_backup(path).code() == Errc::corrupt);
    CHECK(raft::verify_backup(folder.path()).code() == Errc::data_missing);
    raft::NodeOptions options;
    options.id = {4};
    options.data_dir = nodes.directory(4);
    options.listen = "127.0.0.1:0";
    const auto node = raft::Node::open(nodes.context(), options);
    REQUIRE(node);
    raft::GroupOptions group;
    group.founding = founding;
    test::Words words;
    CHECK((*node)->start_group(group, words).code() == Errc::corrupt);
    CHECK_FALSE((*node)->identity().cluster);
  }
}

// The machine's own store keeps libraft's records, which a recovery must not contradict.
TEST_CASE("a durable machine is recovered, and restored from a backup of a volatile one",
          "[node][offline][backup][durable]") {
  test::Nodes nodes;
  nodes.start(1, test::bootstrap());
  for (int i = 0; i < 30; ++i) REQUIRE_FALSE(nodes.propose(1, "word").first);
  test::TemporaryFolder folder;
  write(folder.path() + "/backup", back_up(nodes, *nodes[1].group));

  test::DurableDisk disk;
  raft::NodeOptions options;
  options.id = {2};
  options.data_dir = nodes.directory(2);
  options.listen = "127.0.0.1:0";
  raft::GroupOptions group;
  group.founding = test::bootstrap();
  group.founding.backup = folder.path() + "/backup";
  std::vector<std::unique_ptr<test::DurableWords>> machines;
  raft::Index last;
  for (std::size_t words = 30; words <= 31; ++words) {
    auto& machine = *machines.emplace_back(std::make_unique<test::DurableWords>(disk));
    auto node = raft::Node::open(nodes.context(), options);
    REQUIRE(node);
    const auto started = (*node)->start_group(group, machine);
    if (!started) FAIL(started.error().detail);
    std::optional<raft::Applied> done;
    (*started)->async_propose("more",
                              [&](error_code, const raft::Applied& applied) { done = applied; });
    nodes.run_until([&] { return done.has_value(); });
    CHECK(done->reply == std::to_string(words + 1));
    CHECK(distance(std::exchange(last, done->id.index), done->id.index) >
          raft::skipped_indexes_min);
    node->reset();
    REQUIRE(raft::recover(options.data_dir, {2}, MachineKind::is_durable));
  }
}

TEST_CASE("a new cluster continues at the time of day, or far ahead if the clock is behind",
          "[node][offline]") {
  const auto skip = [](std::uint64_t last, std::int64_t microseconds) {
    const std::chrono::system_clock::time_point now{std::chrono::microseconds(microseconds)};
    return raft::node::index_after_skip({last}, now).value;
  };
  constexpr std::int64_t today = std::int64_t{1'700'000'000} << 20;
  CHECK(skip(30, today) == today);
  CHECK(skip(today, today + 60'000'000) == today + (58 << 20));
  CHECK(skip(today, today + 1) == today + raft::skipped_indexes_min);
  CHECK(skip(today, today - 1) == today + (std::uint64_t{1} << 32));
  CHECK(skip(30, GENERATE(-1, 0, 5'000'000)) == (std::uint64_t{1} << 32) + (1 << 20));
}

TEST_CASE("two restores of one backup begin in different terms", "[node][offline]") {
  using namespace std::chrono_literals;
  const std::chrono::system_clock::time_point today{1'800'000'000s};
  const raft::Term first = raft::node::term_after_skip({7}, today);
  // The backup's cluster was itself restored: just now, or when the clock was ahead.
  const raft::Term last{first.value + GENERATE(2U, 100'000U)};
  const raft::Term second = raft::node::term_after_skip(last, today + 6s);
  CHECK(second > last);
  CHECK(raft::node::term_after_skip(last, today + 12s) > second);
  CHECK(raft::node::term_after_skip({7}, {}).value > 65'000);
}

TEST_CASE("inspection and recovery judge a survivor by the same marks", "[node][offline]") {
  using raft::storage::StateMark;
  test::Nodes nodes;
  leave_data(nodes);
  const std::string directory = nodes.directory(1);
  const StateMark mark =
      GENERATE(StateMark::differs, StateMark::retired, StateMark::copy, StateMark::split);
  const std::string file = directory + "/snapshots/" + raft::storage::mark_name({}, mark);
  write(file, "");
  const raft::Inspection found = inspect(directory);
  const auto recovered = raft::recover(directory, {1}, MachineKind::is_volatile);
  if (mark == StateMark::differs || mark == StateMark::retired) {
    REQUIRE(found.findings.size() == 1);
    CHECK_THAT(found.findings.front(), Catch::Matchers::Contains(file));
    REQUIRE_FALSE(recovered);
    CHECK(recovered.error().detail == found.findings.front());
    return;
  }
  CHECK(found.findings.empty());
  CHECK_THAT(to_string(found), Catch::Matchers::Contains("in doubt: ") &&
                                   Catch::Matchers::Contains("choose the survivor"));
  CHECK(recovered);
  CHECK(inspect(directory).groups.at({}).doubt.empty());
}

// Would catch a survivor that gives out the indexes of entries that only the lost nodes had.
TEST_CASE("a recovered node skips the indexes of its former cluster", "[node][offline]") {
  test::Nodes nodes;
  nodes.form_cluster(3);
  for (int i = 0; i < 120; ++i) REQUIRE_FALSE(nodes.propose(3, "word").first);
  nodes.run_until([&] { return nodes[3].words.words().size() == 120; });
  nodes.stop(3);
  raft::Index given;
  for (int i = 0; i < 10; ++i) given = std::max(given, nodes.propose(1, "lost").second.id.index);
  nodes.stop(1);
  nodes.stop(2);

  REQUIRE(raft::recover(nodes.directory(3), {3}, MachineKind::is_volatile));
  const std::string mark = recovery_mark(nodes.directory(3));
  nodes.start(3, {});
  CHECK_FALSE(fs::exists(mark));
  const raft::Applied next = nodes.propose(3, "word").second;
  CHECK(next.reply == "121");
  CHECK(next.id.index > given);

  // A crash may keep the mark. Without it, a restart skips nothing.
  nodes.stop(3);
  const bool is_kept = GENERATE(false, true);
  if (is_kept) write(mark, "");
  CHECK(inspect(nodes.directory(3)).findings.empty());
  nodes.start(3, {});
  const raft::Applied later = nodes.propose(3, "word").second;
  CHECK(later.reply == "122");
  CHECK((distance(next.id.index, later.id.index) > 100) == is_kept);
}

// Would catch a member that applies uncommitted entries, and leaves its cluster's log behind.
TEST_CASE("a recovery that was cut off after its mark changes nothing", "[node][offline]") {
  test::Nodes nodes;
  nodes.form_cluster(3);
  REQUIRE(nodes.propose(3, "one").second.reply == "1");
  catch_up(nodes, 3, nodes.leader());
  nodes.stop(3);
  write(recovery_mark(nodes.directory(3)), "");
  nodes.start(3, {});
  CHECK_FALSE(fs::exists(recovery_mark(nodes.directory(3))));
  CHECK(nodes[3].group->status().last_index.value < 100);
  nodes.run_until([&] { return nodes[3].words.words().size() == 1; });
}
