// A value that a deletion has outdated while a client computed it is not stored.
#include "bounded.hpp"

namespace kv::eviction_cases::claims {
namespace {

Index claim(Bounded& cache, BytesView key) {
  return cache.apply({{Kind::claim_fill, key}})[0].change_index;
}

bool fills(Bounded& cache, BytesView key, Index since) {
  const Operation put{Kind::put, key, "value", Claimed{since}, 30s, false, Pin::by_default};
  return cache.apply({put})[0].outcome == Outcome::created;
}

TEST_CASE("exactly the changes of a key end its claim", "[kv][fill]") {
  struct Row {
    Operation between;
    bool is_stored;
  };
  const std::vector<Row> rows{{{Kind::erase, "a/k"}, false},
                              {{Kind::erase_prefix, "a/"}, false},
                              {{Kind::erase_prefix, ""}, false},
                              {{Kind::cancel_fills, "a/k"}, false},
                              {{Kind::cancel_fills, ""}, false},
                              {{Kind::put, "a/k", "newer", Always{}, 1s}, false},
                              {{Kind::increment, "a/k", "1", Always{}, 1s}, false},
                              {{Kind::erase, "a/k", {}, Exists{}}, true},
                              {{Kind::erase, "a/"}, true},
                              {{Kind::erase_prefix, "a/k/"}, true},
                              {{Kind::cancel_fills, "a/j"}, true},
                              {{Kind::touch, "a/k", {}, Always{}, 1h}, true},
                              {{Kind::claim_fill, "a/k"}, true}};
  const bool restarts = GENERATE(false, true);
  Bounded cache(GENERATE(false, true), 20);
  for (const Row& row : rows) {
    CAPTURE(restarts, &row - rows.data());
    cache.apply({{Kind::erase_prefix}});
    const Index since = claim(cache, "a/k");
    CHECK(cache.state().bytes == 0);
    test::BytesReader snapshot(cache.snapshot());
    if (restarts) REQUIRE(cache.driver.restore(snapshot, cache.index));
    cache.apply({row.between});
    cache.time += 2s;
    CHECK(fills(cache, "a/k", since) == row.is_stored);
    CHECK_FALSE(cache.driver.store().get("a/k").value().value_or(Item()).is_pinned);
    CHECK(cache.state().claims == ClaimState{});
  }
}

TEST_CASE("a later client's claim does not revive an outdated one", "[kv][fill]") {
  Bounded cache(false, 20);
  const Index outdated = claim(cache, "k");
  cache.apply({{Kind::erase, "k"}});
  const Index later = claim(cache, "k");
  CHECK(later > outdated);
  CHECK(claim(cache, "k") == later);
  CHECK_FALSE(fills(cache, "k", outdated));
  CHECK(fills(cache, "k", later));
}

TEST_CASE("abandoned claims are bounded, and make way for new ones", "[kv][fill]") {
  Bounded cache(false, 20);
  const auto key = [](std::uint64_t number) { return name(number) + Bytes(2000, 'k'); };
  std::vector<Index> since;
  since.reserve(3000);
  for (std::uint64_t number = 0; number < 3000; ++number) {
    since.push_back(claim(cache, key(number)));
    REQUIRE(cache.state().claims.bytes <= 2 << 20);
  }
  CHECK_FALSE(fills(cache, key(0), since[0]));
  CHECK(fills(cache, key(2600), since[2600]));
  CHECK(cache.snapshot().size() < 3 << 20);
}

TEST_CASE("claims need version 6", "[kv][fill][version]") {
  Bounded cache(false, 20, 5);
  for (const Operation& operation : {Operation{Kind::claim_fill, "k"},
                                     {Kind::cancel_fills},
                                     {Kind::put, "k", "v", Claimed{{7}}}}) {
    const Bytes bytes = encode(Command{operation, {Kind::get, "other"}});
    CHECK(version_of(bytes) == 6);
    CHECK(count_operations(bytes) == 2);
    CHECK(decode_command(bytes).value().front() == operation);
    CHECK_THROWS_AS(cache.apply({operation}), raft::NewerFormat);
  }
}

}  // namespace
}  // namespace kv::eviction_cases::claims
