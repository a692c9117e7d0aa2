// Runs one application through the same faults on real processes and in a TestCluster.
//
//   two_worlds         The test: each call has the same possible results in both worlds.
//   two_worlds bench   Compares the median length of each outage. Exits with 1 beyond a factor
//   of 2.
//
// Each real node has a network namespace. A router between them drops the packets of a node that is
// cut off, so the kernel's TCP meets a real partition. This needs the program `ip`, but no root.
#include <fcntl.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <boost/asio/use_future.hpp>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iomanip>
#include <iostream>
#include <libraft/node.hpp>
#include <map>
#include <set>
#include <thread>

#include "tests/simulation/test_cluster/counter.hpp"
#include "tests/support/skip.hpp"

namespace cluster_test {
namespace {

using raft::Duration;
using Time = std::chrono::steady_clock::time_point;

// --- the application ---

struct Answer {
  std::string result;
  Duration longest_call{0};
};

std::string call(raft::Server& server, const Counter& counter, const std::string& request) {
  const auto count = [&] { return std::to_string(counter.count); };
  if (request == "write") return server.execute("up");
  if (request == "hasty write") return server.propose("up", Duration(300ms)).reply;
  if (request == "read") return server.read(count);
  if (request == "hasty read") return server.read(raft::ReadLevel::linearizable, count, 300ms);
  if (request == "stale read") return server.read(raft::ReadLevel::stale, count);
  if (request == "read the log") return std::to_string(server.read_log({1}).commands.size());
  if (request == "lead") {
    server.transfer_leadership(server.status().id.value);
    return "ok";
  }
  server.execute("up");
  server.execute("down");
  return server.read(count);
}

/// Repeats the request "traffic" for half a second, and makes any other once.
Answer serve(raft::Server& server, const Counter& counter, const std::string& request,
             const std::function<Time()>& now) {
  Answer answer;
  const Time end = now() + 500ms;
  do {
    const Time begun = now();
    const auto error = error_of([&] { answer.result = call(server, counter, request); });
    answer.longest_call = std::max(answer.longest_call, now() - begun);
    if (error) return {raft::to_string(*error), answer.longest_call};
  } while (request == "traffic" && now() < end);
  return answer;
}

// --- the two worlds ---

enum class Action : std::uint8_t { kill, cut_power, start, pause, resume, isolate, heal, snapshot };

class World {
 public:
  virtual ~World() = default;
  virtual void act(Action action, std::uint64_t id) = 0;
  virtual void send(std::uint64_t id, const std::string& request) = 0;
  virtual Answer receive(std::uint64_t id) = 0;
  virtual void wait(Duration duration) = 0;
  /// Stands for the time that a busy machine may let pass between two steps.
  virtual void dawdle() {}
};

class SimulatedWorld final : public World {
 public:
  SimulatedWorld(std::uint64_t seed, bool is_busy) : cluster_(counter(), seed), is_busy_(is_busy) {}
  ~SimulatedWorld() noexcept override {
  }  // NOLINT(modernize-use-equals-default): ~TestCluster throws

  void act(Action action, std::uint64_t id) override {
    if (action == Action::kill) cluster_.kill({id});
    if (action == Action::cut_power) cluster_.cut_power({id});
    if (action == Action::start) cluster_.restart({id});
    if (action == Action::pause) cluster_.pause({id});
    if (action == Action::resume) cluster_.resume({id});
    if (action == Action::isolate) cluster_.isolate({id});
    if (action == Action::heal) cluster_.heal();
    if (action == Action::snapshot) cluster_.take_snapshot({id});
  }
  void send(std::uint64_t id, const std::string& request) override {
    cluster_.spawn({id}, [this, request](Task& task) {
      answer_ = serve(task.server(), cluster_.machine<Counter>(task.node()), request,
                      [&task] { return task.now(); });
    });
  }
  Answer receive(std::uint64_t) override {
    cluster_.await_tasks();
    return answer_;
  }
  void wait(Duration duration) override { cluster_.run_for(duration); }
  void dawdle() override {
    if (is_busy_ && cluster_.draw(0, 2) == 0) wait(1ms * cluster_.draw(0, 2000));
  }
  void finish() { cluster_.finish(); }

