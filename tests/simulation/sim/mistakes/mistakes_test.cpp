// Breaks each rule that the manual gives a state machine, and runs the test that the manual
// advises. docs/library/simulator.md lists the mistakes that the simulator cannot find.
#include <catch2/catch.hpp>
#include <fstream>

#include <libraft/test_cluster.hpp>
#include "sim/explain/explanation.hpp"
#include "tests/simulation/sim/mistakes/counters.hpp"

namespace raft::sim::mistakes::table_cases {

/// A test as a user writes it.
struct Advised {
  std::string (*report)(const Subject& subject, std::uint64_t seed);  ///< Empty: the seed passes.
  std::uint64_t seeds;
  std::uint32_t release = 1;
};

/// Has the options of the ledger's simulation.
std::string report_of_search(const Subject& subject, std::uint64_t seed) {
  const auto found = run(seed, {.nodes = 3, .operations = 150}, subject).violations;
  return found.empty() ? "" : headline_of(found.front()) + found.front().explanation;
}

/// Follows step 7 of existing-server.md.
std::string report_of_cluster(const Subject& subject, std::uint64_t seed) try {
  TestCluster cluster(subject, seed);
  const Draw draw = [&](std::uint64_t low, std::uint64_t high) { return cluster.draw(low, high); };
  cluster.start_faults();
  for (std::uint64_t count = 1; count <= 100; ++count) {
    cluster.run_for(std::chrono::milliseconds(100));
    const Bytes command = subject.command(draw, count);
    try {
      cluster.node({draw(1, 4)}).execute(command);
    } catch (const Failure&) {  // The node is down or cut off.
    }
  }
  cluster.stop_faults();
  cluster.await_agreement();
  cluster.finish();
  return {};
} catch (const TestFailure& failure) {
  return failure.what();
}

constexpr Advised search{report_of_search, 200};
constexpr Advised upgrade{report_of_search, 200, 2};
constexpr Advised cluster{report_of_cluster, 10};

struct Row {
  std::string rule;
  Advised test;
  std::function<Subject()> subject;
  std::string says;  ///< A part of the report.

  bool is_found_by(std::uint64_t seed) const {
    const std::string report = test.report(subject(), seed);
    return report.find(says) != std::string::npos;
  }
  /// 0: none of the advised seeds finds the mistake.
  std::uint64_t first_seed() const {
    for (std::uint64_t seed = 1; seed <= test.seeds; ++seed) {
      if (is_found_by(seed)) return seed;
    }
    return 0;
  }
};

class Table {
 public:
  Table() {
    add_guide();
    add_upgrades();
    add_durable_machines();
    add_existing_server();
  }

  std::vector<Row> rows;

 private:
  using enum Mistake;

  void add_guide() {
    both("apply is deterministic", search, draws_number, "violates D8");
    both("apply reads no flag or file", search, reads_setting, "violates D8");
    both("apply reads no clock", search, reads_clock, "reads the wall clock");
    both("nor into a record with a CRC", search, reads_clock_behind_crc, "violates D8");
    both("nor into a reply with a CRC", search, replies_clock_behind_crc, "another reply");
    both("a read has no time", search, read_shows_clock_behind_crc, "a read otherwise");
    both("equal states give equal snapshots", search, saves_in_hash_order, "violates P3",
         "violates S1");
    both("bad arguments get a reply", search, throws_for_bad_argument, "with a reply instead");
    both("apply has no effect outside the state", search, relies_on_side_effect, "violates D8");
  }

  void add_upgrades() {
    both("the version is increased", upgrade, keeps_version_number, "see step 1");
    both("old commands stay supported", upgrade, drops_old_command, "violates fail-stop");
    both("apply branches on the version", upgrade, applies_new_rule_early, "of version 1 does");
    both("a new command names its version", upgrade, omits_version_of_command, "it, see step 3");
    both("snapshots keep the old format", upgrade, saves_new_format_early, "saves a new format");
    both("also behind a digest", upgrade, saves_new_format_behind_digest, "Write snapshots in");
    durable("the store keeps the old format", upgrade, converts_store_early, "Keep the store in");
    both("the version is part of the state", upgrade, forgets_version, "violates P3",
         "violates S1");
    both("load accepts old formats", upgrade, refuses_old_format, "an old format");
    both("an unknown command is not skipped", upgrade, omits_version_and_skips, "violates D8");
    both("it throws NewerFormat", upgrade, omits_version_and_throws, "fails, see step 3");
    both("so does an unknown snapshot", upgrade, misreads_new_format, "another state");
    durable("so does an unknown store", upgrade, throws_for_new_store, "violates recovery");
  }

