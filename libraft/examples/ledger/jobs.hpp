// The ledger's two background jobs. They call the server with short deadlines, so that they notice
// a request to stop within a second.
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <iostream>
#include <libraft/server.hpp>
#include <mutex>
#include <stop_token>

#include "ledger.hpp"

inline constexpr raft::Duration short_deadline = std::chrono::milliseconds(500);

/// Sleeps for `duration`. Wakes early and returns false if a stop is requested.
inline bool wait_for(raft::Duration duration, const std::stop_token& stop) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop, duration, [] { return false; });
  return !stop.stop_requested();
}

/// A change feed that prints each command with its reply. The log stores no replies, so the feed
/// recomputes them on a private Ledger.
class Feed {
 public:
  Feed(raft::Server& server, const Ledger& replicated, std::ostream& out)
      : server_(server), replicated_(replicated), out_(out) {}

  void run(const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      try {
        write_page();
      } catch (const raft::Failure& failure) {
        if (failure.code() == raft::Errc::timed_out) continue;  // No command has come.
        std::cerr << "the feed waits: " << failure.what() << '\n';
        wait_for(short_deadline, stop);
      }
    }
  }

 private:
  void write_page() try {
    const raft::LogPage page = server_.read_log(next_, 1 << 20, short_deadline);
    for (const raft::LoggedCommand& logged : page.commands) {
      const std::string reply = copy_.apply(
          {logged.id.index, logged.id.term, logged.time, logged.command, logged.version});
      out_ << logged.id.index.value << ' ' << logged.command << " -> " << reply << std::endl;
    }
    next_ = page.next;
  } catch (const raft::Failure& failure) {
    if (failure.code() != raft::Errc::compacted) throw;
    start_over();
  }

  void start_over() {
    const auto take_state = [&](raft::Index applied) {
      copy_.load(replicated_.save());
      next_ = applied.next();
    };
    server_.read(raft::ReadLevel::stale, take_state, short_deadline);
    out_ << next_.prev().value << " books " << to_json(copy_.books()) << std::endl;
  }

  raft::Server& server_;
  const Ledger& replicated_;
  std::ostream& out_;
  Ledger copy_;  ///< Has applied all commands before `next_`.
  raft::Index next_{1};
};

/// Makes this node's `period` the cluster's plan for interest, once this node leads. The state
/// machine then pays by itself. `sleep` returns false to stop the job.
inline void plan_interest(raft::Server& server, std::chrono::milliseconds period,
                          const std::function<bool(raft::Duration)>& sleep) {
  const Command plan = PlanInterest{1, period.count()};
  do {
    try {
      raft::ProposeOptions options(short_deadline);
      options.term = server.await_leadership(short_deadline);
      server.propose(encode(plan), options);
      return;
    } catch (const raft::Failure&) {
      continue;  // This node does not lead, or the cluster's version has not risen yet.
    }
  } while (sleep(short_deadline));
}
