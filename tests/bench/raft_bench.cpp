// The library alone: three processes on loopback, and commands proposed where their group leads.
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/program_options.hpp>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <future>
#include <iostream>
#include <memory>
#include <set>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include <libraft/raft.hpp>

namespace {

namespace asio = boost::asio;
namespace po = boost::program_options;
using Clock = std::chrono::steady_clock;

constexpr std::size_t nodes = 3;
constexpr auto founding_max = std::chrono::minutes(5);
/// After the founding: idle groups fall asleep, and the load begins a second before it counts.
constexpr auto time_to_settle = std::chrono::seconds(4);

struct Load {
  std::string call;
  bool may_block = false;
  std::size_t in_flight = 1;  ///< Of all groups together.
  std::size_t groups = 1;
  std::size_t bytes = 128;  ///< Of a command.
  std::chrono::seconds duration{};
  std::atomic<Clock::time_point>* founded = nullptr;  ///< In memory that all processes share.
};

struct Nothing final : raft::MemoryMachine {
  explicit Nothing(const Load& load) : blocks(load.may_block) {}
  std::string apply(const raft::AppliedEntry&) override { return {}; }
  std::string save() const override { return {}; }
  void load(const std::string&) override {}
  bool may_block() const override { return blocks; }
  const bool blocks;
};

std::uint32_t microseconds_of(Clock::duration time) {
  return static_cast<std::uint32_t>(time / std::chrono::microseconds(1));
}

/// One node. Proposes to each group that it leads, the next command once the last is answered.
class Member {
 public:
  Member(std::size_t id, const std::vector<raft::InitialMember>& members, const std::string& folder,
         const Load& load)
      : load_(load) {
    raft::NodeOptions options;
    options.id = {id};
    options.data_dir = folder + "/" + std::to_string(id);
    options.listen = members[id - 1].address;
    options.log = [](raft::LogLevel, std::string_view, std::string_view) {};
    options.on_leader_change = [this, id](raft::GroupId group, raft::NodeId leader, raft::Term) {
      if (!leader || id != 1 || !led_.insert(group).second) return;
      if (led_.size() == load_.groups) *load_.founded = Clock::now();
    };
    node_ = raft::Node::open(context_, options).value();
    for (std::size_t number = 1; number <= load.groups; ++number) {
      raft::GroupOptions group;
      group.group = {number};
      group.founding.initial_members = members;
      groups_.push_back(node_->start_group(group, std::make_unique<Nothing>(load)).value());
    }
  }

  /// Returns the seconds of CPU time that this process took while answers counted.
  double run() {
    const Clock::time_point give_up = Clock::now() + founding_max;
    while (load_.founded->load() == Clock::time_point{}) {
      if (Clock::now() > give_up) throw std::runtime_error("the groups were not founded");
      context_.run_for(std::chrono::milliseconds(100));
    }
    begin_ = load_.founded->load() + time_to_settle;
    end_ = begin_ + load_.duration;
    context_.run_until(begin_ - std::chrono::seconds(1));
    for (raft::Group* group : groups_) {
      if (group->status().role == raft::RoleNow::leader) propose_to(group->id());
    }
    context_.run_until(begin_);
    const std::clock_t before = std::clock();
    context_.run_until(end_);
    return static_cast<double>(std::clock() - before) / CLOCKS_PER_SEC;
  }
  /// Microseconds from each proposal to its answer.
  const std::vector<std::uint32_t>& times() const { return times_; }

 private:
  void propose_to(raft::GroupId group) {
    // The first groups get what does not divide evenly.
    const std::size_t each = load_.in_flight / load_.groups;
    const std::size_t more = group.value <= load_.in_flight % load_.groups ? 1 : 0;
    for (std::size_t i = 0; i < each + more; ++i) propose(*groups_[group.value - 1]);
  }

  void propose(raft::Group& group) {
    const Clock::time_point begun = Clock::now();
    group.async_propose(
        raft::Bytes(load_.bytes, 'x'),
        [this, &group, begun](boost::system::error_code error, const raft::Applied&) {
          const Clock::time_point now = Clock::now();
          if (now >= end_) return;
          if (!error && begun >= begin_) times_.push_back(microseconds_of(now - begun));
          propose(group);
        });
  }

