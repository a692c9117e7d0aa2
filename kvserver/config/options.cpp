#include "kvserver/config/options.hpp"

#include <algorithm>
#include <boost/program_options.hpp>
#include <filesystem>
#include <span>

#include <libraft/node_files.hpp>
#include <libraft/settings.hpp>
#include "kvserver/api/call.hpp"
#include "kvserver/api/help.hpp"
#include "kvserver/api/target.hpp"
#include "kvserver/config/exit_code.hpp"
#include "kvserver/config/settings.hpp"
#include "kvserver/config/usage.hpp"
#include "kvserver/input/addresses.hpp"
#include "kvserver/input/paths.hpp"
#include "kvserver/input/values.hpp"
#include "kvserver/store/command.hpp"
#include "kvserver/store/history.hpp"

namespace kv {
namespace {

namespace po = boost::program_options;

// A reader puts the text of a flag into the options. It returns what is expected instead if the
// text is wrong, else nothing.
using Reader = std::string (*)(const std::string& text, Options& to);

std::string expect(bool is_good, const std::string& expected) { return is_good ? "" : expected; }

bool exists(std::string_view path) {
  std::error_code ignored;
  return std::filesystem::exists(path, ignored);
}

// Only a shell knows "~", and not even that one after "--data=".
std::string check_path(const std::string& text) {
  if (text.find("-----BEGIN") != text.npos) return "expected a path, and not the content of a file";
  if (text.find(raft::hidden_secret()) != text.npos) {
    return "--print-config has hidden this path; write it out";
  }
  return expect(!text.starts_with('~') || exists(text),
                "a ~ is not expanded here; write the whole path");
}

template <std::string Options::*Member>
std::string read_path(const std::string& text, Options& to) {
  to.*Member = text;
  return check_path(text);
}

std::string check_switch(const std::string& text, Options&) {
  return expect(input::boolean(text).has_value(), "expected true or false");
}

template <bool Options::*Member>
std::string read_switch(const std::string& text, Options& to) {
  to.*Member = input::boolean(text).value_or(false);
  return check_switch(text, to);
}

template <auto Member>
std::string read_address(const std::string& text, Options& to) {
  const auto address = raft::parse_address(text);
  if (address) to.*Member = *address;
  return expect(address.has_value(), "an address is HOST:PORT, for example 127.0.0.1:6000");
}

template <std::string Options::*Member>
std::string read_advertised(const std::string& text, Options& to) {
  const auto address = raft::parse_address(text);
  if (address) to.*Member = to_string(*address);
  return expect(address && !is_wildcard(*address),
                "expected HOST:PORT, an address that others can dial");
}

template <raft::Duration Options::*Member, int least_ms, int most_ms>
std::string read_duration(const std::string& text, Options& to) {
  constexpr raft::Duration least = std::chrono::milliseconds(least_ms);
  constexpr raft::Duration most = std::chrono::milliseconds(most_ms);
  // Where milliseconds are usual, a bare number is ambiguous.
  const bool lacks_unit = most <= std::chrono::minutes(1) && raft::parse_number(text);
  if (lacks_unit) return "expected a duration with its unit, for example " + text + "ms";
  to.*Member = raft::parse_duration(text).value_or(raft::Duration(0));
  return expect(to.*Member >= least && to.*Member <= most,
                "expected a duration from " + raft::format_duration(least) + " to " +
                    raft::format_duration(most) + ", for example 500ms, 30s, 5m");
}

template <class Size>
std::string read_size_within(const std::string& text, Size& to, std::size_t least,
                             std::size_t most) {
  const auto size = raft::parse_size(text);
  if (size) to = *size;
  return expect(size && *size >= least && *size <= most,
                "expected a size from " + raft::format_size(least) + " to " +
                    raft::format_size(most) + ", for example 64MiB, 1.5GiB or 500MB");
}

template <auto Member, std::size_t least, std::size_t most>
std::string read_size(const std::string& text, Options& to) {
  return read_size_within(text, to.*Member, least, most);
}

template <std::string raft::TlsFiles::*Member>
std::string read_tls_file(const std::string& text, Options& to) {
  if (!to.tls) to.tls.emplace();
  (*to.tls).*Member = text;
  return check_path(text);
}

std::string read_peer_names(const std::string& text, Options& to) {
  if (!to.tls) to.tls.emplace();
  for (const std::string_view name : input::list(text)) to.tls->peer_names.emplace_back(name);
  return {};
}

template <std::string raft::TlsFiles::*Member>
std::string read_http_file(const std::string& text, Options& to) {
  to.http_tls.*Member = text;
  return check_path(text);
}

std::string read_node(const std::string& text, Options& to) {
  to.node = {raft::parse_number(text).value_or(0)};
  return expect(to.node.value != 0, "a node's id is a number from 1 to 18446744073709551615");
}

std::string read_default_ttl(const std::string& text, Options& to) {
  const auto ttl = parse_ttl(text);
  if (ttl) to.default_ttl = *ttl;
  return expect(ttl.has_value(), std::string("it takes ") + ttl_forms);
}

// A limit that was meant as MiB would evict nearly all keys.
std::string read_max_data(const std::string& text, Options& to) {
  const auto bytes = raft::parse_number(input::trim(text));
  if (bytes.value_or(0) != 0 && *bytes < (std::uint64_t{1} << 20)) {
    const std::string number = std::to_string(*bytes);
    return "add a unit, such as " + number + "MiB, or " + number + "B if you mean bytes";
  }
  return read_size_within(text, to.data_bytes_max, 0, std::size_t{1} << 50);
}

std::string read_hold_version(const std::string& text, Options& to) {
  const std::uint64_t version = raft::parse_number(text).value_or(0);
  to.hold_version = static_cast<std::uint32_t>(version);
  if (version >= 1 && version < writable_version) {
    return "a cluster takes no writes below version " + std::to_string(writable_version) +
           "; remove this setting from all nodes, which lets the version rise";
  }
  return expect(version >= writable_version && version <= machine_version,
                "expected a cluster version from " + std::to_string(writable_version) + " to " +
                    std::to_string(machine_version));
}

std::string read_compare_every(const std::string& text, Options& to) {
  const auto interval = parse_ttl(text);
  if (interval) to.compare_every = *interval;
  return expect(interval && (interval->count() == 0 || *interval >= std::chrono::seconds(1)),
                "expected a duration of 1s or more, for example 6h; 0: only on request");
}

std::string read_priority(const std::string& text, Options& to) {
  const auto priority = raft::parse_number(text);
  to.priority = static_cast<std::uint32_t>(priority.value_or(0));
  return expect(priority && *priority <= 1000, "expected a number from 0 to 1000");
}

std::string read_snapshot_log_bytes(const std::string& text, Options& to) {
  return read_size_within(text, to.retention.snapshot_log_bytes, std::size_t{4} << 10,
                          std::size_t{1} << 40);
}

std::string read_snapshot_log_percent(const std::string& text, Options& to) {
  const std::uint64_t percent = raft::parse_number(text).value_or(0);
  to.retention.snapshot_log_percent = static_cast<std::uint32_t>(percent);
  to.retention.count_operations = nullptr;
  return expect(percent >= 10 && percent <= 100, "expected a number from 10 to 100");
}

std::string read_stop_budget(const std::string& text, Options& to) {
  const auto budget = parse_ttl(text);
  if (budget) to.stop_budget = *budget;
  return expect(budget.has_value(), "expected a duration, for example 2m; 0: take no snapshot");
}

std::string read_io_threads(const std::string& text, Options& to) {
  const auto threads = raft::parse_number(text);
  if (threads) to.io_threads = *threads;
  return expect(threads && *threads <= 64, "expected a number from 0 to 64");
}

std::string read_join(const std::string& text, Options& to) {
  to.join_wait = input::word(text) == "wait";
  if (to.join_wait) return {};
  for (std::string_view part : input::list(text)) {
    const bool has_scheme = part.find("://") != part.npos;
    if (part.starts_with("https://")) to.join_names.https = true;
    // The flags for TLS say how to connect.
    for (const std::string_view scheme : {"http://", "https://"}) {
      if (part.starts_with(scheme)) part.remove_prefix(scheme.size());
    }
    if (part.ends_with('/')) part.remove_suffix(1);
    const auto address = raft::parse_address(part);
    if (!address) return "give HOST:PORT of the others' --http, or wait";
    if (!has_scheme && !is_loopback(*address)) to.join_names.remote = true;
    to.join.push_back(*address);
  }
  return {};
}

std::string read_members(const std::string& text, Options& to) {
  for (const std::string_view part : input::list(text)) {
    const std::size_t equals = part.find('=');
    const auto id = raft::parse_number(input::trim(part.substr(0, equals)));
    const auto address = raft::parse_address(input::trim(part.substr(equals + 1)));
    if (id.value_or(0) == 0 || !address || !input::is_dialable(to_string(*address))) {
      return "'" + shown_text(part) +
             "' is not ID=HOST:PORT, with an id from 1 and the Raft address that others dial; for "
             "example 1=10.0.0.1:7000,2=10.0.0.2:7000,3=10.0.0.3:7000";
    }
    const raft::InitialMember member{{*id}, to_string(*address)};
    for (const raft::InitialMember& other : to.members) {
      if (other.id == member.id) return "node " + raft::to_string(member.id) + " is listed twice";
      if (other.address == member.address) return member.address + " is listed twice";
    }
    to.members.push_back(member);
  }
  std::ranges::sort(to.members, {}, [](const auto& member) { return member.id.value; });
  // A lone member could ask no other node whether its cluster exists already.
  return expect(to.members.size() > 1, "expected at least two members; one node uses --bootstrap");
}

std::string read_host_names(const std::string& text, Options& to) {
  for (const std::string_view name : input::list(text)) {
    if (!raft::parse_address(std::string(name) + ":0") || name.starts_with('[')) {
      return "expected names without ports: A,B,C";
    }
    to.host_names.emplace_back(name);
  }
  return {};
}

std::string read_store(const std::string& text, Options& to) {
  to.store = parse_store(input::word(text));
  return expect(to.store.has_value(), "expected memory or rocksdb");
}

std::string read_log_levels(const std::string& text, Options& to) {
  constexpr std::string_view own[] = {"server", "http"};
  std::string clean;
  for (const std::string_view part : input::list(text)) {
    clean += (clean.empty() ? "" : ",") + input::word(part);
    if (clean.ends_with("warn")) clean += "ing";
  }
  const auto levels = raft::parse_log_levels(clean, own);
  if (levels) to.log.levels = *levels;
  return expect(levels.has_value(),
                "expected debug, info, warning or error, for all or by component: server, http, "
                "store, raft, net, storage; for example raft=debug,http=warning,info");
}

std::string read_log_format(const std::string& text, Options& to) {
  const std::string word = input::word(text);
  to.log.format = word == "json" ? raft::LogFormat::json : raft::LogFormat::text;
  return expect(word == "json" || word == "text", "expected text or json");
}

struct Flag {
  const char* name;
  const char* fallback;  ///< Its value when nothing gives one.
  const char* value;     ///< The name of its value in the help. Empty: the flag alone means true.
  Reader read;           ///< Not called for an empty text if that is the fallback. Null: no option.
  const char* help;
};

constexpr Flag identity_flags[] = {
    {"node", "", "ID", read_node, "this node's id, a number from 1; required"},
    {"data", "", "DIR", read_path<&Options::data>, "data directory (default: data/node-ID)"},
    {"http", "127.0.0.1:6000", "HOST:PORT", read_address<&Options::http>, "address for clients"},
    {"raft", "127.0.0.1:7000", "HOST:PORT", read_address<&Options::raft>,
     "address for other nodes"},
    {"advertise-http", "", "HOST:PORT", read_advertised<&Options::advertise_http>,
     "address that clients are told to use (default: --http)"},
    {"advertise-raft", "", "HOST:PORT", read_advertised<&Options::advertise_raft>,
     "address that other nodes dial (default: --raft)"},
};

constexpr Flag start_flags[] = {
    {"members", "", "ID=HOST:PORT,...", read_members,
     "create a cluster of these nodes, by their --raft addresses; give all nodes "
     "the same"},
    {"bootstrap", "false", "", read_switch<&Options::bootstrap>,
     "create a cluster of this node alone; give it to the first node only"},
    {"restore", "", "FILE", read_path<&Options::restore>,
     "with --members or --bootstrap: start from this backup, a file from GET /v1/snapshot"},
    {"keep-ttls", "false", "", read_switch<&Options::keep_ttls>,
     "with --restore: give each key the time to live that it had left at the backup"},
    {"join", "", "HOST:PORT,...", read_join,
     "join a cluster through the --http addresses of its nodes, or 'wait' to be added"},
    {"join-timeout", "30s", "TIME", read_duration<&Options::join_timeout, 100, 86'400'000>,
     "how long joining may take"},
    {"dev", "false", "", read_switch<&Options::dev>, "run a single node with temporary data"},
};

constexpr Flag security_flags[] = {
    {"tls-cert", "", "FILE", read_tls_file<&raft::TlsFiles::certificate>,
     "PEM file with this node's certificate; clients must then use HTTPS"},
    {"tls-key", "", "FILE", read_tls_file<&raft::TlsFiles::key>, "PEM file with its private key"},
    {"tls-ca", "", "FILE", read_tls_file<&raft::TlsFiles::authority>,
     "PEM file with the cluster's CA; turns on mutual TLS between nodes"},
    {"tls-peer-names", "", "NAME,...", read_peer_names,
     "common names, with * for any text, of the other nodes' certificates (default: that of "
     "--tls-cert)"},
    {"http-cert", "", "FILE", read_http_file<&raft::TlsFiles::certificate>,
     "PEM file with a separate certificate for clients; --tls-cert is then for nodes only"},
    {"http-key", "", "FILE", read_http_file<&raft::TlsFiles::key>, "PEM file with its private key"},
    {"join-ca", "", "FILE", read_http_file<&raft::TlsFiles::authority>,
     "PEM file with the CA of the other nodes' --http-cert (default: the system's CAs)"},
    {"insecure", "false", "", read_switch<&Options::is_insecure>,
     "allow addresses other than loopback without TLS or tokens; any host that reaches them can "
     "then take the data"},
    {"token-file", "", "FILE", read_path<&Options::token_file>,
     "file with the tokens of clients, lines ROLE TOKEN; ROLE is read, write or admin"},
    {"join-token-file", "", "FILE", read_path<&Options::join_token_file>,
     "file with an admin token of the cluster to join"},
    {"allow-host", "", "NAME,...", read_host_names,
     "further host names that clients may use, such as a load balancer's"},
};

// An entry travels in one frame of the Raft port, which has at most 8 MiB. A run of entries that
// are applied at once must find room in the history.
constexpr Flag limit_flags[] = {
    {"store", "", "KIND", read_store,
     "memory or rocksdb: where the keys are kept (default: the data directory's store, or "
     "memory for a new one)"},
    {"max-data", "", "SIZE", read_max_data,
     "limit on the data, above which keys with a ttl are evicted; 0: no limit (default: a third "
     "of the memory beyond 128MiB, or no limit with --store=rocksdb)"},
    {"default-ttl", "0", "TIME", read_default_ttl,
     "time to live for writes that name none, which makes them evictable; 0: no expiry"},
    {"max-value", "1MiB", "SIZE", read_size<&Options::value_bytes_max, 1, std::size_t{4} << 20>,
     "largest value"},
    {"idle-timeout", "75s", "TIME", read_duration<&Options::idle_timeout, 100, 86'400'000>,
     "how long an idle client connection stays open"},
    {"io-threads", "", "N", read_io_threads,
     "threads for the clients' sockets, TLS and HTTP (default: two fewer than the usable cores, "
     "at most 4)"},
    {"snapshot-log-bytes", "64MiB", "SIZE", read_snapshot_log_bytes,
     "amount of log that triggers a snapshot"},
    {"snapshot-log-percent", "", "N", read_snapshot_log_percent,
     "the log may also grow to this percentage of the last snapshot, from 10 to 100; less gives "
     "a faster start and more writes to the disk (default: 100, and less if the values are small)"},
    {"stop-budget", "7s", "TIME", read_stop_budget,
     "how long a stop may spend on a snapshot that makes the next start quicker; 0: take none"},
    {"log-cache-bytes", "32MiB", "SIZE",
     read_size<&Options::log_cache_bytes, std::size_t{64} << 10, std::size_t{1} << 36>,
     "newest part of the log kept in memory for followers that lag"},
    {"watch-history", "16MiB", "SIZE",
     read_size<&Options::watch_history_bytes, ChangeHistory::bytes_max_usual, std::size_t{1} << 36>,
     "newest changes kept in memory for watchers"},
};

constexpr Flag replication_flags[] = {
    {"election-timeout", "500ms", "TIME", read_duration<&Options::election_timeout, 50, 60'000>,
     "a follower campaigns after one to two times this without a leader"},
    {"heartbeat", "50ms", "TIME", read_duration<&Options::heartbeat, 10, 60'000>,
     "interval of the leader's heartbeats"},
    {"hold-version", "", "N", read_hold_version,
     "keep the cluster at this version or below during an upgrade, to allow a downgrade"},
    {"priority", "1", "N", read_priority,
     "leadership moves to the healthy voter with the highest; 0: lead only if no other node can"},
    {"compare-every", "1h", "TIME", read_compare_every,
     "how often all nodes verify and compare their data; 0: only on POST /v1/cluster/compare"},
    {"send-to-all", "false", "", read_switch<&Options::send_to_all>,
     "turn off thrifty replication: send entries to all followers at once"},
    {"keep-slow-leader", "false", "", read_switch<&Options::keep_slow_leader>,
     "a leader whose disk or state machine is much slower than its followers' keeps the "
     "leadership instead of handing it over"},
};

constexpr Flag information_flags[] = {
    {"log-level", "info", "LEVEL", read_log_levels,
     "debug, info, warning or error; by component: raft=debug,http=warning,info"},
    {"log-format", "text", "FORMAT", read_log_format, "text or json"},
    {"config", "", "FILE", nullptr,
     "file with lines NAME = VALUE; flags and KVSERVER_NAME override it"},
    {"print-config", "false", "", check_switch, "print every setting with its source, and exit"},
    {"check-config", "false", "", check_switch,
     "check the settings and the files that they name, and exit"},
    {"version", "false", "", nullptr, "print the version, and exit"},
    {"help,h", "false", "", nullptr, "print this help, and exit"},
};

struct Topic {
  const char* title;
  std::span<const Flag> flags;
};

constexpr Topic topics[] = {
    {"Identity and addresses", identity_flags},
    {"First start", start_flags},
    {"Security", security_flags},
    {"Storage and limits", limit_flags},
    {"Replication", replication_flags},
    {"Logging and information", information_flags},
};

po::options_description describe(const Topic& topic) {
  po::options_description described;
  for (const Flag& flag : topic.flags) {
    auto* const value = po::value<std::string>()->value_name(flag.value);
    value->default_value(flag.fallback);
    if (*flag.value == '\0') value->implicit_value("true");
    described.add_options()(flag.name, value, flag.help);
  }
  return described;
}

void reject_open_port(const Settings& settings, const std::string& name, const std::string& lack,
                      const std::string& flags) {
  if (settings.is_on("insecure")) return;
  settings.reject(name, "other machines can reach it, and it has no " + lack +
                            "; make the files with kvserver certificates, and add " + flags +
                            "; or add --insecure if only trusted machines can reach it");
}

// Without tokens any client can take a backup, and without TLS any listener can take a token.
void check_http_address(const Settings& settings, const Options& options) {
  if (is_loopback(options.http)) return;
  if (options.token_file.empty() && !options.tls) {
    reject_open_port(settings, "http", "tokens and no TLS",
                     "--token-file, --tls-cert and --tls-key");
  }
  if (options.token_file.empty()) reject_open_port(settings, "http", "tokens", "--token-file");
  if (!options.tls) reject_open_port(settings, "http", "TLS", "--tls-cert and --tls-key");
}

// Without TLS a client that can reach the Raft port can take over the cluster.
void check_raft_address(const Settings& settings, const Options& options) {
  const bool is_encrypted = options.tls && !options.tls->authority.empty();
  if (!is_loopback(options.raft) && !is_encrypted) {
    reject_open_port(settings, "raft", "mutual TLS", "--tls-cert, --tls-key and --tls-ca");
  }
  if (is_wildcard(options.raft) && options.advertise_raft.empty()) {
    settings.reject("raft", "say which address others dial with --advertise-raft=HOST:PORT");
  }
}

// A node that has begun with such a flag in an earlier release still starts.
void check_dialled_addresses(const Settings& settings, const Options& options,
                             std::vector<std::string>& warnings) {
  const auto check_one = [&](const std::string& name, const std::string& address) {
    if (address.empty() || input::is_dialable(address)) return;
    const std::string why =
        "no other host can dial " + address + "; name one host, and a port from 1";
    if (options.dev || !raft::NodeFiles(options.data).has_data()) settings.reject(name, why);
    warnings.push_back("--" + name + ": " + why);
  };
  check_one("advertise-http", options.advertise_http);
  check_one("advertise-raft", options.advertise_raft);
  for (const raft::Address& address : options.join) check_one("join", to_string(address));
}

// The list says where a node is reached, so all nodes can have the same flags.
void take_place_in_list(const Settings& settings, Options& options) {
  const raft::InitialMember* listed = options.listed();
  if (listed == nullptr) return;
  const std::string entry =
      "node " + raft::to_string(options.node) + " is listed at " + listed->address;
  if (listed->address == to_string(options.http) || listed->address == options.advertise_http) {
    settings.reject("members", entry + ", its HTTP address; expected its Raft address");
  }
  if (options.advertise_raft.empty()) {
    if (!settings.is_given("raft") && listed->address != to_string(options.raft)) {
      settings.reject("members", entry + "; listen there with --raft=" + listed->address);
    }
    if (is_wildcard(options.raft)) options.advertise_raft = listed->address;
  }
  // The common --join may name this node too, which cannot take itself in.
  raft::Address own = options.http;
  const auto dialled = raft::parse_address(listed->address);
  if (is_wildcard(own) && dialled) own.host = dialled->host;
  std::erase_if(options.join, [&](const raft::Address& address) {
    return address == own || to_string(address) == options.advertise_http;
  });
}

void check_tls(const Options& options) {
  if (options.tls && (options.tls->certificate.empty() || options.tls->key.empty())) {
    throw Usage{"TLS needs both --tls-cert and --tls-key"};
  }
  if (options.tls && !options.tls->peer_names.empty() && options.tls->authority.empty()) {
    throw Usage{"--tls-peer-names needs --tls-ca"};
  }
  if (options.http_tls.certificate.empty() != options.http_tls.key.empty()) {
    throw Usage{"a certificate for clients needs both --http-cert and --http-key"};
  }
  if (!options.http_tls.certificate.empty() && (!options.tls || options.tls->authority.empty())) {
    throw Usage{
        "--http-cert is for nodes that use TLS with each other (--tls-ca); without that, give the "
        "certificate for clients to --tls-cert"};
  }
  if (!options.http_tls.authority.empty() && !options.tls) {
    throw Usage{"--join-ca needs --tls-cert and --tls-key, since --join uses HTTPS only with them"};
  }
}

// What flags say together.
void check(const Settings& settings, const Options& options) {
  if (!options.node) {
    throw Usage{"say which node this is: --node=1, another number for each node of a cluster"};
  }
  if (options.dev && !options.data.empty()) throw Usage{"--dev has temporary data: no --data"};
  if (options.bootstrap && (options.join_wait || !options.join.empty())) {
    throw Usage{"--bootstrap creates a cluster, and --join joins one; choose one of them"};
  }
  if (options.bootstrap && !options.members.empty()) {
    throw Usage{std::string(options.dev ? "--dev" : "--bootstrap") +
                " creates a cluster of this node alone, and --members one of several nodes; choose "
                "one of them"};
  }
  if (!options.restore.empty() && !options.bootstrap && options.members.empty()) {
    throw Usage{"--restore is for a new cluster: add --bootstrap or --members"};
  }
  if (options.keep_ttls && options.restore.empty()) throw Usage{"--keep-ttls needs --restore"};
  if (options.http == options.raft && options.http.port != 0) {
    throw Usage{"--http and --raft are both " + to_string(options.http) +
                "; clients and other nodes need a port each"};
  }
  check_tls(options);
  if (options.heartbeat * 3 > options.election_timeout) {
    settings.reject("heartbeat",
                    "expected at most a third of --election-timeout, or a lost "
                    "packet or two cause an election");
  }
  check_raft_address(settings, options);
  check_http_address(settings, options);
  if (const std::string slip = input::slip_in_new_path(options.data); !slip.empty()) {
    settings.reject("data", "no such directory exists, and " + slip +
                                "; correct the path, or create the directory if you mean it");
  }
}

Options read_options(const Settings& settings) {
  Options options;
  for (const Topic& topic : topics) {
    for (const Flag& flag : topic.flags) {
      if (flag.read == nullptr) continue;
      const std::string& text = settings.text(flag.name);
      const bool is_absent = text.empty() && *flag.fallback == '\0';
      const std::string expected = is_absent ? "" : flag.read(text, options);
      if (!expected.empty()) settings.reject(flag.name, expected);
    }
  }
  if (options.dev) {
    options.bootstrap = true;
    if (!options.node) options.node = {1};
    // Of use for nodes that last. Here only the command line can mean them.
    if (!settings.is_typed("data")) options.data.clear();
    if (!settings.is_typed("raft")) options.raft = {"127.0.0.1", 0};
  } else if (options.data.empty()) {
    options.data = "data/node-" + raft::to_string(options.node);
  }
  // As for the clients, another host's HOST:PORT means HTTPS if there is a token to protect.
  if (options.join_names.remote && !options.join_token_file.empty() &&
      !settings.is_on("insecure")) {
    options.join_names.https = true;
  }
  take_place_in_list(settings, options);
  // All names that the flags give to this node are its own.
  options.host_names.push_back(options.http.host);
  options.host_names.push_back(options.raft.host);
  for (const std::string& advertised : {options.advertise_http, options.advertise_raft}) {
    const auto address = raft::parse_address(advertised);
    if (address) options.host_names.push_back(address->host);
  }
  check(settings, options);
  return options;
}

// An unset variable in a template must not turn security off without a word.
void warn_of_secrets(const Settings& settings, std::vector<std::string>& warnings) {
  for (const std::string name :
       {"token-file", "join-token-file", "tls-cert", "tls-key", "tls-ca", "http-cert"}) {
    const std::string& file = settings.text(name);
    if (settings.is_given(name) && file.empty()) {
      warnings.push_back("--" + name + " is given but empty, which turns it off");
    }
    using std::filesystem::perms;
    std::error_code error;
    const perms mode = std::filesystem::status(file, error).permissions();
    if (name.ends_with("token-file") && !error && (mode & perms::others_read) != perms::none) {
      warnings.push_back("every user may read the tokens in " + file +
                         "; take that away with chmod o-r " + input::quoted_for_shell(file));
    }
  }
}

// These values are valid, but hardly what their writer meant.
void warn_of_slips(const Settings& settings, const Options& options,
                   std::vector<std::string>& warnings) {
  for (const std::string name : {"data", "raft"}) {
    if (!options.dev || !settings.is_given(name) || settings.is_typed(name)) continue;
    if (settings.text(name).empty()) continue;
    warnings.push_back(name + " = '" + shown_text(settings.text(name)) +
                       "' is ignored, since --dev runs a temporary node");
  }
  if (options.join_lacks_tls()) {
    warnings.emplace_back(
        "--join needs HTTPS, but without --tls-cert and --tls-key this node uses plain "
        "HTTP, and sends no token");
  }
  if (!options.restore.empty() && !options.is_founder()) {
    warnings.push_back("--restore is ignored on this node; give it to node " +
                       raft::to_string(options.members.front().id) + ", which creates the cluster");
  }
  if (!options.members.empty() && options.listed() == nullptr && options.join.empty() &&
      !options.join_wait) {
    warnings.push_back("--members does not list node " + raft::to_string(options.node) +
                       ", so its first start needs --join");
  }
}

EarlyExit help() {
  std::string page = overview();
  for (const Topic& topic : topics) {
    page.append("\n").append(topic.title).append(":\n").append(flag_lines(describe(topic)));
  }
  return {exit_code::success, page};
}

EarlyExit wrong_usage(const std::string& text) {
  return {exit_code::usage, "kvserver: " + text + " (kvserver --help lists all flags)\n"};
}

}  // namespace

const raft::InitialMember* Options::listed() const {
  const auto found = std::ranges::find(members, node, &raft::InitialMember::id);
  return found == members.end() ? nullptr : &*found;
}

std::variant<Configuration, EarlyExit> parse_options(const std::vector<std::string>& arguments) {
  try {
    Configuration configuration;
    po::options_description described;
    for (const Topic& topic : topics) described.add(describe(topic));
    Settings settings(described, configuration.warnings);
    settings.add_command_line(arguments);
    settings.add_environment();
    if (const std::string file = settings.text("config"); !file.empty()) settings.add_file(file);
    if (settings.is_on("help")) return help();
    if (settings.is_on("version")) return EarlyExit{exit_code::success, version_line() + "\n"};
    // What is wrong is still worth printing together with where it comes from.
    if (settings.is_on("print-config")) return EarlyExit{exit_code::success, settings.print()};
    settings.reject_unknown_variables();
    configuration.options = read_options(settings);
    const Options& options = configuration.options;
    check_dialled_addresses(settings, options, configuration.warnings);
    warn_of_secrets(settings, configuration.warnings);
    warn_of_slips(settings, options, configuration.warnings);
    configuration.file = settings.text("config");
    configuration.only_checks = settings.is_on("check-config");
    return configuration;
  } catch (const Usage& usage) {
    return wrong_usage(usage.text);
  } catch (const po::error& error) {
    return wrong_usage(usage_error(error));
  }
}

}  // namespace kv
