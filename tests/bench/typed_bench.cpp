// The example's work queue beside the same machine on hand-written bytes. typed_cost.py runs it.
//
//   typed-bench FOLDER typed|bytes memory|disk alone|server JOBS    enqueues, takes and finishes
//   typed-bench FOLDER idle CONSUMERS JOBS                          enqueues beside idle consumers
#include <atomic>
#include <ctime>
#include <iostream>
#include <list>
#include <thread>

#include <libraft/bytes.hpp>
#include <libraft/typed/service.hpp>
#include "libraft/examples/work_queue/queue.hpp"

namespace {

using namespace v1;
using raft::Bytes;
using raft::BytesView;
using raft::Duration;
using raft::util::Reader;
using raft::util::Writer;

/// Has the rows of WorkQueue, and checks its commands too. It lacks what no run needs: delays and
/// the end of a lease.
template <class Base, class Map>
class ByHand : public Base {
 public:
  explicit ByHand(std::unique_ptr<Map> map) : map_(std::move(map)) {}

  raft::KnownCommands known_commands() const override {
    return [](BytesView command) -> std::optional<std::uint32_t> {
      return Command(command).is_valid ? std::optional(1U) : std::nullopt;
    };
  }
  Bytes apply(const raft::AppliedEntry& entry) override {
    const Command command(entry.command);
    if (command.kind == 'e') return enqueue(command, entry.index.value);
    return command.kind == 't' ? take(command, entry.time) : finish(command);
  }
  std::optional<raft::Deadline> next_deadline() const override {
    if (std::exchange(knows_earliest_, true)) return earliest_;
    earliest_.reset();
    map_->walk({"t"}, [this](BytesView found, BytesView) {
      earliest_.emplace(raft::LogTime{Duration(number_in(found.substr(1)))}, 1);
      return false;
    });
    return earliest_;
  }
  std::unique_ptr<raft::SnapshotReader> capture() override { return map_->capture(); }

 protected:
  const std::unique_ptr<Map> map_;

 private:
  struct Command {
    explicit Command(BytesView bytes) {
      Reader in(bytes);
      kind = in.u8();
      number = in.u64();
      if (kind == 'f') attempt = in.u32();
      if (kind != 'f') queue = in.bytes();
      if (kind == 'e') body = in.bytes();
      is_valid = in.done() && (kind == 'e' || kind == 't' || kind == 'f');
    }
    std::uint8_t kind;
    std::uint64_t number;  ///< The delay, the lease or the id.
    std::uint32_t attempt = 0;
    BytesView queue;
    BytesView body;
    bool is_valid;
  };

  static Bytes key(Bytes prefix, std::uint64_t number) {
    Writer(prefix).u64(__builtin_bswap64(number));
    return prefix;
  }
  static std::uint64_t number_in(BytesView bytes) { return __builtin_bswap64(Reader(bytes).u64()); }
  static Bytes ready(BytesView queue) { return Bytes("r").append(queue) + '\0'; }
  void put_job(JobId id, std::uint32_t attempt, BytesView queue) {
    Bytes job;
    Writer(job).u32(attempt);
    map_->put(key("j", id), job.append(queue)).value();
  }
  bool cancel(JobId id) {
    const std::optional<BytesView> due = map_->find(key("d", id));
    if (!due) return false;
    map_->erase(key(key("t", number_in(*due)), id));
    map_->erase(key("d", id));
    knows_earliest_ = false;
    return true;
  }

  Bytes enqueue(const Command& command, JobId id) {
    put_job(id, 0, command.queue);
    map_->put(key("b", id), command.body).value();
    map_->put(key(ready(command.queue), id), "").value();
    return key("", id);
  }
  Bytes take(const Command& command, raft::LogTime now) {
    const Bytes prefix = ready(command.queue);
    Bytes next;
    map_->walk({prefix}, [&](BytesView found, BytesView) { return (next = found).empty(); });
    if (next.empty()) return {};
    const JobId id = number_in(BytesView(next).substr(prefix.size()));
    const std::uint32_t attempt = Reader(map_->find(key("j", id)).value()).u32() + 1;
    put_job(id, attempt, command.queue);
    map_->erase(next);
    cancel(id);
    const raft::LogTime due{now.since_founding + Duration(command.number)};
    const auto ticks = static_cast<std::uint64_t>(due.since_founding.count());
    map_->put(key(key("t", ticks), id), "").value();
    map_->put(key("d", id), key("", ticks)).value();
    if (!earliest_ || due < earliest_->time) earliest_.emplace(due, 1);
    Bytes reply;
    Writer(reply).u64(id);
    Writer(reply).u32(attempt);
    Writer(reply).bytes(map_->find(key("b", id)).value());
    return reply;
  }
  Bytes finish(const Command& command) {
    const JobId id = command.number;
    const std::optional<BytesView> job = map_->find(key("j", id));
    if (!job || Reader(*job).u32() != command.attempt) return "0";
    const Bytes queue(job->substr(4));
    map_->erase(key("j", id));
    map_->erase(key("b", id));
    if (!cancel(id)) map_->erase(key(ready(queue), id));
    return "1";
  }

