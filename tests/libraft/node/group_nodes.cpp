#include "tests/libraft/node/group_nodes.hpp"

#include <catch2/catch.hpp>
#include <chrono>
#include <utility>

namespace test {

using boost::system::error_code;

raft::Node& GroupNodes::open(std::uint64_t id, const std::string& advertise) {
  auto host = std::make_unique<Host>();
  raft::NodeOptions own;
  own.id = {id};
  own.data_dir = directory(id);
  own.log = log;
  own.advertise = advertise;
  own.listen = listening_.contains(id) ? listening_[id] : "127.0.0.1:0";
  own.on_failure = [failures = &host->failures](raft::GroupId group, const raft::Error& why) {
    failures->emplace(group.value, why.code);
  };
  own.on_leader_change = [host = host.get()](raft::GroupId group, raft::NodeId leader, raft::Term) {
    INFO("a failed group tells of a leader");
    CHECK_FALSE(host->failures.contains(group.value));
    host->leaders[group.value] = leader;
  };
  auto node = raft::Node::open(context_, own);
  if (!node) FAIL("node " << id << ": " << node.error().detail);
  host->node = *std::move(node);
  listening_.emplace(id, host->node->address());
  raft::Node& opened = *host->node;
  hosts_[id] = std::move(host);
  return opened;
}

void GroupNodes::start(std::uint64_t id, std::uint64_t group, raft::Founding how, bool blocks) {
  Host& host = *hosts_.at(id);
  auto part = std::make_unique<Part>(blocks);
  options.group = {group};
  options.founding = std::move(how);
  const auto started = host.node->start_group(options, part->words);
  if (!started) FAIL("group " << group << " on node " << id << ": " << started.error().detail);
  part->group = *started;
  host.parts[group] = std::move(part);
}

void GroupNodes::stop(std::uint64_t id) {
  hosts_.at(id)->node.reset();
  gone_.push_back(std::move(hosts_.at(id)));
  hosts_.erase(id);
}

void GroupNodes::stop_group(std::uint64_t id, std::uint64_t group) {
  REQUIRE_FALSE(outcome(
      [&](auto done) { node(id).async_stop_group({group}, std::chrono::seconds(5), done); }));
  hosts_.at(id)->parts.erase(group);
  hosts_.at(id)->failures.erase(group);
}

void GroupNodes::erase(std::uint64_t id, std::uint64_t group) {
  stop_group(id, group);
  node(id).erase_group({group}).value();
}

raft::Founding GroupNodes::list(const std::set<std::uint64_t>& ids) const {
  raft::Founding how;
  for (const std::uint64_t id : ids) how.initial_members.push_back({{id}, address(id)});
  return how;
}

std::string GroupNodes::add(std::uint64_t through, std::uint64_t group, std::uint64_t id) {
  raft::Member member(raft::NodeId{id}, address(id));
  member.promote = true;
  std::optional<raft::Result<void>> added;
  this->group(through, group)
      .async_add_member(member,
                        raft::as_result([&](raft::Result<void> result) { added = result; }));
  run_until([&] { return added.has_value(); });
  return *added ? std::string()
                : error_code(added->code()).message() + ": " + added->error().detail;
}

void GroupNodes::run_until(const std::function<bool()>& condition) {
  const auto give_up = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  while (!condition()) {
    if (std::chrono::steady_clock::now() > give_up) FAIL("gave up waiting");
    context_.restart();
    context_.run_one_for(std::chrono::milliseconds(20));
  }
}

// In a session: while nodes come back, connections cross, and what was passed on over one that is
// given up is asked again.
void GroupNodes::propose(std::uint64_t id, std::uint64_t group, const std::string& word) {
  const raft::ProposeOptions once({"writer " + std::to_string(++writers_), 1});
  error_code answer = raft::Errc::no_leader;
  while (answer == raft::Errc::no_leader || answer == raft::Errc::not_leader ||
         answer == raft::Errc::busy || answer == raft::Errc::transferring) {
    run_until([&] { return static_cast<bool>(this->group(id, group).status().leader); });
    std::optional<error_code> told;
    this->group(id, group).async_propose(
        word, once, [&](error_code error, const raft::Applied&) { told = error; });
    run_until([&] { return told.has_value(); });
    answer = *told;
  }
  INFO("group " << group << " through node " << id << ": " << answer.message());
  CHECK_FALSE(answer);
}

std::size_t GroupNodes::read(std::uint64_t id, std::uint64_t group) {
  std::optional<std::size_t> size;
  this->group(id, group).async_read(
      raft::ReadLevel::linearizable, std::chrono::seconds(10),
      [&] { return words(id, group).size(); },
      [&](error_code error, std::size_t found) {
        CHECK_FALSE(error);
        size = found;
      });
  run_until([&] { return size.has_value(); });
  return *size;
}

void GroupNodes::remove(std::uint64_t through, std::uint64_t group, std::uint64_t id) {
  raft::MembershipChange change;
  change.remove = {{id}};
  // A leader refuses until the remaining voters have answered it and caught up, and one that is
  // deposed or removed meanwhile leaves the outcome open.
  error_code error;
  run_until([&] {
    error = outcome(
        [&](auto done) { this->group(through, group).async_change_membership(change, done); });
    return error != raft::Errc::unknown_outcome && error != raft::Errc::conflict &&
           error != raft::Errc::invalid_argument;
  });
  CHECK_FALSE(error);
}

void GroupNodes::run_until_voters(std::uint64_t seen_by, std::uint64_t group,
                                  const std::set<std::uint64_t>& ids) {
  run_until([&] {
    const raft::Status status = this->group(seen_by, group).status();
    // A replacement first reads the entries in which its predecessor votes.
    if (ids.contains(seen_by) && !status.is_member) return false;
    const auto& membership = status.membership.membership;
    std::set<std::uint64_t> voters;
    for (const raft::NodeId voter : membership->voters()) voters.insert(voter.value);
    return voters == ids && !membership->is_joint() && status.commit >= status.membership.index;
  });
}

}  // namespace test
