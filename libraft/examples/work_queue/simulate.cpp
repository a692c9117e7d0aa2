// Puts both releases of the work queue, with their real disk map, through power cuts, full disks,
// partitions and rolling upgrades.
//
//   simulate_work_queue          two hundred seeds
//   simulate_work_queue 1..20    seeds 1 to 20
#include <libraft/typed/sim.hpp>

#include "queue.hpp"
#include "queue_v2.hpp"

namespace {

using namespace v2;
using Subject = raft::sim::TypedSubject<WorkQueue, v1::WorkQueue>;
using Broken = std::optional<std::string>;

raft::Bytes any_command(const raft::sim::Draw& draw, std::uint64_t number) {
  const std::string queue = draw(0, 2) == 0 ? "mail" : "images";
  const std::chrono::milliseconds time(draw(0, 3) * draw(0, 500));
  if (draw(0, 2) == 0) return Subject::encode(Take{queue, time});
  if (draw(0, 10) == 0) return Subject::encode(Discard{draw(0, number + 1)});
  Enqueue command{queue, "job " + std::to_string(number), time};
  if (draw(0, 4) == 0) command.attempts_max = 1;
  return Subject::encode(command);
}

/// Most workers finish the job that they have taken.
std::optional<raft::Bytes> finish(const raft::sim::Draw& draw, raft::BytesView command,
                                  raft::BytesView reply) {
  using Codec = raft::Codec<WorkQueue>;
  if (!Codec::decode<Take>(command) || draw(0, 4) == 0) return std::nullopt;
  const std::optional<Delivery> job = Codec::decode_reply<Take>(reply);
  if (!job) return std::nullopt;
  return Codec::encode(Finish{job->id, job->attempt});
}

Broken no_job_is_lost(const WorkQueue& state) {
  for (const auto& [id, job] : state.jobs.scan()) {
    const int places = state.ready.contains({job.queue, id}) + state.wakeups.contains(id) +
                       state.dead.contains(id);
    if (places != 1) return "job " + std::to_string(id) + " is lost or in two places";
  }
  return std::nullopt;
}

Broken no_job_is_taken_early(const raft::sim::Step<WorkQueue, Take>& step) {
  const auto due = step.reply ? step.before.wakeups.find(step.reply->id) : std::nullopt;
  if (due && *due > step.entry.time) return "a job was taken before its delay or lease had ended";
  return std::nullopt;
}

}  // namespace

int main(int argc, char** argv) {
  Subject subject = Subject::on_disk();
  subject.command = any_command;
  subject.follow_up = finish;
  subject.check_state(no_job_is_lost);
  subject.check_each<Take>(no_job_is_taken_early);
  return raft::sim::simulate(subject, argc, argv, {.nodes = 3, .operations = 200});
}