  const Load load_;
  Clock::time_point begin_;  ///< What is answered between these two counts.
  Clock::time_point end_;
  std::set<raft::GroupId> led_;
  asio::io_context context_{1};
  std::vector<std::uint32_t> times_;
  std::unique_ptr<raft::Node> node_;
  std::vector<raft::Group*> groups_;
};

/// One node with a Server. On the leader, a thread for each call in flight calls execute or read.
class BlockingMember {
 public:
  BlockingMember(std::size_t id, const std::vector<raft::InitialMember>& members,
                 const std::string& folder, const Load& load)
      : load_(load) {
    raft::ServerOptions options{.id = id, .data_dir = folder + "/" + std::to_string(id)};
    for (const auto& member : members) options.members[member.id.value] = member.address;
    options.node.log = [](raft::LogLevel, std::string_view, std::string_view) {};
    server_ = std::make_unique<raft::Server>(options, machine_);
  }

  /// Returns the seconds of CPU time that this process took while answers counted.
  double run() {
    server_->read([] {});  // Waits for a leader.
    Clock::time_point unset;
    load_.founded->compare_exchange_strong(unset, Clock::now());
    const Clock::time_point begin = load_.founded->load() + time_to_settle;
    const Clock::time_point end = begin + load_.duration;
    std::this_thread::sleep_until(begin - std::chrono::seconds(1));
    const bool leads = server_->status().role == raft::RoleNow::leader;
    std::vector<std::future<std::vector<std::uint32_t>>> callers(leads ? load_.in_flight : 0);
    for (auto& caller : callers) {
      caller = std::async(std::launch::async, [&] { return call(begin, end); });
    }
    std::this_thread::sleep_until(begin);
    const std::clock_t before = std::clock();
    std::this_thread::sleep_until(end);
    const std::clock_t spent = std::clock() - before;
    for (auto& caller : callers) std::ranges::copy(caller.get(), std::back_inserter(times_));
    // The leader's last calls still need the followers.
    std::this_thread::sleep_until(end + std::chrono::seconds(1));
    return static_cast<double>(spent) / CLOCKS_PER_SEC;
  }
  /// Microseconds that each call took.
  const std::vector<std::uint32_t>& times() const { return times_; }

 private:
  std::vector<std::uint32_t> call(Clock::time_point begin, Clock::time_point end) {
    const raft::Bytes command(load_.bytes, 'x');
    std::vector<std::uint32_t> times;
    while (true) {
      const Clock::time_point begun = Clock::now();
      if (load_.call == "read") {
        server_->read([] {});
      } else {
        server_->execute(command);
      }
      const Clock::time_point now = Clock::now();
      if (now >= end) return times;
      if (begun >= begin) times.push_back(microseconds_of(now - begun));
    }
  }

