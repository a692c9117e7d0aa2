// The parser of raftctl's commands. Catches bad input that is accepted, or refused without a
// reason.
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "node/control/request.hpp"

namespace control_tests::requests {

using namespace raft::control;
using Words = std::vector<std::string>;

const std::string cluster = "00000000000000010000000000000abc";

TEST_CASE("a request keeps its arguments on the way to the node", "[control][request]") {
  const std::string bytes = encode_request(
      {"join", "--id", "4", "a\nb", "--cluster=" + cluster, "--through=h:1,[::1]:2", "--group=7"});
  REQUIRE(bytes.find(request_end) == bytes.size() - request_end.size());
  const Request request = decode_request(bytes.substr(0, bytes.find(request_end))).value();
  CHECK(request.verb == Verb::join);
  CHECK(request.directory == "a\nb");
  CHECK(request.id.value == 4);
  CHECK(to_string(request.cluster) == cluster);
  CHECK(request.addresses == Words{"h:1", "[::1]:2"});
  CHECK(request.group->value == 7);
}

TEST_CASE("optional arguments keep their defaults", "[control][request]") {
  CHECK_FALSE(parse_request({"transfer", "d"}).value().id);
  CHECK_FALSE(parse_request({"recover", "d", "--id=1"}).value().is_confirmed);
  CHECK(parse_request({"recover", "d", "--id=1", "--yes"}).value().is_confirmed);
}

TEST_CASE("a wrong request is refused with its fault", "[control][request]") {
  const std::string of_cluster = "--cluster=" + cluster;
  const std::vector<std::pair<Words, std::string>> cases{
      {{"dance", "d"}, "'dance' is not one of the commands status, metrics"},
      {{"status"}, "DIRECTORY is missing; usage: raftctl status DIRECTORY"},
      {{"status", ""}, "DIRECTORY is empty"},
      {{"status", "d", "more"}, "does not take 'more'"},
      {{"status", "d", "--yes"}, "does not take '--yes'"},
      {{"status", "d", "--group"}, "--group needs a value"},
      {{"status", "d", "--group=x"}, "'x' is not a group's number"},
      {{"remove", "d"}, "ID is missing"},
      {{"remove", "d", "0"}, "'0' is not a node's id"},
      {{"remove", "d", "18446744073709551616"}, "is not a node's id"},
      {{"remove", "d", "1", "--group=1", "--group=2"}, "--group is given twice"},
      {{"add", "d", "4", "host"}, "is not an address"},
      {{"add", "d", "4", "0.0.0.0:7"}, "no node can dial 0.0.0.0:7"},
      {{"add", "d", "4", "host:0"}, "no node can dial host:0"},
      {{"recover", "d", "--id=1", "--yes=no"}, "does not take '--yes=...'"},
      {{"status", "d", "--wait=5x"}, "'5x' is not a duration"},
      {{"status", "d", "--healthy"}, "--healthy needs --wait"},
      {{"status", "d", "-group=5"}, "does not take '-g...'"},
      {{"log", "d", "--count=0"}, "'0' is not a count"},
      {{"log", "d", "--from=x"}, "'x' is not an index"},
      {{"join", "d", "--id=1", of_cluster}, "--through=ADDRESS,... is missing"},
      {{"join", "d", "--id=1", of_cluster, "--through=h:1,"}, "'' is not an address"},
      {{"join", "d", "--id=1", of_cluster + "0", "--through=h:1"}, "is not a cluster's id"},
      {{"join", "d", "--id=1", "--cluster=" + std::string(32, '0'), "--through=h:1"},
       "is not a cluster's id"}};
  for (const auto& [words, fault] : cases) {
    CHECK_THROWS_WITH(parse_request(words).value(), Catch::Contains(fault));
  }
}

}  // namespace control_tests::requests