 private:
  Answer answer_;
  TestCluster cluster_;
  bool is_busy_;
};

void require(bool is_so, const std::string& what) {
  if (!is_so) throw std::runtime_error("cannot " + what);
}

void ip(const std::string& lines) {
  const std::string command = "PATH=$PATH:/usr/sbin:/sbin ip -batch - <<END\n" + lines + "\nEND";
  require(std::system(command.c_str()) == 0, "run ip " + lines);  // NOLINT: one thread, own text
}

void write_file(const std::string& path, const std::string& text) {
  require(bool{std::ofstream(path) << text << std::flush}, "write " + path);
}

std::string subnet(std::uint64_t id) { return "10.0." + std::to_string(id) + "."; }

/// Moves this process into a network of its own, as the router. Returns each node's namespace.
std::map<std::uint64_t, int> make_network() {
  const std::string user = "0 " + std::to_string(::getuid()) + " 1";
  const std::string group = "0 " + std::to_string(::getgid()) + " 1";
  require(::unshare(CLONE_NEWUSER | CLONE_NEWNET) == 0, "make a network namespace");
  write_file("/proc/self/setgroups", "deny");
  write_file("/proc/self/uid_map", user);
  write_file("/proc/self/gid_map", group);
  write_file("/proc/sys/net/ipv4/ip_forward", "1");
  const int router = ::open("/proc/self/ns/net", O_RDONLY);
  std::map<std::uint64_t, int> networks;
  for (std::uint64_t id = 1; id <= 3; ++id) {
    const std::string port = "port" + std::to_string(id);
    require(::unshare(CLONE_NEWNET) == 0, "make a network namespace");
    networks[id] = ::open("/proc/self/ns/net", O_RDONLY);
    ip("link add name wire type veth peer name " + port + " netns /proc/self/fd/" +
       std::to_string(router));
    ip("link set lo up\nlink set wire up\naddress add " + subnet(id) + "2/24 dev wire");
    ip("route add default via " + subnet(id) + "1");
    require(::setns(router, CLONE_NEWNET) == 0, "return to the router");
    ip("link set " + port + " up");
    ip(("address add " + subnet(id) + "1/24 dev ").append(port));
  }
  return networks;
}

void send_text(int socket, const std::string& text) {
  require(::send(socket, text.data(), text.size(), MSG_NOSIGNAL) > 0, "send " + text);
}

std::string receive_text(int socket) {
  std::string text(1000, '\0');
  const ssize_t size = ::recv(socket, text.data(), text.size(), 0);
  require(size > 0, "receive from a process that has ended");
  return text.substr(0, static_cast<std::size_t>(size));
}

// NOLINTNEXTLINE(bugprone-exception-escape): the child must end, and not unwind into the parent.
[[noreturn]] void run_node(std::uint64_t id, const std::string& folder, int socket) noexcept {
  raft::ServerOptions options{.id = id, .data_dir = folder + "/" + std::to_string(id)};
  for (std::uint64_t each = 1; each <= 3; ++each) options.members[each] = subnet(each) + "2:7000";
  options.group.retention.trailing_entries = 0;
  options.node.log_level = raft::LogLevel::error;
  options.node.trusts_network = true;
  Counter counter;
  raft::Server server(options, counter);
  send_text(socket, "started");
  while (true) {
    const std::string request = receive_text(socket);
    Answer answer;
    if (request == "snapshot") {
      const raft::Index applied = server.status().applied;
      server.group().async_take_snapshot(boost::asio::use_future).get();
      while (server.status().first_index <= applied) std::this_thread::sleep_for(10ms);
    } else {
      answer = serve(server, counter, request, std::chrono::steady_clock::now);
    }
    send_text(socket, std::to_string(answer.longest_call.count()) + " " + answer.result);
  }
}

class RealWorld final : public World {
 public:
  explicit RealWorld(const std::map<std::uint64_t, int>& networks) : networks_(networks) {
    require(::mkdtemp(folder_.data()) != nullptr, "make a folder");
    for (const auto& [id, network] : networks_) start(id);
  }
  ~RealWorld() override {
    while (!nodes_.empty()) kill(nodes_.begin()->first);
    std::error_code ignored;
    std::filesystem::remove_all(folder_, ignored);
  }
  RealWorld(const RealWorld&) = delete;
  RealWorld& operator=(const RealWorld&) = delete;

