// Asks running nodes over HTTP which cluster they belong to and where it is reached over Raft.
#pragma once

#include <boost/asio/awaitable.hpp>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/log_writer.hpp>
#include <libraft/settings.hpp>
#include <libraft/types.hpp>
#include "kvserver/http/tls.hpp"

namespace kv {

/// What a node needs to begin to join.
struct JoinTarget {
  raft::ClusterId cluster;
  std::vector<std::string> raft;  ///< "host:port" of members, the leader first where known.
};

/// The body of `/v1/cluster/join`. Errors: corrupt.
raft::Result<JoinTarget> parse_join_target(std::string_view body);

struct Question;

/// Nodes to ask, and what they demand.
struct Contacts {
  std::vector<raft::Address> addresses;  ///< Of their HTTP ports.
  ClientTls tls;
  std::string token;  ///< Empty: they know no tokens.
  /// A body for `POST /v1/cluster/members`, which a node must accept before it is asked for its
  /// cluster. Empty: none.
  std::string new_member{};
  /// The last question to each address, shared by all copies. One that is slow to connect continues
  /// while other addresses are asked, and a later round or call takes its answer.
  using Questions = std::map<std::string, std::shared_ptr<Question>>;
  std::shared_ptr<Questions> questions = std::make_shared<Questions>();
};

/// Asks each address once, in turn, until one answers with a cluster. Errors: conflict, if a node
/// serves a cluster but refuses the token; else timed_out. The detail has each address's answer.
boost::asio::awaitable<raft::Result<JoinTarget>> ask_for_cluster(Contacts contacts);

/// The same again and again, until the time is over.
boost::asio::awaitable<raft::Result<JoinTarget>> find_cluster(Contacts contacts,
                                                              raft::Duration timeout,
                                                              const raft::LogWriter& log);

}  // namespace kv
