// The names that release c03c8b7 added to the interface, and that its examples do not use. Most of
// the test is that this file compiles and links.
#include <catch2/catch.hpp>
#include <libraft/raft.hpp>
#include <libraft/sim.hpp>
#include <type_traits>

namespace release_c03c8b7 {

namespace sim = raft::sim;

static_assert(std::is_same_v<decltype(sim::Subject::describe), sim::Describe>);
static_assert(std::is_same_v<decltype(sim::Options::shows_commands), bool>);
static_assert(std::is_same_v<decltype(sim::Options::shows_packets), bool>);
static_assert(std::is_same_v<decltype(sim::Summary::Violation::has_example), bool>);

// The functions below are not called. They have external linkage, so the linker resolves them.

boost::asio::any_io_executor use_group(const raft::Group& group) { return group.executor(); }

std::string use_report(const sim::Summary::Violation& violation, const sim::Options& options,
                       const sim::Subject& subject) {
  return sim::report_of(violation, options, subject);
}

sim::Describe use_describe() {
  return {.command = [](raft::BytesView command) { return std::string(command); },
          .reply = [](raft::BytesView, raft::BytesView reply) { return std::string(reply); }};
}

TEST_CASE("the values that c03c8b7 added mean what they meant", "[compat]") {
  CHECK_FALSE(sim::Options{}.shows_commands);
  CHECK(sim::Options{}.shows_packets);
  CHECK_FALSE(sim::Summary::Violation{}.has_example);
  CHECK_FALSE(sim::Subject{}.describe.command);
  CHECK_FALSE(sim::Subject{}.describe.reply);
}

}  // namespace release_c03c8b7
