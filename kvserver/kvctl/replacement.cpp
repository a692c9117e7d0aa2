// The steps of `kvctl members replace`. The server could wait for the new node too, but it would
// change the voters even after the user has interrupted kvctl.
#include <boost/json/serialize.hpp>
#include <set>

#include "kvserver/kvctl/commands.hpp"

namespace kvctl {
namespace {

namespace json = boost::json;

std::uint64_t number_at(const json::value& object, const char* name) {
  return object.at(name).to_number<std::uint64_t>();
}

class Replacement {
 public:
  Replacement(Cache& cache, const Arguments& arguments, std::uint64_t old_id,
              const json::object& successor)
      : cache_(cache),
        arguments_(arguments),
        old_id_(std::to_string(old_id)),
        successor_(successor),
        new_id_(field(successor, "id")),
        timeout_(arguments.duration("timeout").value_or(std::chrono::minutes(10))),
        cluster_(document(cache, {.path = "/v1/cluster"})) {}

  void run() {
    check_members();
    if (newcomer() == nullptr) add_learner();
    // The second round covers the writes that arrived during the first (thesis 4.2.1).
    wait_for_newcomer();
    wait_for_newcomer();
    while (!swap_voters()) {
      pause("the membership keeps changing");
      wait_for_newcomer();
    }
  }

 private:
  void check_members() const {
    if (!former_voters().contains(old_id_)) {
      throw Failure(Exit::absent, "node " + old_id_ + " is not a voter");
    }
    for (const json::value& member : members()) {
      const std::string id = field(member, "id");
      if (!is_voter(member) || id == old_id_) continue;
      if (id == new_id_ || field(member, "raft") == field(successor_, "raft")) {
        throw Failure(Exit::usage, "the new node has the id or Raft address of the voter " + id);
      }
    }
  }

  void add_learner() {
    progress_.show("adding node " + new_id_ + " as a learner");
    json::object learner = successor_;
    learner["role"] = "learner";
    administer(cache_, arguments_,
               {Cache::Verb::post, "/v1/cluster/members", "", serialize(learner), {}, timeout_});
  }

  // Waits until the new node has applied the entries that are committed now.
  void wait_for_newcomer() {
    const std::uint64_t commit = number_at(document(cache_, {.path = "/v1/status"}), "commit");
    while (true) {
      refresh();
      const std::string why = why_unready(commit);
      if (why.empty()) return;
      pause("node " + new_id_ + " " + why);
    }
  }

  // Reads the membership again, and fails if another request has interfered with the replacement.
  void refresh() {
    json::value latest = document(cache_, {.path = "/v1/cluster"});
    // After a failover, a node that lags may answer.
    if (number_at(latest, "membership_index") < number_at(cluster_, "membership_index")) return;
    const std::set<std::string> voters = former_voters();
    const bool was_member = newcomer() != nullptr;
    cluster_ = std::move(latest);
    if (voters != former_voters() || (was_member && newcomer() == nullptr)) {
      throw Failure(Exit::condition_failed, "another request has changed the members, so node " +
                                                old_id_ + " was not replaced; see kvctl members");
    }
  }

  std::string why_unready(std::uint64_t commit) const {
    const json::value* const member = newcomer();
    if (member == nullptr) return "is not a member yet";
    const std::string health = field(*member, "health");
    if (health == "silent") return "does not answer";
    if (health == "storage_full") return "is short of disk space";
    if (health == "healing") return "is healing";
    if (field(*member, "applied") == "-") return "has not reported its progress";
    if (number_at(*member, "applied") >= commit) return "";
    return "is still catching up, at index " + field(*member, "applied") + " of " +
           std::to_string(commit);
  }

  void pause(const std::string& why) {
    const auto waited = std::chrono::floor<Cache::Duration>(Clock::now() - begun_);
    if (waited >= timeout_) {
      throw Failure(Exit::refused, why +
                                       "; no voter was replaced; repeat the command, or give up "
                                       "with kvctl members remove " +
                                       new_id_);
    }
    progress_.show(why + " (" + std::to_string(waited.count() / 1000) + " s)");
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
  }

  // Returns false if `cluster_` is outdated, as when the new node has just announced its address.
  bool swap_voters() try {
    progress_.show("changing the voters");
    json::array voters;
    for (const json::value& member : members()) {
      const std::string id = field(member, "id");
      if (!is_voter(member) || id == old_id_ || id == new_id_) continue;
      voters.push_back(json::object{
          {"id", member.at("id")}, {"raft", member.at("raft")}, {"http", member.at("http")}});
    }
    voters.push_back(successor_);
    Cache::Call call{Cache::Verb::put, "/v1/cluster/members", "", serialize(voters), {}, timeout_};
    call.headers = {{"If-Match", '"' + field(cluster_, "membership_index") + '"'}};
    administer(cache_, arguments_, call);
    return true;
  } catch (const Cache::Error& error) {
    if (error.status != 412) throw;
    return false;
  }

  // Leaves out the new node, which the leader promotes by itself if that node has asked to join.
  std::set<std::string> former_voters() const {
    std::set<std::string> ids;
    for (const json::value& member : members()) {
      if (is_voter(member)) ids.insert(field(member, "id"));
    }
    ids.erase(new_id_);
    return ids;
  }

  const json::array& members() const { return cluster_.at("members").as_array(); }
  const json::value* newcomer() const { return find_member(cluster_, new_id_); }

  using Clock = std::chrono::steady_clock;

  Cache& cache_;
  const Arguments& arguments_;
  const std::string old_id_;
  const json::object& successor_;
  const std::string new_id_;
  const Cache::Duration timeout_;
  const Clock::time_point begun_ = Clock::now();
  json::value cluster_;  // The newest response of /v1/cluster.
  ProgressLine progress_;
};

}  // namespace

void replace_voter(Cache& cache, const Arguments& arguments, std::uint64_t old_id,
                   const json::object& successor) {
  find_serving_node(cache);
  Replacement(cache, arguments, old_id, successor).run();
}

}  // namespace kvctl