  void act(Action action, std::uint64_t id) override {
    if (action == Action::isolate || action == Action::cut_power) set_cut(id, true);
    if (action == Action::heal || action == Action::start) set_cut(id, false);
    if (action == Action::kill || action == Action::cut_power) kill(id);
    if (action == Action::start) start(id);
    if (action == Action::resume) ::kill(nodes_.at(id).process, SIGCONT);
    if (action == Action::pause) {
      ::kill(nodes_.at(id).process, SIGSTOP);
      ::waitpid(nodes_.at(id).process, nullptr, WUNTRACED);
    }
    if (action == Action::snapshot) {
      send(id, "snapshot");
      receive(id);
    }
  }
  void send(std::uint64_t id, const std::string& request) override {
    send_text(nodes_.at(id).socket, request);
  }
  Answer receive(std::uint64_t id) override {
    const std::string text = receive_text(nodes_.at(id).socket);
    return {text.substr(text.find(' ') + 1), Duration(std::stoll(text))};
  }
  void wait(Duration duration) override { std::this_thread::sleep_for(duration); }

 private:
  struct Node {
    pid_t process;
    int socket;
  };

  void start(std::uint64_t id) {
    std::array<int, 2> ends{};
    require(::socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends.data()) == 0, "make a pair of sockets");
    const pid_t process = ::fork();
    require(process >= 0, "start a process");
    if (process == 0) {
      ::prctl(PR_SET_PDEATHSIG, SIGKILL);
      if (::setns(networks_.at(id), CLONE_NEWNET) != 0) std::abort();
      run_node(id, folder_, ends[1]);
    }
    ::close(ends[1]);
    nodes_[id] = {process, ends[0]};
    receive_text(ends[0]);
  }
  void kill(std::uint64_t id) {
    const Node node = nodes_.extract(id).mapped();
    ::kill(node.process, SIGKILL);
    ::waitpid(node.process, nullptr, 0);
    ::close(node.socket);
  }
  void set_cut(std::uint64_t id, bool is_cut) {
    if (std::exchange(is_cut_[id], is_cut) == is_cut) return;
    const std::string rule = is_cut ? "rule add " : "rule delete ";
    ip(rule + "from " + subnet(id) + "2 blackhole\n" + rule + "to " + subnet(id) + "2 blackhole");
  }

  const std::map<std::uint64_t, int>& networks_;
  std::string folder_ = std::filesystem::temp_directory_path() / "libraft-test-XXXXXX";
  std::map<std::uint64_t, Node> nodes_;
  std::map<std::uint64_t, bool> is_cut_;
};

// --- the faults ---

struct Findings {
  std::map<std::string, std::set<std::string>> results;
  std::map<std::string, std::vector<Duration>> outages;
};

class Run {
 public:
  Run(World& world, Findings& findings) : world_(world), findings_(findings) {}

  void go_through_all_faults() {
    lose_the_leader("kill", Action::kill, Action::start);
    lose_the_leader("silent death", Action::cut_power, Action::start);
    lose_the_leader("pause", Action::pause, Action::resume);
    short_partition();
    long_partition();
    restart_from_a_snapshot();
  }

 private:
  /// Node 1 leads, unless a busy machine causes an election. No result depends on that.
  void begin(const char* fault) {
    fault_ = fault;
    for (const std::uint64_t id : {3U, 2U, 1U}) ask(id, "read");
    world_.wait(300ms);
    world_.send(1, "lead");
    world_.receive(1);
    world_.wait(700ms);
  }
  Duration answer_of(std::uint64_t id, const std::string& request) {
    const Answer answer = world_.receive(id);
    findings_.results[fault_ + ": " + request + " on node " + std::to_string(id)].insert(
        answer.result);
    return answer.longest_call;
  }
  Duration ask(std::uint64_t id, const std::string& request) {
    world_.dawdle();
    world_.send(id, request);
    return answer_of(id, request);
  }

  void lose_the_leader(const char* fault, Action begins, Action ends) {
    begin(fault);
    world_.act(begins, 1);
    findings_.outages[fault_].push_back(ask(2, "write"));
    world_.act(ends, 1);
    ask(1, "write");
  }

