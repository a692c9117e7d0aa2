// The names that release 9ee54bd added to the interface, and that neither its examples nor
// groups_user.cpp use. Most of the test is that this file compiles and links.
#include <boost/asio/use_future.hpp>
#include <catch2/catch.hpp>
#include <libraft/raft.hpp>
#include <libraft/sim.hpp>
#include <ostream>
#include <set>
#include <type_traits>

namespace release_9ee54bd {

/// Compiles only if the value has exactly this type.
template <class Wanted, class Found>
void is(const Found&) {
  static_assert(std::is_same_v<Wanted, Found>);
}

// The functions below are not called. They have external linkage, so the linker resolves them.

void use_group(raft::Group& group) {
  group.async_set_priority(2, boost::asio::use_future).get();
  const raft::LogPage page{
      .commands = {raft::LoggedCommand{.id = {}, .time = raft::LogTime{}, .command = ""}},
      .next = raft::Index{}};
  is<raft::EntryId>(page.commands.front().id);
}

void use_status(const raft::PeerStatus& peer, const raft::MemberVersion& member) {
  is<std::optional<raft::MemberHealth>>(peer.health);
  is<std::optional<raft::MemberHealth>>(member.health);
  const raft::MemberHealth health{};
  is<raft::Index>(health.applied);
  is<raft::Duration>(health.sync_time);
  is<raft::Duration>(health.apply_delay);
  is<bool>(health.is_short);
  is<bool>(health.is_restoring);
  is<bool>(health.is_healing);
  is<bool>(health.is_slow);
}

void use_simulator(raft::sim::Subject& subject, raft::sim::Options& options,
                   const raft::sim::Summary& summary, std::ostream& picture) {
  subject.fills_disk = true;
  subject.without_memory = [](std::size_t) {};
  options.draws_nodes = true;
  options.timeline = &picture;
  is<std::map<std::string, std::uint64_t>>(summary.reached);
}

TEST_CASE("the values that 9ee54bd added mean what they meant", "[compat]") {
  CHECK(static_cast<int>(raft::Errc::compacted) == 23);
  CHECK(std::string(raft::to_string(raft::Errc::compacted)) == "compacted");
  CHECK_FALSE(raft::may_retry(raft::Errc::compacted));
  CHECK(raft::newest_library_version >= 3);
  using enum raft::sim::Fault;
  const std::set faults{machine_full, machine_error,  machine_hang, low_space, running_rot,
                        no_memory,    large_commands, idle_hours,   aimed};
  CHECK(faults.size() == 9);
  CHECK(*faults.begin() > group_erase);
}

}  // namespace release_9ee54bd
