// One node of the work queue. Start nodes 2 and 3 like this one:
//
//   work_queue 1 127.0.0.1:7101 127.0.0.1:7102 127.0.0.1:7103
//
// Then type requests into any node:
//
//   put QUEUE BODY [DELAY]     prints the job's id
//   take QUEUE LEASE [WAIT]    waits for a job, and prints its id, attempt and body
//   finish ID ATTEMPT
//   list QUEUE                 prints the ids of the first ten jobs that are ready
//
// With -DRELEASE_2 it is the second release, in which `put` takes a limit of attempts last.
#include <iostream>
#include <libraft/settings.hpp>
#include <libraft/typed/service.hpp>
#include <sstream>
#include <thread>

#ifdef RELEASE_2
#include "queue_v2.hpp"
using namespace v2;
#else
#include "queue.hpp"
using namespace v1;
#endif

namespace {

using Service = raft::Service<WorkQueue>;

std::optional<Delivery> take(const Service& service, const Take& command, raft::Duration wait) {
  const auto has_work = [&](const WorkQueue& state) { return state.has_work(command.queue); };
  const auto began = service.server().now();
  while (service.read_when(has_work, wait - (service.server().now() - began))) {
    if (auto delivery = service.execute(command)) return delivery;  // Else another worker won.
  }
  return std::nullopt;
}

std::string list(const Service& service, const std::string& queue) {
  const auto first_ten = [&](const WorkQueue& state) { return state.ready.scan(queue).first(10); };
  std::string ids = "ready:";
  for (const auto& [name, id] : service.read(first_ten)) ids += ' ' + std::to_string(id);
  return ids;
}

#ifdef RELEASE_2
void report_dead_jobs(raft::Leader<WorkQueue>& leader) {
  while (true) {
    const JobId id = *leader.read_when([](const auto& state) { return state.dead.scan().first(); });
    std::cerr << "gave up job " + std::to_string(id) + '\n';
    leader.execute(Discard{id});
  }
}
#endif

template <class Value>
Value required(const std::optional<Value>& parsed) {
  if (!parsed) throw std::invalid_argument("a number or a duration is missing or wrong");
  return *parsed;
}

std::uint32_t small_number(const std::string& word) {
  const std::uint64_t number = required(raft::parse_number(word));
  if (number > UINT32_MAX) throw std::invalid_argument(word + " is too large");
  return static_cast<std::uint32_t>(number);
}

std::string answer(const Service& service, const std::string& line) {
  std::array<std::string, 5> words{"", "", "", "0", ""};
  std::istringstream in(line);
  for (std::string& word : words) in >> word;
  const auto duration = [&](std::size_t at) { return required(raft::parse_duration(words[at])); };
  if (words[0] == "put") {
    Enqueue command{.queue = words[1], .body = words[2], .delay = duration(3)};
#ifdef RELEASE_2
    if (!words[4].empty()) command.attempts_max = small_number(words[4]);
#endif
    return std::to_string(service.execute(command));
  }
  if (words[0] == "take") {
    const std::optional<Delivery> job = take(service, {words[1], duration(2)}, duration(3));
    if (!job) return "none";
    return std::to_string(job->id) + ' ' + std::to_string(job->attempt) + ' ' + job->body;
  }
  if (words[0] == "finish") {
    const Finish command{required(raft::parse_number(words[1])), small_number(words[2])};
    return service.execute(command) ? "finished" : "too late";
  }
  if (words[0] == "list") return list(service, words[1]);
  throw std::invalid_argument("the requests are put, take, finish and list");
}

}  // namespace

int main(int argc, char** argv) try {
  if (argc < 3) throw std::runtime_error("usage: work_queue ID ADDRESS...");
  const std::string folder = std::string("node-") + argv[1];
  raft::ServerOptions options{.id = small_number(argv[1]), .data_dir = folder + "/raft"};
  for (int at = 2; at < argc; ++at) options.members.emplace(options.members.size() + 1, argv[at]);
  options.control_socket = true;
  options.node.on_failure = [](raft::GroupId, const raft::Error&) { std::_Exit(1); };

  raft::OnDisk<WorkQueue> machine(folder + "/store");
  const raft::Service<WorkQueue> service(options, machine);
#ifdef RELEASE_2
  const std::jthread leader_job([&] {
    try {
      service.while_leading(report_dead_jobs);
    } catch (const raft::Failure& failure) {
      std::cerr << failure.what() << '\n';
    }
  });
#endif
  for (std::string line; std::getline(std::cin, line);) {
    try {
      std::cout << answer(service, line) << '\n';
    } catch (const std::exception& error) {
      std::cout << "error: " << error.what() << '\n';
    }
  }
  service.stop();
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
