// The process that runs the program of `kvctl lock`, and ends it before the lease does.
#pragma once

#include <sys/types.h>

#include <array>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace kvctl {

// kvctl's handle to the guard. The guard is the program's parent, and adopts its orphans. It ends
// them all at the deadline of the last order, and at once if kvctl dies.
class Guard {
 public:
  using Duration = std::chrono::milliseconds;

  struct Program {
    std::vector<std::string> words;
    Duration grace{};  // The time between SIGTERM and SIGKILL.
    sigset_t mask{};   // The signals that the program starts with blocked.
    // Runs in the program's process before it is executed, and gets the fencing token.
    std::function<void(std::uint64_t)> prepare;
  };

  // The first order starts the program.
  struct Order {
    std::uint64_t number = 0;   // The fencing token.
    Duration deadline{};        // The end of the lease, as a boot time.
    bool is_suspended = false;  // The processes must pause until a renewal confirms the lease.
    int signal = 0;             // A signal that kvctl has received, or 0.
    bool is_for_group = false;  // The terminal has sent it to kvctl's whole process group.
  };

  struct Report {
    int start_error = 0;  // The errno of a program that could not be executed.
    bool has_program_ended = false;
    int status = 0;             // The program's, as from waitpid().
    bool is_cut_short = false;  // The lease has forced the processes to end.
    bool is_final = false;      // No process is left.
  };

  // Forks the guard, so call it while kvctl has one thread. Throws a Failure.
  explicit Guard(const Program& program);
  ~Guard();
  Guard(const Guard&) = delete;
  Guard& operator=(const Guard&) = delete;

  // Never blocks.
  void send(const Order& order) const;
  // Becomes readable when receive() has news.
  int descriptor() const { return reports_[0]; }
  // Updates report(), and returns false once the guard has exited. Never blocks.
  bool receive();
  const Report& report() const { return report_; }

  // Kills whatever still runs, and waits until it has ended.
  void finish();

 private:
  pid_t id_ = 0;  // 0 after finish().
  // Two pipes. kvctl keeps the reading end of the first open, so that a dead guard causes no
  // SIGPIPE.
  std::array<int, 2> orders_{};
  std::array<int, 2> reports_{};
  Report report_;
};

}  // namespace kvctl
