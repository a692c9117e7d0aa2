// Answers the requests of the ledger's clients, which are lines of text.
#pragma once

#include <libraft/server.hpp>
#include <libraft/settings.hpp>
#include <sstream>
#include <stdexcept>
#include <string>

#include "ledger.hpp"

/// Returns the command's index in the log and its reply.
inline std::string submit(raft::Server& server, const std::string& text, raft::Session session) {
  const raft::ProposeOptions options(std::move(session));
  const raft::Applied applied = server.propose(text, options);
  return raft::to_string(applied.id.index) + ' ' + applied.reply;
}

/// Reads a balance. If `after` (the client's last write) is set, waits for it and reads locally.
inline std::optional<Cents> query_balance(raft::Server& server, const Ledger& ledger,
                                          const std::string& account, raft::Index after) {
  const auto query = [&] { return ledger.balance_of(account); };
  if (after == raft::Index{}) return server.read(query);
  server.await_applied(after);
  return server.read(raft::ReadLevel::stale, query);
}

/// Returns the metrics in the text format of Prometheus.
inline std::string metrics_of(const raft::Status& status) {
  std::ostringstream text;
  text << "ledger_is_leader " << (status.role == raft::RoleNow::leader) << '\n'
       << "ledger_version " << status.version.machine << '\n'
       << "ledger_disk_is_short " << status.shortage.has_value() << '\n';
  const raft::Histogram& latency = status.counters.propose_to_applied_us;
  for (const std::uint64_t bound : {1023U, 16'383U, 262'143U}) {
    text << "ledger_latency_us_bucket{le=\"" << bound << "\"} " << latency.at_most(bound) << '\n';
  }
  text << "ledger_latency_us_bucket{le=\"+Inf\"} " << latency.count() << '\n'
       << "ledger_latency_us_sum " << latency.sum() << '\n'
       << "ledger_latency_us_count " << latency.count() << '\n';
  return text.str();
}

/// Executes one request line. Throws if it is malformed, or raft::Failure if the cluster fails it.
inline std::string answer(raft::Server& server, const Ledger& ledger, const std::string& line) {
  std::istringstream words(line);
  std::string verb;
  std::string argument;
  words >> verb >> argument;
  const auto number_of = [](const std::string& word) {
    const std::optional<std::uint64_t> number = raft::parse_number(word);
    if (!number) throw std::invalid_argument("'" + word + "' is no number");
    return *number;
  };
  std::string number;
  words >> number;
  if (verb == "as") {
    std::string command;
    std::getline(words >> std::ws, command);
    return submit(server, command, raft::Session(argument, number_of(number)));
  }
  if (verb == "balance") {
    const raft::Index after{number.empty() ? 0 : number_of(number)};
    const std::optional<Cents> cents = query_balance(server, ledger, argument, after);
    return cents ? std::to_string(*cents) : "no such account";
  }
  if (verb == "backup") return "saved up to " + raft::to_string(server.backup(argument));
  if (verb == "remove") {
    server.remove_member(number_of(argument));
    return "removed";
  }
  if (verb == "metrics") return metrics_of(server.status());
  return submit(server, line, {});
}
