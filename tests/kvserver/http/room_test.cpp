// What the cache admits near its limit and on a short disk, over a fake cluster.
#include <sched.h>

#include <catch2/catch.hpp>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <set>

#include "kvserver/cache/dead_space.hpp"
#include "kvserver/daemon/cores.hpp"
#include "kvserver/daemon/data_folder.hpp"
#include "kvserver/daemon/system.hpp"
#include "kvserver/store/old/upgrade.hpp"
#include "tests/kvserver/http/service_fixture.hpp"

namespace http_test::room_cases {
namespace {

using namespace std::chrono_literals;

struct Limited : Fixture {
  explicit Limited(std::uint32_t version = machine_version) {
    backend.state.version = {std::min(version, raft::newest_library_version), version};
    backend.apply({{Kind::set_limit, {}, "1000000"}});
  }

  void store(const std::string& key, std::size_t bytes, raft::Duration ttl = {}) {
    backend.apply({{Kind::put, key, std::string(bytes, 'v'), Always{}, ttl}});
  }
  unsigned put(const std::string& key, std::size_t bytes) {
    return serve(Method::put, "/v1/kv/" + key + "?ttl=1h", std::string(bytes, 'v')).status;
  }
  bool shows_full() {
    const bool in_status = serve(Method::get, "/v1/status").body.find(R"("full":true)") != npos;
    CHECK(in_status == (serve(Method::get, "/metrics").body.find("\nkv_full 1") != npos));
    return in_status;
  }

