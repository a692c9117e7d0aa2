// The ledger's command line.
#pragma once

#include <chrono>
#include <libraft/server.hpp>
#include <libraft/settings.hpp>
#include <optional>
#include <sstream>
#include <stdexcept>
#include <string>
#include <vector>

#include "ledger.hpp"

inline constexpr const char* usage = R"(usage: ledger --id=N --data=DIRECTORY [FLAG...]
  --members=HOST:PORT,...  bootstraps a cluster of the nodes 1, 2, ... at these addresses
  --listen=HOST:PORT --join=HOST:PORT
                           joins a running cluster instead
  --tls=DIRECTORY          uses TLS between the nodes, with node.pem, node.key and ca.pem
  --trust-network=true     listens beyond loopback without TLS, where any host can take over
  --restore=FILE           bootstraps the cluster from a backup
  --priority=N             the voter with the highest priority leads
  --hold-version=N         keeps the cluster at this version of the ledger
  --feed=FILE              writes every command and its reply to this file
  --interest-every=1h      once this node leads, plans 1 % of interest so often; 0s ends that
)";

struct Flags {
  raft::ServerOptions server;
  std::string feed;
  std::optional<std::chrono::milliseconds> interest_every;
};

/// Parses one command-line flag into `flags`. Throws std::invalid_argument on a bad flag.
inline void take_flag(const std::string& name, const std::string& value, Flags& flags) {
  const auto number = [&] {
    const std::uint64_t parsed = raft::parse_number(value).value_or(UINT64_MAX);
    if (parsed > UINT32_MAX) throw std::invalid_argument(name + " needs a number");
    return static_cast<std::uint32_t>(parsed);
  };
  raft::ServerOptions& options = flags.server;
  if (name == "--id") {
    options.id = number();
  } else if (name == "--data") {
    options.data_dir = value;
  } else if (name == "--members") {
    std::istringstream list(value);
    for (std::string address; std::getline(list, address, ',');) {
      options.members.emplace(options.members.size() + 1, address);
    }
  } else if (name == "--listen") {
    options.node.listen = value;
  } else if (name == "--join") {
    options.group.founding.join = {value};
  } else if (name == "--tls") {
    options.node.tls = raft::TlsFiles{.certificate = value + "/node.pem",
                                      .key = value + "/node.key",
                                      .authority = value + "/ca.pem"};
  } else if (name == "--trust-network") {
    if (value != "true" && value != "false")
      throw std::invalid_argument(name + " is true or false");
    options.node.trusts_network = value == "true";
  } else if (name == "--restore") {
    options.group.founding.backup = value;
  } else if (name == "--priority") {
    options.group.priority = number();
  } else if (name == "--hold-version") {
    // The ledger's first two releases were built with version 3 of libraft, and its third with 4.
    const std::uint32_t library = number() < 3 ? 3 : 4;
    options.group.hold_version = {.library = library, .machine = number()};
  } else if (name == "--feed") {
    flags.feed = value;
  } else if (name == "--interest-every") {
    const std::optional<raft::Duration> period = raft::parse_duration(value);
    if (!period || *period > std::chrono::milliseconds(period_millis_max)) {
      throw std::invalid_argument(name + " needs a duration such as 30s, of at most ten years");
    }
    flags.interest_every = std::chrono::ceil<std::chrono::milliseconds>(*period);
  } else {
    throw std::invalid_argument("there is no flag " + name);
  }
}

/// Parses the command-line arguments. Throws std::invalid_argument if they are invalid.
inline Flags parse_flags(const std::vector<std::string>& words) {
  Flags flags;
  for (const std::string& word : words) {
    const std::size_t equals = word.find('=');
    if (equals == std::string::npos) throw std::invalid_argument(word + " is no --flag=value");
    take_flag(word.substr(0, equals), word.substr(equals + 1), flags);
  }
  if (flags.server.id == 0 || flags.server.data_dir.empty()) {
    throw std::invalid_argument("--id and --data are needed");
  }
  return flags;
}
