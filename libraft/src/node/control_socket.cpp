// Executes the commands of raftctl on a running node, through the public calls of Node and Group.
#include <algorithm>
#include <chrono>
#include <ctime>
#include <functional>
#include <future>
#include <set>
#include <utility>

#include <libraft/metrics.hpp>
#include <libraft/metrics_page.hpp>
#include <libraft/tls.hpp>
#include "node/control/advice.hpp"
#include "node/control/listener.hpp"
#include "node/control/report.hpp"
#include "node/node_impl.hpp"
#include "node/pending_call.hpp"
#include "util/printable.hpp"

namespace raft {
namespace node {
namespace {

using control::Exit;
using control::Outcome;
using control::Verb;

/// An executor that runs no handler for so long counts as stalled.
constexpr Duration executor_patience = std::chrono::seconds(2);
constexpr Duration leader_patience = std::chrono::seconds(10);
/// How often a waiting command looks whether its connection is closed.
constexpr Duration look_interval = std::chrono::milliseconds(20);
constexpr std::size_t backup_slice_bytes = std::size_t{256} << 10;

struct ControlledNode {
  Node& node;
  std::vector<GroupId> backup_groups;
  std::optional<TlsFiles> tls;
  std::function<std::vector<GroupId>()> stopped_groups;
};

std::vector<Status> statuses_of(const Node& node, std::optional<GroupId> only) {
  std::vector<Status> statuses;
  for (const GroupId id : only ? std::vector{*only} : node.groups()) {
    if (const Group* group = node.group(id)) statuses.push_back(group->status());
  }
  return statuses;
}

std::string list_of(const std::vector<NodeId>& ids) {
  std::string list;
  for (const NodeId id : ids) list += (list.empty() ? "" : ", ") + to_string(id);
  return list;
}

/// One command, on the thread of its connection. Errors of the node are thrown as Failure.
class ControlCommand {
 public:
  ControlCommand(const ControlledNode& controlled, const control::Request& request,
                 const control::Channel& channel)
      : controlled_(controlled), node_(controlled.node), request_(request), channel_(channel) {}

  Outcome run() const {
    if (request_.wait) return status_once_current(*request_.wait);
    if (request_.group && node_.group(*request_.group) == nullptr) {
      return {Exit::usage, "group " + to_string(*request_.group) + " does not run on this node"};
    }
    const control::NodeView view = look(request_.group);
    if (request_.verb == Verb::status) return status(view);
    if (request_.verb == Verb::metrics) return metrics(view);
    // A change that waited for a stalled executor could take effect long after the operator gave
    // up.
    if (view.is_stalled) {
      return {Exit::refused, "the thread that runs Raft does not answer; nothing was changed"};
    }
    if (request_.verb == Verb::reload_tls) return reload_tls();
    if (view.groups.size() > 1) return {Exit::usage, "name one of the groups with --group=GROUP"};
    Group* const group = view.groups.empty() ? nullptr : node_.group(view.groups.front().group);
    if (group == nullptr) return {Exit::refused, "no group runs on this node"};
    switch (request_.verb) {
      case Verb::transfer:
        return transfer(*group);
      case Verb::add:
        return add(*group);
      case Verb::remove:
        return remove(*group);
      case Verb::backup:
        return backup(*group);
      case Verb::snapshot:
        return snapshot(*group);
      case Verb::compare:
        return compare(*group);
      default:
        return trust(*group);
    }
  }

 private:
  // --- waiting and answering ---

  /// Waits one interval. Throws if the tool has gone or the socket is being closed.
  template <class Value>
  bool is_ready(const std::future<Value>& future) const {
    if (future.wait_for(look_interval) == std::future_status::ready) return true;
    if (channel_.is_closed()) throw Failure({Errc::unknown_outcome, "the connection is closed"});
    return false;
  }

  /// A stalled executor ends no call at its deadline, so `is_overdue` can end the waiting.
  template <class Value = void, class Start>
  Value call(Start start, const std::function<bool()>& is_overdue = {}) const {
    PendingCall<Value> pending(start);
    try {
      while (!is_ready(pending.result)) {
        if (is_overdue && is_overdue()) throw Failure({Errc::timed_out, "the time is up"});
      }
    } catch (const Failure&) {
      pending.cancel(node_);
      throw;
    }
    return pending.result.get().value();
  }

