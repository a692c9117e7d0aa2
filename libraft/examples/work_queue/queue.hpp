// The first release of a work queue. A worker takes a job for a limited time, and the job comes
// back unless the worker finishes it.
#pragma once

#include <libraft/typed/tables.hpp>

namespace v1 {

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
};
BOOST_DESCRIBE_STRUCT(Enqueue, (), (queue, body, delay))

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

struct Job {
  std::string queue;
  std::uint32_t attempt = 0;
};
BOOST_DESCRIBE_STRUCT(Job, (), (queue, attempt))

struct WorkQueue {
  static constexpr std::uint32_t version = 1;
  using Commands = raft::List<Enqueue, Take, Finish>;

  raft::Table<JobId, Job> jobs;
  raft::Table<JobId, std::string> bodies;  // Apart from `jobs`, so that a body is written once.
  raft::Table<std::tuple<std::string, JobId>> ready;
  raft::Timers<JobId> timers;

  JobId apply(const Enqueue& command, const raft::AppliedEntry& entry) {
    const JobId id = entry.index.value;
    jobs.put(id, {.queue = command.queue});
    bodies.put(id, command.body);
    if (command.delay > raft::Duration{0}) {
      timers.schedule(id, command.delay);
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
    timers.schedule(id, command.lease);
    return Delivery{id, job.attempt, bodies.at(id)};
  }

  bool apply(const Finish& command) {
    const std::optional<Job> job = jobs.find(command.id);
    if (!job || job->attempt != command.attempt) return false;
    jobs.erase(command.id);
    bodies.erase(command.id);
    if (!timers.cancel(command.id)) ready.erase({job->queue, command.id});
    return true;
  }

  /// The job's delay or lease has ended.
  void on_timer(JobId id) { ready.put({jobs.at(id).queue, id}); }

  bool has_work(const std::string& queue) const { return !ready.scan(queue).empty(); }
};
BOOST_DESCRIBE_STRUCT(WorkQueue, (), (jobs, bodies, ready, timers))

}  // namespace v1
