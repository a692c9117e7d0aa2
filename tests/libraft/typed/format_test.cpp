#include "tests/libraft/typed/golden.hpp"
#include "tests/libraft/typed/lab.hpp"
#include "tests/libraft/typed/sample.hpp"

namespace format_test {

using namespace typed_sample;
using namespace std::chrono_literals;
using Codec = raft::Codec<Shop>;
namespace golden = typed_golden;

Item item(Colour colour, std::uint16_t stock) {
  const Place place{{"a\0b", 3}, -2};
  return {true, -1.5, colour, place, {1, 70000}, {{"x", {9}}}, {3, 200}, 250ms, stock};
}

TEST_CASE("commands, replies and snapshots have their golden bytes", "[typed][format]") {
  const Put first{"lamp", -300, item(Colour::red, 7)};
  const Put second{"", std::int64_t{1} << 40, item(Colour::blue, 500)};
  CHECK(Codec::encode(first) == golden::command_1);
  CHECK(Codec::encode(second) == golden::command_2);
  CHECK(Codec::encode(Clear{}) == golden::clear_2);

  typed_lab::Lab<Shop> shop;
  shop->now = 1s;
  shop.execute(first);
  CHECK(shop->apply(Codec::encode(first)) == golden::reply_1);
  CHECK(shop->snapshot() == golden::snapshot_1);
  shop->version = 2;
  shop.execute(second);
  CHECK(shop->apply(Codec::encode(second)) == golden::reply_2);
  CHECK(shop->snapshot() == golden::snapshot_2);
}

TEST_CASE("the golden samples can be read", "[typed][format]") {
  CHECK(Codec::decode<Put>(golden::command_1)->item == item(Colour::red, 7));
  CHECK(Codec::decode_reply<Put>(golden::reply_2) == item(Colour::blue, 500));
  for (const std::string_view snapshot : {golden::snapshot_1, golden::snapshot_2}) {
    typed_lab::Lab<Shop> shop;
    shop->restore(raft::Bytes(snapshot)).value();
    CHECK(shop.state().items.at({"lamp", -300}) == item(Colour::red, 7));
    shop->now = shop->machine.next_deadline()->time.since_founding;
    CHECK(shop->now == 1250ms);
    shop->tell_time();
    CHECK(shop.state().items.scan().empty());
  }
}

TEST_CASE("long keys share a golden bucket", "[typed][format]") {
  const std::string name(65'535 - 6, 'k');
  typed_lab::Lab<Shop> shop;
  for (const char* rest : {"b", "a"}) shop.execute(Put{name + rest, 1});
  const auto map = raft::make_memory_map();
  map->restore(*shop->machine.capture()).value();
  using namespace std::string_literals;
  const std::string row = "\11\0\0\0\201\200\200\200\0\0\0\0\200"s;
  CHECK(map->find("items\0"s + name) == "\4\0\0\0a\0\0\201"s + row + "\4\0\0\0b\0\0\201"s + row);
}

}  // namespace format_test
