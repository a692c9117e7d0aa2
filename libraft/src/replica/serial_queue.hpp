// Runs jobs on a worker, one after the other.
#pragma once

#include <deque>

#include "replica/ports.hpp"
#include "util/unique_function.hpp"

namespace raft::replica {

class SerialQueue {
 public:
  using Function = util::UniqueFunction<void()>;

  explicit SerialQueue(Worker& worker) : worker_(worker) {}

  /// `done` runs after `job`, on the replica's thread.
  void run(Function job, Function done);

  bool is_idle() const { return !running_; }

 private:
  struct Item {
    Function job;
    Function done;
  };

  void start_next();

  Worker& worker_;
  std::deque<Item> waiting_;
  bool running_ = false;
};

}  // namespace raft::replica