  void short_partition() {
    begin("short partition");
    world_.send(2, "traffic");
    world_.wait(50ms);
    world_.act(Action::isolate, 2);
    world_.wait(100ms);
    world_.dawdle();
    world_.act(Action::heal, 2);
    findings_.outages[fault_].push_back(answer_of(2, "traffic"));
  }

  // The second partition outlasts the connections.
  void long_partition() {
    begin("long partition");
    world_.act(Action::isolate, 1);
    findings_.outages[fault_].push_back(ask(2, "write"));
    world_.act(Action::heal, 1);
    begin("long partition, minority");
    world_.act(Action::isolate, 1);
    for (const char* request : {"hasty read", "hasty write", "stale read"}) ask(1, request);
    world_.wait(5500ms);
    ask(2, "write");
    world_.act(Action::heal, 1);
    ask(1, "write");
  }

  void restart_from_a_snapshot() {
    begin("compaction");
    world_.act(Action::kill, 3);
    ask(2, "write");
    ask(1, "write");
    for (const std::uint64_t id : {1U, 2U}) world_.act(Action::snapshot, id);
    ask(1, "read the log");
    fault_ = "restart from a snapshot";
    world_.act(Action::kill, 1);
    world_.act(Action::start, 1);
    ask(1, "write");
    ask(1, "read");
    world_.act(Action::start, 3);
    findings_.outages[fault_].push_back(ask(3, "read"));
    ask(3, "read the log");
  }

  World& world_;
  Findings& findings_;
  std::string fault_;
};

Findings in_the_simulator(bool is_busy) {
  Findings findings;
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    SimulatedWorld world(seed, is_busy);
    Run(world, findings).go_through_all_faults();
    world.finish();
  }
  return findings;
}

Findings on_real_processes(const std::map<std::uint64_t, int>& networks, int runs) {
  Findings findings;
  for (int run = 0; run < runs; ++run) {
    RealWorld world(networks);
    Run(world, findings).go_through_all_faults();
  }
  return findings;
}

// --- the comparisons ---

/// A real run must have one of the simulator's results. Only the calls that race with the loss of
/// the leadership may have two, and then the simulator must show both.
bool results_agree(const Findings& real, const Findings& simulated) {
  const std::map<std::string, std::set<std::string>> races = {
      {"long partition, minority: hasty write on node 1", {"no_leader", "unknown_outcome"}},
      {"long partition, minority: hasty read on node 1", {"no_leader", "timed_out"}}};
  bool agree = true;
  for (const auto& [step, possible] : simulated.results) {
    const std::string& seen = *real.results.at(step).begin();
    const bool agrees = possible.contains(seen) &&
                        (races.contains(step) ? possible == races.at(step) : possible.size() == 1);
    std::cout << (agrees ? "" : "DIFFERS: ") << step << ": real " << seen << ", simulated";
    for (const std::string& result : possible) std::cout << ' ' << result;
    std::cout << '\n';
    agree = agree && agrees;
  }
  return agree;
}

double median_in_ms(std::vector<Duration> outages) {
  std::ranges::sort(outages);
  return std::chrono::duration<double, std::milli>(outages[outages.size() / 2]).count();
}

bool outages_agree(const Findings& real, const Findings& simulated) {
  bool agree = true;
  std::cout << std::fixed << std::setprecision(1);
  for (const auto& [fault, outages] : real.outages) {
    const double in_reality = median_in_ms(outages);
    const double in_simulation = median_in_ms(simulated.outages.at(fault));
    std::cout << fault << ": real " << in_reality << " ms, simulated " << in_simulation << " ms\n";
    agree = agree && in_reality <= 2 * in_simulation && in_simulation <= 2 * in_reality;
  }
  return agree;
}

int compare(bool is_bench) {
  std::map<std::uint64_t, int> networks;
  try {
    networks = make_network();
  } catch (const std::runtime_error& error) {
    test_support::report_skip(error.what());
    return 77;
  }
  const Findings real = on_real_processes(networks, is_bench ? 7 : 1);
  const Findings simulated = in_the_simulator(!is_bench);
  return (is_bench ? outages_agree(real, simulated) : results_agree(real, simulated)) ? 0 : 1;
}

}  // namespace
}  // namespace cluster_test

int main(int argc, char** argv) try {
  return cluster_test::compare(argc > 1 && std::string_view(argv[1]) == "bench");
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
