#include "kvserver/kvctl/guard.hpp"

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <optional>
#include <thread>

#include "kvserver/clients/lock.hpp"
#include "kvserver/kvctl/failure.hpp"
#include "kvserver/kvctl/process_tree.hpp"

namespace kvctl {
namespace {

using cache_detail::boot_time;
using cache_detail::clock_interval;

// A pipe keeps such small writes whole. A message is lost only if its reader is gone or stopped.
template <class Message>
void send_message(int pipe, const Message& message) {
  [[maybe_unused]] const ssize_t bytes = ::write(pipe, &message, sizeof message);
}

// Passes each waiting message to `handle`. Returns false if the writer has closed the pipe.
template <class Message, class Handler>
bool receive_messages(int pipe, const Handler& handle) {
  for (Message message;;) {
    const ssize_t bytes = ::read(pipe, &message, sizeof message);
    if (bytes <= 0) return bytes != 0;
    handle(message);
  }
}

// The guard's own side.
class GuardProcess {
 public:
  GuardProcess(const Guard::Program& program, int orders, int reports)
      : program_(program), orders_(orders), reports_(reports) {}

  // An exception ends the process, and kvctl then kills what is left.
  void run() noexcept {
    sigset_t signals;
    ::sigfillset(&signals);
    ::sigprocmask(SIG_SETMASK, &signals, nullptr);
    ::prctl(PR_SET_CHILD_SUBREAPER, 1);
    ::prctl(PR_SET_NAME, "lock-guard");  // So that `killall kvctl` spares it.
    ::sigemptyset(&signals);
    ::sigaddset(&signals, SIGCHLD);
    child_events_ = ::signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
    pollfd first{orders_, POLLIN, 0};
    if (::poll(&first, 1, -1) > 0 && ::read(orders_, &order_, sizeof order_) > 0) {
      report_.is_cut_short = boot_time() >= order_.deadline - program_.grace;
      if (!report_.is_cut_short) start();
      while (child_ != 0 && supervise()) wait();
    }
    report_.is_final = true;
    send_message(reports_, report_);
  }

 private:
  void start() {
    const pid_t guard = ::getpid();
    child_ = ::fork();
    if (child_ == 0) execute(guard);
    if (child_ < 0) report_.start_error = errno;
    ::setsid();
  }

  [[noreturn]] void execute(pid_t guard) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (::getppid() != guard) ::_exit(1);
    program_.prepare(order_.number);
    std::vector<std::string> words = program_.words;
    std::vector<char*> pointers(words.size() + 1);
    std::ranges::transform(words, pointers.begin(), [](std::string& word) { return word.data(); });
    ::sigprocmask(SIG_SETMASK, &program_.mask, nullptr);
    ::execvp(pointers[0], pointers.data());
    send_message(reports_, Guard::Report{.start_error = errno});
    ::_exit(1);
  }

  // Returns false once no process is left.
  bool supervise() {
    const auto obey = [this](const Guard::Order& order) { this->obey(order); };
    is_abandoned_ = !receive_messages<Guard::Order>(orders_, obey);
    const Guard::Duration now = boot_time();
    if (is_abandoned_) kill_at_ = now;
    if (is_abandoned_ || now >= order_.deadline - program_.grace) report_.is_cut_short = true;
    if (!reap()) return false;
    // The children of a program that ends by itself may finish their work, as under flock.
    const bool is_aborted = is_told_to_end_ || WIFSIGNALED(report_.status);
    if (!kill_at_ && (report_.is_cut_short || (report_.has_program_ended && is_aborted))) {
      kill_at_ = std::min(now + program_.grace, order_.deadline);
      if (now < *kill_at_) signal_descendants(::getpid(), SIGTERM);
    }
    if (kill_at_ && now >= *kill_at_) signal_descendants(::getpid(), SIGKILL);
    return true;
  }

