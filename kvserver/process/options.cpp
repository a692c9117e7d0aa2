#include "kvserver/process/options.hpp"

#include <algorithm>
#include <boost/algorithm/string/case_conv.hpp>
#include <boost/algorithm/string/classification.hpp>
#include <boost/algorithm/string/trim.hpp>
#include <boost/program_options.hpp>
#include <filesystem>
#include <map>
#include <set>
#include <sstream>

#include <libraft/settings.hpp>
#include "kvserver/api/call.hpp"
#include "kvserver/api/help.hpp"
#include "kvserver/api/target.hpp"
#include "kvserver/input/lines.hpp"
#include "kvserver/input/values.hpp"
#include "kvserver/kv/command.hpp"
#include "kvserver/kv/history.hpp"
#include "kvserver/process/exit_code.hpp"

namespace kv {
namespace {

namespace po = boost::program_options;

// Wrong usage. Thrown and caught in this file only, as Program_options does with its own.
struct Usage {
  std::string text;
};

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
  return expect(!text.starts_with('~') || exists(text),
                "a ~ is not expanded here; write the whole path");
}

template <std::string Options::*Member>
std::string read_path(const std::string& text, Options& to) {
  to.*Member = text;
  return check_path(text);
}

std::string check_switch(const std::string& text, Options&) {
  return expect(input::boolean(text).has_value(), "true or false is meant");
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
                "HOST:PORT is meant, an address that others can dial");
}

template <raft::Duration Options::*Member, int least_ms, int most_ms>
std::string read_duration(const std::string& text, Options& to) {
  constexpr raft::Duration least = std::chrono::milliseconds(least_ms);
  constexpr raft::Duration most = std::chrono::milliseconds(most_ms);
  // Where milliseconds are usual, a bare number is ambiguous.
  const bool lacks_unit = most <= std::chrono::minutes(1) && raft::parse_number(text);
  if (lacks_unit) return "a duration with its unit is meant, for example " + text + "ms";
  to.*Member = input::duration(text).value_or(raft::Duration(0));
  return expect(to.*Member >= least && to.*Member <= most,
                "a duration from " + raft::format_duration(least) + " to " +
                    raft::format_duration(most) + " is meant, for example 500ms, 30s, 5m");
}

template <auto Member, std::size_t least, std::size_t most>
std::string read_size(const std::string& text, Options& to) {
  const auto size = input::size(text);
  if (size) to.*Member = *size;
  return expect(size && *size >= least && *size <= most,
                "a size from " + raft::format_size(least) + " to " + raft::format_size(most) +
                    " is meant, for example 64MiB, 1.5GiB or 500MB");
}