  const Load load_;
  Nothing machine_{load_};
  std::vector<std::uint32_t> times_;
  std::unique_ptr<raft::Server> server_;
};

std::vector<raft::InitialMember> free_addresses() {
  asio::io_context context;
  std::vector<asio::ip::tcp::acceptor> taken;  // All at once, so that they differ.
  std::vector<raft::InitialMember> members;
  for (std::size_t id = 1; id <= nodes; ++id) {
    taken.emplace_back(context, asio::ip::tcp::endpoint(asio::ip::address_v4::loopback(), 0));
    members.push_back({{id}, "127.0.0.1:" + std::to_string(taken.back().local_endpoint().port())});
  }
  return members;
}

/// Runs a member in a process of its own and returns where its CPU time and then its times come
/// out.
template <class Kind>
std::FILE* spawn(std::size_t id, const std::vector<raft::InitialMember>& members,
                 const std::string& folder, const Load& load) {
  std::array<int, 2> ends{};
  if (::pipe(ends.data()) != 0) throw std::runtime_error("no pipe");
  if (::fork() != 0) {
    ::close(ends[1]);
    return ::fdopen(ends[0], "r");
  }
  int code = 0;
  try {
    Kind member(id, members, folder, load);
    const double cpu_seconds = member.run();
    std::FILE* out = ::fdopen(ends[1], "w");
    std::fwrite(&cpu_seconds, sizeof(cpu_seconds), 1, out);
    std::fwrite(member.times().data(), sizeof(std::uint32_t), member.times().size(), out);
    std::fclose(out);
  } catch (const std::exception& error) {
    std::cerr << "node " << id << ": " << error.what() << '\n';
    code = 1;
  }
  ::_exit(code);
}

void measure(Load load, std::chrono::seconds duration, const std::string& folder) {
  void* const shared = ::mmap(nullptr, sizeof(*load.founded), PROT_READ | PROT_WRITE,
                              MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (shared == MAP_FAILED) throw std::runtime_error("no shared memory");
  load.founded = new (shared) std::atomic<Clock::time_point>();
  load.duration = duration;
  const Clock::time_point started = Clock::now();
  const auto members = free_addresses();
  std::vector<std::FILE*> outputs;
  const auto start = load.call == "async_propose" ? &spawn<Member> : &spawn<BlockingMember>;
  for (std::size_t id = 1; id <= nodes; ++id) outputs.push_back(start(id, members, folder, load));
  std::vector<std::uint32_t> times;
  double cpu_seconds = 0;
  for (std::FILE* output : outputs) {
    double of_member = 0;
    if (std::fread(&of_member, sizeof(of_member), 1, output) == 1) cpu_seconds += of_member;
    std::array<std::uint32_t, 4096> part{};
    while (const std::size_t count = std::fread(part.data(), sizeof(part[0]), part.size(), output))
      times.insert(times.end(), part.begin(), part.begin() + static_cast<std::ptrdiff_t>(count));
    std::fclose(output);
  }
  while (::wait(nullptr) > 0) {
  }
  std::filesystem::remove_all(folder);
  const Clock::time_point founded = *load.founded;
  if (founded == Clock::time_point{} || (times.empty() && load.in_flight > 0)) {
    throw std::runtime_error("no command was answered");
  }
  const auto count = static_cast<double>(times.size());
  const auto seconds = static_cast<double>(duration.count());
  std::sort(times.begin(), times.end());
  if (times.empty()) times.push_back(0);
  std::printf("%9zu %7zu %11.0f %9u %9u %11.1f %15.3f %11.1f\n", load.in_flight, load.groups,
              count / seconds, times[times.size() / 2], times[times.size() * 99 / 100],
              count > 0 ? 1e6 * cpu_seconds / count : 0, cpu_seconds / seconds / nodes,
              std::chrono::duration<double>(founded - started).count());
  std::fflush(stdout);
}

int run(int argc, char** argv) {
  Load load;
  std::string in_flight;
  std::string groups;
  std::string data;
  std::int64_t seconds = 0;
  po::options_description options("raft-bench: commands a second through three nodes on loopback");
  options.add_options()("help", "show this")("in-flight",
                                             po::value(&in_flight)->default_value("1,16,64,256"),
                                             "how many commands wait for their answer; 0: idle")(
      "call", po::value(&load.call)->default_value("async_propose"),
      "or execute or read, which take a thread for each call in flight")(
      "may-block", po::bool_switch(&load.may_block), "run the state machine on a worker thread")(
      "groups", po::value(&groups)->default_value("1"), "Raft groups in each process")(
      "bytes", po::value(&load.bytes)->default_value(128), "of a command")(
      "seconds", po::value(&seconds)->default_value(5), "for each line")(
      "data", po::value(&data)->default_value(std::filesystem::temp_directory_path().string()),
      "where the log is; /dev/shm: in memory");
  po::variables_map values;
  po::store(po::parse_command_line(argc, argv, options), values);
  po::notify(values);
  if (values.count("help") != 0) {
    std::cout << options;
    return 0;
  }
  const bool blocks = load.call == "execute" || load.call == "read";
  if (!blocks && load.call != "async_propose") throw std::runtime_error("no such --call");
  if (blocks && groups != "1") throw std::runtime_error("a Server has one group");
  std::puts(
      "in flight  groups  commands/s    p50 us    p99 us  CPU us each  cores per node  founding s");
  std::istringstream all_groups(groups);
  for (std::string some; std::getline(all_groups, some, ',');) {
    load.groups = std::stoul(some);
    std::istringstream all_in_flight(in_flight);
    for (std::string waiting; std::getline(all_in_flight, waiting, ',');) {
      load.in_flight = std::stoul(waiting);
      const std::string folder = data + "/raft-bench-" + std::to_string(::getpid());
      std::filesystem::create_directory(folder);
      measure(load, std::chrono::seconds(seconds), folder);
    }
  }
  return 0;
}

}  // namespace

int main(int argc, char** argv) try {
  return run(argc, argv);
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
