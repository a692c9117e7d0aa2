#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <sstream>

#include <libraft/typed/async_service.hpp>
#include <libraft/typed/sim.hpp>
#include "libraft/examples/work_queue/queue.hpp"
#include "libraft/examples/work_queue/queue_v2.hpp"
#include "tests/libraft/typed/lab.hpp"

namespace service_test {

using namespace v2;
using namespace std::chrono_literals;
using Catch::Contains;
using raft::sim::Task;
using raft::sim::TestCluster;
using Subject = raft::sim::TypedSubject<WorkQueue, v1::WorkQueue>;

raft::Service<WorkQueue> service_of(TestCluster& cluster, raft::NodeId id) {
  return raft::sim::service_of<WorkQueue>(cluster, id);
}

TEST_CASE("a service replies with types, once in a session", "[typed][service]") {
  std::ostringstream trace;
  TestCluster cluster(Subject::in_memory(), 1, {.trace = &trace});
  const auto service = service_of(cluster, {1});
  const raft::Session session("client", 1);
  const auto executed = service.propose(Enqueue{"mail", "hello"}, session);
  CHECK(executed.reply == executed.id.index.value);
  CHECK(service_of(cluster, {2}).execute(Enqueue{"mail", "hello"}, session) == executed.reply);
  CHECK_THROWS_WITH(service.execute(Take{}, session), Contains("no reply to Take"));
  CHECK_THROWS_WITH(service.server().execute("wakeups"), Contains("does not know"));
  cluster.restart({1});
  CHECK(service.read([](const WorkQueue& state) { return state.jobs.scan().first(9).size(); }) ==
        1);
  CHECK_THAT(trace.str(), Contains(R"(Enqueue{queue: "mail", body: "hello", delay: 0ms)"));
}

TEST_CASE("a waiting query runs again only for its own queue", "[typed][service]") {
  TestCluster cluster(GENERATE(false, true) ? Subject::on_disk() : Subject::in_memory(), 1);
  int runs = 0;
  cluster.spawn({2}, [&](Task&) {
    service_of(cluster, {2}).read_when([&](const WorkQueue& state) {
      ++runs;
      return state.has_work("mail");
    });
  });
  cluster.await([&] { return runs > 0; });
  for (int job = 0; job < 10; ++job) service_of(cluster, {1}).execute(Enqueue{"images", ""});
  service_of(cluster, {1}).execute(Enqueue{"mail", "", 5s});
  cluster.await_tasks();
  CHECK(runs == 2);
}

TEST_CASE("the leader's job begins its new work after a rolling upgrade", "[typed][service]") {
  std::vector<JobId> reported;
  TestCluster cluster(Subject::in_memory(), 1, {.starts_earlier = true});
  const Enqueue once{"mail", "", {}, 1};
  for (const raft::NodeId id : cluster.nodes()) {
    CHECK_THROWS_AS(service_of(cluster, {1}).execute(once), raft::Failure);
    cluster.upgrade(id);
    service_of(cluster, id).execute(Enqueue{"other", ""});
  }
  cluster.spawn_at_each_start([&](Task& task) {
    service_of(cluster, task.node()).while_leading([&](raft::Leader<WorkQueue>& leader) {
      const auto dead =
          leader.read_when([](const auto& state) { return state.dead.scan().first(); });
      leader.execute(Discard{*dead});
      reported.push_back(*dead);
    });
  });
  cluster.await([&] { return cluster.node({1}).status().version.machine == 2; });
  const JobId id = service_of(cluster, {1}).execute(once);
  service_of(cluster, {2}).execute(Take{"mail", 1s});
  cluster.await([&] { return !reported.empty(); });
  CHECK(reported == std::vector{id});
}

TEST_CASE("a typed check sees the command, its reply and both states", "[typed][service]") {
  Subject subject = Subject::in_memory();
  subject.check_each<Take>([](const auto& step) -> std::optional<std::string> {
    if (!step.before.has_work("mail") || step.after.has_work("mail")) return std::nullopt;
    return "took " + step.reply->body + " from " + step.command.queue;
  });
  subject.check_each<Enqueue>([](const auto&) { return std::nullopt; });
  TestCluster cluster(subject, 1);
  service_of(cluster, {1}).execute(Enqueue{"mail", "hello"});
  service_of(cluster, {1}).execute(Take{"mail", 1h});
  CHECK_THROWS_WITH(cluster.finish(), Contains("took hello from mail"));
}

raft::ServerOptions alone_in(const std::string& folder) {
  raft::ServerOptions options{.id = 1, .data_dir = folder + "/raft"};
  options.node.listen = "127.0.0.1:0";
  options.node.log = [](auto, auto, auto) {};
  options.group.founding = raft::bootstrap_alone();
  return options;
}

struct Other {
  static constexpr std::uint32_t version = 1;
  using Commands = raft::List<>;
  raft::Table<JobId, std::string> jobs;
};
BOOST_DESCRIBE_STRUCT(Other, (), (jobs))

TEST_CASE("the earlier release starts after a hold, and another one refuses its backup",
          "[typed][service]") {
  const typed_lab::Folder folder;
  raft::ServerOptions options = alone_in(folder.path());
  options.group.hold_version = {raft::newest_library_version, 1};
  {
    raft::OnDisk<WorkQueue> machine(folder.path() + "/store");
    const raft::Service service(options, machine);
    service.execute(Enqueue{"mail", "hello"});
    service.server().backup(folder.path() + "/backup");
  }
  raft::OnDisk<v1::WorkQueue> machine(folder.path() + "/store");
  CHECK(raft::Service(options, machine).execute(v1::Take{"mail", 1h})->body == "hello");

  const typed_lab::Folder elsewhere;
  options = alone_in(elsewhere.path());
  options.group.founding.backup = folder.path() + "/backup";
  raft::InMemory<Other> other;
  CHECK_THROWS_WITH(raft::Service(options, other).read([](const Other&) { return 0; }),
                    Contains("table jobs was"));
}

namespace {

boost::asio::awaitable<std::string> converse(raft::AsyncService<WorkQueue> service) {
  const auto& token = boost::asio::use_awaitable;
  const Enqueue enqueue{"mail", "hello"};
  const JobId id = co_await service.async_execute(enqueue, raft::Session("client", 1), token);
  const auto body = [id](const WorkQueue& state) { return state.bodies.at(id); };
  std::string said = co_await service.async_read(raft::ReadLevel::linearizable, body, token);
  const Enqueue huge{"mail", std::string(5 << 20, 'x')};
  const raft::Result<JobId> refused = co_await service.async_execute(huge, raft::as_result(token));
  co_return said + ", " + to_string(refused.code()) + ": " + refused.error().detail;
}

}  // namespace

TEST_CASE("Asio's tokens get typed replies and whole errors", "[typed][service]") {
  const typed_lab::Folder folder;
  boost::asio::io_context context;
  raft::InMemory<WorkQueue> machine;
  raft::NodeOptions options{.id = {1}, .data_dir = folder.path(), .listen = "127.0.0.1:0"};
  const auto node = raft::Node::open(context, options).value();
  const raft::AsyncService service(*node, {.founding = raft::bootstrap_alone()}, machine);
  std::string said;
  boost::asio::co_spawn(context, converse(service), [&](const auto&, const std::string& text) {
    said = text;
    node->async_stop(1s, [](auto) {});
  });
  context.run();
  CHECK_THAT(said, Catch::Matches("hello, too_large: .+"));
}

}  // namespace service_test
