#include "transport/links/links.hpp"

namespace raft::wire {

Links::Links(LinkEnvironment& environment)
    : control_(environment),
      bulk_(environment, control_),
      introductions_(environment, control_),
      reception_(environment, control_, bulk_, introductions_) {}

void Links::close() {
  is_closed_ = true;
  reception_.close();
  introductions_.close();
  bulk_.close();
  control_.close();
}

void Links::set_peers(const PeerAddresses& addresses) {
  if (is_closed_) return;
  control_.set_peers(addresses);
  reception_.prove_peers();
}

void Links::send(GroupId group, const Message& message) { control_.send(group, message); }

void Links::send(GroupId group, const ServiceMessage& message) { control_.send(group, message); }

void Links::send_bulk(GroupId group, const ServiceMessage& message) {
  if (!is_closed_) bulk_.send(group, message);
}

void Links::flush() {
  control_.flush();
  bulk_.flush();
}

void Links::disconnect(NodeId peer, const std::string& why) { control_.disconnect(peer, why); }

void Links::introduce(const std::string& address, GroupId group, std::optional<ServiceBody> request,
                      util::UniqueFunction<void(Result<Introduction>)> done) {
  if (!is_closed_) introductions_.start(address, group, std::move(request), std::move(done));
}

}  // namespace raft::wire
