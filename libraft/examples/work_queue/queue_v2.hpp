// The second release of the work queue, which gives a job up after too many attempts. Your own
// service would edit queue.hpp. This is a copy, so that the tests can run both releases.
#pragma once

#include <libraft/typed/tables.hpp>

namespace v2 {

using JobId = std::uint64_t;

struct Delivery {
  JobId id = 0;
  std::uint32_t attempt = 0;
  std::string body;
};
BOOST_DESCRIBE_STRUCT(Delivery, (), (id, attempt, body))

struct Enqueue {
  using Reply = JobId;
  std::string queue;
  std::string body;
  raft::Duration delay{};
  std::optional<std::uint32_t> attempts_max{};
};
BOOST_DESCRIBE_STRUCT(Enqueue, (), (queue, body, delay, attempts_max))

struct Take {
  using Reply = std::optional<Delivery>;
  static constexpr bool frees_space = true;  // Workers must be able to drain a full disk.
  std::string queue;
  raft::Duration lease{};
};
BOOST_DESCRIBE_STRUCT(Take, (), (queue, lease))

struct Finish {
  using Reply = bool;  // False: the job is gone, or another worker has taken it since.
  static constexpr bool frees_space = true;
  JobId id = 0;
  std::uint32_t attempt = 0;
};
BOOST_DESCRIBE_STRUCT(Finish, (), (id, attempt))

struct Discard {
  static constexpr std::uint32_t since_version = 2;
  static constexpr bool frees_space = true;
  JobId id = 0;
};
BOOST_DESCRIBE_STRUCT(Discard, (), (id))

struct Job {
  std::string queue;
  std::uint32_t attempt = 0;
  std::optional<std::uint32_t> attempts_max{};
};
BOOST_DESCRIBE_STRUCT(Job, (), (queue, attempt, attempts_max))

struct WorkQueue {
  static constexpr std::uint32_t version = 2;
  using Commands = raft::List<Enqueue, Take, Finish, Discard>;

  raft::Table<JobId, Job> jobs;
  raft::Table<JobId, std::string> bodies;  // Apart from `jobs`, so that a body is written once.
  raft::Table<std::tuple<std::string, JobId>> ready;
  raft::Timers<JobId> wakeups;
  raft::Table<JobId> dead;

  using Changes =
      raft::List<raft::Added<2, &Enqueue::attempts_max, &Job::attempts_max, &WorkQueue::dead>,
                 raft::Renamed<&WorkQueue::wakeups, "timers">>;

  JobId apply(const Enqueue& command, const raft::AppliedEntry& entry) {
    const JobId id = entry.index.value;
    jobs.put(id, {.queue = command.queue, .attempts_max = command.attempts_max});
    bodies.put(id, command.body);
    if (command.delay > raft::Duration{0}) {
      wakeups.schedule(id, command.delay);
    } else {
      ready.put({command.queue, id});
    }
    return id;
  }

  std::optional<Delivery> apply(const Take& command) {
    const auto next = ready.scan(command.queue).first();
    if (!next) return std::nullopt;
    const auto& [queue, id] = *next;
    Job job = jobs.at(id);
    ++job.attempt;
    jobs.put(id, job);
    ready.erase(*next);
    wakeups.schedule(id, command.lease);
    return Delivery{id, job.attempt, bodies.at(id)};
  }

  bool apply(const Finish& command) {
    const std::optional<Job> job = jobs.find(command.id);
    if (!job || job->attempt != command.attempt) return false;
    jobs.erase(command.id);
    bodies.erase(command.id);
    if (!wakeups.cancel(command.id)) ready.erase({job->queue, command.id});
    if (job->attempts_max) dead.erase(command.id);
    return true;
  }

  void apply(const Discard& command) {
    if (dead.contains(command.id)) apply(Finish{command.id, jobs.at(command.id).attempt});
  }

  /// The job's delay or lease has ended.
  void on_timer(JobId id) {
    const Job job = jobs.at(id);
    if (job.attempts_max && job.attempt >= *job.attempts_max) {
      dead.put(id);
    } else {
      ready.put({job.queue, id});
    }
  }

  bool has_work(const std::string& queue) const { return !ready.scan(queue).empty(); }
};
BOOST_DESCRIBE_STRUCT(WorkQueue, (), (jobs, bodies, ready, wakeups, dead))

}  // namespace v2
