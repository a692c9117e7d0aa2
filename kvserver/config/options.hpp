// The command line and its other sources: environment and configuration file.
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <libraft/log_writer.hpp>
#include <libraft/options.hpp>
#include <libraft/settings.hpp>
#include <libraft/types.hpp>
#include "kvserver/store/command.hpp"
#include "kvserver/store/store_choice.hpp"

namespace kv {

/// Checked as a whole: a value here can be used.
struct Options {
  raft::Address http;
  raft::Address raft;
  std::string advertise_http;  ///< Empty: the address that is listened on.
  std::string advertise_raft;
  std::vector<std::string> host_names;  ///< Of the HTTP port, beyond those that it has anyway.
  std::optional<raft::TlsFiles> tls;    ///< Without an authority it is for the HTTP port alone.
  /// Without a certificate the HTTP port has that of `tls`. The authority is --join-ca.
  raft::TlsFiles http_tls;
  bool is_insecure = false;  ///< Other hosts may reach a port that has no TLS or no tokens.
  std::string token_file;    ///< Empty: clients need no token.
  raft::NodeId node;
  std::string data;                          ///< Empty with --dev: temporary.
  std::vector<raft::InitialMember> members;  ///< The founders, by ascending id; empty: none.
  bool bootstrap = false;
  std::string restore;              ///< A backup to found the cluster on; empty: none.
  bool keep_ttls = false;           ///< The age of that backup does not count against its keys.
  std::vector<raft::Address> join;  ///< HTTP addresses.
  struct {
    bool https = false;   ///< One of them has https://, or implies it.
    bool remote = false;  ///< One of them has no scheme, and is not loopback.
  } join_names;
  bool join_wait = false;
  bool joins_as_learner = false;  ///< No flag: a replacement sets it.
  raft::Duration join_timeout{0};
  std::string join_token_file;
  std::optional<StoreKind> store;  ///< Absent: the data directory says, memory for a new one.
  bool dev = false;
  raft::Duration idle_timeout{0};
  raft::Duration stop_budget{0};
  std::size_t value_bytes_max = 0;
  std::optional<std::uint64_t> data_bytes_max;  ///< 0: no bound. Absent: as the store has it.
  raft::Retention retention{.count_operations = count_operations};
  std::size_t log_cache_bytes = 0;
  std::size_t watch_history_bytes = 0;
  bool send_to_all = false;
  bool keep_slow_leader = false;
  raft::Duration election_timeout{0};
  raft::Duration heartbeat{0};
  struct {
    raft::LogLevels levels;
    raft::LogFormat format = raft::LogFormat::text;
  } log;
  raft::Duration default_ttl{0};
  std::optional<std::uint32_t> hold_version;  ///< The cluster is not raised above it.
  raft::Duration compare_every{0};            ///< 0: only on request.
  std::uint32_t priority = 1;
  std::optional<std::size_t> io_threads;  ///< Absent: as the usable cores suggest.

  /// Whether --join asks for HTTPS, although this node would connect without TLS.
  bool join_lacks_tls() const { return join_names.https && !tls; }
  /// This node's entry in `members`; null if it has none.
  const raft::InitialMember* listed() const;
  /// Whether this is the node that writes the first entry of a new cluster, and so reads `restore`.
  bool is_founder() const { return bootstrap || (!members.empty() && members.front().id == node); }
};

struct Configuration {
  Options options;
  std::vector<std::string> warnings;  ///< Of settings that are ignored, or probably mistaken.
  bool only_checks = false;           ///< Looks at the files that are named here, and ends.
  std::string file;                   ///< Of --config; empty: none.
};

/// The process is done before it began: print, and end.
struct EarlyExit {
  int code = 0;
  std::string text;  ///< For stdout when the code is 0, else for stderr.
};

/// Command line over KVSERVER_* over --config FILE over defaults. `arguments`: without the
/// program's name.
std::variant<Configuration, EarlyExit> parse_options(const std::vector<std::string>& arguments);

}  // namespace kv