  /// Asks the executor, because only there Group::status() shows a change that has just ended.
  control::NodeView look(std::optional<GroupId> only) const {
    const auto promise = std::make_shared<std::promise<std::vector<Status>>>();
    std::future<std::vector<Status>> future = promise->get_future();
    // A stalled executor may run this handler after the node is gone.
    boost::asio::post(node_.executor(), [&node = node_, only, asker = std::weak_ptr(promise)] {
      if (const auto waiting = asker.lock()) waiting->set_value(statuses_of(node, only));
    });
    bool has_answered = false;
    for (Duration waited{0}; !has_answered && waited < executor_patience; waited += look_interval) {
      has_answered = is_ready(future);
    }
    return {node_.identity(),
            node_.transport_status(),
            has_answered ? future.get() : statuses_of(node_, only),
            !has_answered,
            std::time(nullptr),
            only ? std::vector<GroupId>{} : controlled_.stopped_groups()};
  }

  /// Fails early if there is no leader, and otherwise brings this node's membership up to date.
  void catch_up(Group& group) const {
    call([&](auto token) {
      group.async_read_barrier(ReadLevel::linearizable, leader_patience, std::move(token));
    });
  }

  /// Waits until this node has applied what the leaders have committed. Returns why it has not, or
  /// nothing. A group that is only stored counts, because the program may still be starting it.
  std::string await_groups(Duration patience) const {
    const auto begun = std::chrono::steady_clock::now();
    const auto left = [&] { return patience - (std::chrono::steady_clock::now() - begun); };
    std::set<GroupId> ids;
    for (const auto& some : {node_.stored_groups().value(), node_.groups()}) {
      ids.insert(some.begin(), some.end());
    }
    if (request_.group) ids = {*request_.group};
    bool is_member = false;
    for (const GroupId id : ids) {
      Group* const group = node_.group(id);
      if (group == nullptr) return "group " + to_string(id) + " does not run on this node";
      if (group->status().is_removed) continue;
      is_member = true;
      const Duration deadline = std::max(left(), look_interval);
      const auto read = [&](auto token) {
        group->async_read_barrier(ReadLevel::linearizable, deadline, std::move(token));
      };
      try {
        call(read, [&] { return left() < -executor_patience; });
      } catch (const Failure& failure) {
        return "this node has not caught up in group " + to_string(id) + ": " + failure.what();
      }
    }
    return is_member ? "" : ids.empty() ? "no group runs on this node" : "this node was removed";
  }

  Outcome say(const std::string& text) const {
    channel_.send_data(text);
    return {};
  }

  // --- the commands ---

  Outcome status(const control::NodeView& view) const {
    const control::Report report =
        control::report_on(view, request_.directory, node_.groups().size() > 1);
    say(report.text);
    return {report.own_trouble.empty() ? Exit::done : Exit::refused, report.own_trouble};
  }

  /// Tries once. The tool asks again if time is left, as it does while no node listens.
  Outcome status_once_current(Duration patience) const {
    std::string missing = await_groups(patience);
    const control::NodeView view = look(request_.group);
    status(view);
    if (request_.needs_health) {
      for (const std::string& problem : control::health_problems(view)) {
        missing.append(missing.empty() ? "" : "; ").append(problem);
      }
    }
    return {missing.empty() ? Exit::done : Exit::refused, missing};
  }

  Outcome metrics(const control::NodeView& view) const {
    metrics::Page page;
    page.gauge("raft_executor_stalled", "1 while the thread that runs Raft does not answer.",
               view.is_stalled ? 1 : 0);
    page.gauge("raft_groups_not_running", "Groups that have data on this node, but do not run.",
               controlled_.stopped_groups().size());
    say(page.take());
    return say(metrics_text(view.groups, view.transport));
  }

  Outcome reload_tls() const {
    if (!controlled_.tls) return {Exit::refused, "this node does not use TLS"};
    node_.reload_tls().value();
    if (const Result<TlsContext> read = read_tls(*controlled_.tls)) {
      for (const std::string& warning : read->warnings) say("warning: " + warning + "\n");
    }
    return say("new connections use the new files\n");
  }

  Outcome transfer(Group& group) const {
    call([&](auto token) { group.async_transfer_leadership(request_.id, std::move(token)); });
    const control::NodeView view = look(group.id());
    const NodeId leader = request_.id || view.groups.empty() ? request_.id : view.groups[0].leader;
    return say(leader ? "node " + to_string(leader) + " leads\n" : "transferred the leadership\n");
  }

