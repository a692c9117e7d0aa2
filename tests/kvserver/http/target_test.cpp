// Targets, escapes, units and addresses: the small grammars at the edge. Catches keys that are
// decoded twice or normalised like file paths, and numbers that wrap around.
#include "kvserver/api/target.hpp"

#include <catch2/catch.hpp>

namespace kv::target_cases {

TEST_CASE("percent-encoding is undone exactly once", "[http][target][K02]") {
  CHECK(percent_decode("a%2Fb", Plus::plus) == "a/b");
  CHECK(percent_decode("%2561", Plus::plus) == "%61");
  CHECK(percent_decode("%00%ff", Plus::plus) == std::string("\0\xff", 2));
  CHECK(percent_decode("a+b", Plus::plus) == "a+b");
  CHECK(percent_decode("a+b", Plus::space) == "a b");
  CHECK(percent_decode("%2b", Plus::space) == "+");
  for (const char* bad : {"%", "%4", "%zz", "a%4g", "%%41"}) {
    CHECK_FALSE(percent_decode(bad, Plus::plus));
  }
}

TEST_CASE("every byte can be encoded", "[http][target]") {
  std::string all;
  std::string encoded;
  for (int byte = 0; byte < 256; ++byte) {
    all.push_back(static_cast<char>(byte));
    encoded += {'%', "0123456789abcdef"[byte / 16], "0123456789ABCDEF"[byte % 16]};
  }
  CHECK(percent_decode(encoded, Plus::plus) == all);
  CHECK(percent_decode(encoded, Plus::space) == all);
}

TEST_CASE("a path is split off but never normalised", "[http][target][K01]") {
  const auto target = split_target("/v1/kv/../..//./etc\\passwd?a=b?c");
  REQUIRE(target);
  CHECK(target->path == "/v1/kv/../..//./etc\\passwd");
  CHECK(target->query == "a=b?c");
  CHECK(split_target("http://host:1/p?q")->path == "/p");
  CHECK(split_target("HTTP://host")->path == "/");
  for (const char* bad : {"", "host:443", "*", "http://", "http:///p", "/a#b", "a/b"}) {
    CHECK_FALSE(split_target(bad));
  }
}

TEST_CASE("a query is a list of parameters", "[http][target]") {
  const auto query = Query::parse("key=a%26b&value=&flag&x=1=2");
  REQUIRE(query);
  CHECK(*query->find("key") == "a&b");
  CHECK(query->find("value")->empty());
  CHECK(query->find("flag")->empty());
  CHECK(*query->find("x") == "1=2");
  CHECK(query->find("other") == nullptr);
  CHECK(Query::parse("a=1&a=2")->parameters().size() == 2);  // What it means is up to the route.
  CHECK_FALSE(Query::parse("a=%"));
  std::string many;
  for (int i = 0; i < 1000; ++i) many += "p" + std::to_string(i) + "=&";
  CHECK_FALSE(Query::parse(many));
}

TEST_CASE("what is printed cannot move a cursor", "[http][target][S12]") {
  CHECK(printable("a\r\n\x1b[31m\xff") == "a\\x0d\\x0a\\x1b[31m\\xff");
  CHECK(printable("\\\u00a0") == "\\\\xc2\\xa0");
  CHECK(printable(std::string(100, 'x'), 10) == "xxxxxxxxxx...");
}

}  // namespace kv::target_cases