  static constexpr std::size_t npos = std::string::npos;
};

}  // namespace

// Catches a write that is acknowledged, and evicted by the next entry.
TEST_CASE("an evictable key that cannot fit beside too few evictable keys is refused",
          "[http][cache][evict]") {
  Limited f(GENERATE(4U, machine_version));
  f.store("pinned", 900'000, GENERATE(0s, 30s));
  for (const char* key : {"a", "b", "c"}) f.store(key, 20'000, 1h);
  CHECK_FALSE(f.shows_full());
  const std::string key = GENERATE("new", "a");
  CHECK(f.put(key, 110'000) == 507);
  CHECK(f.backend.store().state().keys == 4);
  CHECK(f.shows_full());

  SECTION("but one that fits once they have gone is kept") {
    CHECK(f.put(key, 95'000) / 100 == 2);
    f.backend.apply({});
    CHECK(f.backend.value(key).size() == 95'000);
  }
  SECTION("until there is room") {
    f.backend.apply({{Kind::erase, "pinned"}});
    CHECK_FALSE(f.shows_full());
    CHECK(f.put(key, 110'000) / 100 == 2);
  }
}

TEST_CASE("a key that cannot fit is refused while the keys of version 4 are being counted",
          "[http][cache][evict]") {
  Limited f(4);
  for (std::size_t key = 0; key < 2 * old::counted_at_once; ++key)
    f.store("a" + std::to_string(key), 0);
  f.store("permanent", 600'000);
  f.backend.state.version = FakeBackend::newest;
  f.store("login", 100, 1h);
  REQUIRE_FALSE(f.backend.store().state().unevictable_bytes());
  CHECK(f.put("large", 200'000) == 507);
  CHECK(f.put("fits", 100'000) == 201);
}

TEST_CASE("at version 4 an ordinary full cache admits a write without a search",
          "[http][cache][evict]") {
  Limited f(4);
  for (int key = 0; key < 120; ++key) f.store(std::to_string(key), 10'000, 1h);
  f.store("lock", 1, 50s);
  CHECK(f.put("page", 20'000) == 201);
  CHECK(f.backend.read_deadlines.empty());
}

TEST_CASE("a full node that lags does not refuse what a deletion has made room for",
          "[http][cache][evict]") {
  Limited f;
  f.store("pinned", 1'100'000);
  f.backend.apply({});
  REQUIRE(f.backend.store().state().full != 0);
  const std::string_view target = GENERATE("/v1/kv/new", "/v1/kv/new?ttl=1h");
  CHECK(f.serve(Method::put, target, "v").status == 507);
  f.backend.at_barrier = [&] { f.backend.apply({{Kind::erase, "pinned"}}); };
  CHECK(f.serve(Method::put, target, "v").status == 201);
}

TEST_CASE("a refusal says what fills the cache", "[http][cache][evict]") {
  Limited f;
  f.store("permanent", 1000);
  f.backend.apply({{Kind::put, "lock", Bytes(GENERATE(990'000U, 1'100'000U), 'v'), Always{}, 1h,
                    false, Pin::yes}});
  const Response refused = f.serve(Method::put, "/v1/kv/new?ttl=1h", std::string(20'000, 'v'));
  const std::string pinned = std::to_string(f.backend.store().state().pins.bytes);
  CHECK_THAT(refused.body, Catch::Contains("1 of 2 keys have no ttl and take 1137 bytes") &&
                               Catch::Contains("1 pinned keys take " + pinned + " bytes") &&
                               Catch::Contains("pin=false"));
}

// Catches the alert that limits differ, on every node that is upgraded with the default limit.
TEST_CASE("a node reports as its limit the one that it would put in force", "[http][cache]") {
  Fixture f({}, {.data_bytes_max = 300, .former_bytes_max = 500});
  f.backend.state.version = {1, 1};
  f.backend.apply({{Kind::set_limit, {}, "500"}});
  CHECK(f.cache.facts().data_bytes_max == 500);
  f.backend.state.version = FakeBackend::newest;
  CHECK(f.cache.facts().data_bytes_max == 300);
}

TEST_CASE("the keys of a batch must fit together", "[http][cache][evict]") {
  Limited f(GENERATE(4U, machine_version));
  f.store("pinned", 900'000);
  f.store("a", 1000, 1h);
  const std::string rest = R"(","ttl":3600,"value":")" + std::string(60'000, 'v') + R"("})";
  const std::string batch = R"([{"op":"put","key":"x)" + rest + R"(,{"op":"put","key":"y)" + rest;
  CHECK(f.serve(Method::post, "/v1/batch", batch + "]").status == 507);
}

TEST_CASE("room is not counted on once permanent keys have taken it", "[http][cache][evict]") {
  Limited f(GENERATE(4U, machine_version));
  for (int key = 0; key < 100; ++key) f.store(std::to_string(key), 10'000, 1h);
  CHECK(f.put("first", 20'000) == 201);
  CHECK(f.backend.barriers == 0);  // A cache at its limit asks the leader no more than before.
  f.store("pinned", 990'000);
  f.backend.apply({});
  REQUIRE(f.backend.store().state().full == 0);
  CHECK(f.put("second", 20'000) == 507);
}

TEST_CASE("a full node refuses a deadline that keeps a key, and takes one that releases it",
          "[http][cache][evict]") {
  Limited f;
  f.store("pinned", 1'100'000);
  CHECK(f.serve(Method::post, "/v1/kv/pinned?op=touch&ttl=1h&pin=true").status == 507);
  CHECK(f.backend.commands.empty());
  CHECK(f.serve(Method::post, "/v1/kv/pinned?op=touch&ttl=1").status == 200);
}

TEST_CASE("the machine refuses writes that those under way leave no room for",
          "[http][cache][evict]") {
  Limited f;
  f.backend.apply({});
  const bool are_overwrites = GENERATE(false, true);
  f.backend.holding = true;
  std::vector<std::shared_ptr<PatientClient>> clients;
  for (const std::string_view target : {"/v1/kv/a", "/v1/kv/b", "/v1/kv/c", "/v1/kv/d"}) {
    clients.push_back(
        f.begin({Method::put, are_overwrites ? "/v1/kv/a" : target, {}, Bytes(600'000, 'v')}));
  }
  CHECK(f.backend.commands.size() == 4);
  f.backend.holding = false;
  while (f.backend.held() != 0) f.backend.release_one();
  std::string statuses;
  for (const auto& client : clients) {
    statuses += std::to_string(f.finish(client)->response->status) + " ";
  }
  CHECK(statuses == (are_overwrites ? "201 200 200 200 " : "201 201 507 507 "));
}

TEST_CASE("a write that the machine has refused succeeds once under the same key",
          "[http][cache][evict]") {
  Limited f;
  f.backend.remembers_sessions = true;
  f.backend.apply({});
  const auto write = [&](std::string_view key) {
    Request request{Method::put, "/v1/kv/k", {}, "v"};
    request.headers.idempotency_key = key;
    return f.begin(std::move(request));
  };
  f.backend.holding = true;
  const auto first = write("client:1");
  f.store("pinned", 1'100'000);
  f.backend.holding = false;
  f.backend.release_one();
  const Response refused = *f.finish(first)->response;
  CHECK(code(refused) == "memory_full");
  CHECK_THAT(refused.body, Catch::Contains(R"("retryable":true)"));
  f.backend.apply({{Kind::erase, "pinned"}});
  SECTION("also if it is refused again") {
    f.backend.holding = true;
    const auto second = write("client:1");
    f.store("pinned", 1'100'000);
    f.backend.holding = false;
    f.backend.release_one();
    CHECK(f.finish(second)->response->status == 507);
    f.backend.apply({{Kind::erase, "pinned"}});
  }
  SECTION("but no other request does") {
    Request other{Method::put, "/v1/kv/k", {}, "another value"};
    other.headers.idempotency_key = "client:1";
    const auto client = f.begin(std::move(other));
    CHECK(code(*f.finish(client)->response) == "key_reused");
  }
  CHECK(f.finish(write("client:1"))->response->status == 201);
  f.backend.apply({{Kind::erase, "k"}});
  CHECK(f.finish(write("client:1"))->response->status == 201);
  CHECK(f.serve(Method::get, "/v1/kv/k").status == 404);
  // In the client's own session, which then is remembered for an hour from the success.
  for (const raft::ProposeOptions& with : f.backend.options) {
    CHECK(with.session.client == f.backend.options.front().session.client);
  }
}

TEST_CASE("only what deletes and stores nothing may use a short disk", "[http][cache]") {
  Fixture f;
  const auto frees = [&](Method method, std::string_view target, std::string_view body = {}) {
    f.backend.options.clear();
    f.serve(method, target, body);
    return f.backend.options.at(0).frees_space;
  };
  CHECK(frees(Method::delete_, "/v1/kv/a"));
  CHECK(frees(Method::get, "/del?key=a"));
  CHECK(frees(Method::delete_, "/v1/kv?prefix=a"));
  CHECK(frees(Method::post, "/v1/batch", R"([{"op":"delete","key":"a"},{"op":"get","key":"b"}])"));
  CHECK_FALSE(frees(Method::put, "/v1/kv/a"));
  CHECK_FALSE(frees(Method::post, "/v1/kv/a?op=touch&ttl=1"));
  CHECK_FALSE(
      frees(Method::post, "/v1/batch", R"([{"op":"delete","key":"a"},{"op":"incr","key":"b"}])"));
}

TEST_CASE("on a short disk files are rewritten at once, and for any dead data", "[http][cache]") {
  DeadSpace space(0);
  std::string looks;
  for (const std::uint64_t mebibytes :
       {90U, 90U, 90U, 90U, 90U, 80U, 80U, 80U, 80U, 80U, 80U, 79U, 79U}) {
    looks += space.look(mebibytes << 20, true) ? 'x' : '.';
  }
  CHECK(looks == "x.....x......");
}

// A node that installs a snapshot holds its old data, the new data, and what a backup still reads.
TEST_CASE("the default limit leaves memory for three copies of the data", "[http][cache]") {
  constexpr std::uint64_t mebibyte = 1 << 20;
  CHECK(default_data_limit(512 * mebibyte) == 128 * mebibyte);
  CHECK(default_data_limit(3200 * mebibyte) == 1024 * mebibyte);
  CHECK(default_data_limit(GENERATE(0U, 128U, 150U) * mebibyte) == 16 * mebibyte);
}

TEST_CASE("the usable memory is the least limit of the control groups", "[http][cache]") {
  const auto folder = kv::TemporaryFolder::make();
  REQUIRE(folder);
  const std::string root = (*folder)->path();
  const auto write = [&](const std::string& name, const char* text) {
    std::filesystem::create_directories(std::filesystem::path(root + name).parent_path());
    std::ofstream(root + name) << text << '\n';
  };
  write("/proc/self/cgroup", "0::/slice/unit");
  write("/sys/fs/cgroup/slice/unit/memory.max", "9000");
  write("/sys/fs/cgroup/slice/unit/memory.high", "max");
  CHECK(usable_memory(root) == 9000);
  write("/sys/fs/cgroup/slice/unit/memory.high", "8000");
  CHECK(usable_memory(root) == 8000);
  write("/sys/fs/cgroup/slice/memory.high", "7000");
  CHECK(usable_memory(root) == 7000);
  write("/proc/self/cgroup", "5:cpu:/other\n4:memory:/unit");
  write("/sys/fs/cgroup/memory/unit/memory.limit_in_bytes", "6000");
  CHECK(usable_memory(root) == 6000);
}

TEST_CASE("I/O threads follow the cores that the control groups allow", "[http][process]") {
  const auto folder = *TemporaryFolder::make();
  const std::string root = folder->path();
  const auto write = [&](const std::string& file, const std::string& text) {
    std::filesystem::create_directories(std::filesystem::path(root + file).parent_path());
    std::ofstream(root + file) << text << '\n';
  };
  cpu_set_t allowed;
  REQUIRE(::sched_getaffinity(0, sizeof(allowed), &allowed) == 0);
  const auto cores = static_cast<std::size_t>(CPU_COUNT(&allowed));
  write("/proc/self/cgroup", "0::/slice/unit");
  write("/sys/fs/cgroup/slice/unit/cpu.max", "max 100000");
  CHECK(usable_cores(root) == cores);
  write("/sys/fs/cgroup/slice/cpu.max", GENERATE("150000 100000", "5000 100000"));
  CHECK(usable_cores(root) == 1);
  write("/proc/self/cgroup", "5:cpuset:/other\n4:cpu,cpuacct:/unit");
  write("/sys/fs/cgroup/cpu/unit/cpu.cfs_period_us", "100000");
  write("/sys/fs/cgroup/cpu/unit/cpu.cfs_quota_us", "-1");
  CHECK(usable_cores(root) == cores);
  write("/sys/fs/cgroup/cpu/unit/cpu.cfs_quota_us", "100000");
  CHECK(usable_cores(root) == 1);

  std::string threads;
  for (const std::size_t usable : {1U, 2U, 3U, 4U, 6U, 64U}) {
    threads += std::to_string(default_io_threads(usable));
  }
  CHECK(threads == "001244");
}

// Catches keys in use that a scan evicts, because they were used before the cache was near its
// limit.
TEST_CASE("a touch and a get in a batch leave read marks", "[http][cache][evict]") {
  Limited f;
  for (const char* key : {"touched", "read", "unused"}) f.store(key, 10, 1h);
  f.store("pinned", 10);
  f.serve(Method::post, "/v1/kv/touched?op=touch&ttl=2h");
  f.serve(Method::post, "/v1/batch", R"([{"op":"get","key":"read"},{"op":"get","key":"pinned"}])");
  f.context.poll();
  const Bytes command = f.cache.read_marks().take().at(0);
  const std::vector<Mark> marks = decode_marks(decode_command(command)->front().value).value();
  std::set<BytesView> keys;
  for (const auto& [key, expires] : marks) {
    keys.insert(key);
    CHECK(expires == f.backend.store().get(key).value().value().expires);
  }
  CHECK(keys == std::set<BytesView>{"read", "touched"});
}

TEST_CASE("the default limit evicts nothing that version 1 has admitted", "[http][cache]") {
  const CacheLimits limits{.data_bytes_max = 300, .former_bytes_max = 500};
  State state;
  CHECK(limits.limit_for(state, 4) == 300);
  state.limit = 500;
  CHECK(limits.limit_for(state, 3) == 500);
  CHECK(limits.limit_for(state, 4) == 300);
  state.bytes = 400;
  CHECK(limits.limit_for(state, 4) == 500);
  CHECK(CacheLimits{300}.limit_for(state, 1) == 300);
  state.limit = 300;
  CHECK(limits.limit_for(state, 4) == 300);
}

TEST_CASE("a long run of repeated requests is not taken for a restore", "[http][cache]") {
  Limited f;
  f.backend.store().machine().on_restored({GENERATE(2U, 3U) * (std::uint64_t{1} << 20)});
  f.backend.store().machine().on_restored({(std::uint64_t{1} << 50) + 1});
  CHECK(f.backend.store().state().founded_at == Index{});
  f.backend.store().machine().on_restored({std::uint64_t{1} << 50});
  CHECK(f.backend.store().state().founded_at == Index{std::uint64_t{1} << 50});
}

}  // namespace http_test::room_cases
