// Options and machines with which a start would make a second cluster, or replicas that differ.
#include <catch2/catch.hpp>
#include <type_traits>

#include "tests/libraft/node/services.hpp"

namespace starts_cases {

using Catch::Matchers::Contains;
using Catch::Matchers::StartsWith;
using test::failure_of;

struct Count final : raft::MemoryMachine {
  std::string apply(const raft::AppliedEntry&) override { return std::to_string(++count); }
  std::string save() const override { return std::to_string(count); }
  void load(const std::string& saved) override { count = std::stol(saved); }
  long count = 0;
};

TEST_CASE("a bootstrap beside another way to start is refused, but not for a member",
          "[node][starts]") {
  test::Services servers;
  raft::Founding mixed = GENERATE(raft::bootstrap_with({{1, "127.0.0.1:1"}, {2, "127.0.0.1:2"}}),
                                  raft::join_through({"127.0.0.1:2"}), raft::wait_to_be_added());
  mixed.bootstrap = true;
  CHECK_THAT(failure_of([&] { servers.start(1, mixed); }),
             StartsWith("invalid_argument: the options say"));
  CHECK(servers.start(1, raft::bootstrap_alone()).execute("one") == "1");
  servers.stop(1);
  CHECK(servers.start(1, mixed).execute("two") == "2");
}

TEST_CASE("a way to join goes before the list of members", "[node][starts]") {
  test::Services servers;
  raft::Server& one = servers.start(1, raft::bootstrap_alone());
  one.execute("one");
  const bool waits = GENERATE(false, true);
  raft::Founding both = waits ? raft::wait_to_be_added() : raft::join_through({one.address()});
  both.initial_members = {{{2}, "127.0.0.1:2"}};
  raft::Server& two = servers.start(2, both);
  if (waits) one.add_member(2, two.address());
  CHECK(two.execute("two") == "2");
  CHECK(two.node().identity().cluster == one.node().identity().cluster);
}

TEST_CASE("a machine that has run before is refused until it is assigned anew", "[node][starts]") {
  const test::TemporaryFolder folder;
  raft::ServerOptions options{.id = 1, .data_dir = folder.path() + "/1"};
  options.node.listen = "127.0.0.1:0";
  options.group.founding = raft::bootstrap_alone();
  Count machine;
  { const raft::Server idle(options, machine); }
  raft::Server(options, machine).execute("up");
  SECTION("after a command") {}
  SECTION("after a snapshot") {
    machine = Count();
    options.group.founding.backup = folder.path() + "/backup";
    raft::Server(options, machine).backup(options.group.founding.backup);
    machine = Count();
    options.data_dir = folder.path() + "/restored";
    raft::Server(options, machine).read([] {});
  }
  SECTION("on an empty directory") { options.data_dir = folder.path() + "/empty"; }
  CHECK_THAT(failure_of([&] { raft::Server(options, machine).status(); }),
             StartsWith("invalid_argument") && Contains("has run before"));
  machine = Count();
  CHECK(raft::Server(options, machine).execute("up") ==
        (options.data_dir.ends_with("empty") ? "1" : "2"));
}

/// Has all that a durable machine needs, but for has_prior_state().
struct Store : raft::DurableStateMachine {
  raft::Bytes apply(const raft::AppliedEntry&) override;
  std::unique_ptr<raft::SnapshotReader> capture() override;
  raft::Result<void> commit(raft::Index, std::span<const raft::MetaRecord>) override;
  raft::Result<std::vector<raft::MetaRecord>> load_meta() override;
  raft::Index durable_index() const override;
  void request_durable(raft::Index) override;
  raft::Result<void> restore(raft::SnapshotReader&, raft::Index,
                             std::span<const raft::MetaRecord>) override;
};
struct CompleteStore : Store {
  bool has_prior_state() const override;
};
static_assert(std::is_abstract_v<Store> && !std::is_abstract_v<CompleteStore>);

}  // namespace starts_cases
