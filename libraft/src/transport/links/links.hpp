// The transport of a node, but for what moves its bytes: all its links.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "protocol/transport.hpp"
#include "transport/links/bulk_links.hpp"
#include "transport/links/control_links.hpp"
#include "transport/links/introductions.hpp"
#include "transport/links/reception.hpp"

namespace raft::wire {

/// For each peer the handler is told connected(), again connected() whenever a newer connection
/// took the place of the present one, and lost() when it broke or set_peers() let the peer go.
/// Service messages on control connections come with an empty Reply: answers are sent like any
/// other message.
class Links : public Transport {
 public:
  /// Keeps the environment, and uses it from the first call on.
  explicit Links(LinkEnvironment& environment);

  /// An inbound connection.
  void arrived(Opened opened) { reception_.arrived(std::move(opened)); }
  std::vector<PeerLink> peers() const { return control_.status(); }
  /// Ends everything, and what is under way without a further call of the handler or of a
  /// function given to introduce(). Later calls do nothing.
  void close();

  void set_peers(const PeerAddresses& addresses) override;
  void send(GroupId group, const Message& message) override;
  void send(GroupId group, const ServiceMessage& message) override;
  void send_bulk(GroupId group, const ServiceMessage& message) override;
  void flush() override;
  bool is_connected(NodeId peer) const override { return control_.is_connected(peer); }
  bool has_room(NodeId peer) const override { return control_.has_room(peer); }
  bool is_proven(NodeId peer) const override { return control_.is_proven(peer); }
  void disconnect(NodeId peer, const std::string& why) override;
  void introduce(const std::string& address, GroupId group, std::optional<ServiceBody> request,
                 util::UniqueFunction<void(Result<Introduction>)> done) override;

 private:
  ControlLinks control_;
  BulkLinks bulk_;
  Introductions introductions_;
  Reception reception_;
  bool is_closed_ = false;
};

}  // namespace raft::wire
