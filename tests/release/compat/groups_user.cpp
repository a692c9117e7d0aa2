// A user of what the library stores from release b8cf9d4 on: versions and erased groups. From
// 9ee54bd on it also stores marks and skipped commands.
//
//   groups_user write FOLDER PORT   stores a cluster; built with a release, it makes its fixture
//   groups_user check FOLDER PORT   starts that cluster, and fails unless it behaves as written
//
// Node N listens on PORT + N, and all three nodes vote in all groups. Group 0 has entries of two
// versions of its machine, and prefers node 1. The last entry of group 1 is only on node 1: node 2
// has acknowledged it and then erased its replica. All nodes have erased group 2.
//
// write-marks and check-marks do the same with four other groups, which write_marks() describes.
// write-copies and check-copies do it with two groups in a directory that was copied.
#include <fcntl.h>
#include <sys/stat.h>

#include <array>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_future.hpp>
#include <filesystem>
#include <iostream>
#include <libraft/raft.hpp>
#include <map>
#include <thread>

namespace {

namespace asio = boost::asio;
using namespace std::chrono_literals;
using asio::use_future;
using Verdict = raft::StateComparison::Verdict;

constexpr raft::GroupId versioned{0};
constexpr raft::GroupId half_erased{1};
constexpr raft::GroupId dropped{2};
constexpr raft::GroupId logged{3};
constexpr raft::GroupId disputed{4};
constexpr raft::GroupId outvoted{5};
constexpr raft::GroupId lost{6};
constexpr raft::GroupId fresh{7};
constexpr raft::GroupId caught_up{8};
constexpr raft::GroupId behind{9};
constexpr auto election_timeout = 300ms;

void expect(bool holds, const std::string& what) {
  if (!holds) throw std::runtime_error(what);
}

void wait(std::chrono::milliseconds time) {
  asio::io_context context;
  asio::steady_timer(context, time).wait();
}

void wait_until(const std::string& what, const std::function<bool()>& holds) {
  const auto until = std::chrono::steady_clock::now() + 120s;
  for (; !holds(); wait(10ms)) {
    expect(std::chrono::steady_clock::now() < until, "not in time: " + what);
  }
}

/// Keeps all commands with their versions. A session remembers another reply than the first one.
struct Journal final : raft::MemoryMachine {
  raft::Bytes apply(const raft::AppliedEntry& entry) override {
    text.append(entry.command).append("@" + std::to_string(entry.version.machine) + ";");
    return text;
  }
  raft::Bytes reply_to_remember(const raft::AppliedEntry& entry, raft::BytesView) const override {
    return raft::Bytes("remembered ").append(entry.command);
  }
  raft::Bytes save() const override { return text; }
  void load(const raft::Bytes& saved) override { text = saved; }

  raft::Bytes text;
};

struct Place {
  std::string address(std::uint64_t node) const {
    return "127.0.0.1:" + std::to_string(port + node);
  }
  std::filesystem::path data(std::uint64_t node) const {
    return folder + "/node-" + std::to_string(node);
  }

  std::string folder;
  std::uint64_t port = 0;
};

class Process {
 public:
  Process(const Place& place, std::uint64_t id) {
    raft::NodeOptions options;
    options.id = {id};
    options.data_dir = place.data(id);
    options.listen = place.address(id);
    node = raft::Node::open(context_, options).value();
    thread_ = std::jthread([this, work = asio::make_work_guard(context_)] { context_.run(); });
  }
  ~Process() {
    context_.stop();
    thread_.join();
    node.reset();
  }

  raft::Result<raft::Group*> start(raft::GroupId id, const raft::Founding& founding = {},
                                   std::uint32_t machine_version = 2) {
    raft::GroupOptions options;
    options.group = id;
    options.founding = founding;
    options.machine_version = machine_version;
    // An election would interrupt a comparison.
    options.timing.election_timeout = id == disputed ? 2s : election_timeout;
    options.priority = id == versioned && node->identity().id == raft::NodeId{1} ? 2 : 1;
    options.integrity = {.compare = id == disputed || id == outvoted, .heal = id == disputed};
    if (id == disputed) options.retention = {.trailing_entries = 0, .log_hold_bytes_max = 1};
    journals_.at(id.value) = Journal();
    return node->start_group(options, journals_.at(id.value));
  }
  void stop(raft::GroupId id) const { node->async_stop_group(id, 1s, use_future).get(); }
  void erase(raft::GroupId id) const {
    stop(id);
    node->erase_group(id).value();
  }
  raft::Status status(raft::GroupId id) const { return node->group(id)->status(); }

