// The names that release b8cf9d4 added to the interface, and that neither its examples nor
// groups_user.cpp use. Most of the test is that this file compiles and links.
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_future.hpp>
#include <catch2/catch.hpp>
#include <libraft/abi.hpp>
#include <libraft/legacy.hpp>
#include <libraft/ordered_map.hpp>
#include <libraft/raft.hpp>
#include <libraft/sim.hpp>
#include <type_traits>

namespace release_b8cf9d4 {

using namespace std::chrono_literals;
using boost::asio::use_future;
using raft::Bytes;
using raft::BytesView;
using raft::Index;
using raft::Result;
using Reader = std::unique_ptr<raft::SnapshotReader>;

/// Compiles only if the value has exactly this type.
template <class Wanted, class Found>
void is(const Found&) {
  static_assert(std::is_same_v<Wanted, Found>);
}

struct Machine : raft::DurableStateMachine {
  Reader capture_for_digest() override { return raft::failed_snapshot({raft::Errc::corrupt, ""}); }
  void on_restored(Index) override {}
  bool has_prior_state() const override { return false; }
  Result<void> quarantine_state() override { return {}; }
};

struct View final : raft::OrderedMap::View {
  Result<bool> next(const raft::OrderedMap::Visitor&) override { return false; }
  void report_damage(const raft::Error&) override {}
};

struct Converter final : raft::legacy::Converter {
  bool is_old(const std::string&, const std::optional<Bytes>&) const override { return false; }
  Result<Bytes> command(BytesView old) const override { return Bytes(old); }
  Result<Bytes> reply(BytesView old) const override { return Bytes(old); }
  Result<void> snapshot(raft::SnapshotReader&, const Output& output) const override {
    return output("");
  }
  std::string store_name() const override { return "store"; }
  Result<Index> store(const std::string&, const std::string&) const override { return Index{}; }
};

// The functions below are not called. They have external linkage, so the linker resolves them.

void use_server(raft::Server& server) {
  is<Bytes>(server.execute_at_version(2, "command"));
  raft::Group& group = server.group();
  is<raft::StateComparison>(group.async_compare(use_future).get());
  const raft::Term term = group.async_await_leadership(use_future).get();
  group.async_await_leadership_end(term, use_future).get();
  is<raft::LoggedMembership>(group.async_await_membership(Index{}, use_future).get());
  raft::ProposeOptions options;
  options.machine_version = 2;
  options.term = term;
  options.frees_space = true;
}

void use_options(raft::GroupOptions& options) {
  options.hold_version = raft::ClusterVersion{.library = 2, .machine = 1};
  options.integrity = raft::Integrity{
      .compare = true, .compare_every = 1h, .compare_bytes_per_second = 1, .heal = true};
  options.spread_leaders = true;
  options.probe_members = true;
}

void use_status(const raft::Status& status) {
  is<bool>(status.storage_full);
  is<bool>(status.is_asleep);
  is<std::string>(status.version_waits_for);
  is<raft::Duration>(status.oldest_session);
  is<std::optional<raft::Error>>(status.damage);
  is<raft::ClusterVersion>(status.membership.membership->version);
  is<std::uint64_t>(status.counters.comparisons);
  is<std::uint64_t>(status.counters.healings);
  for (const raft::MemberVersion& member : status.member_versions) {
    is<raft::NodeId>(member.id);
    is<std::optional<raft::ClusterVersion>>(member.newest);
    is<std::optional<raft::ClusterVersion>>(member.accepted);
    is<bool>(member.is_silent);
  }
  if (!status.comparison) return;
  is<Index>(status.comparison->index);
  is<raft::StateComparison::Verdict>(status.comparison->verdict);
  is<std::vector<raft::NodeId>>(status.comparison->differing);
  is<std::vector<raft::NodeId>>(status.comparison->absent);
  is<std::uint64_t>(status.comparison->bytes);
  is<raft::Duration>(status.comparison->age);
}

void use_files(const std::string& path, Machine& machine) {
  const Reader reader = raft::snapshot_of_file(path, raft::AfterReading::keep);
  is<Result<void>>(raft::restore_file(*reader, path));
  is<Result<void>>(raft::replace_path(path, path));
  is<Result<Index>>(raft::skip_indexes(path, machine));
  is<Result<Index>>(raft::skip_indexes(path, machine, raft::GroupId{1}));
  is<bool>(raft::inspect(path, raft::MachineKind::is_durable).value().needs_conversion);
  is<raft::ClusterVersion>(raft::SnapshotFile().version);
}

void use_map(raft::DurableMap& map, const std::string& folder) {
  const raft::OrderedMap::Tally tally = [](BytesView, BytesView) -> Result<std::uint64_t> {
    return std::uint64_t{1};
  };
  is<Reader>(raft::OrderedMap::capture(map.verifying_view(), tally));
  is<Result<void>>(map.restore(*map.capture(tally), Index{}, {}, tally));
  is<Result<void>>(map.quarantine());
  map.request_compaction();
  is<Result<void>>(raft::quarantine_disk_map(folder));
  is<Result<Index>>(raft::verify_disk_map(folder));
  is<Result<Index>>(raft::verify_disk_map(folder, tally));
}

void use_legacy(boost::asio::io_context& context, raft::MetaRecord& record) {
  const Converter converter;
  is<Result<std::unique_ptr<raft::Node>>>(raft::Node::open(context, {}, &converter));
  is<Result<void>>(raft::legacy::convert("data", &converter));
  is<Result<void>>(raft::legacy::convert("data", nullptr, raft::LogSink()));
  is<Result<void>>(raft::legacy::convert(record, converter));
  const auto visit = [](BytesView, BytesView) -> Result<void> { return {}; };
  is<Result<void>>(raft::legacy::read_database("store", visit));
}

void use_simulator(raft::sim::Subject& subject) {
  subject.earlier_durable_machine = subject.durable_machine;
  subject.digest = [](const raft::StateMachine&) { return Bytes(); };
  using enum raft::sim::Fault;
  for (const auto fault : {upgrade, damage, priorities, group_stop, group_erase}) {
    is<raft::sim::Fault>(fault);
  }
}

TEST_CASE("the values that b8cf9d4 added mean what they meant", "[compat]") {
  CHECK(static_cast<int>(raft::Errc::version_too_old) == 21);
  CHECK(static_cast<int>(raft::Errc::healing) == 22);
  CHECK(raft::may_retry(raft::Errc::healing));
  CHECK(raft::newest_library_version >= 2);
  CHECK(raft::skipped_indexes_min >= 1U << 20U);
  const raft::ClusterVersion version{2, 3};
  CHECK(to_string(version) == "3 (libraft 2)");
  CHECK(version.covers({}));
  CHECK_FALSE(version.covers({3, 3}));
  using enum raft::StateComparison::Verdict;
  std::string verdicts;
  for (const auto verdict : {equal, outvoted, split, incomplete}) {
    verdicts.append(raft::to_string(verdict)).append(" ");
  }
  CHECK(verdicts == "equal outvoted split incomplete ");
  CHECK_THROWS_AS(throw raft::NewerFormat("a command"), raft::Failure);
}

}  // namespace release_b8cf9d4
