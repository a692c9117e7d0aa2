// A user of a typed state machine: both releases of libraft/examples/work_queue.
//
//   queue_user write FOLDER PORT   stores the queues; built with a release, it makes its fixture
//   queue_user check FOLDER PORT   starts them, and fails unless they behave as written
//
// Each node is a cluster of its own, and node N listens on PORT + N. Nodes 1 and 3 keep their
// tables on disk, and nodes 2 and 4 in memory. Nodes 3 and 4 were upgraded to the second release.
// Beside its data, a node has a backup, and the ids that the writer got for its jobs.
//
// The writer runs at a date long ago, so each lease of a day has ended when the check begins.
#include <boost/asio/use_future.hpp>
#include <fstream>
#include <iostream>
#include <libraft/raft.hpp>
#include <libraft/session_pool.hpp>
#include <libraft/typed/service.hpp>
#include <map>

#include "libraft/examples/work_queue/queue.hpp"
#include "libraft/examples/work_queue/queue_v2.hpp"

namespace {

using namespace std::chrono_literals;
using v1::JobId;
using Ids = std::map<std::string, JobId>;

constexpr raft::Duration patience = 120s;
constexpr raft::Duration day = 24h;
constexpr raft::Duration ages = 90 * 365 * day;
// A zero byte needs an escape in a key.
constexpr std::string_view binary_name{"\0\xff", 2};

void expect(bool holds, const std::string& what) {
  if (!holds) throw std::runtime_error(what);
}

struct Place {
  std::string folder;
  std::uint64_t id = 0;
  std::uint64_t port = 0;
  bool is_on_disk = false;
  std::string backup{};  ///< Not empty: the node begins with this file.
};

template <class State, class Function>
void serve(const Place& place, const Function& function) {
  raft::ServerOptions options{.id = place.id, .data_dir = place.folder + "/raft"};
  options.members[place.id] = "127.0.0.1:" + std::to_string(place.port);
  options.patience = patience;
  options.group.retention.trailing_entries = 0;
  if (!place.backup.empty()) {
    options.group.founding = raft::bootstrap_alone();
    options.group.founding.backup = place.backup;
  }
  if (place.is_on_disk) {
    raft::OnDisk<State> machine(place.folder + "/store");
    function(raft::Service<State>(options, machine));
  } else {
    raft::InMemory<State> machine;
    function(raft::Service<State>(options, machine));
  }
}

/// Names the commands that both releases have.
template <class Commands>
struct CommandsIn;
template <class First, class Second, class Third, class... More>
struct CommandsIn<raft::List<First, Second, Third, More...>> {
  using Enqueue = First;
  using Take = Second;
  using Finish = Third;
};

raft::Session pooled(const std::string& part, std::uint64_t number) {
  return {raft::Bytes(raft::SessionPool::name_prefix) + part, number};
}

/// Each job has a name, which is also its body. Most jobs have a queue of that name to themselves.
void write_jobs(const raft::Service<v1::WorkQueue>& service, const std::string& part, Ids& ids) {
  const auto put = [&](const std::string& name, raft::Duration delay = {},
                       const raft::Session& session = {}) {
    return ids[part + name] =
               service.execute(v1::Enqueue{part + name, part + name, delay}, session);
  };
  put("single", {}, raft::Session::single(part));
  put("delayed", ages, pooled(part, 1));
  put("due", day, pooled(part, 2));
  put("leased", {}, pooled(part, 3));
  service.execute(v1::Take{part + "leased", ages}, raft::Session(part + "worker", 1));
  put("abandoned");
  service.execute(v1::Take{part + "abandoned", day});
  expect(service.execute(v1::Finish{put("finished"), 0}), "a job is not finished");
  ids[part + "binary"] = service.execute(v1::Enqueue{std::string(binary_name), part + "binary"});
}

void write_upgraded(const raft::Service<v2::WorkQueue>& service, Ids& ids) {
  const auto is_raised = [&] { return service.server().status().version.machine == 2; };
  for (const auto until = service.server().now() + patience; !is_raised();) {
    expect(service.server().now() < until, "the version does not rise");
    service.execute(v2::Take{"none", day});
  }
  const auto take_once = [&](const std::string& name, raft::Duration lease) {
    ids[name] = service.execute(v2::Enqueue{name, name, {}, 1});
    service.execute(v2::Take{name, lease});
    return ids[name];
  };
  const auto kill = [&](const std::string& name) {
    const JobId id = take_once(name, 1ms);
    const auto is_dead = [id](const v2::WorkQueue& state) { return state.dead.contains(id); };
    expect(service.read_when(is_dead, patience), name + " does not die");
  };
  kill("dead");
  kill("discarded");
  service.execute(v2::Discard{ids["discarded"]});
  take_once("dying", day);
}

void write_node(const Place& place, bool is_upgraded) {
  Ids ids;
  serve<v1::WorkQueue>(place, [&](const auto& service) {
    write_jobs(service, "early/", ids);
    service.server().group().async_take_snapshot(boost::asio::use_future).get();
    write_jobs(service, "late/", ids);
    if (!is_upgraded) service.server().backup(place.folder + "/backup");
  });
  if (is_upgraded) {
    serve<v2::WorkQueue>(place, [&](const auto& service) {
      write_upgraded(service, ids);
      service.server().backup(place.folder + "/backup");
    });
  }
  std::ofstream file(place.folder + "/ids");
  for (const auto& [name, id] : ids) file << name << ' ' << id << '\n';
}

template <class State>
class Check {
 public:
  Check(const raft::Service<State>& service, const Ids& ids) : service_(service), ids_(ids) {}