  /// The command is also the name of its session.
  raft::Bytes propose(raft::GroupId id, const raft::Bytes& command) const {
    const raft::ProposeOptions once({command, 1}, 120s);
    return node->group(id)->async_propose(command, once, use_future).get().reply;
  }
  /// With `mistake`, this replica's state differs from then on.
  raft::Bytes journal(raft::GroupId id, const raft::Bytes& mistake = "") {
    const auto copy = [&] { return journals_.at(id.value).text += mistake; };
    return node->group(id)->async_read(raft::ReadLevel::linearizable, 120s, copy, use_future).get();
  }
  void expect_journal(raft::GroupId id, const raft::Bytes& wanted) {
    const raft::Bytes text = journal(id);
    expect(text == wanted, node->address() + " has " + text);
  }
  void take_snapshot(raft::GroupId id) {
    journal(id);  // All that is committed is then applied.
    node->group(id)->async_take_snapshot(use_future).get();
  }

  /// The first comparison for which the digests of all members have come in time.
  raft::StateComparison expect_split(raft::GroupId id) const {
    raft::StateComparison result;
    wait_until("a whole comparison", [&] {
      result = node->group(id)->async_compare(use_future).get();
      expect(result.verdict == Verdict::split,
             std::string("the verdict is ") + to_string(result.verdict));
      return result.absent.empty();
    });
    return result;
  }

  std::unique_ptr<raft::Node> node;

