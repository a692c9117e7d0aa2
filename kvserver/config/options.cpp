#include "kvserver/config/options.hpp"

#include <algorithm>
#include <boost/program_options.hpp>
#include <span>

#include <libraft/settings.hpp>
#include "kvserver/api/help.hpp"
#include "kvserver/config/exit_code.hpp"
#include "kvserver/config/flag_readers.hpp"
#include "kvserver/config/option_checks.hpp"
#include "kvserver/config/option_warnings.hpp"
#include "kvserver/config/settings.hpp"
#include "kvserver/config/usage.hpp"
#include "kvserver/store/history.hpp"

namespace kv {
namespace {

namespace po = boost::program_options;
using namespace flag_readers;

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
