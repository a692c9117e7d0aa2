// Calls of a Server whose deadline is longer than a group waits, on a port with its own clock.
#include <algorithm>
#include <catch2/catch.hpp>
#include <memory>
#include <stdexcept>

#include "server/port.hpp"

namespace raft::server_deadline_cases {

using std::chrono::minutes;

/// Refuses changes of the membership for two minutes, as a group does while a voter restores.
class RestoringPort final : public detail::ServerPort {
 public:
  Time now() const override { return now_; }
  void sleep(Duration duration) override { now_ += duration; }
  Result<void> change_membership(const MembershipChange&, Time until) override {
    sleep(std::min(default_deadline, time_until(until)));
    if (now_ >= Time(minutes(2))) return {};
    return Error{Errc::conflict, "node 2 is restoring its state", Cause::member_restoring};
  }

  bool is_own_thread() const override { return false; }
  SessionPool new_sessions() override { return {}; }
  Result<Applied> propose(const Bytes&, const ProposeOptions&) override { unused(); }
  Result<void> read(ReadLevel, Time, const std::function<void(Index)>&) override { unused(); }
  Result<Index> backup(const std::string&, Time) override { unused(); }
  Result<LogPage> read_log(Index, std::size_t, Time) override { unused(); }
  Result<void> await_applied(Index, Time) override { unused(); }
  Result<Term> await_leadership(Time) override { unused(); }
  Result<LoggedMembership> await_membership(Index, Time) override { unused(); }
  Result<void> add_member(const Member&, Time) override { unused(); }
  Result<void> transfer_leadership(NodeId, Time) override { unused(); }
  void wait(detail::Latch&, Time) override { unused(); }
  void start_read(ReadLevel, Time, std::function<void(Index)>, Done<void>) override { unused(); }
  void start_await_applied(Index, Done<Index>) override { unused(); }
  void start_await_leadership_end(Term, Done<void>) override { unused(); }
  void start_stop() override { unused(); }
  Status status(Duration) override { return {}; }
  std::vector<TransportStatus::Peer> peers() override { return {}; }
  std::string address() override { unused(); }
  Group& group() override { unused(); }
  Node& node() override { unused(); }

 private:
  [[noreturn]] static void unused() { throw std::logic_error("a removal does not need this"); }

  Time now_{};
};

TEST_CASE("a server's removal waits for a restore until its own deadline", "[node][server]") {
  Server server(std::make_unique<RestoringPort>(), default_deadline);
  CHECK_THROWS_WITH(server.remove_member(1, minutes(1)), Catch::Contains("node 2 is restoring"));
  CHECK_NOTHROW(server.remove_member(1, minutes(5)));
}

}  // namespace raft::server_deadline_cases