  mutable bool knows_earliest_ = false;
  mutable std::optional<raft::Deadline> earliest_;
};

struct InMemoryByHand final : ByHand<raft::StateMachine, raft::OrderedMap> {
  using ByHand::ByHand;
  raft::Result<void> restore(raft::SnapshotReader& from) override { return map_->restore(from); }
};

struct OnDiskByHand final : ByHand<raft::DurableStateMachine, raft::DurableMap> {
  using ByHand::ByHand;
  using Meta = std::span<const raft::MetaRecord>;
  raft::Result<void> commit(raft::Index at, Meta meta) override { return map_->commit(at, meta); }
  raft::Result<void> restore(raft::SnapshotReader& from, raft::Index at, Meta meta) override {
    return map_->restore(from, at, meta);
  }
  raft::Result<std::vector<raft::MetaRecord>> load_meta() override { return map_->load_meta(); }
  bool has_prior_state() const override { return false; }
  raft::Index durable_index() const override { return map_->durable_index(); }
  void request_durable(raft::Index upto) override { map_->request_durable(upto); }
};

using Execute = std::function<Bytes(const Bytes&)>;

bool typed_job(const Execute& execute, const Enqueue& enqueue, const Take& take) {
  using Codec = raft::Codec<WorkQueue>;
  const JobId id = Codec::decode_reply<Enqueue>(execute(Codec::encode(enqueue)));
  const Delivery job = Codec::decode_reply<Take>(execute(Codec::encode(take))).value();
  return Codec::decode_reply<Finish>(execute(Codec::encode(Finish{id, job.attempt})));
}

bool job_by_hand(const Execute& execute, const Enqueue& enqueue, const Take& take) {
  Bytes command = "e";
  Writer(command).u64(static_cast<std::uint64_t>(enqueue.delay.count()));
  Writer(command).bytes(enqueue.queue);
  Writer(command).bytes(enqueue.body);
  execute(command);
  Writer(command = "t").u64(static_cast<std::uint64_t>(take.lease.count()));
  Writer(command).bytes(take.queue);
  const Bytes reply = execute(command);
  Reader in(reply);
  const Delivery job{in.u64(), in.u32(), Bytes(in.bytes())};
  Writer(command = "f").u64(job.id);
  Writer(command).u32(job.attempt);
  return execute(command) == "1";
}

raft::ServerOptions options_in(const std::string& folder) {
  return {.id = 1, .data_dir = folder + "/raft", .members = {{1, "127.0.0.1:0"}}};
}

std::unique_ptr<raft::StateMachine> make_machine(bool is_typed, const std::string& folder) {
  if (is_typed && folder.empty()) return std::make_unique<raft::InMemory<WorkQueue>>();
  if (is_typed) return std::make_unique<raft::OnDisk<WorkQueue>>(folder);
  if (folder.empty()) return std::make_unique<InMemoryByHand>(raft::make_memory_map());
  return std::make_unique<OnDiskByHand>(raft::open_disk_map(folder).value());
}

/// Calls the machine as a replica does for a batch of one command.
Execute without_server(raft::StateMachine& machine) {
  return [&machine, known = machine.known_commands(),
          index = raft::Index{}](const Bytes& command) mutable {
    index = index.next();
    const raft::ClusterVersion version{raft::newest_library_version,
                                       known.version_of(command).value()};
    Bytes reply = machine.apply({index, {1}, {std::chrono::hours(1)}, command, version});
    if (auto* const durable = machine.as_durable_machine()) durable->commit(index, {}).value();
    machine.next_deadline();
    return reply;
  };
}

void run_jobs(const std::vector<std::string>& words) {
  const bool is_typed = words[1] == "typed";
  const auto machine = make_machine(is_typed, words[2] == "disk" ? words[0] + "/store" : "");
  std::optional<raft::Server> server;
  Execute execute = without_server(*machine);
  if (words[3] == "server") {
    server.emplace(options_in(words[0]), *machine);
    execute = [&server](const Bytes& command) { return server->execute(command); };
  }
  const Enqueue enqueue{"mail", Bytes(128, 'x')};
  const Take take{"mail", std::chrono::hours(1)};
  for (int left = std::stoi(words[4]); left > 0; --left) {
    if (!(is_typed ? typed_job : job_by_hand)(execute, enqueue, take)) std::abort();
  }
}

/// Prints the processor time of one enqueue, in microseconds.
void run_beside_consumers(const std::vector<std::string>& words) {
  raft::OnDisk<WorkQueue> machine(words[0] + "/store");
  const raft::Service<WorkQueue> service(options_in(words[0]), machine);
  const auto consume = [&service](const std::string& queue, std::atomic<bool>& waits) {
    try {
      service.read_when([&](const WorkQueue& state) {
        waits = true;
        waits.notify_one();
        return state.has_work(queue);
      });
    } catch (const raft::Failure&) {  // NOLINT(bugprone-empty-catch): the service has stopped.
    }
  };
  const Enqueue enqueue{"mail", Bytes(128, 'x')};
  service.execute(enqueue);
  std::vector<std::atomic<bool>> waiting(std::stoul(words[2]));
  std::list<std::jthread> consumers;
  for (std::atomic<bool>& waits : waiting) {
    consumers.emplace_back(consume, "idle" + std::to_string(consumers.size()), std::ref(waits));
    waits.wait(false);
  }
  const int jobs = std::stoi(words[3]);
  const std::clock_t begun = std::clock();
  for (int job = 0; job < jobs; ++job) service.execute(enqueue);
  std::cout << 1e6 * static_cast<double>(std::clock() - begun) / CLOCKS_PER_SEC / jobs << '\n';
  service.stop();
}

}  // namespace

int main(int argc, char** argv) try {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() == 4 && words[1] == "idle") {
    run_beside_consumers(words);
  } else if (words.size() == 5) {
    run_jobs(words);
  } else {
    throw std::invalid_argument("see the head of typed_bench.cpp for the arguments");
  }
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