  Outcome add(Group& group) const {
    Member member(request_.id, request_.addresses.front());
    member.promote = true;
    catch_up(group);
    call([&](auto token) { group.async_add_member(member, std::move(token)); });
    return say("node " + to_string(member.id) + " is a member, and votes once it has caught up\n");
  }

  Outcome remove(Group& group) const {
    catch_up(group);
    const control::NodeView view = look(group.id());
    if (view.is_stalled || view.groups.empty()) {
      return {Exit::refused, "the group does not answer; nothing was changed"};
    }
    const LoggedMembership& present = view.groups.front().membership;
    const std::string id = to_string(request_.id);
    if (present.membership->find(request_.id) == nullptr) {
      return {Exit::refused,
              "node " + id + " is not among the members " + to_string(*present.membership)};
    }
    MembershipChange change;
    change.remove.push_back(request_.id);
    // Ids are used again, so a request that arrives late must not remove the node's replacement.
    change.expected_index = present.index;
    call([&](auto token) { group.async_change_membership(change, std::move(token)); });
    return say("removed node " + id + "\nTo replace it, follow " + control::recipe::replace +
               ", with this command:\n  " +
               control::join_command(id, view.identity.cluster, group.id(), *present.membership) +
               "\n");
  }

  Outcome backup(Group& group) const {
    if (std::ranges::count(controlled_.backup_groups, group.id()) == 0) {
      return {Exit::refused, "the program allows no backup of group " + to_string(group.id()) +
                                 ": it has not named the group to open_control_socket()"};
    }
    const ReadLevel level = request_.is_stale ? ReadLevel::stale : ReadLevel::linearizable;
    const auto reader = call<std::unique_ptr<SnapshotReader>>(
        [&](auto token) { group.async_backup(level, {}, std::move(token)); });
    while (true) {
      const Bytes slice = reader->read(backup_slice_bytes).value();
      if (slice.empty()) return {};
      if (!channel_.send_data(slice)) return {Exit::refused, "the tool does not read"};
    }
  }

  Outcome snapshot(Group& group) const {
    call([&](auto token) { group.async_take_snapshot(std::move(token)); });
    return say("took a snapshot\n");
  }

  Outcome compare(Group& group) const {
    catch_up(group);
    const auto result =
        call<StateComparison>([&](auto token) { group.async_compare(std::move(token)); });
    std::string text =
        std::string(to_string(result.verdict)) + " at index " + to_string(result.index) + "\n";
    if (!result.differing.empty()) text += "nodes that differ: " + list_of(result.differing) + "\n";
    if (!result.absent.empty()) text += "nodes without a digest: " + list_of(result.absent) + "\n";
    say(text);
    if (result.verdict == StateComparison::Verdict::equal) return {};
    return {Exit::refused, "the replicas are not known to be equal; run: raftctl status " +
                               util::shell_word(request_.directory)};
  }

  Outcome trust(Group& group) const {
    catch_up(group);
    call([&](auto token) { group.async_trust_state(request_.id, std::move(token)); });
    return say("the state of node " + to_string(request_.id) +
               " is trusted; the replicas that differ heal, or stop if healing is off\n");
  }

  const ControlledNode& controlled_;
  Node& node_;
  const control::Request& request_;
  const control::Channel& channel_;
};

struct OpenControlSocket final : ControlSocket {
  std::unique_ptr<control::Listener> listener;
};

}  // namespace
}  // namespace node

std::unique_ptr<ControlSocket> Node::open_control_socket(std::vector<GroupId> backup_groups) {
  const NodeOptions& options = impl_->options();
  const node::ControlledNode controlled{*this, std::move(backup_groups), options.tls,
                                        [impl = impl_.get()] { return impl->stopped_groups(); }};
  const storage::OpenFolder& folder = impl_->directory().folder();
  auto listener = control::Listener::open(
      folder.pinned(),
      [controlled](const control::Request& request, const control::Channel& channel) {
        return node::ControlCommand(controlled, request, channel).run();
      },
      impl_->log());
  if (!listener) {
    RAFT_LOG(impl_->log(), warning,
             "raftctl cannot reach this node: " + folder.shown(listener.error().detail));
    return nullptr;
  }
  auto socket = std::make_unique<node::OpenControlSocket>();
  socket->listener = *std::move(listener);
  return socket;
}

}  // namespace raft
