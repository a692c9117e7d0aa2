// The clients of kvserver/clients and the examples of their pages in the manual, while one leader
// after the other is killed. Catches a client that counts a write twice or loses one, and a recipe
// that is right only as long as nothing fails.
#include <algorithm>
#include <catch2/catch.hpp>
#include <fstream>
#include <map>

#include "tests/kvserver/system/binaries.hpp"
#include "tests/kvserver/system/cluster.hpp"
#include "tests/kvserver/system/document.hpp"

namespace system_test::clients_cases {

namespace {

namespace fs = std::filesystem;

class Clients {
 public:
  explicit Clients(const Cluster& cluster) : cluster_(cluster) {
    const fs::path manual = fs::path(repository()) / "docs/server";
    const std::string text = read_all(manual / "clients.md") + read_all(manual / "recipes.md");
    fs::copy(fs::path(repository()) / "kvserver" / "clients", folder_.path());
    const auto write_examples = [&](const char* language, const char* name) {
      const std::vector<std::string> blocks = code_in(text, language);
      REQUIRE(!blocks.empty());
      std::string examples;
      for (const std::string& block : blocks) examples += block + "\n";
      write(name, examples);
    };
    write_examples("python", "show.py");
    write_examples("js", "show.mjs");
    write_examples("sh", "show.sh");
  }

  /// Starts a program of tests/kvserver/system/clients, which get the nodes as arguments.
  void start(const std::string& name, Words words) {
    words.push_back(name);
    for (const int id : {1, 2, 3}) words.push_back(cluster_.http(id));
    Command command;
    command.words = std::move(words);
    command.environment = {"PYTHONPATH=" + folder_.path().native(), "PYTHONDONTWRITEBYTECODE=1"};
    command.folder = folder_.path();
    command.log = folder_.path() / (name + ".log");
    processes_[name] = std::make_unique<Process>(command);
  }
  std::string program(const std::string& name) const {
    const fs::path copy = folder_.path() / name;
    fs::copy_file(fs::path(repository()) / "tests/kvserver/system/clients" / name, copy,
                  fs::copy_options::overwrite_existing);
    return copy;
  }

  void require_running() {
    for (auto& [name, process] : processes_) {
      if (!process->is_running()) FAIL(name << " has ended:\n" << log(name));
    }
  }
  void finish() {
    std::ofstream(folder_.path() / "enough").flush();
    for (auto& [name, process] : processes_) {
      const auto ended = process->wait(4 * patience());
      INFO(log(name));
      REQUIRE(ended == Ended{0, 0});
    }
  }

 private:
  // With the addresses of this cluster in place of the document's.
  void write(const std::string& name, std::string code) const {
    for (const int id : {1, 2, 3}) {
      for (const char* host : {"localhost", "127.0.0.1"}) {
        replace_all(code, std::string(host) + ":600" + std::to_string(id - 1), cluster_.http(id));
      }
    }
    write_all(folder_.path() / name, code);
  }
  std::string log(const std::string& name) const {
    return read_all(folder_.path() / (name + ".log"));
  }

  const Cluster& cluster_;
  TemporaryFolder folder_;
  std::map<std::string, std::unique_ptr<Process>> processes_;
};

long number_at(Cluster& cluster, const std::string& key) {
  const HttpReply reply = cluster.client(cluster.running().front()).get("/v1/kv/" + key);
  return reply.status == 200 ? std::stol(reply.body) : 0;
}

// Kills each leader in turn, and goes on once all `counters` have risen meanwhile.
void kill_leaders(Cluster& cluster, Clients& clients, const std::vector<std::string>& counters) {
  for (int round = 0; round < 3; ++round) {
    const int leader = cluster.wait_leader();
    cluster.kill(leader);
    for (const std::string& counter : counters) {
      const long goal = number_at(cluster, counter) + 3;
      wait_for(
          counter + " rises",
          [&] {
            clients.require_running();
            return number_at(cluster, counter) >= goal;
          },
          4 * patience());
    }
    cluster.bring_back(leader);
  }
}

}  // namespace

TEST_CASE("the documents' clients execute every write once while leaders die",
          "[system][clients]") {
  Cluster cluster("memory");
  cluster.found();
  Clients clients(cluster);
  for (const std::string worker : {"1", "2"}) {
    clients.start("python-" + worker, {"python3", clients.program("client.py")});
    clients.start("js-" + worker, {"node", clients.program("client.mjs")});
    clients.start("cpp-" + worker, {client_program()});
    clients.start("shell-" + worker, {"bash", clients.program("client.sh")});
  }
  const std::vector<std::string> languages = {"python", "js", "cpp", "shell"};
  std::vector<std::string> made;
  for (const std::string& language : languages) made.push_back("made/" + language);
  kill_leaders(cluster, clients, made);
  clients.finish();
  for (const std::string& language : languages) {
    INFO(language);
    const HttpReply pages = cluster.client(1).get("/v1/kv?count=true&prefix=page/" + language);
    CHECK(pages.json().at("count").to_number<long>() == number_at(cluster, "made/" + language));
  }
}

TEST_CASE("the documents' recipes hold while leaders die", "[system][clients]") {
  Cluster cluster("memory");
  cluster.found();
  Clients clients(cluster);
  for (const std::string worker : {"1", "2", "3"}) {
    clients.start(worker, {"python3", clients.program("recipes_client.py")});
  }
  kill_leaders(cluster, clients, {"sum/counted"});
  clients.finish();
  CHECK(number_at(cluster, "sum/locked") == number_at(cluster, "sum/counted"));
  const long asked = number_at(cluster, "rate/ann/3600s/20");
  CHECK(asked == number_at(cluster, "sum/counted"));
  CHECK(number_at(cluster, "allowed") == std::min(asked, 20L));
}

TEST_CASE("ccache works with a cache a fifth the size of its output", "[system][clients][ccache]") {
  Cluster cluster("memory", {"--max-data=60kB", "--default-ttl=7d"});
  cluster.found(1);
  const auto status = [&] { return cluster.client(1).get("/v1/status").json(); };
  wait_for("the limit is in force", [&] { return status().at("bytes_max") == 60'000; });
  const TemporaryFolder folder;
  std::string recipe =
      code_in(read_all(fs::path(repository()) / "docs/server/build-caches.md"), "ini").at(0);
  replace_all(recipe, "localhost:6000", cluster.http(1));
  write_all(folder.path() / "ccache.conf", recipe);
  Command command;
  command.words = {"/bin/bash",
                   fs::path(repository()) / "tests/kvserver/system/clients" / "ccache.sh"};
  command.folder = folder.path();
  command.log = folder.path() / "log";
  const auto ended = Process(command).wait(6 * patience());
  const std::string counters = read_all(command.log);
  INFO(counters);
  CHECK(ended == Ended{0, 0});
  CHECK_THAT(counters, Catch::Contains("remote_storage_hit\t1\n") &&
                           Catch::Contains("remote_storage_error\t0\n"));
  CHECK(status().at("keys").as_int64() < 10);
  CHECK(status().at("full") == false);
}

}  // namespace system_test::clients_cases