template <std::string raft::TlsFiles::*Member>
std::string read_tls_file(const std::string& text, Options& to) {
  if (!to.tls) to.tls.emplace();
  (*to.tls).*Member = text;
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

std::string read_hold_version(const std::string& text, Options& to) {
  const std::uint64_t version = raft::parse_number(text).value_or(0);
  to.hold_version = static_cast<std::uint32_t>(version);
  return expect(version >= 1 && version <= machine_version,
                "a cluster version from 1 to " + std::to_string(machine_version) + " is meant");
}

std::string read_compare_every(const std::string& text, Options& to) {
  const auto interval = parse_ttl(text);
  if (interval) to.compare_every = *interval;
  return expect(interval && (interval->count() == 0 || *interval >= std::chrono::seconds(1)),
                "a duration of 1s or more is meant, for example 6h; 0: only on request");
}

std::string read_priority(const std::string& text, Options& to) {
  const auto priority = raft::parse_number(text);
  to.priority = static_cast<std::uint32_t>(priority.value_or(0));
  return expect(priority && *priority <= 1000, "a number from 0 to 1000 is meant");
}

std::string read_io_threads(const std::string& text, Options& to) {
  const auto threads = raft::parse_number(text);
  if (threads) to.io_threads = *threads;
  return expect(threads && *threads <= 64, "a number from 0 to 64 is meant");
}

std::string read_join(const std::string& text, Options& to) {
  to.join_wait = input::word(text) == "wait";
  if (to.join_wait) return {};
  for (std::string_view part : input::list(text)) {
    // The flags for TLS say how to connect.
    for (const std::string_view scheme : {"http://", "https://"}) {
      if (part.starts_with(scheme)) part.remove_prefix(scheme.size());
    }
    if (part.ends_with('/')) part.remove_suffix(1);
    const auto address = raft::parse_address(part);
    if (!address) return "give HOST:PORT of the others' --http, or wait";
    to.join.push_back(*address);
  }
  return {};
}

std::string read_members(const std::string& text, Options& to) {
  for (const std::string_view part : input::list(text)) {
    const std::size_t equals = part.find('=');
    const auto id = raft::parse_number(input::trim(part.substr(0, equals)));
    const auto address = raft::parse_address(input::trim(part.substr(equals + 1)));
    if (id.value_or(0) == 0 || !address || is_wildcard(*address) || address->port == 0) {
      return "'" + printable(part) +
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
  return expect(to.members.size() > 1, "two members at least are meant; one node uses --bootstrap");
}

std::string read_host_names(const std::string& text, Options& to) {
  for (const std::string_view name : input::list(text)) {
    if (name.find_first_of(":/* \"'") != name.npos) return "names are meant, without ports: A,B,C";
    to.host_names.emplace_back(name);
  }
  return {};
}

std::string read_store(const std::string& text, Options& to) {
  to.store = parse_store(input::word(text));
  return expect(to.store.has_value(), "memory or rocksdb is meant");
}

std::string read_log_levels(const std::string& text, Options& to) {
  constexpr std::string_view own[] = {"server", "http"};
  std::string clean;
  for (const std::string_view part : input::list(text)) {
    clean += (clean.empty() ? "" : ",") + input::word(part);
    if (clean.ends_with("warn")) clean += "ing";
  }
  const auto levels = raft::parse_log_levels(clean, own);
  if (levels) to.log_levels = *levels;
  return expect(levels.has_value(),
                "debug, info, warning or error is meant, for all or by component: server, http, "
                "store, raft, net, storage; for example raft=debug,http=warning,info");
}

std::string read_log_format(const std::string& text, Options& to) {
  const std::string word = input::word(text);
  to.log_format = word == "json" ? raft::LogFormat::json : raft::LogFormat::text;
  return expect(word == "json" || word == "text", "text or json is meant");
}

struct Flag {
  const char* name;
  const char* fallback;  ///< Its value when nothing gives one. "false": the flag alone means true.
  Reader read;           ///< Not called for an empty text if that is the fallback. Null: no option.
  const char* help;
};

// An entry travels in one frame of the Raft port, which has at most 8 MiB. A run of entries that
// are applied at once must find room in the history.
constexpr Flag flags[] = {
    {"http", "127.0.0.1:6000", read_address<&Options::http>, "address for clients, HOST:PORT"},
    {"raft", "127.0.0.1:7000", read_address<&Options::raft>, "address for other nodes, HOST:PORT"},
    {"node", "", read_node, "this node's id, a number from 1; required"},
    {"data", "", read_path<&Options::data>, "data directory; default: data/node-ID"},
    {"members", "", read_members,
     "create a cluster of these nodes, ID=HOST:PORT,... with their Raft addresses; give all nodes "
     "the same"},
    {"bootstrap", "false", read_switch<&Options::bootstrap>,
     "create a cluster of this node alone; give it to the first node only"},
    {"restore", "", read_path<&Options::restore>,
     "with --members or --bootstrap: start from this backup, a file from GET /v1/snapshot"},
    {"join", "", read_join,
     "join a cluster through the HTTP addresses A,B,C of its nodes, or 'wait' to be added"},
    {"join-timeout", "30s", read_duration<&Options::join_timeout, 100, 86'400'000>,
     "how long joining may take"},
    {"join-token-file", "", read_path<&Options::join_token_file>,
     "file with an admin token of the cluster to join"},
    {"store", "", read_store,
     "memory or rocksdb: where the keys are kept; default: the data directory's store, or "
     "memory for a new one"},
    {"dev", "false", read_switch<&Options::dev>, "run a single node with temporary data"},
    {"token-file", "", read_path<&Options::token_file>,
     "file with the tokens of clients, lines ROLE TOKEN; ROLE is read, write or admin"},
    {"tls-cert", "", read_tls_file<&raft::TlsFiles::certificate>,
     "PEM file with this node's certificate; clients must then use HTTPS"},
    {"tls-key", "", read_tls_file<&raft::TlsFiles::key>, "PEM file with its private key"},
    {"tls-ca", "", read_tls_file<&raft::TlsFiles::authority>,
     "PEM file with the cluster's CA; turns on mutual TLS between nodes"},
    {"insecure", "false", read_switch<&Options::insecure>,
     "allow a --raft address other than loopback without TLS"},
    {"advertise-http", "", read_advertised<&Options::advertise_http>,
     "address that clients are told to use; default: --http"},
    {"allow-host", "", read_host_names,
     "further host names A,B,C that clients may use, such as a load balancer's"},
    {"advertise-raft", "", read_advertised<&Options::advertise_raft>,
     "address that other nodes dial; default: --raft"},
    {"idle-timeout", "75s", read_duration<&Options::idle_timeout, 100, 86'400'000>,
     "how long an idle client connection stays open"},
    {"io-threads", "", read_io_threads,
     "threads for the clients' sockets, TLS and HTTP; default: two fewer than the usable cores, "
     "at most 4"},
    {"max-value", "1MiB", read_size<&Options::value_bytes_max, 1, std::size_t{4} << 20>,
     "largest value"},
    {"max-data", "", read_size<&Options::data_bytes_max, 0, std::size_t{1} << 50>,
     "limit on the data, above which keys with a ttl are evicted; 0: no limit; default: a third "
     "of the memory beyond 128MiB, or no limit with --store=rocksdb"},
    {"default-ttl", "0", read_default_ttl,
     "time to live for writes that name none, which makes them evictable; 0: no expiry"},
    {"snapshot-log-bytes", "64MiB",
     read_size<&Options::snapshot_log_bytes, std::size_t{4} << 10, std::size_t{1} << 40>,
     "amount of log that triggers a snapshot"},
    {"log-cache-bytes", "32MiB",
     read_size<&Options::log_cache_bytes, std::size_t{64} << 10, std::size_t{1} << 36>,
     "newest part of the log kept in memory for followers that lag"},
    {"watch-history", "16MiB",
     read_size<&Options::watch_history_bytes, ChangeHistory::bytes_max_usual, std::size_t{1} << 36>,
     "newest changes kept in memory for watchers"},
    {"election-timeout", "500ms", read_duration<&Options::election_timeout, 50, 60'000>,
     "a follower campaigns after one to two times this without a leader"},
    {"heartbeat", "50ms", read_duration<&Options::heartbeat, 10, 60'000>,
     "interval of the leader's heartbeats"},
    {"send-to-all", "false", read_switch<&Options::send_to_all>,
     "turn off thrifty replication: send entries to all followers at once"},
    {"priority", "1", read_priority,
     "leadership moves to the healthy voter with the highest; 0: lead only if no other node can"},
    {"compare-every", "1h", read_compare_every,
     "how often all nodes verify and compare their data; 0: only on POST /v1/cluster/compare"},
    {"hold-version", "", read_hold_version,
     "keep the cluster at this version or below during an upgrade, to allow a downgrade"},
    {"log-level", "info", read_log_levels,
     "debug, info, warning or error; by component: raft=debug,http=warning,info"},
    {"log-format", "text", read_log_format, "text or json"},
    {"config", "", nullptr, "file with lines NAME = VALUE; flags and KVSERVER_NAME override it"},
    {"print-config", "false", check_switch, "print every setting with its source, and exit"},
    {"check-config", "false", check_switch,
     "check the settings and the files that they name, and exit"},
    {"version", "false", nullptr, "print the version, and exit"},
    {"help,h", "false", nullptr, "print this help, and exit"},
};

po::options_description describe() {
  po::options_description all("Flags (--name=VALUE or --name VALUE)", 100, 60);
  for (const Flag& flag : flags) {
    auto* const value = po::value<std::string>()->default_value(flag.fallback);
    const bool is_switch = std::string_view(flag.fallback) == "false";
    all.add_options()(flag.name, is_switch ? value->implicit_value("true") : value, flag.help);
  }
  return all;
}

// All settings, each from the first source that has it.
class Settings {
 public:
  void add_command_line(const std::vector<std::string>& arguments) {
    using namespace po::command_line_style;
    const int style = allow_long | long_allow_adjacent | long_allow_next | allow_long_disguise |
                      allow_short | allow_dash_for_short | short_allow_next;
    add(po::command_line_parser(normalize(arguments)).options(flags_).style(style).run(),
        command_line);
  }

  // Orchestrators set variables named after services, so one that names no setting is no error.
  void add_environment(std::vector<std::string>& warnings) {
    const auto setting_of = [&](const std::string& variable) {
      constexpr std::string_view prefix = "KVSERVER_";
      if (!variable.starts_with(prefix)) return std::string();
      std::string name = boost::to_lower_copy(variable.substr(prefix.size()));
      std::replace(name.begin(), name.end(), '_', '-');
      if (flags_.find_nothrow(name, false) != nullptr) return name;
      warnings.push_back("the variable " + printable(variable) + " names no setting; ignored");
      return std::string();
    };
    po::parsed_options parsed = po::parse_environment(flags_, setting_of);
    for (po::option& option : parsed.options) {
      for (std::string& value : option.value) value = clean(option.string_key, value, value);
    }
    add(parsed, "environment");
  }

  void add_file(const std::string& path) {
    const auto lines = input::read_lines(path);
    if (!lines)
      throw Usage{"cannot read the configuration file " + path + ": " + lines.error().detail};
    po::parsed_options parsed(&flags_);
    std::set<std::string> seen;
    for (std::size_t at = 0; at < lines->size(); ++at) {
      const std::string_view line = input::trim((*lines)[at]);
      if (line.empty() || line.front() == '#' || line.front() == ';') continue;
      const std::string place = path + ":" + std::to_string(at + 1) + ": ";
      const std::size_t equals = line.find('=');
      if (equals == line.npos) throw Usage{place + "a line is NAME = VALUE"};
      std::string name = input::word(line.substr(0, equals));
      std::replace(name.begin(), name.end(), '_', '-');
      if (flags_.find_nothrow(name, false) == nullptr || name.starts_with('-')) {
        throw Usage{place + "there is no setting '" + printable(name) + "'"};
      }
      if (!seen.insert(name).second) throw Usage{place + name + " is set twice"};
      if (!is_given(name)) places_[name] = place;
      const std::string_view rest = input::trim(line.substr(equals + 1));
      const std::string_view literal = input::trim(rest.substr(0, rest.find('#')));
      parsed.options.emplace_back(name, std::vector{clean(name, before_comment(rest), literal)});
    }
    add(parsed, path);
  }

  const std::string& text(const std::string& name) const { return values_[name].as<std::string>(); }
  bool is_on(const std::string& name) const { return input::boolean(text(name)).value_or(false); }
  bool is_given(const std::string& name) const { return origins_.contains(name); }
  bool is_typed(const std::string& name) const {
    const auto origin = origins_.find(name);
    return origin != origins_.end() && origin->second == command_line;
  }

  [[noreturn]] void reject(const std::string& name, const std::string& expected) const {
    const auto place = places_.find(name);
    throw Usage{(place != places_.end() ? place->second : "") + "--" + name + "=" +
                printable(text(name)) + ": " + expected};
  }

  std::string print() const {
    std::string lines;
    for (const auto& flag : flags_.options()) {
      const std::string& name = flag->long_name();
      const auto origin = origins_.find(name);
      // The lines serve as a configuration file, which must not end its node by printing.
      std::string value = name == "print-config" ? "false" : text(name);
      if (value.find_first_of("#;") != value.npos) value = '"' + value + '"';
      lines += name + " = " + value + "  # " +
               (origin == origins_.end() ? "default" : origin->second) + "\n";
    }
    return lines;
  }

  const po::options_description& flags() const { return flags_; }

 private:
  // Program_options takes neither "--bootstrap true" nor "--data=": they become "--bootstrap=true"
  // and "--data" with an empty word behind it.
  std::vector<std::string> normalize(std::vector<std::string> words) const {
    for (std::size_t at = 0; at < words.size(); ++at) {
      std::string& word = words[at];
      const std::string name = boost::trim_left_copy_if(word, boost::is_any_of("-"));
      const bool is_flag = !name.empty() && name.size() < word.size();
      const auto* flag = is_flag ? flags_.find_nothrow(name, false) : nullptr;
      const std::string next = at + 1 < words.size() ? words[at + 1] : "";
      const bool is_switch = flag != nullptr && flag->semantic()->min_tokens() == 0;
      if (is_switch && input::boolean(next).has_value()) {
        word += "=" + next;
        words.erase(words.begin() + static_cast<std::ptrdiff_t>(at) + 1);
      } else if (is_flag && word.find('=') == word.size() - 1) {
        word.pop_back();
        words.emplace(words.begin() + static_cast<std::ptrdiff_t>(++at));
      }
    }
    return words;
  }

  // A data directory that has come to be with quotes or a comment in its name stays in use.
  static std::string clean(const std::string& name, std::string_view value,
                           std::string_view literal) {
    return std::string(name == "data" && exists(literal) ? literal : input::unquote(value));
  }

  // A comment begins with "#", or with ";" after a blank, outside of quotes.
  static std::string_view before_comment(std::string_view value) {
    const bool is_quoted = value.starts_with('"') || value.starts_with('\'');
    const std::size_t closed = is_quoted ? value.find(value.front(), 1) : 0;
    const std::size_t from = closed == value.npos ? 0 : closed;
    if (value.starts_with(';')) return {};
    return value.substr(
        0, std::min({value.find('#', from), value.find(" ;", from), value.find("\t;", from)}));
  }

  void add(const po::parsed_options& parsed, const std::string& origin) {
    for (const auto& option : parsed.options) {
      if (option.string_key.empty() || option.position_key != -1) {
        const std::string word = option.value.empty() ? "" : option.value.front();
        throw Usage{"stray word '" + printable(word) + "'; flags begin with --"};
      }
      origins_.emplace(option.string_key, origin);
    }
    po::store(parsed, values_);
  }

  static constexpr const char* command_line = "command line";

  const po::options_description flags_ = describe();
  po::variables_map values_;
  std::map<std::string, std::string> origins_;
  std::map<std::string, std::string> places_;  // "FILE:LINE: " of those that a file has given.
};

// Without TLS a client that can reach the Raft port can take over the cluster.
void check_raft_address(const Settings& settings, const Options& options) {
  const bool is_encrypted = options.tls && !options.tls->authority.empty();
  if (!is_loopback(options.raft) && !is_encrypted && !options.insecure) {
    settings.reject(
        "raft",
        "other machines can reach it and it is not encrypted; add --tls-cert, --tls-key "
        "and --tls-ca, or --insecure if only trusted machines can");
  }
  if (is_wildcard(options.raft) && options.advertise_raft.empty()) {
    settings.reject("raft", "say which address others dial with --advertise-raft=HOST:PORT");
  }
}

// The list says where a node is reached, so all nodes can have the same flags.
void take_place_in_list(const Settings& settings, Options& options) {
  const raft::InitialMember* listed = options.listed();
  if (listed == nullptr) return;
  const std::string entry =
      "node " + raft::to_string(options.node) + " is listed at " + listed->address;
  if (listed->address == to_string(options.http) || listed->address == options.advertise_http) {
    settings.reject("members", entry + ", its HTTP address; Raft addresses are meant");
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

// What flags say together.
void check(const Settings& settings, const Options& options) {
  if (!options.node) {
    throw Usage{"say which node this is: --node=1, another number for each node of a cluster"};
  }
  if (options.dev && !options.data.empty()) throw Usage{"--dev has temporary data: no --data"};
  if (options.bootstrap && (options.join_wait || !options.join.empty())) {
    throw Usage{"--bootstrap founds a cluster, --join joins one: choose"};
  }
  if (options.bootstrap && !options.members.empty()) {
    throw Usage{std::string(options.dev ? "--dev" : "--bootstrap") +
                " founds a cluster of this node alone, --members one of several: choose"};
  }
  if (!options.restore.empty() && !options.bootstrap && options.members.empty()) {
    throw Usage{"--restore is for a new cluster: add --bootstrap or --members"};
  }
  if (options.http == options.raft && options.http.port != 0) {
    throw Usage{"--http and --raft are both " + to_string(options.http) +
                "; clients and other nodes need a port each"};
  }
  if (options.tls && (options.tls->certificate.empty() || options.tls->key.empty())) {
    throw Usage{"TLS needs both --tls-cert and --tls-key"};
  }
  if (options.heartbeat * 3 > options.election_timeout) {
    settings.reject("heartbeat",
                    "at most a third of --election-timeout is meant, or a lost "
                    "packet or two cause an election");
  }
  check_raft_address(settings, options);
}

Options read_options(const Settings& settings) {
  Options options;
  for (const Flag& flag : flags) {
    if (flag.read == nullptr) continue;
    const std::string& text = settings.text(flag.name);
    const bool is_absent = text.empty() && *flag.fallback == '\0';
    const std::string expected = is_absent ? "" : flag.read(text, options);
    if (!expected.empty()) settings.reject(flag.name, expected);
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
  take_place_in_list(settings, options);
  // All names that the flags give to this node are its own.
  options.host_names.push_back(options.http.host);
  options.host_names.push_back(options.raft.host);
  for (const std::string& advertised : {options.advertise_http, options.advertise_raft}) {
    if (const auto address = raft::parse_address(advertised))
      options.host_names.push_back(address->host);
  }
  check(settings, options);
  return options;
}

// An unset variable in a template must not turn security off without a word.
void warn_of_secrets(const Settings& settings, std::vector<std::string>& warnings) {
  for (const std::string name :
       {"token-file", "join-token-file", "tls-cert", "tls-key", "tls-ca"}) {
    const std::string& file = settings.text(name);
    if (settings.is_given(name) && file.empty()) {
      warnings.push_back("--" + name + " is given but empty, which turns it off");
    }
    using std::filesystem::perms;
    std::error_code error;
    const perms mode = std::filesystem::status(file, error).permissions();
    if (name.ends_with("token-file") && !error && (mode & perms::others_read) != perms::none) {
      warnings.push_back("every user may read the tokens in " + file +
                         "; take that away with chmod o-r");
    }
  }
}

// These values are valid, but hardly what their writer meant.
void warn_of_slips(const Settings& settings, const Options& options,
                   std::vector<std::string>& warnings) {
  const std::string limit(input::trim(settings.text("max-data")));
  const std::uint64_t bytes = options.data_bytes_max.value_or(0);
  const bool lacks_unit = limit.find_first_not_of("0123456789.") == limit.npos;
  if (lacks_unit && bytes != 0 && bytes < (std::uint64_t{1} << 20)) {
    warnings.push_back("--max-data=" + limit + " is a number of bytes; add a unit, for example " +
                       limit + "MiB");
  }
  if (options.data.find('$') != std::string::npos) {
    warnings.push_back(
        "--data=" + printable(options.data) +
        " is taken literally, since no variable is expanded here; write the whole path");
  }
  if (!options.restore.empty() && !options.is_founder()) {
    warnings.push_back("--restore is ignored on this node; give it to node " +
                       raft::to_string(options.members.front().id) + ", which founds the cluster");
  }
  if (!options.members.empty() && options.listed() == nullptr && options.join.empty() &&
      !options.join_wait) {
    warnings.push_back("--members does not list node " + raft::to_string(options.node) +
                       ", so its first start needs --join");
  }
}

EarlyExit help(const po::options_description& description) {
  std::ostringstream text;
  text << version_line() << ": a replicated key-value store\n\n"
       << "  kvserver --node=1 --bootstrap            start the first node of a cluster\n"
       << "  kvserver --node=2 --http=127.0.0.1:6001 --raft=127.0.0.1:7001 \\\n"
       << "           --join=127.0.0.1:6000           add another node\n"
       << "  kvserver --node=N --members=1=A,2=B,3=C  start node N of three, with their --raft\n"
       << "  kvserver --dev                           run a single node with temporary data\n"
       << "  kvserver inspect --data=DIR              verify a stopped node's data, or a backup\n"
       << "  kvserver replace [--then-exit] FLAGS     rejoin after data was corrupted or lost\n"
       << "  kvserver recover --data=DIR --keep=ID    recover from the loss of a majority\n"
       << "  kvserver bench HOST:PORT                 measure throughput and latency\n\n"
       << description;
  return {exit_code::success, text.str()};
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
    Settings settings;
    settings.add_command_line(arguments);
    settings.add_environment(configuration.warnings);
    if (const std::string file = settings.text("config"); !file.empty()) settings.add_file(file);
    if (settings.is_on("help")) return help(settings.flags());
    if (settings.is_on("version")) return EarlyExit{exit_code::success, version_line() + "\n"};
    // What is wrong is still worth printing together with where it comes from.
    if (settings.is_on("print-config")) return EarlyExit{exit_code::success, settings.print()};
    configuration.options = read_options(settings);
    const Options& options = configuration.options;
    if (!options.token_file.empty() && !options.tls && !is_loopback(options.http)) {
      configuration.warnings.push_back(
          "tokens can be read on their way, since --http is not encrypted: add --tls-cert and "
          "--tls-key");
    }
    warn_of_secrets(settings, configuration.warnings);
    warn_of_slips(settings, options, configuration.warnings);
    configuration.only_checks = settings.is_on("check-config");
    return configuration;
  } catch (const Usage& usage) {
    return wrong_usage(usage.text);
  } catch (const po::error& error) {
    return wrong_usage(error.what());
  }
}

}  // namespace kv
