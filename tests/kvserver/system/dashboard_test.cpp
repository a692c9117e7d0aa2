// The dashboard in a real browser, on real nodes. Catches a page that shows what is no longer so,
// overwrites what another client has written, or runs what is stored in a key.
#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>

#include "tests/kvserver/system/browser.hpp"

namespace system_test::dashboard_cases {
namespace {

std::string page_of(const Cluster& cluster, int id) { return "http://" + cluster.http(id) + "/ui"; }

std::string row_of(int id) { return "#members tr:nth-child(" + std::to_string(id) + ")"; }
std::string role_of(int id) { return row_of(id) + " td:nth-child(2)"; }
std::string lag_of(int id) { return row_of(id) + " td:nth-child(4)"; }

// The first value that follows the former one.
std::string value_after(HttpClient& client, const std::string& key, const std::string& former) {
  HttpReply reply;
  wait_for("the key is saved", [&] {
    reply = client.get("/v1/kv/" + key);
    return has_status(reply, {200}) && reply.body != former;
  });
  return reply.body;
}

}  // namespace

TEST_CASE("the dashboard shows the next leader, and goes on when its own node dies",
          "[system][ui]") {
  Cluster cluster("memory");
  cluster.found();
  const int leader = cluster.wait_leader();
  const int follower = cluster.some_follower();
  Browser browser;
  browser.open(page_of(cluster, follower) + "#user%2f");
  browser.wait_text("#health", "Healthy. Tolerates one failure.");
  browser.wait_text(role_of(leader), "leader");
  browser.wait_text(lag_of(leader), "0");
  browser.run("window.isSamePage = true");

  cluster.kill(leader);
  const std::string silence = "Node " + std::to_string(leader) + " does not answer.";
  browser.wait_text("#health", silence + " One more failure stops the cluster.");
  browser.wait_text("#reason", "without a leader");
  const int next = cluster.wait_leader();
  browser.wait_text(role_of(next), "leader");
  Browser at_leader;
  at_leader.open(page_of(cluster, next));
  at_leader.wait_text(role_of(next), "leader");
  at_leader.wait_text(lag_of(6 - leader - next), "0");
  CHECK(at_leader.text(lag_of(leader)).empty());
  at_leader.click(row_of(leader) + " [aria-label^=remove]");
  at_leader.wait_text("#consequence", "2 voters. One failure stops the cluster.");
  at_leader.wait_text("#consequence", "systemctl disable kvserver@" + std::to_string(leader));
  cluster.restart(leader);
  wait_for("all is well",
           [&] { return browser.run("return document.documentElement.dataset.state") == "good"; });
  CHECK(browser.run("return window.isSamePage === true").as_bool());

  cluster.kill(follower);
  wait_for("the page of another node", [&] {
    const std::string at(browser.run("return location.href").as_string());
    return at.ends_with("#user%2f") && at.find(cluster.http(follower)) == at.npos;
  });
  browser.wait_text("#health", "Node " + std::to_string(follower) + " does not answer.");
  for (const int id : cluster.running()) cluster.kill(id);
  browser.wait_text("#reason", "No other node can be reached");
}

TEST_CASE("the dashboard finds, edits and deletes keys", "[system][ui]") {
  Cluster cluster("memory");
  cluster.found(1);
  HttpClient client = cluster.client(1);
  const std::string hostile = "<img src=x onerror=\"window.isHit=1\">";
  client.put("/v1/kv/%3Cimg%20src=x%20onerror=%22window.isHit=1%22%3E", hostile);
  Browser browser;
  browser.open("http://" + cluster.http(1));  // Browsers are sent on.
  browser.wait_text("#keys", hostile);
  browser.click("#keys a");
  browser.wait_text("#value", hostile);
  CHECK(browser.text("#name") == hostile);
  CHECK(browser.run("return window.isHit === undefined").as_bool());

  // What others write appears, and what is typed is not lost to it.
  client.put("/v1/kv/user/1?ttl=100", "first");
  browser.wait_text("#keys", "user/");
  browser.click("#keys li:last-child a");
  browser.wait_text("#keys", "1");
  browser.click("#keys a");
  browser.wait_text("#value", "first");
  browser.wait_text("#lives", "Expires in 9");
  browser.type("#value", "mine");
  client.put("/v1/kv/user/1", "theirs");
  browser.wait_text("#other", "theirs");
  browser.click("#save");
  browser.wait_text("#meanwhile", "changed meanwhile");
  CHECK(client.get("/v1/kv/user/1").body == "theirs");
  browser.click("#insist");
  CHECK(value_after(client, "user/1", "theirs") == "mine");

  for (int key = 2; key < 300; ++key) client.put("/v1/kv/user/" + std::to_string(key), "");
  browser.click("#clear");
  browser.wait_text("#question", "Delete all keys that begin with user/?");
  browser.wait_text("#consequence", "299 keys now");
  browser.wait_text("#command", "curl -X DELETE");
  browser.click("#yes");
  browser.wait_text("#told", "299 keys deleted.");
  CHECK(client.get("/v1/kv?count=true").body.find("\"count\":1}") != std::string::npos);
}

// A longer life changes neither the value nor its ETag, so the page does not hear of it.
TEST_CASE("saving a key in the dashboard leaves the life that others gave it", "[system][ui]") {
  Cluster cluster("rocksdb");
  cluster.found(1);
  HttpClient client = cluster.client(1);
  client.put("/v1/kv/session?ttl=60", "ann");
  Browser browser;
  browser.open(page_of(cluster, 1) + "#&session");
  browser.wait_text("#value", "ann");
  client.post("/v1/kv/session?op=touch&ttl=1000", "");
  browser.type("#value", "bob");
  browser.click("#save");
  CHECK(value_after(client, "session", "ann") == "bob");
  CHECK(std::stoi(client.get("/v1/kv/session").headers.at("x-kv-ttl")) > 100);
}

TEST_CASE("saving a permanent key in the dashboard gives it no default life", "[system][ui]") {
  Cluster cluster("memory", {"--default-ttl=1h"});
  cluster.found(1);
  HttpClient client = cluster.client(1);
  client.put("/v1/kv/name?ttl=0", "ann");
  Browser browser;
  browser.open(page_of(cluster, 1) + "#&name");
  browser.wait_text("#value", "ann");
  browser.type("#value", "bob");
  browser.click("#save");
  CHECK(value_after(client, "name", "ann") == "bob");
  CHECK_FALSE(client.get("/v1/kv/name").headers.contains("x-kv-ttl"));
}

TEST_CASE("the dashboard follows the keys of a token for a prefix, and asks for no other",
          "[system][ui]") {
  const TemporaryFolder folder;
  const std::filesystem::path tokens = folder.path() / "tokens";
  std::ofstream(tokens) << "admin all\nread some prefix=a/\n";
  using std::filesystem::perms;
  std::filesystem::permissions(tokens, perms::owner_read | perms::owner_write);
  Cluster cluster("memory", {"--token-file=" + tokens.native()});
  cluster.found(1);
  Browser browser;
  browser.open(page_of(cluster, 1) + "#a/");
  browser.wait_text("dialog[open]", "the role read is needed");
  browser.type("[name=token]", "some");
  browser.click("dialog[open] button");
  for (const std::string name : {"first", "second", "third"}) {
    cluster.client(1).put("/v1/kv/a/" + name, "");
    browser.wait_text("#keys", name);
  }
  CHECK(browser.text("dialog[open]").empty());
}

TEST_CASE("the dashboard asks for a token, and for another where its rights end", "[system][ui]") {
  const TemporaryFolder folder;
  const std::filesystem::path tokens = folder.path() / "tokens";
  std::ofstream(tokens) << "admin all\nread some\n";
  using std::filesystem::perms;
  std::filesystem::permissions(tokens, perms::owner_read | perms::owner_write);
  Cluster cluster("memory", {"--token-file=" + tokens.native()});
  cluster.found(1);
  Browser browser;
  browser.open(page_of(cluster, 1) + "#&name");
  browser.wait_text("dialog[open]", "the role read is needed");
  browser.type("[name=token]", "some");
  browser.click("dialog[open] button");
  browser.wait_text("#name", "name");
  browser.type("#value", "text");
  browser.click("#save");
  browser.wait_text("dialog[open]", "this one has read");
  browser.type("[name=token]", "all");
  browser.click("dialog[open] button");
  browser.wait_text("#keys", "name");
  CHECK(cluster.client(1).get("/v1/kv/name").body == "text");
  CHECK(browser.text("#problems").empty());
  std::ofstream(tokens) << "admin all\nadmin null\n";
  browser.wait_text("#health", "its next start would fail");
}

TEST_CASE("the dashboard of a follower names another one that is slow", "[system][ui]") {
  Cluster cluster("memory");
  cluster.use_sync_shim();
  cluster.found();
  const int leader = cluster.wait_leader();
  const int slow = cluster.some_follower();
  Browser browser;
  browser.open(page_of(cluster, 6 - leader - slow));
  const auto write_until = [&](const std::string& headline) {
    const auto is_shown = [&] {
      cluster.client(leader).put("/v1/kv/key", "value");
      return browser.text("#health").starts_with(headline);
    };
    wait_for("the page says " + headline, is_shown, 3 * patience());
  };
  cluster.switch_disk(slow, "crawl", true);
  write_until("Node " + std::to_string(slow) + " is slow.");
  browser.wait_text("#problems", "A sync of its disk takes");
  cluster.switch_disk(slow, "crawl", false);
  write_until("Healthy.");
}

TEST_CASE("the dashboard adds and removes members", "[system][ui]") {
  Cluster cluster("memory");
  cluster.found(1);
  cluster.start_new(2, "--join=wait");
  Browser browser;
  browser.open(page_of(cluster, 1));
  browser.wait_text("#health", "One failure stops the cluster.");
  browser.click("#add");
  browser.type("[name=http]", cluster.http(2));
  browser.type("[name=raft]", cluster.raft(2));
  browser.click("#yes");
  browser.wait_text(role_of(2), "voter");
  for (const int id : {2, 1}) {
    browser.click(row_of(id) + " [aria-label^=make]");
    browser.click("#yes");
    browser.wait_text(role_of(id), "leader");
  }
  browser.click(row_of(2) + " [aria-label^=remove]");
  browser.click("#yes");
  CHECK(cluster.wait_end(2).code == 78);
  wait_for("one member", [&] { return browser.text(row_of(2)).empty(); });
}

TEST_CASE("the dashboard tells what fills the cache, and which node hangs", "[system][ui]") {
  Cluster cluster("memory");
  cluster.found();
  const int leader = cluster.wait_leader();
  const int follower = cluster.some_follower();
  const int viewed = GENERATE(false, true) ? 6 - leader - follower : leader;
  REQUIRE(cluster.client(leader).put("/v1/kv/user/1", "a").status == 201);
  REQUIRE(cluster.client(leader).put("/v1/kv/user/2?ttl=1h", "b").status == 201);
  Browser browser;
  browser.open(page_of(cluster, viewed));
  browser.wait_text("#keys small", "2 keys · 276 B · 1 with ttl");
  browser.wait_text("#sizes", "with overhead");
  browser.wait_text("#compared", "has not been compared");
  browser.click("#compare");
  browser.click("#yes");
  browser.wait_text("#compared", "ago: equal.");
  cluster.pause(follower);
  const std::string silence = "ode " + std::to_string(follower) + " does not answer";
  browser.wait_text("#health", "N" + silence + ". One more failure stops the cluster.");
  cluster.wait_logged(viewed, "n" + silence);
}

}  // namespace system_test::dashboard_cases