  void add_durable_machines() {
    durable("later commands see staged changes", search, ignores_staged, "violates D8");
    durable("a command rolls back only itself", search, rolls_back_batch, "violates D8");
    durable("no constraint is deferred", search, defers_constraint, "a constraint is violated");
    store("apply only stages", Bug::writes_in_apply, "violates S1");
    store("data and records are one write", Bug::two_writes, "violates S1");
    store("the index is in that write", Bug::index_first, "violates S3");
    store("commit erases records", Bug::meta_not_erased, "violates S1");
    store("records are apart from the data", Bug::command_erases_records, "violates S1");
    store("request_durable syncs", Bug::never_syncs, "violates S2");
    store("durable_index is synced", Bug::durable_too_early, "violates S2");
    store("also for other threads", Bug::durable_before_sync, "violates S2");
    store("load_meta returns all records", Bug::hides_a_record, "violates S1");
    store("a capture is frozen", Bug::capture_not_frozen, "not a frozen view");
    store("files that differ need a digest", Bug::salted_snapshots, "capture_for_digest()");
    store("restore replaces the data", Bug::restore_keeps_keys, "violates P3");
    store("restore replaces the records", Bug::restore_keeps_records, "violates S1");
    store("restore is atomic", Bug::restore_in_place, "violates S2");
    store("restore syncs", Bug::restore_without_folder_sync, "violates S2");
    store("restore raises durable_index", Bug::restore_without_index, "violates S3");
    store("opening syncs", Bug::no_sync_on_open, "violates S2");
    store("opening sets durable_index", Bug::opens_without_index, "violates S3");
    store("a torn append is survived", Bug::no_checksum, "has zeros", &Subject::tears_appends);
    const auto full = &Subject::fills_disk;
    store("a full disk fails the commit", Bug::ignores_full_disk, "violates S2", full);
    store("storage_full keeps staged changes", Bug::forgets_staged, "violates S1", full);
    store("storage_full has written nothing", Bug::leaves_half_a_batch, "violates S2", full);
    store("request_durable may follow it", Bug::syncs_staged, "violates S1", full);
  }

  void add_existing_server() {
    both("unknown requests are refused", cluster, gets_unknown_request, "violates fail-stop");
    both("the code uses no clock", cluster, reads_clock_behind_crc, "violates D8");
    both("no random number", cluster, draws_number, "violates D8");
    both("no order of a hash map", cluster, pops_in_hash_order, "violates D8");
    both("no setting", cluster, reads_setting, "violates D8");
    both("no global variable", cluster, shares_global, "violates D8");
    both("a read deletes nothing", cluster, read_deletes, "a read changes the machine");
    both("load replaces the whole state", cluster, load_keeps_keys, "violates P3");
    both("load consults no clock", cluster, load_drops_expired, "violates P3");
    both("save consults no clock", cluster, save_drops_expired, "violates P3");
    both("a dump with a date needs a digest", cluster, saves_date, "violates D8");
    both("a dump loses no field", cluster, save_loses_field, "violates P3");
    both("a start loads no dump", cluster, imports_dump_at_start, "violates D8", "violates S1");
  }

  void both(const std::string& rule, Advised test, Mistake mistake, const char* says,
            const char* says_of_store = nullptr) {
    const auto subject = [=] { return counters(mistake, Kind::in_memory, test.release); };
    rows.push_back({rule + " (in memory)", test, subject, says});
    durable(rule, test, mistake, says_of_store != nullptr ? says_of_store : says);
  }
  void durable(const std::string& rule, Advised test, Mistake mistake, const char* says) {
    const auto subject = [=] { return counters(mistake, Kind::durable, test.release); };
    rows.push_back({rule + " (durable)", test, subject, says});
  }
  void store(const std::string& rule, Bug bug, const char* says, bool Subject::*field = nullptr) {
    Subject subject = journal(bug, bug != Bug::salted_snapshots);
    if (field != nullptr) subject.*field = true;
    rows.push_back({rule + " (durable)", search, [subject] { return subject; }, says});
  }
};

std::map<std::string, std::uint64_t> known_seeds() {
  std::map<std::string, std::uint64_t> seeds;
  std::ifstream file(SEEDS_FILE);
  std::uint64_t seed = 0;
  for (std::string rule; std::getline(file >> seed >> std::ws, rule);) seeds[rule] = seed;
  return seeds;
}

// Any of the advised seeds may find a mistake. The known one only saves the search.
TEST_CASE("the advised test finds each mistake that the manual warns of", "[sim][mistakes]") {
  std::map<std::string, std::uint64_t> seeds = known_seeds();
  const Table table;
  for (const Row& row : table.rows) {
    INFO(row.rule);
    const std::uint64_t known = seeds[row.rule];
    REQUIRE((known >= 1 && known <= row.test.seeds));
    if (row.is_found_by(known)) continue;
    WARN("the seed of \"" << row.rule << "\" is stale: run this program with [update]");
    CHECK(row.first_seed() != 0);
  }
}

TEST_CASE("the first seed that finds each mistake is written to seeds.txt", "[.][update]") {
  std::string lines;
  const Table table;
  for (const Row& row : table.rows) {
    INFO(row.rule);
    const std::uint64_t seed = row.first_seed();
    CHECK(seed != 0);
    lines += std::to_string(seed) + ' ' + row.rule + '\n';
  }
  CHECK((std::ofstream(SEEDS_FILE) << lines).flush().good());
}

TEST_CASE("the counters pass each advised test without a mistake", "[sim][mistakes]") {
  const Kind kind = GENERATE(Kind::in_memory, Kind::durable);
  for (const Advised& test : {search, upgrade, cluster}) {
    for (std::uint64_t seed = 1; seed <= 3; ++seed) {
      CHECK(test.report(counters(Mistake::none, kind, test.release), seed) == "");
    }
  }
}

}  // namespace raft::sim::mistakes::table_cases