 private:
  asio::io_context context_{1};
  std::array<Journal, 10> journals_;
  std::jthread thread_;
};

raft::Founding of_all(const Place& place) {
  raft::Founding founding;
  for (const std::uint64_t id : {1U, 2U, 3U}) {
    founding.initial_members.push_back({raft::NodeId{id}, place.address(id)});
  }
  return founding;
}

void write_cluster(const Place& place) {
  std::array<Process, 3> all{{{place, 1}, {place, 2}, {place, 3}}};
  Process& one = all[0];
  Process& two = all[1];
  Process& three = all[2];
  for (const raft::GroupId id : {versioned, half_erased, dropped}) {
    for (Process& process : all) process.start(id, of_all(place), 1).value();
    one.propose(id, "first");
    for (Process& process : all) process.expect_journal(id, "first@1;");
  }
  for (Process& process : all) {
    process.stop(versioned);
    process.start(versioned).value();
  }
  wait_until("version 2", [&] { return one.status(versioned).version.machine == 2; });
  one.propose(versioned, "second");

  three.stop(half_erased);
  one.propose(half_erased, "second");
  two.expect_journal(half_erased, "first@1;second@1;");
  one.stop(half_erased);
  two.erase(half_erased);
  for (const Process& process : all) process.erase(dropped);
}

// Without its tombstone, node 2 would elect node 3, which lacks a committed entry.
void expect_no_election(const Process& two, const Process& three) {
  wait(5 * election_timeout);
  for (const Process* process : {&two, &three}) {
    expect(!process->status(half_erased).leader, "an erased replica has elected a stale one");
  }
}

void check_cluster(const Place& place) {
  std::array<Process, 3> all{{{place, 1}, {place, 2}, {place, 3}}};
  Process& one = all[0];
  Process& two = all[1];
  Process& three = all[2];
  raft::Founding anew;
  anew.bootstrap = true;
  for (Process& process : all) {
    std::vector<raft::GroupId> stored{versioned, half_erased};
    if (&process == &two) stored.pop_back();
    expect(process.node->stored_groups().value() == stored, "other groups are stored");
    const auto started = process.start(dropped, anew);
    expect(!started && started.code() == raft::Errc::conflict, "a tombstone is lost");
  }

  raft::Founding waits;
  waits.wait_to_be_added = true;
  for (Process* process : {&two, &three}) {
    process->start(versioned).value();
    process->start(half_erased, waits, 1).value();
  }
  expect_no_election(two, three);
  one.start(versioned).value();
  one.start(half_erased, {}, 1).value();
  for (Process& process : all) {
    for (const raft::GroupId id : {versioned, half_erased}) {
      const raft::Bytes reply = process.propose(id, "second");
      expect(reply == "remembered second", "a repeated command is answered " + reply);
    }
    process.expect_journal(versioned, "first@1;second@2;");
    process.expect_journal(half_erased, "first@1;second@1;");
  }
  wait_until("node 1 leads", [&] { return one.status(versioned).role == raft::RoleNow::leader; });
}

void write_marks(const Place& place) {
  std::array<Process, 3> all{{{place, 1}, {place, 2}, {place, 3}}};
  Process& one = all[0];
  Process& two = all[1];
  Process& three = all[2];
  for (const raft::GroupId id : {logged, disputed, outvoted, lost}) {
    for (Process& process : all) process.start(id, of_all(place)).value();
    one.propose(id, "first");
    for (Process& process : all) process.expect_journal(id, "first@2;");
  }

  // The log has each command twice. One repetition is before the snapshot, and one after it.
  one.propose(logged, "first");
  one.propose(logged, "second");
  for (Process& process : all) process.take_snapshot(logged);
  one.propose(logged, "second");

  // Node 1 is wrong, and its snapshot replaces the state of node 3 during the split.
  one.journal(disputed, "wrong;");
  three.journal(disputed, "other;");
  for (const Process& process : all) process.expect_split(disputed);
  wait_until("node 1 leads", [&] { return one.status(disputed).role == raft::RoleNow::leader; });
  three.stop(disputed);
  one.propose(disputed, "second");
  for (Process* process : {&one, &two}) process->take_snapshot(disputed);
  wait_until("the log is compacted",
             [&] { return one.status(disputed).first_index > one.status(disputed).last_index; });
  three.start(disputed).value();
  wait_until("node 3 has the snapshot", [&] {
    const raft::Status status = three.status(disputed);
    return !status.damage && status.applied >= one.status(disputed).applied;
  });
  three.expect_journal(disputed, "first@2;wrong;second@2;");
  two.expect_split(disputed);

  // Node 1 is trusted, so the log has an entry that names it, and the others are found wrong.
  two.journal(outvoted, "wrong;");
  three.journal(outvoted, "other;");
  one.expect_split(outvoted);
  one.node->group(outvoted)->async_trust_state({1}, [](boost::system::error_code) {});
  for (const Process* process : {&two, &three}) {
    wait_until("it fails", [&] { return process->status(outvoted).failure.has_value(); });
  }

  for (const Process& process : all) process.stop(lost);
  Journal journal;
  one.node->recover_group(lost, fresh, journal).value();
}

void expect_log(const Process& process, const raft::Bytes& wanted, raft::Index upto) {
  raft::Group& group = *process.node->group(logged);
  group.async_await_applied(upto, use_future).get();
  raft::Bytes commands;
  for (raft::Index from{1}; from <= upto;) {
    const raft::LogPage page = group.async_read_log(from, 1000, use_future).get();
    for (const raft::LoggedCommand& each : page.commands) commands.append(each.command).append(";");
    from = page.next;
  }
  expect(commands == wanted, "the log has " + commands);
}

void expect_refused(Process& process, raft::GroupId id, raft::Errc wanted) {
  const auto started = process.start(id);
  expect(!started && started.code() == wanted, "the mark of group " + to_string(id) + " is lost");
}

void check_split(std::array<Process, 3>& all) {
  Process& two = all[1];
  two.start(disputed).value();
  wait_until("a split is remembered", [&] { return two.status(disputed).comparison.has_value(); });
  all[0].start(disputed).value();
  all[2].start(disputed).value();
  const std::vector<raft::NodeId> copies = two.expect_split(disputed).copies;
  expect(copies == std::vector{raft::NodeId{3}}, "the mark of the copy is lost");
  raft::Group& group = *two.node->group(disputed);
  try {
    group.async_trust_state({3}, use_future).get();
    throw std::runtime_error("a state that was replaced is trusted");
  } catch (const boost::system::system_error& failure) {
    expect(failure.code() == raft::Errc::conflict, failure.what());
  }
  try {
    group.async_trust_state({2}, use_future).get();
  } catch (const boost::system::system_error& failure) {
    // Digests were late. The healing below shows whether the others have followed.
    expect(failure.code() == raft::Errc::unknown_outcome, failure.what());
  }
  for (Process* process : {&all.front(), &all.back()}) {
    wait_until("it heals", [&] {
      const raft::Status status = process->status(disputed);
      return status.counters.healings > 0 && !status.damage;
    });
    process->expect_journal(disputed, "first@2;second@2;");
  }
}

void check_marks(const Place& place) {
  std::array<Process, 3> all{{{place, 1}, {place, 2}, {place, 3}}};
  Process& one = all[0];
  for (Process& process : all) process.start(logged).value();
  const raft::ProposeOptions once({"third", 1}, 120s);
  const raft::EntryId last =
      one.node->group(logged)->async_propose("third", once, use_future).get().id;
  for (const Process& process : all) expect_log(process, "first;second;third;", last.index);

  one.start(outvoted).value();
  expect_refused(all[1], outvoted, raft::Errc::corrupt);
  expect_refused(one, lost, raft::Errc::conflict);
  const bool must_skip = std::filesystem::exists(
      place.folder + "/node-1/snapshots/state-00000000000000000007.recovered");
  one.start(fresh).value();
  one.expect_journal(fresh, "first@2;");
  expect(!must_skip || one.status(fresh).last_index.value > 1'000'000, "a recovery's mark is lost");
  check_split(all);
}

// Node 1 runs on a copy, in which only one of the two groups has caught up.
void write_copies(const Place& place) {
  {
    std::array<Process, 3> all{{{place, 1}, {place, 2}, {place, 3}}};
    for (const raft::GroupId id : {caught_up, behind}) {
      for (Process& process : all) process.start(id, of_all(place)).value();
      all[0].propose(id, "first");
      for (Process& process : all) process.expect_journal(id, "first@2;");
    }
  }
  const std::filesystem::path original = place.folder + "/original";
  std::filesystem::rename(place.data(1), original);
  std::filesystem::copy(original, place.data(1), std::filesystem::copy_options::recursive);
  std::array<Process, 3> all{{{place, 1}, {place, 2}, {place, 3}}};
  for (Process& process : all) process.start(caught_up).value();
  wait_until("a group has caught up",
             [&] { return std::filesystem::file_size(place.data(1) / "copied") != 0; });
}

bool has_birth_time(const std::filesystem::path& path) {
  struct statx facts {};
  return ::statx(AT_FDCWD, path.c_str(), 0, STATX_BTIME, &facts) == 0 &&
         (facts.stx_mask & STATX_BTIME) != 0;
}

/// The node runs alone, so that it cannot catch up.
void expect_copy(const Place& place, std::uint64_t node, raft::GroupId id, bool wanted) {
  Process process(place, node);
  raft::Group& group = *process.start(id).value();
  // Only on the group's executor is the status never out of date.
  const auto is_copied = [&] { return group.status().is_copied; };
  const bool found = group.async_read(raft::ReadLevel::stale, 120s, is_copied, use_future).get();
  expect(found == wanted, place.address(node) + " takes group " + to_string(id) + " for " +
                              (found ? "a copy" : "an original"));
}

void check_copies(const Place& place) {
  // Unpacking has copied each directory. Node 1 must not notice that, or it would reset its mark.
  expect(std::filesystem::remove(place.data(1) / "log/birth"), "no birth time is stored");
  expect_copy(place, 1, caught_up, false);
  expect_copy(place, 1, behind, true);
  expect_copy(place, 2, caught_up, has_birth_time(place.data(2)));

  std::array<Process, 3> all{{{place, 1}, {place, 2}, {place, 3}}};
  for (const raft::GroupId id : {caught_up, behind}) {
    for (Process& process : all) process.start(id).value();
    for (Process& process : all) process.expect_journal(id, "first@2;");
  }
  for (const std::uint64_t node : {1U, 2U, 3U}) {
    wait_until("a copy catches up",
               [&] { return !std::filesystem::exists(place.data(node) / "copied"); });
  }
}

}  // namespace

int main(int argc, char** argv) try {
  const std::map<std::string, void (*)(const Place&)> commands{
      {"write", write_cluster},     {"check", check_cluster},       {"write-marks", write_marks},
      {"check-marks", check_marks}, {"write-copies", write_copies}, {"check-copies", check_copies}};
  expect(argc == 4 && commands.contains(argv[1]),
         "usage: groups_user write|check[-marks|-copies] FOLDER PORT");
  commands.at(argv[1])({argv[2], std::stoul(argv[3])});
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
