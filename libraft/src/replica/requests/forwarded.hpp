// Serves the requests that other nodes forward to this one. It never forwards them again, because a
// request could then circle while leaders change.
#pragma once

#include <cstdint>
#include <map>

#include "replica/requests/requests.hpp"

namespace raft::replica {

class Forwarded {
 public:
  Forwarded(Context& context, Sleep& sleep, Requests& requests)
      : context_(context), sleep_(sleep), requests_(requests) {}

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
  Sleep& sleep_;
  Requests& requests_;
  /// For each peer, the chain in which a command was refused; see Callers.
  std::map<NodeId, std::uint64_t> broken_chains_;
};

}  // namespace raft::replica
