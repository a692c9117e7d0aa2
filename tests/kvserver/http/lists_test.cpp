// Lists by folder, and many lists at once.
#include <algorithm>
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "tests/kvserver/http/service_fixture.hpp"
#include "tests/libraft/storage/temporary_folder.hpp"

namespace http_test::lists_cases {
namespace {

/// All pages, as "keys [folders] | keys [folders]".
std::string pages(Fixture& f, const std::string& query) {
  std::string text;
  for (std::string after;; text += "| ") {
    const std::string target = std::string("/v1/kv?").append(query).append(after);
    const Response response = f.serve(Method::get, target);
    REQUIRE(response.status == 200);
    const auto page = boost::json::parse(response.body).as_object();
    for (const auto& item : page.at("items").as_array()) {
      text.append(item.at("key").as_string().c_str()).append(" ");
    }
    for (const auto& folder : page.at("prefixes").as_array()) {
      text.append("[").append(folder.at("prefix").as_string().c_str()).append("] ");
    }
    if (!page.contains("next")) return text;
    after = std::string("&after=") + page.at("next").as_string().c_str();
  }
}

}  // namespace

TEST_CASE("keys with the delimiter are listed once, as their folder", "[http][list]") {
  Fixture f;
  for (const char* key : {"a", "a/", "a/1", "a/b/2", "a/\xff", "b", "c/1", "c/2", "d::1"})
    f.backend.put(key, "v");
  CHECK(pages(f, "delimiter=/") == "a b d::1 [a/] [c/] ");
  CHECK(pages(f, "delimiter=/&limit=1") == "a | [a/] | b | [c/] | d::1 ");
  CHECK(pages(f, "delimiter=/&limit=1&reverse=true") == "d::1 | [c/] | b | [a/] | a ");
  CHECK(pages(f, "delimiter=/&prefix=a/b") == "[a/b/] ");
  CHECK(pages(f, "delimiter=/&prefix=c/&keys=true&limit=1") == "c/1 | c/2 ");
  CHECK(pages(f, "delimiter=::&prefix=d") == "[d::] ");
  CHECK(pages(f, "delimiter=&prefix=c") == "c/1 c/2 ");
  CHECK(f.serve(Method::get, "/v1/kv?delimiter=/&count=true").status == 400);
}

// Catches a list that visits each key, and so needs a page for each large folder.
TEST_CASE("a page jumps over the keys of a large folder", "[http][list]") {
  Fixture f;
  for (const std::string folder : {"a/", "c/"}) {
    for (int key = 0; key < 10'100; ++key) f.backend.put(folder + std::to_string(key), "");
  }
  for (const char* key : {"a.", "a/", "a0", "b"}) f.backend.put(key, "");
  f.backend.put("a/" + std::string(key_bytes_max - 2, '\xff'), "");
  CHECK(pages(f, "delimiter=/") == "a. a0 b [a/] [c/] ");
  CHECK(pages(f, "delimiter=/&reverse=true") == "b a0 a. [c/] [a/] ");
  CHECK(pages(f, "delimiter=/&limit=2") == "a. [a/] | a0 b | [c/] ");
  CHECK(pages(f, "delimiter=/&limit=1&reverse=true") == "[c/] | b | a0 | [a/] | a. ");
  CHECK(pages(f, "delimiter=/&prefix=c") == "[c/] ");
}

// Catches a page that holds up the node, because no folder is large enough for a jump.
TEST_CASE("a page ends after many keys in small folders", "[http][list]") {
  Fixture f;
  for (int key = 0; key < 12'000; ++key) {
    f.backend.put(std::to_string(key / 12) + "/" + std::to_string(key), "");
  }
  const std::string text = pages(f, "delimiter=/&limit=10000");
  CHECK(std::ranges::count(text, '[') == 1000);
  CHECK(std::ranges::count(text, '|') == 1);
}

// Catches a jump that loses the key after a folder, at whichever key of the folder it is made.
TEST_CASE("folders of every size are listed once, by both stores", "[http][list]") {
  const raft::TemporaryFolder folder;
  Fixture f(GENERATE(false, true) ? Store::on_disk(folder / "kv").value() : Store::in_memory());
  const bool is_reversed = GENERATE(false, true);
  std::string keys;
  std::string folders;
  for (int step = 0; step < 70; ++step) {
    const int size = is_reversed ? 70 - step : 1 + step;
    const std::string name = std::to_string(100 + size);
    for (int key = 0; key < size; ++key) {
      f.backend.apply({{Kind::put, name + "/" + std::to_string(key), "v"}});
    }
    f.backend.apply({{Kind::put, name + "0", "v"}});
    keys += name + "0 ";
    folders += "[" + name + "/] ";
  }
  if (auto* on_disk = dynamic_cast<raft::DurableStateMachine*>(&f.backend.store().machine())) {
    REQUIRE(on_disk->commit(f.backend.where.applied, {}));
  }
  CHECK(pages(f, is_reversed ? "delimiter=/&reverse=true" : "delimiter=/") == keys + folders);
}

// Catches lists that keep the node from its peers, since each gets its turn before a heartbeat.
TEST_CASE("only a few pages exist at a time, and other lists wait for their turn", "[http][list]") {
  Fixture f;
  f.backend.put("large",
                std::string(2 * Scheduler::step_bytes, 'v'));  // A short page would not wait.
  std::vector<Scheduler::Reservation> held(4);
  for (auto& page : held) {
    REQUIRE((page = f.cache.scheduler().try_reserve(std::size_t{2} << 20, Job::Use::read)));
  }
  const auto list = [&] { return f.begin({Method::get, "/v1/kv?timeout=10m", {}, {}}); };
  const auto first = list();
  CHECK(code(f.serve(Method::get, "/v1/kv?timeout=1ms")) == "overloaded");
  const auto second = list();
  CHECK(f.serve(Method::get, "/v1/kv/key").status == 404);
  CHECK_FALSE(first->response);
  held.pop_back();
  CHECK(f.finish(first)->response.value_or(Response{}).body.starts_with("{\"index\""));
  CHECK(f.finish(second)->response.value_or(Response{}).body.starts_with("{\"index\""));
  CHECK(f.serve(Method::get, "/v1/kv").status == 200);
}

// Catches a page that ends early, because it has used up the allowance of a short one.
TEST_CASE("a page passes over more expired keys than short work may", "[http][list]") {
  Fixture f;
  for (int key = 0; key < 5000; ++key) {
    f.backend.apply(
        {{Kind::put, "a" + std::to_string(key), "", Always{}, std::chrono::seconds(1)}});
  }
  // While four large pages exist, a list begins with the smallest allowance.
  std::vector<Scheduler::Reservation> held(GENERATE(0U, 4U));
  for (auto& page : held) {
    REQUIRE((page = f.cache.scheduler().try_reserve(std::size_t{2} << 20, Job::Use::read)));
  }
  f.backend.time = std::chrono::seconds(2);
  f.backend.put("b", "");
  CHECK(pages(f, "delimiter=/") == "b ");
}

}  // namespace http_test::lists_cases