  void obey(const Guard::Order& order) {
    if (order.is_suspended || order_.is_suspended) {
      signal_descendants(::getpid(), order.is_suspended ? SIGSTOP : SIGCONT);
    }
    order_ = order;
    if (order.signal == 0) return;
    const bool asks_to_end = order.signal == SIGINT || order.signal == SIGTERM ||
                             order.signal == SIGHUP || order.signal == SIGQUIT;
    is_told_to_end_ = is_told_to_end_ || asks_to_end;
    if (report_.has_program_ended) {
      // The program's success does not count if its children are interrupted.
      if (asks_to_end && report_.status == 0) report_.status = order.signal;
    } else if (!order.is_for_group || ::getpgid(child_) != group_) {
      ::kill(child_, order.signal);
    }
  }

  // Returns whether a process is left.
  bool reap() {
    int status = 0;
    pid_t ended = 0;
    while ((ended = ::waitpid(-1, &status, WNOHANG | __WALL)) > 0) {
      if (ended != child_ || report_.has_program_ended) continue;
      report_.has_program_ended = true;
      report_.status = status;
      send_message(reports_, report_);
    }
    return ended == 0;
  }

  void wait() const {
    const Guard::Duration left = kill_at_.value_or(order_.deadline - program_.grace) - boot_time();
    const auto pause = left.count() >= 0 ? std::min(left, clock_interval) : clock_interval / 5;
    std::array<pollfd, 2> events{{{child_events_, POLLIN, 0}, {orders_, POLLIN, 0}}};
    ::poll(events.data(), is_abandoned_ ? 1 : 2, static_cast<int>(pause.count()));
    for (signalfd_siginfo event{}; ::read(child_events_, &event, sizeof event) > 0;) {
    }
  }

  const Guard::Program& program_;
  const int orders_;
  const int reports_;
  const pid_t group_ = ::getpgrp();  // kvctl's.
  int child_events_ = -1;
  pid_t child_ = 0;
  Guard::Order order_;  // The latest.
  Guard::Report report_;
  bool is_abandoned_ = false;  // kvctl has died, or has lost the lock.
  bool is_told_to_end_ = false;
  std::optional<Guard::Duration> kill_at_;  // Set when the processes begin to be ended.
};

Failure cannot_guard(const std::string& why) {
  return {Exit::not_executable, "cannot run a program: " + why};
}

}  // namespace

Guard::Guard(const Program& program) {
  if (!can_see_processes()) throw cannot_guard("/proc does not show kvctl's processes");
  std::signal(SIGCHLD, SIG_DFL);  // If it were ignored, the kernel would discard exit codes.
  if (::prctl(PR_SET_CHILD_SUBREAPER, 1) != 0 ||
      ::pipe2(orders_.data(), O_CLOEXEC | O_NONBLOCK) != 0 ||
      ::pipe2(reports_.data(), O_CLOEXEC | O_NONBLOCK) != 0) {
    throw cannot_guard(std::strerror(errno));
  }
  id_ = ::fork();
  if (id_ < 0) throw cannot_guard(std::strerror(errno));
  if (id_ == 0) {
    ::close(orders_[1]);
    GuardProcess(program, orders_[0], reports_[1]).run();
    ::_exit(0);
  }
  ::close(reports_[1]);
}

Guard::~Guard() {
  finish();
  ::close(orders_[0]);
  ::close(reports_[0]);
}

void Guard::send(const Order& order) const { send_message(orders_[1], order); }

bool Guard::receive() {
  return receive_messages<Report>(reports_[0], [this](const Report& report) {
    const int start_error = std::max(report_.start_error, report.start_error);
    report_ = report;
    report_.start_error = start_error;
  });
}

void Guard::finish() {
  if (id_ == 0) return;
  ::close(orders_[1]);
  ::kill(id_, SIGCONT);
  ::waitpid(std::exchange(id_, 0), nullptr, 0);
  receive();
  // If the guard was killed, kvctl has adopted its processes.
  while (!report_.is_final && ::waitpid(-1, nullptr, WNOHANG | __WALL) >= 0) {
    signal_descendants(::getpid(), SIGKILL);
    while (::waitpid(-1, nullptr, WNOHANG | __WALL) > 0) {
    }
    std::this_thread::sleep_for(clock_interval / 5);
  }
}

}  // namespace kvctl
