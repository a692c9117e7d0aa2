// The command line. Catches flags that are guessed, ignored, or mean something else than written.
#include "kvserver/config/options.hpp"

#include <catch2/catch.hpp>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>

#include "kvserver/daemon/data_folder.hpp"

namespace kv::options_cases {
namespace {

using Words = std::vector<std::string>;
using Environment = std::map<std::string, std::string>;

std::variant<Configuration, EarlyExit> parse(const Words& words, const Environment& env = {}) {
  for (const auto& [name, value] : env) ::setenv(name.c_str(), value.c_str(), 1);
  auto parsed = parse_options(words);
  for (const auto& [name, value] : env) ::unsetenv(name.c_str());
  return parsed;
}

Configuration good(const Words& words, const Environment& env = {}) {
  auto parsed = parse(words, env);
  const auto* early = std::get_if<EarlyExit>(&parsed);
  INFO((early != nullptr ? early->text : ""));
  REQUIRE(early == nullptr);
  return std::get<Configuration>(parsed);
}

EarlyExit ended(const Words& words, const Environment& env = {}) {
  const auto parsed = parse(words, env);
  REQUIRE(std::holds_alternative<EarlyExit>(parsed));
  return std::get<EarlyExit>(parsed);
}

}  // namespace

TEST_CASE("all ways to write a flag mean the same", "[http][options]") {
  for (const Words& words : {Words{"--http=127.0.0.1:6009", "--node=3", "--bootstrap"},
                             Words{"--http", "127.0.0.1:6009", "--node", "3", "--bootstrap=true"},
                             Words{"-http=127.0.0.1:6009", "-node=3", "--bootstrap", "true"},
                             Words{"--bootstrap", "-http", "127.0.0.1:6009", "-node", "3"}}) {
    const Options options = good(words).options;
    CHECK(to_string(options.http) == "127.0.0.1:6009");
    CHECK(options.node == raft::NodeId{3});
    CHECK(options.bootstrap);
    CHECK(options.data == "data/node-3");
  }
  CHECK(good({"--node=1", "--data="}).options.data == "data/node-1");
  CHECK(good({"--node=1", "--send-to-all"}).options.send_to_all);
  CHECK(good({"--node=1", "--keep-slow-leader"}).options.keep_slow_leader);
  CHECK(ended({"-h"}).text == ended({"--help"}).text);
  CHECK_FALSE(good({"--node=1", "--bootstrap", "false"}).options.bootstrap);
  CHECK_FALSE(good({"--node=1", "--bootstrap=false"}).options.bootstrap);
}

TEST_CASE("comparing is on by default, and a priority is a small number", "[http][options]") {
  CHECK(good({"--dev"}).options.compare_every == std::chrono::hours(1));
  CHECK(good({"--dev", "--compare-every=1d"}).options.compare_every == std::chrono::hours(24));
  CHECK(good({"--dev", "--compare-every=0"}).options.compare_every.count() == 0);
  CHECK(good({"--dev"}).options.priority == 1);
  CHECK(good({"--dev", "--priority=0"}).options.priority == 0);
  CHECK_FALSE(good({"--dev"}).options.io_threads);
  CHECK(good({"--dev", "--io-threads=0"}).options.io_threads == std::size_t{0});
  for (const char* bad : {"--compare-every=5ms", "--compare-every=often", "--priority=-1",
                          "--priority=4294967296", "--io-threads=-1", "--io-threads=65"}) {
    CHECK(ended({"--dev", bad}).code == 2);
  }
}

TEST_CASE("the log's percentage of a snapshot is from 10 to 100", "[http][options]") {
  CHECK(good({"--dev", "--snapshot-log-percent=10"}).options.retention.snapshot_log_percent == 10);
  CHECK(good({"--dev", "--snapshot-log-percent=100"}).options.retention.snapshot_log_percent ==
        100);
  CHECK(good({"--dev", "--snapshot-log-percent=100"}).options.retention.count_operations ==
        nullptr);
  const auto count = good({"--dev"}).options.retention.count_operations;
  REQUIRE(count != nullptr);
  const Command batch{{.key = "a", .value = "1"}, {.key = "b"}, {.key = "c"}};
  CHECK(count(encode(batch)) == 3);
  CHECK(count(encode(batch, 7, Index{9})) == 3);
  CHECK(count("") == 0);
  CHECK(count(encode(Command{{Kind::mark_read, {}, "marks"}})) == 0);
  for (const char* bad : {"9", "101", "0", "-25", "0.25", "25%", "4294967321"}) {
    const auto end = ended({"--dev", std::string("--snapshot-log-percent=") + bad});
    CHECK(end.code == 2);
    CHECK_THAT(end.text, Catch::Contains("from 10 to 100"));
  }
}

TEST_CASE("the defaults are those of the documentation", "[http][options]") {
  const Options options = good({"--node=1"}).options;
  CHECK(to_string(options.http) == "127.0.0.1:6000");
  CHECK(to_string(options.raft) == "127.0.0.1:7000");
  // The data directory's, and memory for a new one.
  CHECK_FALSE(options.store);
  CHECK(options.join_timeout == std::chrono::seconds(30));
  CHECK(options.value_bytes_max == 1u << 20);
  CHECK(options.retention.snapshot_log_bytes == 64u << 20);
  CHECK(options.retention.snapshot_log_percent == 100);
  CHECK(options.log_cache_bytes == 32u << 20);
  CHECK(options.election_timeout == std::chrono::milliseconds(500));
  CHECK(options.heartbeat == std::chrono::milliseconds(50));
  CHECK_FALSE(options.send_to_all);
  CHECK_FALSE(options.keep_slow_leader);
  CHECK(options.join.empty());
  CHECK_FALSE(options.bootstrap);
}

TEST_CASE("wrong usage ends with exit code 2 and names what is wrong", "[http][options]") {
  struct Row {
    Words words;
    const char* named;
  };
  const Row rows[] = {
      {{}, "--node=1"},
      {{"--node=1", "--no-such-flag=1"}, "no-such-flag"},
      {{"--node=1", "--bootstra"}, "bootstra"},
      {{"--node=1", "stray"}, "stray"},
      {{"--node=1", "--", "stray"}, "stray"},
      {{"--node=1", "--node=2"}, "node"},
      {{"--node=0"}, "--node=0"},
      {{"--node=zero"}, "zero"},
      {{"--node=18446744073709551616"}, "1 to 18446744073709551615"},
      {{"--node=-1"}, "-1"},
      {{"--node=1", "--http"}, "http"},
      {{"--node=1", "--http=nonsense"}, "nonsense"},
      {{"--node=1", "--http=127.0.0.1:99999"}, "99999"},
      {{"--node=1", "--raft=nonsense"}, "nonsense"},
      {{"--node=1", "--raft=10.0.0.1:7000"}, "--insecure"},
      {{"--node=1", "--raft=:7000", "--insecure"}, "--advertise-raft"},
      {{"--node=1", "--tls-ca=a"}, "--tls-cert"},
      {{"--node=1", "--raft=10.0.0.1:7000", "--tls-cert=c", "--tls-key=k"}, "--tls-ca"},
      {{"--node=1", "--advertise-http=0.0.0.0:1"}, "advertise-http"},
      {{"--node=1", "--advertise-http=a:0"}, "can dial a:0"},
      {{"--node=1", "--advertise-raft=a:0"}, "can dial a:0"},
      {{"--node=1", "--join=a:1,b:0"}, "can dial b:0"},
      {{"--node=1", "--join=:6000"}, "can dial 0.0.0.0:6000"},
      {{"--node=1", "--allow-host=kv.example:80"}, "without ports"},
      {{"--node=1", "--bootstrap=maybe"}, "bootstrap"},
      {{"--node=1", "--bootstrap", "--join=h:1"}, "choose"},
      {{"--node=1", "--members=a:1,b:1"}, "'a:1' is not ID=HOST:PORT"},
      {{"--node=1", "--members=1,2"}, "'1' is not ID=HOST:PORT"},
      {{"--node=1", "--members=0=a:1,1=b:1"}, "'0=a:1' is not"},
      {{"--node=1", "--members=1=a:1,2=b"}, "'2=b' is not"},
      {{"--node=1", "--members=1=a:1,2=b:0"}, "'2=b:0' is not"},
      {{"--node=1", "--members=1=a:1,2=0.0.0.0:1"}, "'2=0.0.0.0:1' is not"},
      {{"--node=1", "--members=1=a:1,,2=b:1"}, "'' is not"},
      {{"--node=1", "--members=1=a:1,1=b:1"}, "node 1 is listed twice"},
      {{"--node=1", "--members=1=a:1,2=a:1"}, "a:1 is listed twice"},
      {{"--node=1", "--members=1=127.0.0.1:7000"}, "one node uses --bootstrap"},
      {{"--node=1", "--members=1=a:1,2=b:1"}, "--raft=a:1"},
      {{"--node=1", "--members=1=127.0.0.1:6000,2=b:1"}, "expected its Raft address"},
      {{"--node=1", "--members=1=127.0.0.1:7000,2=b:1", "--bootstrap"}, "choose"},
      {{"--node=1", "--bootstrap", "--keep-ttls"}, "needs --restore"},
      {{"--node=1", "--join=h"}, "--join=h"},
      {{"--node=1", "--join=h:1,,h:2"}, "--join"},
      {{"--node=1", "--join=,"}, "--join"},
      {{"--node=1", "--http=127.0.0.1:7000"}, "--raft are both 127.0.0.1:7000"},
      {{"--node=1", "--config=/tmp"}, "/tmp"},
      {{"--node=1", "--join-timeout=5x"}, "5x"},
      {{"--node=1", "--hold-version=0"}, "from 4 to "},
      {{"--node=1", "--hold-version=1"}, "no writes below version 4"},
      {{"--node=1", "--hold-version=3", "--check-config"}, "remove this setting"},
      {{"--node=1", "--hold-version=4294967300"}, "from 4 to "},
      {{"--node=1", "--data=~/no/such"}, "not expanded"},
      {{"--node=1", "--election-timeout=50"}, "50ms"},
      {{"--node=1", "--store=tape"}, "tape"},
      {{"--node=1", "--max-value=1furlong"}, "1furlong"},
      {{"--node=1", "--max-value=5MiB"}, "4MiB"},
      {{"--node=1", "--heartbeat=400ms"}, "election-timeout"},
      {{"--node=1", "--log-level=loud"}, "loud"},
      {{"--node=1", "--log-level=rafft=debug"}, "rafft"},
      {{"--node=1", "--log-format=xml"}, "xml"},
      {{"--dev", "--data=x"}, "--dev"},
      {{"--node=1", "--config=/no/such/file"}, "/no/such/file"},
  };
  for (const Row& row : rows) {
    const EarlyExit exit = ended(row.words);
    INFO(exit.text);
    CHECK(exit.code == 2);
    CHECK(exit.text.find(row.named) != std::string::npos);
    CHECK(exit.text.find('\n') == exit.text.size() - 1);
  }
}

TEST_CASE("an address that others can reach needs TLS or a word of consent",
          "[http][options][P14]") {
  CHECK(good({"--node=1", "--raft=10.0.0.1:7000", "--insecure"}).options.raft.host == "10.0.0.1");
  CHECK(good({"--node=1", "--insecure"}).options.is_insecure);
  CHECK(good({"--node=1"}, {{"KVSERVER_INSECURE", "yes"}}).options.is_insecure);
  CHECK_FALSE(good({"--node=1"}).options.is_insecure);
  CHECK(good({"--node=1", "--raft=localhost:7000"}).options.raft.host == "localhost");
  const Words encrypted{"--node=1", "--raft=10.0.0.1:7000", "--tls-cert=c", "--tls-key=k",
                        "--tls-ca=a"};
  CHECK(good(encrypted).options.tls->authority == "a");
}

TEST_CASE("an HTTP port that others can reach needs both tokens and TLS", "[http][options]") {
  const auto with = [](Words words) {
    words.insert(words.end(), {"--node=1", "--http=:6000"});
    return words;
  };
  for (const Words& words : {Words{}, Words{"--token-file=t"}, Words{"--check-config"},
                             Words{"--tls-cert=c", "--tls-key=k", "--tls-ca=a", "--token-file="}}) {
    const EarlyExit exit = ended(with(words));
    CHECK(exit.code == 2);
    CHECK_THAT(exit.text, Catch::Contains("--http=:6000") && Catch::Contains("--insecure"));
    CHECK(exit.text.find("kvserver certificates") < exit.text.find("--insecure"));
  }
  CHECK(good(with({"--token-file=t", "--tls-cert=c", "--tls-key=k"})).warnings.empty());
  CHECK(good(with({"--insecure"})).warnings.empty());
  CHECK(good({"--node=1", "--http=[::1]:6000", "--token-file=t"}).warnings.empty());
}

TEST_CASE("a token for joining goes to another host in clear text only on request",
          "[http][options]") {
  const auto withholds = [](Words words) {
    words.insert(words.end(), {"--node=1", "--join-token-file=t"});
    return good(words).options.join_lacks_tls();
  };
  CHECK(withholds({"--join=localhost:1,kv:1"}));
  CHECK_FALSE(withholds({"--join=localhost:1,http://kv:1"}));
  CHECK_FALSE(withholds({"--join=kv:1", "--insecure"}));
}

TEST_CASE("joining names one address, several, or waits", "[http][options]") {
  CHECK(good({"--node=1", "--join=a:1"}).options.join.size() == 1);
  const Options several = good({"--node=1", "--join=a:1,b:2,[::1]:3"}).options;
  REQUIRE(several.join.size() == 3);
  CHECK(to_string(several.join[2]) == "[::1]:3");
  CHECK(good({"--node=1", "--join=wait"}).options.join_wait);
}

TEST_CASE("flags go before variables, variables before the file", "[http][options]") {
  const auto folder = TemporaryFolder::make();
  REQUIRE(folder);
  const std::string file = (*folder)->path() + "/kvserver.ini";
  std::ofstream(file) << "# comment\nnode = 7\nstore = rocksdb\nheartbeat = 60ms\n";
  const Configuration configuration =
      good({"--node=1", "--config=" + file},
           {{"KVSERVER_NODE", "5"}, {"KVSERVER_STORE", "memory"}, {"KVSERVE", "x"}});
  CHECK(configuration.options.node == raft::NodeId{1});
  CHECK(configuration.options.store == StoreKind::memory);
  CHECK(configuration.options.heartbeat == std::chrono::milliseconds(60));
  const std::string print = ended({"--config=" + file, "--print-config"}).text;
  CHECK(print.find("heartbeat = 60ms  # " + file + "\n") != print.npos);

  std::ofstream(file) << "nod = 7\n";
  const EarlyExit wrong = ended({"--config=" + file});
  CHECK(wrong.code == 2);
  CHECK(wrong.text.find("nod") != std::string::npos);
}

TEST_CASE("settings are read as people write and save them", "[http][options]") {
  const auto folder = TemporaryFolder::make().value();
  const std::string file = folder->path() + "/kvserver.ini";
  std::ofstream(file)
      << "\xef\xbb\xbf# comment\rstore = RocksDB ; note\rdata = \"/srv/k#v\" # note\r"
         "MAX_DATA=1GB\rjoin = https://a:1/, b:2\rallow-host = 'a.example, b.example'\r"
         "log-level = WARN\ridle-timeout = 75\rdefault-ttl = 1d\r";
  const Words words{"--node=1", "--send-to-all", "yes", "--config=" + file};
  const Options options = good(words, {{"KVSERVER_KEEP_SLOW_LEADER", "\"True\""}}).options;
  CHECK(options.store == StoreKind::rocksdb);
  CHECK(options.data == "/srv/k#v");
  CHECK(options.data_bytes_max == 1'000'000'000U);
  CHECK(options.join == std::vector<raft::Address>{{"a", 1}, {"b", 2}});
  CHECK(options.host_names.at(1) == "b.example");
  CHECK(options.log.levels.lowest() == raft::LogLevel::warning);
  CHECK(options.idle_timeout == std::chrono::seconds(75));
  CHECK(options.default_ttl == std::chrono::hours(24));
  CHECK((options.send_to_all && options.keep_slow_leader));

  const std::string printed = ended({"--node=1", "--config=" + file, "--print-config"}).text;
  std::ofstream(file) << printed;
  CHECK(good({"--config=" + file}).options.data == "/srv/k#v");
  for (const char* line : {"max-data = much", "nod = 1", "node", "node = 2"}) {
    std::ofstream(file) << "node = 1\n" << line << '\n';
    CHECK_THAT(ended({"--config=" + file}).text, Catch::Contains(file + ":2: "));
  }
}

TEST_CASE("a data directory with a comment in its name stays in use", "[http][options]") {
  const auto folder = TemporaryFolder::make().value();
  const std::string file = folder->path() + "/kvserver.ini";
  const std::string odd = folder->path() + "/kv ; note";
  std::ofstream(file) << "node = 1\ndata = " << odd << '\n';
  CHECK(good({"--config=" + file}).options.data == folder->path() + "/kv");
  std::filesystem::create_directory(odd);
  CHECK(good({"--config=" + file}).options.data == odd);
}

TEST_CASE("a security setting that is given but empty is warned about", "[http][options]") {
  CHECK(good({"--dev"}, {{"KVSERVER_TOKEN_FILE", ""}}).warnings.size() == 1);
  CHECK(good({"--dev", "--tls-cert=", "--tls-key=", "--check-config"}).warnings.size() == 2);
}

TEST_CASE("a node finds its own place in flags that all nodes share", "[http][options]") {
  const auto with = [](const std::string& node, const std::string& flag) {
    return good({node, flag, "--members=2 = b:7, 1=a:7", "--http=:6", "--raft=:7", "--insecure"});
  };
  const Options second = with("--node=2", "--join=a:6,b:6").options;
  CHECK(second.advertise_raft == "b:7");
  CHECK(second.join == std::vector<raft::Address>{{"a", 6}});
  CHECK(with("--node=2", "--advertise-raft=moved:7").options.advertise_raft == "moved:7");
  CHECK(with("--node=1", "--restore=backup").warnings.empty());
  CHECK_THAT(with("--node=2", "--restore=backup").warnings.at(0), Catch::Contains("to node 1"));
  CHECK_THAT(with("--node=3", "--advertise-raft=c:7").warnings.at(0), Catch::Contains("--join"));
}

TEST_CASE("a small limit needs its unit", "[http][options]") {
  CHECK_THAT(ended({"--node=1", "--max-data=512"}).text, Catch::Contains("512MiB"));
  CHECK(ended({"--node=1", "--max-data=1048575", "--check-config"}).code == 2);
  for (const char* flag : {"--max-data=0", "--max-data=512B", "--max-data=1048576"}) {
    CHECK(good({"--node=1", flag}).warnings.empty());
  }
}

TEST_CASE("an odd data path is refused, unless its directory exists", "[http][options]") {
  const auto folder = TemporaryFolder::make().value();
  const auto flag = [&](const std::string& name) {
    return "--data=" + folder->path() + "/" + name;
  };
  const std::map<std::string, std::string> slips{
      {"kv\u00a0", "U+00A0"}, {"k\u200bv", "U+200B"},    {"\u201ckv\u201d", "U+201C"},
      {"\"/kv", "'\"'"},      {"kv;", "ends with ';'"},  {"> /kv", "begins with '>'"},
      {"a$HOME/kv", "a $ "},  {"node-", "ends with '-'"}};
  for (const auto& [name, named] : slips) {
    const EarlyExit exit = ended({"--node=1", "--check-config", flag(name)});
    CHECK(exit.code == 2);
    CHECK_THAT(exit.text, Catch::Contains(named));
    std::filesystem::create_directories(folder->path() + "/" + name);
    CHECK(good({"--node=1", flag(name)}).warnings.empty());
    CHECK(good({"--node=1", flag(name + "/new")}).warnings.empty());
  }
  for (const char* name : {"donn\u00e9es/\u6570\u636e", "my data/.kv_/", "a/../kv@1", "ann's+1"}) {
    CHECK(good({"--node=1", flag(name)}).warnings.empty());
  }
  CHECK_THAT(ended({"--node=1", "--allow-host=\u00a0kv"}).text, Catch::Contains("\\xc2\\xa0"));
}

TEST_CASE("a variable that names no setting is refused", "[http][options]") {
  for (const std::string name : {"TOKENFILE", "DATA_DIR", "TOKEN", "PORT", "HTTP_PORT", "NAME"}) {
    const Environment variable{{"KVSERVER_" + name, "6001"}};
    const EarlyExit exit = ended({"--node=1", "--check-config"}, variable);
    CHECK(exit.code == 2);
    CHECK_THAT(exit.text, Catch::Contains("KVSERVER_" + name) && !Catch::Contains("6001"));
    CHECK(ended({"--help"}, variable).code == 0);
  }
  CHECK(ended({}, {{"KVSERVER_NODE", "x"}}).code == 2);
}

TEST_CASE("the variables of Kubernetes and Docker stop no node", "[http][options]") {
  for (const std::string service : {"KVSERVER", "KVSERVER_PEERS", "KVSERVER_HTTP", "KVSERVER_1"}) {
    const Environment generated{
        {service + "_SERVICE_HOST", "10.0.0.1"},       {service + "_SERVICE_PORT", "6001"},
        {service + "_SERVICE_PORT_HTTPS", "6001"},     {service + "_PORT", "tcp://10.0.0.1:6001"},
        {service + "_PORT_6001_TCP_ADDR", "10.0.0.1"}, {service + "_NAME", "/web/kvserver"},
        {service + "_ENV_KVSERVER_DATA", "/data"}};
    CHECK(good({"--node=1"}, generated).warnings.size() == generated.size());
  }
}

TEST_CASE("what is printed instead of serving", "[http][options]") {
  const EarlyExit help = ended({"--help"});
  CHECK(help.code == 0);
  for (const char* flag : {"--http", "--raft", "--node", "--bootstrap", "--join", "--store",
                           "127.0.0.1:6000", "64MiB", "500ms"}) {
    CHECK(help.text.find(flag) != std::string::npos);
  }
  CHECK(ended({"--version"}).text.starts_with("kvserver "));
  CHECK(ended({"--version"}).code == 0);
  CHECK(good({"--node=1", "--check-config"}).only_checks);
  CHECK(ended({"--node=0", "--check-config"}).code == 2);
  const EarlyExit print = ended({"--node=4", "--print-config"}, {{"KVSERVER_STORE", "rocksdb"}});
  CHECK(print.code == 0);
  CHECK(print.text.find("node = 4  # command line\n") != std::string::npos);
  CHECK(print.text.find("store = rocksdb  # environment\n") != std::string::npos);
  CHECK(print.text.find("heartbeat = 50ms  # default\n") != std::string::npos);
}

TEST_CASE("--dev is one node that founds its own cluster", "[http][options]") {
  const Options options = good({"--dev"}).options;
  CHECK(options.node == raft::NodeId{1});
  CHECK(options.bootstrap);
  CHECK(options.data.empty());
  CHECK(options.raft.port == 0);
  CHECK(good({"--dev", "--raft=127.0.0.1:7005"}).options.raft.port == 7005);
}

}  // namespace kv::options_cases
