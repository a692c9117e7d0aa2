#include "sim/checkers/stale_requests.hpp"

#include <optional>
#include <utility>

namespace raft::sim {
namespace {

std::optional<MessageBody> answer_to_stale(const core::Core& core, const Message& message) {
  const MessageBody& body = message.body;
  if (std::holds_alternative<AppendRequest>(body)) return AppendRejected{};
  if (std::holds_alternative<Heartbeat>(body)) return HeartbeatReply{};
  if (std::holds_alternative<SnapshotOffer>(body)) return SnapshotDeclined{};
  if (std::holds_alternative<PreVoteRequest>(body)) return PreVoteReply{};
  const auto* const vote = std::get_if<VoteRequest>(&body);
  if (vote == nullptr) return std::nullopt;
  // Only a voter can be the target of a transfer, so a node ignores others that claim to be one.
  if (vote->forced && !core.membership().membership->is_voter(message.from)) return std::nullopt;
  return VoteReply{};
}

}  // namespace

void StaleRequests::gets(const core::Core& core, const Message& message) {
  if (message.term >= core.term()) return;
  if (const auto answer = answer_to_stale(core, message)) {
    open_.push_back({message, core.term(), answer->index()});
  }
}

void StaleRequests::sends(const Message& message) {
  std::erase_if(open_, [&](const Open& open) {
    return open.request.from == message.to && open.term == message.term &&
           open.kind == message.body.index();
  });
}

void StaleRequests::forget(NodeId peer) {
  std::erase_if(open_, [peer](const Open& open) { return open.request.from == peer; });
}

std::vector<Message> StaleRequests::take_unanswered(const core::Core& core) {
  std::vector<Message> unanswered;
  if (open_.empty()) return unanswered;
  for (const Message& waiting : core.write_queue().claims()) sends(waiting);
  for (Open& open : std::exchange(open_, {})) {
    // A core drops the answers that still wait when its term changes.
    if (open.term == core.term()) unanswered.push_back(std::move(open.request));
  }
  return unanswered;
}

}  // namespace raft::sim
