// From a request to its reply over a fake cluster, without a socket. Catches replies that promise
// more than is known, and requests that are carried out although they were refused.
#include <boost/json/serialize.hpp>
#include <catch2/catch.hpp>

#include "tests/kvserver/http/service_fixture.hpp"

namespace http_test::service_cases {

TEST_CASE("what is set can be got", "[http][service]") {
  Fixture f;
  const auto set = f.finish(f.begin({Method::get, "/set?key=test1&value=writetoleader", {}, {}}));
  CHECK(set->response->status == 200);
  CHECK(set->response->body == "ok\n");
  CHECK(set->call.access.entry == raft::EntryId{{7}, {41}});
  const Response got = f.serve(Method::get, "/get?key=test1");
  CHECK(got.status == 200);
  CHECK(got.body == "writetoleader\n");
  const Response absent = f.serve(Method::get, "/get?key=absent");
  CHECK(absent.status == 404);
  CHECK(absent.body == "not_found: no such key\n");
}

TEST_CASE("a resource is created, replaced, read and deleted", "[http][service]") {
  Fixture f;
  std::string value;
  for (int byte = 0; byte < 256; ++byte) value.push_back(static_cast<char>(byte));
  const Response created = f.serve(Method::put, "/v1/kv/k", value);
  CHECK(created.status == 201);
  CHECK(header(created, "ETag") == "\"41\"");
  CHECK(f.serve(Method::put, "/v1/kv/k", value).status == 200);
  const Response got = f.serve(Method::get, "/v1/kv/%6b");
  CHECK(got.body == value);
  CHECK(got.content_type == "application/octet-stream");
  CHECK(header(got, "ETag") == "\"42\"");
  CHECK(header(got, "X-KV-Create-Index") == "41");
  CHECK(header(got, "X-KV-Version") == "2");
  CHECK(header(got, "X-KV-Consistency") == "linearizable");
  CHECK(header(got, "X-KV-Applied-Index") == "42");
  CHECK(f.serve(Method::delete_, "/v1/kv/k").status == 204);
  CHECK(f.serve(Method::get, "/v1/kv/k").status == 404);
  CHECK(f.serve(Method::delete_, "/v1/kv/k").status == 204);
  CHECK(f.serve(Method::delete_, "/v1/kv/k?strict=true").status == 404);
}

TEST_CASE("conditions decide and tell the present index", "[http][service]") {
  Fixture f;
  CHECK(f.serve(Method::put, "/v1/kv/k?cas=0", "1").status == 201);
  const Response failed = f.serve(Method::put, "/v1/kv/k?cas=0", "2");
  CHECK(failed.status == 412);
  CHECK(failed.body.find("\"current_index\":41") != std::string::npos);
  CHECK(f.serve(Method::put, "/v1/kv/k?cas=41", "2").status == 200);
  Request read{Method::get, "/v1/kv/k", {}, {}};
  read.headers.if_none_match = "\"1\", \"43\"";
  const Response unchanged = f.serve(read);
  CHECK(unchanged.status == 304);
  CHECK(unchanged.body.empty());
  CHECK(header(unchanged, "ETag") == "\"43\"");
  read.headers.if_none_match = "\"41\"";
  CHECK(f.serve(read).status == 200);
}

TEST_CASE("a key with a time to live says what is left of it", "[http][service][ttl]") {
  Fixture f;
  const Response put = f.serve(Method::put, "/v1/kv/k?ttl=60", "v");
  CHECK(header(put, "X-KV-TTL") == "60");
  CHECK(header(f.serve(Method::get, "/v1/kv/k"), "X-KV-TTL") == "60");
  f.backend.time = std::chrono::seconds(20);
  const Response touched = f.serve(Method::post, "/v1/kv/k?op=touch&ttl=30");
  CHECK(touched.body == "v");
  CHECK(header(touched, "X-KV-TTL") == "30");
  CHECK(header(touched, "ETag") == "\"41\"");
  CHECK(f.serve(Method::get, "/v1/kv").body.find("\"ttl\":30}") != std::string::npos);
  f.backend.time = std::chrono::seconds(50);
  CHECK(f.serve(Method::put, "/v1/kv/k?cas=0", "w").status == 201);
  CHECK(header(f.serve(Method::get, "/v1/kv/k"), "X-KV-TTL").empty());
  CHECK(f.serve(Method::post, "/v1/kv/none?op=touch&ttl=30").status == 404);
}

TEST_CASE("a counter answers the new number", "[http][service]") {
  Fixture f;
  const Response first = f.serve(Method::post, "/v1/kv/n?op=incr&ttl=60");
  CHECK(first.status == 200);
  CHECK(first.body == "1");
  CHECK(header(first, "X-KV-TTL") == "60");
  CHECK(f.serve(Method::post, "/v1/kv/n?op=incr&by=41").body == "42");
  f.backend.put("text", "a");
  const Response refused = f.serve(Method::post, "/v1/kv/text?op=incr");
  CHECK(refused.status == 412);
  CHECK(refused.body.find("no whole number") != std::string::npos);
}

TEST_CASE("several keys are read at once", "[http][service]") {
  Fixture f;
  f.backend.put("a", "1");
  f.backend.put("c", "3");
  const Response response = f.serve(Method::get, "/v1/kv?key=c&key=b&key=a");
  CHECK(response.body ==
        R"({"index":42,"count":2,"items":[)"
        R"({"key":"c","value":"3","create_index":42,"change_index":42,"version":1},null,)"
        R"({"key":"a","value":"1","create_index":41,"change_index":41,"version":1}]})"
        "\n");
  CHECK(f.cache.facts().hits == 2);
  CHECK(f.cache.facts().misses == 1);
}

TEST_CASE("several keys are read as lengths and bytes", "[http][service]") {
  Fixture f;
  const std::string odd("\xff\0\n 1", 5);
  const std::string large(100'000, '"');
  f.backend.put("odd", odd);
  f.backend.put("empty", "");
  f.backend.put("large", large);
  Request request{Method::get, "/v1/kv?key=odd&key=none&key=empty&key=large&key=odd", {}, {}};
  request.headers.accept = "application/vnd.kvserver.values";
  const Response response = f.serve(request);
  CHECK(response.content_type == "application/vnd.kvserver.values");
  CHECK(response.body == "5 -1 0 100000 5\n" + odd + large + odd);
  CHECK(header(response, "X-KV-Applied-Index") == "43");
  CHECK(response.charge != nullptr);
  request.target = "/v1/kv?key=none";
  CHECK(f.serve(request).body == "-1\n");
  request.target = "/v1/kv?prefix=odd";
  CHECK(f.serve(request).content_type == json_type);
  request.target = "/v1/kv?key=odd&key=";
  CHECK(f.serve(request).content_type == problem_json);
}

TEST_CASE("several keys are read as JSON unless Accept prefers bytes", "[http][service]") {
  Fixture f;
  const auto is_binary = [&](std::optional<std::string_view> accept) {
    Request request{Method::get, "/v1/kv?key=a&key=b", {}, {}};
    request.headers.accept = accept;
    const Response response = f.serve(request);
    CHECK(header(response, "Vary") == "Accept");
    return response.content_type != json_type;
  };
  CHECK(is_binary("text/plain, Application/Vnd.Kvserver.Values ; Q=0.5"));
  CHECK(is_binary("application/json;q=0.9, application/vnd.kvserver.values, */*"));
  CHECK_FALSE(is_binary(std::nullopt));
  for (const char* accept :
       {"", ",;", "*/*", "application/*", "application/vnd.kvserver.values2",
        "application/vnd.kvserver.values;q=0", "application/vnd.kvserver.values;q=",
        "application/vnd.kvserver.values, application/json"}) {
    INFO(accept);
    CHECK_FALSE(is_binary(accept));
  }
}

TEST_CASE("a batch does all or nothing and says why not", "[http][service][batch]") {
  Fixture f;
  f.backend.put("a", "1");
  const Response done = f.serve(Method::post, "/v1/batch",
                                R"([{"op":"incr","key":"a","by":2},{"op":"get","key":"b"},)"
                                R"({"op":"put","key":"c","value":"x","cas":0,"ttl":9}])");
  CHECK(done.status == 200);
  CHECK(done.body == R"({"results":[{"outcome":"found","change_index":42,"value":"3"},)"
                     R"({"outcome":"not_found"},{"outcome":"created","change_index":42}]})"
                     "\n");
  const Response refused =
      f.serve(Method::post, "/v1/batch",
              R"([{"op":"delete","key":"a"},{"op":"put","key":"c","value":"y","cas":0}])");
  CHECK(refused.status == 412);
  CHECK(refused.body.find("\"operation\":1") != std::string::npos);
  CHECK(refused.body.find("\"current_index\":42") != std::string::npos);
  CHECK(f.backend.value("a") == "3");
}

// Would catch: replies that no frame between nodes holds, and a node whose memory a handful of
// requests can take.
TEST_CASE("no more than 4 MiB of values are read at once", "[http][service][batch]") {
  Fixture f;
  std::string names;
  std::string operations;
  for (const char key : {'a', 'b', 'c', 'd'}) {
    f.backend.put({key}, std::string(std::size_t{1} << 20, key));
    names += std::string("key=") + key + '&';
    operations += std::string(R"({"op":")") + (key == 'b' ? "touch\",\"ttl\":9" : "get\"") +
                  R"(,"key":")" + key + R"("},)";
  }
  CHECK(f.serve(Method::get, "/v1/kv?" + names + "key=none").status == 200);
  CHECK(f.serve(Method::post, "/v1/batch", '[' + operations + R"({"op":"get","key":"none"}])")
            .status == 200);
  f.backend.put("e", "x");
  const Response several = f.serve(Method::get, "/v1/kv?" + names + "key=e");
  CHECK(several.status == 413);
  CHECK(several.body.find("4 MiB") != std::string::npos);
  const Response batch =
      f.serve(Method::post, "/v1/batch",
              '[' + operations + R"({"op":"put","key":"f","value":"1"},{"op":"get","key":"e"}])");
  CHECK(batch.status == 413);
  CHECK(batch.body.find("\"operation\":5") != std::string::npos);
  CHECK(f.backend.value("f").empty());
}

TEST_CASE("a large prefix is deleted in several entries", "[http][service]") {
  Fixture f;
  for (int i = 0; i < 600; ++i) f.backend.put("a" + std::to_string(i), "");
  f.backend.put("b", "stays");
  f.backend.commands.clear();
  CHECK(f.serve(Method::delete_, "/v1/kv?prefix=a").body == "{\"deleted\":600}\n");
  CHECK(f.backend.commands.size() == 3);
  CHECK(f.backend.store().state().keys == 1);
  f.backend.failure = raft::Errc::unknown_outcome;
  CHECK(f.serve(Method::delete_, "/v1/kv?prefix=b").status == 503);
}

// Refused before it costs an entry, so that a full cache does not fill the disk.
TEST_CASE("above the bound, writes that add data are refused", "[http][service][evict]") {
  Fixture f;
  f.backend.put("a", std::string(300, 'v'));
  f.backend.apply({{kv::Kind::set_limit, {}, "400"}});
  f.backend.apply({});  // It looks for keys that may go.
  f.backend.commands.clear();
  const Response full = f.serve(Method::put, "/v1/kv/b", "v");
  CHECK(full.status == 507);
  CHECK(code(full) == "memory_full");
  CHECK(header(full, "X-KV-Applied") == "no");
  CHECK(full.body.find("1 of 1 keys have no ttl") != std::string::npos);
  CHECK(f.serve(Method::post, "/v1/kv/n?op=incr").status == 507);
  CHECK(f.backend.commands.empty());
  CHECK_THAT(f.serve(Method::get, "/v1/status").body, Catch::Contains(R"("full":true)"));
  CHECK_THAT(f.serve(Method::get, "/metrics").body, Catch::Contains("\nkv_full 1\n"));
  CHECK(f.serve(Method::get, "/v1/kv/a").status == 200);
  CHECK(f.serve(Method::put, "/v1/kv/a", "less").status == 200);
  CHECK(f.serve(Method::put, "/v1/kv/b", "v").status == 201);
}

TEST_CASE("keys are listed page by page", "[http][service][list]") {
  Fixture f;
  for (const char* key : {"a/1", "a/2", "a/3", "b"}) f.backend.put(key, std::string("v") + key);
  f.backend.put("a/\xff", "\xfe");
  const auto list = [&](std::string_view target) {
    const Response response = f.serve(Method::get, target);
    CHECK(response.status == 200);
    return boost::json::parse({response.body.data(), response.body.size()}).as_object();
  };
  const auto page = list("/v1/kv?prefix=a/&limit=2");
  CHECK(page.at("index") == 45);
  CHECK(page.at("count") == 2);
  CHECK(boost::json::serialize(page.at("items").at(0)) ==
        R"({"key":"a/1","value":"va/1","create_index":41,"change_index":41,"version":1})");
  CHECK(page.at("next") == "612f32");
  const auto rest = list("/v1/kv?prefix=a/&limit=2&after=612f32");
  CHECK(rest.at("index") == 45);
  CHECK(rest.at("items").at(0).at("key") == "a/3");
  CHECK(boost::json::serialize(rest.at("items").at(1)) ==
        R"({"key_base64":"YS//","value_base64":"/g==","create_index":45,"change_index":45,)"
        R"("version":1})");
  CHECK_FALSE(rest.contains("next"));
  CHECK(boost::json::serialize(list("/v1/kv?prefix=a/&keys=true&reverse=true&limit=2")) ==
        R"({"index":45,"count":2,"items":[{"key_base64":"YS//"},{"key":"a/3"}],"next":"612f33"})");
  CHECK(boost::json::serialize(list("/v1/kv?count=true")) == R"({"index":45,"count":5})");
  CHECK(list("/v1/kv?prefix=c").at("items").as_array().empty());
  CHECK(f.backend.barriers == 5);
}

TEST_CASE("a list tells what its keys take of the cache", "[http][service][list]") {
  Fixture f;
  f.backend.put("a", "12");
  f.serve(Method::put, "/v1/kv/b?ttl=1h", "123");
  const auto list = [&](std::string_view target) {
    return boost::json::parse(f.serve(Method::get, target).body);
  };
  const auto total = list("/v1/kv?count=true&sizes=true");
  CHECK(total.at("bytes") == f.backend.store().state().bytes);
  CHECK(total.at("keys_with_ttl") == 1);
  const auto items = list("/v1/kv?keys=true&sizes=true").at("items");
  CHECK(boost::json::serialize(items.at(0)) == R"({"key":"a","size":131})");
  CHECK(items.at(1).at("ttl").as_int64() > 3500);
}

// A page must fit memory and the patience of the other nodes, whatever it is asked for.
TEST_CASE("a page ends with a mebibyte, and counting with 50,000 keys", "[http][service][list]") {
  Fixture f;
  for (int i = 0; i < 50'003; ++i) {
    std::string key = std::to_string(100'000 + i);
    f.backend.put(key, i < 5 ? std::string(400'000, 'v') : "");
  }
  const auto list = [&](const std::string& target) {
    const Response response = f.serve(Method::get, target);
    return boost::json::parse({response.body.data(), response.body.size()}).as_object();
  };
  CHECK(list("/v1/kv").at("count") == 3);
  const auto counted = list("/v1/kv?count=true");
  CHECK(counted.at("count") == 50'000);
  const std::string next(counted.at("next").as_string());
  const auto rest = list("/v1/kv?count=true&after=" + next);
  CHECK(rest.at("count") == 3);
  CHECK_FALSE(rest.contains("next"));
}

// Heartbeats are sent where it is written.
TEST_CASE("a long list is written in several steps", "[http][service][list]") {
  Fixture f;
  for (int i = 0; i < 10'000; ++i) f.backend.put(std::to_string(i), "");
  const auto client = std::make_shared<PatientClient>(
      Request{Method::get, "/v1/kv?limit=10000", {}, {}}, f.service.limits());
  int steps_between = 0;
  const std::function<void()> other_work = [&] {
    if (client->response) return;
    if (client->call.access.as_of) ++steps_between;  // The page has been read.
    f.cache.scheduler().post(Scheduler::Queue::requests, other_work);
  };
  other_work();
  boost::asio::co_spawn(f.context, f.answer(client), boost::asio::detached);
  f.finish(client);
  CHECK(steps_between >= 2);
}

TEST_CASE("each level of reading asks for its barrier", "[http][service]") {
  Fixture f;
  f.backend.put("k", "v");
  CHECK(header(f.serve(Method::get, "/v1/kv/k"), "X-KV-Consistency") == "linearizable");
  CHECK(f.backend.barriers == 1);
  f.backend.failure = raft::Errc::no_leader;
  CHECK(code(f.serve(Method::get, "/v1/kv/k")) == "no_leader");
  // A stale read needs no other node.
  CHECK(f.serve(Method::get, "/v1/kv/k?consistency=stale").body == "v");
  CHECK(f.backend.barriers == 2);
  f.backend.failure.reset();
  CHECK(f.serve(Method::get, "/v1/kv/k?consistency=lease").status == 400);
}

// A node that has no room for the leader's entries does not apply them: to say that time is over
// would not help anybody to find one that can answer.
TEST_CASE("a read that waits for space says so in the end", "[http][service]") {
  Fixture f;
  f.backend.failure = raft::Errc::timed_out;
  CHECK(f.serve(Method::get, "/v1/kv/k").status == 504);
  f.backend.state.shortage = raft::Error{raft::Errc::storage_full, "no space"};
  const Response full = f.serve(Method::get, "/v1/kv/k");
  CHECK(full.status == 507);
  CHECK(code(full) == "storage_full");
  CHECK(header(full, "X-KV-Applied") == "no");
  CHECK(f.serve(Method::get, "/v1/kv/k?consistency=stale").status == 404);
}

TEST_CASE("a write carries its deadline and its session", "[http][service]") {
  Fixture f;
  Request put{Method::put, "/v1/kv/k?timeout=700ms", {}, "v"};
  put.headers.idempotency_key = "me:3";
  CHECK(f.serve(put).status == 201);
  REQUIRE(f.backend.options.size() == 1);
  CHECK(f.backend.options[0].deadline == std::chrono::milliseconds(700));
  CHECK(f.backend.options[0].session.client == "me");
  CHECK(f.backend.options[0].session.sequence == 3);
}

// "Failed" after a proposal has left would make clients repeat what was applied.
TEST_CASE("an open outcome is a time-out or a lost quorum, never a failure",
          "[http][service][O04]") {
  Fixture f;
  f.backend.failure = raft::Errc::unknown_outcome;
  const Response lost = f.serve(Method::put, "/v1/kv/k", "v");
  CHECK(lost.status == 503);
  CHECK(code(lost) == "no_quorum");
  CHECK(header(lost, "X-KV-Applied") == "unknown");

  f.backend.holding = true;
  const auto asked = f.begin({Method::put, "/v1/kv/k?timeout=1ms", {}, "v"});
  const auto begun = std::chrono::steady_clock::now();
  REQUIRE(run_until(f.context, [&] {
    return std::chrono::steady_clock::now() - begun > std::chrono::milliseconds(2);
  }));
  f.backend.release_one();
  REQUIRE(run_until(f.context, [&] { return asked->response.has_value(); }));
  CHECK(asked->response->status == 504);
  CHECK(code(*asked->response) == "timeout");
  CHECK(header(*asked->response, "X-KV-Applied") == "unknown");
}

TEST_CASE("a request that needs a newer version names the old members", "[http][service]") {
  Fixture f;
  f.backend.failure = raft::Errc::version_too_old;
  f.backend.state.version_waits_for = "node 2 runs version 1";
  const Response refused = f.serve(Method::put, "/v1/kv/k", "v");
  CHECK(refused.status == 409);
  CHECK(code(refused) == "version_too_old");
  CHECK(header(refused, "X-KV-Applied") == "no");
  CHECK_THAT(refused.body, Catch::Contains("node 2 runs version 1"));
}

// A client takes 409 or 400 as final, though another node would serve its request.
TEST_CASE("a node that its cluster has refused sends clients elsewhere", "[http][service]") {
  Fixture f;
  const raft::Errc why =
      GENERATE(raft::Errc::conflict, raft::Errc::id_taken, raft::Errc::invalid_argument);
  f.backend.failure = why;
  CHECK(f.serve(Method::put, "/v1/kv/k", "v").status / 100 == 4);
  f.backend.state.failure = raft::Error{why, "about this node"};
  for (const Response& refused :
       {f.serve(Method::put, "/v1/kv/k", "v"), f.serve(Method::get, "/v1/kv/k"),
        f.serve(Method::get, "/v1/snapshot"), f.serve(Method::delete_, "/v1/cluster/members/2")}) {
    CHECK(refused.status == 503);
    CHECK(code(refused) == "draining");
    CHECK(header(refused, "X-KV-Applied") == "no");
  }
}

TEST_CASE("errors name another leader where one is known", "[http][service][O03]") {
  Fixture f;
  f.backend.failure = raft::Errc::not_leader;
  f.backend.where.leader = {2};
  const Response refused = f.serve(Method::put, "/v1/kv/k", "v");
  CHECK(refused.status == 503);
  CHECK(refused.body.find(R"("leader":{"id":2,"http":"127.0.0.1:6001"})") != std::string::npos);
}

TEST_CASE("a redirect leads to the same target at the leader", "[http][service]") {
  Fixture f;
  f.backend.where.leader = {2};
  const Response moved = f.serve(Method::put, "http://me/v1/kv/a%20b\xff?forward=false", "v");
  CHECK(moved.status == 307);
  CHECK(header(moved, "Location") == "http://127.0.0.1:6001/v1/kv/a%20b%FF?forward=false");
  CHECK(f.backend.commands.empty());
  // No node has a better claim to a stale answer.
  CHECK(f.serve(Method::get, "/v1/kv/k?consistency=stale&forward=false").status == 404);
  f.backend.where.leader = {3};  // Its address is not known.
  CHECK(f.serve(Method::get, "/v1/kv/k?forward=false").status == 503);
  f.backend.where.leader = {};
  CHECK(f.serve(Method::get, "/get?key=k&forward=false").status == 503);
  // During an election it waits, as any other request does.
  f.backend.at_barrier = [&] { f.backend.where.leader = {1}; };
  CHECK(f.serve(Method::put, "/v1/kv/k?forward=false", "v").status == 201);
}

TEST_CASE("Prefer: redirect is heeded where a request would be forwarded", "[http][service]") {
  Fixture f;
  f.backend.where.leader = {2};
  const auto ask = [&](Method method, std::string_view target, std::string_view prefer) {
    Request request{method, target, {}, {}, true};
    request.headers.prefer = prefer;
    return f.serve(request);
  };
  CHECK(header(ask(Method::put, "/v1/kv/k", "redirect"), "Location") ==
        "https://127.0.0.1:6001/v1/kv/k");
  CHECK(ask(Method::get, "/get?key=k", "wait=5, Redirect; x").status == 307);
  CHECK(f.backend.commands.empty());
  CHECK(ask(Method::get, "/v1/kv/k", "no-redirect").status == 404);
  CHECK(ask(Method::get, "/v1/kv/k?consistency=stale", "redirect").status == 404);
  CHECK(ask(Method::get, "/v1/status", "redirect").status == 200);
}

TEST_CASE("public routes ignore their query", "[http][service]") {
  Fixture f;
  for (const char* target : {"/version?probe=1", "/?a=%zz", "/livez?verbose", "/ui?utm_source=x"}) {
    INFO(target);
    CHECK(f.serve(Method::get, target).status == 200);
  }
}

TEST_CASE("any one of several ETags is enough for a write", "[http][service]") {
  Fixture f;
  f.backend.put("k", "1");  // 41
  Request put{Method::put, "/v1/kv/k", {}, "2"};
  put.headers.if_match = "\"7\", W/\"41\"";
  CHECK(f.serve(put).status == 200);
  CHECK(f.serve(put).status == 412);
  CHECK(f.backend.value("k") == "2");
}

TEST_CASE("a draining node finishes its work and is not ready", "[http][service][O10]") {
  Fixture f;
  f.cache.drain();
  CHECK(f.serve(Method::put, "/v1/kv/k", "v").status == 201);
  CHECK(f.serve(Method::get, "/livez").status == 200);
  CHECK(f.serve(Method::get, "/readyz").body.find("[-]serving shutting down") != std::string::npos);
}

// Would send clients, and the next step of a rolling restart, to a node that is gigabytes behind.
TEST_CASE("a node is ready once the leader confirms that it is up to date", "[http][service]") {
  Fixture f;
  f.backend.state.leader = {2};
  f.backend.state.is_member = true;
  CHECK(f.serve(Method::get, "/readyz").status == 200);
  CHECK(f.backend.barriers == 1);
  f.backend.failure = raft::Errc::timed_out;
  const Response lagging = f.serve(Method::get, "/readyz");
  CHECK(lagging.status == 503);
  CHECK(lagging.body.find("[-]applied") != std::string::npos);
  f.backend.failure.reset();
  raft::Membership membership = *f.backend.state.membership.membership;
  raft::Member own;
  own.id = f.backend.state.id;
  own.role = raft::Role::learner;
  own.promote = true;
  membership.members.push_back(own);
  const auto is_no_voter_yet = [&] {
    f.backend.state.membership.membership = std::make_shared<const raft::Membership>(membership);
    return f.serve(Method::get, "/readyz").body.find("[-]member no voter yet") != std::string::npos;
  };
  CHECK(is_no_voter_yet());
  // An operator who stopped an old voter now would leave the old half without a majority.
  membership.members.back().role = raft::Role::voter;
  membership.members.back().promote = false;
  membership.outgoing = {{own.id.value + 1}};
  CHECK(is_no_voter_yet());
  membership.outgoing.insert(membership.outgoing.begin(), own.id);
  CHECK_FALSE(is_no_voter_yet());
}

// A client that watches from the index behind X-Raft-Index must not miss what came while the reply
// was made.
TEST_CASE("a reply tells the index that it shows", "[http][service]") {
  Fixture f;
  f.backend.put("k", "1");
  const auto client = f.finish(f.begin({Method::get, "/v1/kv?prefix=", {}, {}}));
  f.backend.put("k", "2");
  REQUIRE(client->call.access.as_of);
  CHECK(header(*client->response, "X-KV-Applied-Index") ==
        raft::to_string(*client->call.access.as_of));
  CHECK(client->response->body.find("\"index\":" + raft::to_string(*client->call.access.as_of)) !=
        std::string::npos);
}

TEST_CASE("members are added and removed", "[http][service]") {
  Fixture f;
  const char* member = R"({"id":4,"raft":"127.0.0.1:7003","http":"127.0.0.1:6003"})";
  CHECK(f.serve(Method::post, "/v1/cluster/members", member).status == 201);
  REQUIRE(f.backend.added.size() == 1);
  CHECK(f.backend.added[0].id == raft::NodeId{4});
  f.backend.set_members({{2}, {4}});
  CHECK(f.serve(Method::delete_, "/v1/cluster/members/4").status == 204);
  REQUIRE(f.backend.changes.size() == 1);
  CHECK(f.backend.changes[0].remove == std::vector<raft::NodeId>{{4}});
  CHECK(f.serve(Method::post, "/v1/cluster/leader", R"({"to":2})").status == 204);
  CHECK(f.backend.transfers == std::vector<raft::NodeId>{{2}});
  f.backend.refusal = raft::Error{raft::Errc::conflict};
  CHECK(code(f.serve(Method::delete_, "/v1/cluster/members/4")) == "conflict");
  f.backend.refusal = raft::Error{raft::Errc::id_taken};
  const Response taken = f.serve(Method::post, "/v1/cluster/members", member);
  CHECK(taken.status == 409);
  CHECK(taken.body.find("DELETE /v1/cluster/members/4") != std::string::npos);
}

TEST_CASE("a new member needs addresses that others can dial", "[http][service]") {
  Fixture f;
  f.backend.set_members({{1}});
  const std::string wrong = GENERATE(R"({"id":5,"raft":"0.0.0.0:7004","http":"a:6004"})",
                                     R"({"id":5,"raft":"a:7004","http":"[::]:6004"})",
                                     R"({"id":5,"raft":"a:7004","http":"a:0"})");
  CHECK(f.serve(Method::post, "/v1/cluster/members", wrong).status == 400);
  const std::string voters = R"([{"id":4,"raft":"a:7003","http":"a:6003"},)" + wrong + "]";
  CHECK(f.serve(Method::put, "/v1/cluster/members?timeout=1ms", voters).status == 400);
  CHECK(f.backend.added.empty());
}

// Three nodes are replaced by three others: one change, and none before the newcomers are ready.
TEST_CASE("all voters are replaced at once", "[http][service]") {
  Fixture f;
  f.backend.set_members({{1}, {2}});
  const std::string body = R"([{"id":2,"raft":"127.0.0.1:7001","http":"127.0.0.1:6001"},)"
                           R"({"id":4,"raft":"127.0.0.1:7003","http":"127.0.0.1:6003"}])";
  Request put{Method::put, "/v1/cluster/members", {}, body};
  put.headers.if_match = "\"4\"";
  const Response changed = f.serve(put);
  CHECK(changed.status == 412);
  CHECK(changed.body.find("\"current_index\":5") != std::string::npos);
  put.headers.if_match.reset();
  for (const char* twice : {R"({"id":4,"raft":"127.0.0.1:7009","http":"127.0.0.1:6003"})",
                            R"({"id":5,"raft":"127.0.0.1:7003","http":"127.0.0.1:6003"})"}) {
    put.body = body.substr(0, body.size() - 1) + ',' + twice + ']';
    CHECK(f.serve(put).status == 400);
  }
  CHECK(f.backend.added.empty());

  put.body = body;
  put.headers.if_match = "\"4\", \"5\"";
  // The leader refuses the change as long as the newcomer catches up.
  f.backend.at_barrier = [&] {
    const std::size_t tried = f.backend.changes.size();
    if (f.backend.added.size() == 1) f.backend.refusal = raft::Error{raft::Errc::conflict, "wait"};
    if (tried == 2) f.backend.refusal.reset();
  };
  CHECK(f.serve(put).status == 204);
  REQUIRE(f.backend.added.size() == 1);
  CHECK(f.backend.added[0].id == raft::NodeId{4});
  CHECK_FALSE(f.backend.added[0].promote);
  REQUIRE(f.backend.changes.size() == 3);
  CHECK(f.backend.changes[0].promote == std::vector<raft::NodeId>{{4}});
  CHECK(f.backend.changes[0].remove == std::vector<raft::NodeId>{{1}});
  CHECK(f.backend.changes[0].expected_index == raft::Index{5});
  CHECK(f.serve(Method::put, "/v1/cluster/members", "[]").status == 400);
}

TEST_CASE("voters are replaced only when the newcomer has caught up", "[http][service]") {
  Fixture f;
  f.backend.set_members({{1}});
  f.backend.state.commit = {40};
  raft::MemberStatus& newcomer = f.backend.state.members.emplace_back();
  newcomer.id = {4};
  const char* voters = R"([{"id":4,"raft":"127.0.0.1:7003","http":"127.0.0.1:6003"}])";
  const auto request = f.begin({Method::put, "/v1/cluster/members?timeout=10m", {}, voters});
  CHECK(f.backend.changes.empty());
  f.backend.state.commit = {50};  // Later entries are not waited for.
  SECTION("as it reports") { newcomer.health = raft::MemberHealth{{40}}; }
  SECTION("also if the leader has promoted it") {
    newcomer.health = raft::MemberHealth{{40}};
    f.backend.set_members({{1}, {4}});
  }
  CHECK(f.finish(request)->response->status == 204);
}

TEST_CASE("a replacement that times out names the newcomer", "[http][service]") {
  Fixture f;
  f.backend.set_members({{1}});
  f.backend.state.commit = {40};
  raft::MemberStatus& newcomer = f.backend.state.members.emplace_back();
  newcomer = {.id = {4}, .newest = raft::ClusterVersion{3, 4}};
  SECTION("which is silent") { newcomer.state = raft::MemberState::silent; }
  SECTION("which lags") { newcomer.health = raft::MemberHealth{{39}}; }
  SECTION("which is full") { newcomer.health = raft::MemberHealth{.applied{40}, .is_short = true}; }
  raft::Membership members = *f.backend.state.membership.membership;
  members.members.push_back({{4}, {}, "127.0.0.1:7003", raft::Role::learner});
  f.backend.state.membership.membership = std::make_shared<raft::Membership>(members);
  const char* voters = R"([{"id":4,"raft":"127.0.0.1:7003","http":"127.0.0.1:6003"}])";
  const Response refused = f.serve(Method::put, "/v1/cluster/members?timeout=1ms", voters);
  CHECK(refused.status == 409);
  CHECK_THAT(refused.body, Catch::Contains("node 4 "));
  CHECK(f.backend.changes.empty());
}

TEST_CASE("a node that removes itself says that it is done", "[http][service]") {
  Fixture f;
  f.backend.set_members({{1}, {2}});
  f.backend.state.id = {1};
  f.backend.refusal = raft::Error{raft::Errc::unknown_outcome};
  CHECK(f.serve(Method::delete_, "/v1/cluster/members/1").status == 503);
  f.backend.state.is_removed = true;
  CHECK(f.serve(Method::delete_, "/v1/cluster/members/1").status == 204);
}

// 504 would say that it may still happen; and waiting for a node that is not there helps nobody.
TEST_CASE("a node that cannot be asked is a conflict, and nothing has happened",
          "[http][service]") {
  Fixture f;
  const char* member = R"({"id":4,"raft":"127.0.0.1:7003","http":"127.0.0.1:6003"})";
  f.backend.refusal = raft::Error{raft::Errc::timed_out};
  const Response unreachable = f.serve(Method::post, "/v1/cluster/members", member);
  CHECK(unreachable.status == 409);
  CHECK(code(unreachable) == "conflict");
  CHECK(header(unreachable, "X-KV-Applied") == "no");
  CHECK(unreachable.body.find("node 4 does not answer at 127.0.0.1:7003") != std::string::npos);
  CHECK(unreachable.body.find("--join=wait") != std::string::npos);
  // A transfer that does not end in time is another matter.
  f.backend.set_members({{2}});
  f.backend.refusal = raft::Error{raft::Errc::timed_out};
  CHECK(f.serve(Method::post, "/v1/cluster/leader", R"({"to":2})").status == 504);
}

TEST_CASE("a refused change says which node and why", "[http][service]") {
  Fixture f;
  const char* member = R"({"id":4,"raft":"127.0.0.1:7003","http":"127.0.0.1:6003"})";
  f.backend.refusal = raft::Error{raft::Errc::conflict, "node 4 belongs to another cluster"};
  const Response elsewhere = f.serve(Method::post, "/v1/cluster/members", member);
  CHECK(elsewhere.status == 409);
  CHECK(elsewhere.body.find(R"("detail":"node 4 belongs to another cluster")") !=
        std::string::npos);
  f.backend.refusal = raft::Error{raft::Errc::id_taken, "node 9 answers there"};
  const Response taken = f.serve(Method::post, "/v1/cluster/members", member);
  CHECK(taken.body.find("node 9 answers there; to give the id 4 away") != std::string::npos);
  f.backend.refusal = raft::Error{raft::Errc::timed_out, "connection refused"};
  CHECK(f.serve(Method::post, "/v1/cluster/members", member).body.find("(connection refused)") !=
        std::string::npos);
  f.backend.refusal = raft::Error{raft::Errc::invalid_argument, "only another voter"};
  const Response transfer = f.serve(Method::post, "/v1/cluster/leader");
  CHECK(transfer.status == 400);
  CHECK(transfer.body.find("only another voter") != std::string::npos);
  // Files of this node are nobody's business.
  f.backend.refusal = raft::Error{raft::Errc::storage_failed, "/secret/path"};
  CHECK(f.serve(Method::post, "/v1/cluster/leader").body.find("/secret") == std::string::npos);
}

TEST_CASE("a voter is not added as a learner, nor a stranger removed", "[http][service]") {
  Fixture f;
  f.backend.set_members({{2}});
  const Response learner =
      f.serve(Method::post, "/v1/cluster/members",
              R"({"id":2,"raft":"127.0.0.1:7002","http":"127.0.0.1:6002","role":"learner"})");
  CHECK(learner.status == 409);
  CHECK(learner.body.find("node 2 is a voter") != std::string::npos);
  CHECK(f.backend.added.empty());
  f.backend.refusal = raft::Error{raft::Errc::invalid_argument};
  CHECK(f.serve(Method::delete_, "/v1/cluster/members/9").status == 404);
  CHECK(f.serve(Method::delete_, "/v1/cluster/members/2").status == 400);
  CHECK(f.serve(Method::post, "/v1/cluster/leader", R"({"to":9})").status == 404);
  CHECK(f.serve(Method::post, "/v1/cluster/leader").status == 400);
}

TEST_CASE("a comparison is answered with its verdict, or with why there is none",
          "[http][service]") {
  Fixture f;
  f.backend.state.comparison = {{41}, raft::StateComparison::Verdict::split, {{1}, {2}}};
  const Response compared = f.serve(Method::post, "/v1/cluster/compare");
  CHECK(compared.status == 200);
  CHECK_THAT(compared.body,
             Catch::StartsWith(R"({"index":41,"verdict":"split","differing":[1,2])"));
  f.backend.refusal = raft::Error{raft::Errc::healing};
  const Response healing = f.serve(Method::post, "/v1/cluster/compare");
  CHECK(healing.status == 503);
  CHECK(code(healing) == "healing");
  f.backend.refusal = raft::Error{raft::Errc::version_too_old};
  CHECK(code(f.serve(Method::post, "/v1/cluster/compare")) == "version_too_old");
}

TEST_CASE("a split is settled by naming the member to trust", "[http][service]") {
  Fixture f;
  f.backend.set_members({{1}, {2}});
  const auto trust = [&](std::string_view body) {
    return f.serve(Method::post, "/v1/cluster/trust", body);
  };
  for (const char* body : {"", "{}", "2", R"({"id":0})", R"({"id":-1})", R"({"id":2,"to":2})"}) {
    CAPTURE(body);
    CHECK(trust(body).status == 400);
  }
  CHECK(trust(R"({"id":9})").status == 404);
  f.backend.state.members = {{{2}, raft::MemberState::silent}};
  CHECK_THAT(trust(R"({"id":2})").body, Catch::Contains("node 2 is silent"));
  f.backend.state.members.clear();
  CHECK(f.backend.trusted.empty());

  f.backend.refusal = raft::Error{raft::Errc::conflict};
  CHECK_THAT(trust(R"({"id":2})").body, Catch::Contains("knows of no split"));
  f.backend.state.comparison = {{41}, raft::StateComparison::Verdict::split, {{1}, {2}}};
  CHECK_THAT(trust(R"({"id":2})").body, Catch::Contains("node 2 gave no digest"));
  f.backend.refusal = raft::Error{raft::Errc::unknown_outcome};
  CHECK_THAT(trust(R"({"id":2})").body, Catch::Contains("before you name another one"));
  f.backend.refusal = raft::Error{raft::Errc::version_too_old};
  CHECK(code(trust(R"({"id":2})")) == "version_too_old");
  f.backend.refusal.reset();
  CHECK_THAT(trust(R"({"id":1})").body, Catch::StartsWith(R"({"index":41,)"));
  CHECK(f.backend.trusted.back() == raft::NodeId{1});
}

TEST_CASE("a removal that would cost the majority is a conflict", "[http][service]") {
  Fixture f;
  f.backend.set_members({{1}, {2}, {3}});
  f.backend.refusal = raft::Error{raft::Errc::invalid_argument, "add them as learners first"};
  const Response refused = f.serve(Method::delete_, "/v1/cluster/members/2");
  CHECK(refused.status == 409);
  CHECK_THAT(refused.body, Catch::Contains("first start or remove those that are down"));
}

TEST_CASE("a removal without an answer succeeds only if it is committed", "[http][service]") {
  Fixture f;
  f.backend.set_members({{1}, {2}, {3}});
  f.backend.refusal = raft::Error{raft::Errc::unknown_outcome, "the connection broke"};
  const bool is_removed = GENERATE(true, false);
  const bool is_committed = GENERATE(true, false);
  f.backend.at_barrier = [&] {
    if (is_removed && !f.backend.changes.empty()) f.backend.set_members({{1}, {3}});
    f.backend.state.membership.index = {9};
    f.backend.state.commit = {is_committed ? 9U : 8U};
  };
  const Response answer = f.serve(Method::delete_, "/v1/cluster/members/2");
  CHECK((answer.status == 204) == (is_removed && is_committed));
}

TEST_CASE("a node that is removed meanwhile claims no other removal", "[http][service]") {
  Fixture f;
  f.backend.set_members({{1}, {2}, {3}});
  f.backend.state.id = {1};
  f.backend.state.is_removed = true;
  f.backend.refusal = raft::Error{raft::Errc::unknown_outcome, "this node was removed"};
  if (GENERATE(false, true)) f.backend.set_members({{2}, {3}});  // It has that entry.
  CHECK(f.serve(Method::delete_, "/v1/cluster/members/2").status == 503);
  const char* voters = R"([{"id":3,"raft":"127.0.0.1:7003","http":"127.0.0.1:6003"}])";
  CHECK(f.serve(Method::put, "/v1/cluster/members", voters).status == 503);
}

// What a follower knows may be of long ago.
TEST_CASE("who is a member is asked behind a barrier", "[http][service]") {
  Fixture f;
  const char* learner =
      R"({"id":2,"raft":"127.0.0.1:7002","http":"127.0.0.1:6002","role":"learner"})";
  f.backend.at_barrier = [&] { f.backend.set_members({{2}}); };
  CHECK(f.serve(Method::post, "/v1/cluster/members", learner).status == 409);
  f.backend.set_members({});
  CHECK(f.serve(Method::delete_, "/v1/cluster/members/2").status == 204);
  f.backend.at_barrier = [&] { f.backend.set_members({}); };
  f.backend.set_members({{2}});
  CHECK(f.serve(Method::post, "/v1/cluster/members", learner).status == 201);
  f.backend.set_members({{2}});
  CHECK(f.serve(Method::delete_, "/v1/cluster/members/2").status == 404);
  // Without it nothing is known, and nothing is changed.
  f.backend.failure = raft::Errc::no_leader;
  CHECK(code(f.serve(Method::delete_, "/v1/cluster/members/2")) == "no_leader");
  CHECK(f.backend.changes.size() == 1);
}

TEST_CASE("a membership change that does not end is answered in time", "[http][service]") {
  Fixture f;
  f.backend.set_members({{4}});
  f.backend.holding = true;
  const auto asked = f.begin({Method::delete_, "/v1/cluster/members/4?timeout=5ms", {}, {}});
  f.backend.release_one();  // The barrier.
  REQUIRE(run_until(f.context, [&] { return asked->response.has_value(); }));
  CHECK(asked->response->status == 504);
  CHECK(header(*asked->response, "X-KV-Applied") == "unknown");
  // When it ends after all, nobody is answered a second time.
  f.backend.release_one();
  f.context.restart();
  f.context.poll();
}

TEST_CASE("a removal waits for a restore until its timeout", "[http][service]") {
  Fixture f;
  f.backend.set_members({{1}, {2}});
  f.backend.holding = true;
  f.backend.refusal = raft::Error{raft::Errc::conflict, "node 2 is restoring its state",
                                  raft::Cause::member_restoring};
  SECTION("which ends first") {
    const auto asked = f.begin({Method::delete_, "/v1/cluster/members/1?timeout=5ms", {}, {}});
    f.backend.release_one();  // The barrier.
    CHECK(f.finish(asked)->response->status == 409);
    CHECK_THAT(asked->response->body, Catch::Contains("node 2 is restoring"));
  }
  SECTION("which is longer than libraft waits") {
    const auto asked = f.begin({Method::delete_, "/v1/cluster/members/1?timeout=60s", {}, {}});
    for (const std::size_t attempts : {1U, 2U}) {
      f.backend.release_one();
      REQUIRE(run_until(f.context, [&] { return f.backend.changes.size() == attempts; }));
    }
    f.backend.refusal.reset();
    f.backend.release_one();
    CHECK(f.finish(asked)->response->status == 204);
  }
}

TEST_CASE("the status says what is free on the disk", "[http][service]") {
  Fixture f;
  CHECK(f.serve(Method::get, "/v1/status").body.find(R"("free_bytes":1234)") != std::string::npos);
}

TEST_CASE("replies are counted by the class of their route", "[http][service]") {
  Fixture f;
  const auto group = [&f](std::string_view target) {
    return f.finish(f.begin({Method::get, target, {}, {}}))->call.group;
  };
  CHECK(group("/livez") == RouteClass::health);
  CHECK(group("/v1/kv/") == RouteClass::kv);
  CHECK(group("/nowhere") == RouteClass::other);
  CHECK(f.serve(Method::get, "/metrics").content_type.starts_with("text/plain; version=0.0.4"));
}

}  // namespace http_test::service_cases
