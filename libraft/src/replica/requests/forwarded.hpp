// Serves the requests that other nodes forward to this node. A request is never forwarded a second
// time, because it could then loop between nodes while leadership changes.
#pragma once

#include <cstdint>
#include <map>

#include "replica/requests/requests.hpp"

namespace raft::replica {

class Forwarded {
 public:
  Forwarded(Context& context, Requests& requests) : context_(context), requests_(requests) {}

  void received(NodeId from, ProposeRequest request);
  void received(NodeId from, const ReadRequest& request);
  void received(NodeId from, ChangeRequest request, Reply reply);
  void received(NodeId from, const TransferRequest& request, Reply reply);
  void received(NodeId from, JoinRequest request, Reply reply);

 private:
  bool start_forwarded(NodeId from, Request request, AnyDone done, const Expiry& expiry);
  Done answer_with(NodeId to, RequestId id, Reply reply);

  Context& context_;
  const core::Core& core_ = context_.core;
  Requests& requests_;
  /// For each peer, the id of the last chain in which a command was refused. A chain is a sequence
  /// of proposals that must stay in order. Once one is refused, the rest of the chain is refused
  /// too.
  std::map<NodeId, std::uint64_t> broken_chains_;
};

}  // namespace raft::replica