  /// Finishes all jobs, and so leaves every table empty.
  void run() const {
    for (const std::string part : {"early/", "late/"}) {
      check_sessions(part);
      check_jobs(part);
    }
    if constexpr (State::version == 2) {
      if (ids_.contains("dead")) check_dead_jobs();
    }
    const auto is_empty = [](const State& state) {
      return state.jobs.scan().empty() && state.bodies.scan().empty() && state.ready.scan().empty();
    };
    expect(service_.read(is_empty), "there are other jobs");
    const JobId id = service_.execute(Enqueue{"new", "new"});
    for (const auto& [name, old] : ids_) expect(id > old, "an id is given again");
  }

 private:
  using Commands = CommandsIn<typename State::Commands>;
  using Enqueue = typename Commands::Enqueue;
  using Take = typename Commands::Take;
  using Finish = typename Commands::Finish;

  void check_sessions(const std::string& part) const {
    const Enqueue never{"never", "never"};
    expect(service_.execute(never, raft::Session::single(part)) == ids_.at(part + "single"),
           "a single request runs again");
    expect(service_.execute(never, pooled(part, 3)) == ids_.at(part + "leased"),
           "a pool's last request runs again");
    try {
      service_.execute(never, pooled(part, 2));
      expect(false, "a pool's earlier request is answered");
    } catch (const raft::Failure& failure) {
      expect(failure.code() == raft::Errc::session_expired, failure.what());
    }
    const auto job = service_.execute(Take{"never", day}, raft::Session(part + "worker", 1));
    expect(job && job->id == ids_.at(part + "leased") && job->body == part + "leased",
           "a delivery is forgotten");
  }

  void check_jobs(const std::string& part) const {
    expect_next(part + "single", part + "single", 1);
    expect_next(part + "due", part + "due", 1);
    expect_next(part + "abandoned", part + "abandoned", 2);
    expect_next(std::string(binary_name), part + "binary", 1);
    for (const std::string name : {"delayed", "leased", "finished"}) {
      expect(!service_.execute(Take{part + name, day}), part + name + " is ready");
    }
    expect(finish(part + "delayed", 0) && finish(part + "leased", 1), "a waiting job is lost");
    expect(!finish(part + "finished", 0), "a finished job is back");
  }

  void check_dead_jobs() const {
    const auto both = [](const State& state) { return state.dead.scan().first(2).size() == 2; };
    expect(service_.read_when(both, patience), "a job has not died");
    const auto dead = service_.read([](const State& state) { return state.dead.scan().first(3); });
    expect(dead == std::vector{ids_.at("dead"), ids_.at("dying")}, "other jobs are dead");
    for (const JobId id : dead) service_.execute(v2::Discard{id});
  }

  void expect_next(const std::string& queue, const std::string& name, std::uint32_t attempt) const {
    const auto has_work = [&](const State& state) { return state.has_work(queue); };
    expect(service_.read_when(has_work, patience), name + " is not ready");
    const auto job = service_.execute(Take{queue, day});
    expect(job && job->id == ids_.at(name) && job->attempt == attempt && job->body == name,
           name + " is not delivered as it was stored");
    expect(finish(name, attempt), name + " cannot be finished");
  }

  bool finish(const std::string& name, std::uint32_t attempt) const {
    return service_.execute(Finish{ids_.at(name), attempt});
  }

  const raft::Service<State>& service_;
  const Ids& ids_;
};

/// The release that wrote a directory opens it. The second one restores each backup into the other
/// kind of store.
void check_node(const Place& place, bool is_upgraded) {
  Ids ids;
  std::ifstream file(place.folder + "/ids");
  for (std::string name; file >> name;) file >> ids[name];
  const auto check = [&](const auto& service) { Check(service, ids).run(); };
  if (is_upgraded) {
    serve<v2::WorkQueue>(place, check);
  } else {
    serve<v1::WorkQueue>(place, check);
  }
  std::cout << "the directory of node " << place.id << " is whole\n";
  serve<v2::WorkQueue>({place.folder + "-restored", place.id, place.port, !place.is_on_disk,
                        place.folder + "/backup"},
                       check);
  std::cout << "the backup of node " << place.id << " is whole\n";
}

}  // namespace

int main(int argc, char** argv) try {
  const std::map<std::string, void (*)(const Place&, bool)> commands{{"write", write_node},
                                                                     {"check", check_node}};
  expect(argc == 4 && commands.contains(argv[1]), "usage: queue_user write|check FOLDER PORT");
  for (const std::uint64_t id : {1U, 2U, 3U, 4U}) {
    const std::string folder = std::string(argv[2]) + "/node-" + std::to_string(id);
    commands.at(argv[1])({folder, id, std::stoul(argv[3]) + id, id % 2 == 1}, id > 2);
  }
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
