// `kvctl lock`: runs a program while kvctl holds a lock.
#include "kvserver/clients/lock.hpp"

#include <poll.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cstring>

#include "kvserver/kvctl/commands.hpp"
#include "kvserver/kvctl/guard.hpp"
#include "kvserver/kvctl/signals.hpp"

namespace kvctl {
namespace {

using cache_detail::boot_time;

// Lists the locks of the enclosing commands as "KEY:NUMBER", so that a nested one can fail.
constexpr char held_variable[] = "KV_LOCKS_HELD";

// Blocks the signals that kvctl passes on to the program, and makes them readable instead. Those
// that are still pending at its end take their usual effect.
class PassedSignals {
 public:
  PassedSignals() {
    sigset_t passed;
    ::sigemptyset(&passed);
    for (const int number : {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGALRM}) {
      struct sigaction action {};
      ::sigaction(number, nullptr, &action);
      if (action.sa_handler != SIG_IGN) ::sigaddset(&passed, number);
    }
    descriptor_ = ::signalfd(-1, &passed, SFD_CLOEXEC | SFD_NONBLOCK);
    if (descriptor_ < 0) throw Failure(Exit::not_executable, std::strerror(errno));
    ::sigprocmask(SIG_BLOCK, &passed, &former_mask_);
  }
  PassedSignals(const PassedSignals&) = delete;
  PassedSignals& operator=(const PassedSignals&) = delete;
  ~PassedSignals() {
    ::close(descriptor_);
    ::sigprocmask(SIG_SETMASK, &former_mask_, nullptr);
  }

  int descriptor() const { return descriptor_; }
  const sigset_t& former_mask() const { return former_mask_; }

  bool is_pending() const {
    pollfd readable{descriptor_, POLLIN, 0};
    return ::poll(&readable, 1, 0) > 0;
  }

  void add_next_to(Guard::Order& order) const {
    signalfd_siginfo event{};
    if (::read(descriptor_, &event, sizeof event) <= 0) return;
    order.signal = static_cast<int>(event.ssi_signo);
    // The terminal's SIGHUP may have reached only the session's leader.
    order.is_for_group =
        event.ssi_code == SI_KERNEL && (order.signal == SIGINT || order.signal == SIGQUIT);
  }

 private:
  int descriptor_ = -1;
  sigset_t former_mask_{};
};

Lock::Options options_of_lock(const Arguments& arguments) {
  if (arguments.words[0].empty()) throw Failure(Exit::usage, "the lock's name is empty");
  Lock::Options options;
  options.ttl = arguments.duration("ttl").value_or(options.ttl);
  if (options.ttl < std::chrono::seconds(1)) throw Failure(Exit::usage, "--ttl is at least 1s");
  options.min_hold = arguments.duration("min-hold").value_or(options.min_hold);
  options.prefix = arguments.text("key-prefix");
  std::array<char, 256> host{};
  ::gethostname(host.data(), host.size() - 1);
  options.value = std::string(host.data()) + ":" + std::to_string(::getpid());
  return options;
}

std::string enclosing_locks() {
  const char* const held = std::getenv(held_variable);
  return held != nullptr ? held : "";
}

std::string as_held(const std::string& key, std::uint64_t number) {
  return Cache::percent_encode(key) + ":" + std::to_string(number) + " ";
}

void refuse_nesting(Cache& cache, const std::string& key) {
  const std::string held = " " + enclosing_locks();
  if (held.find(" " + Cache::percent_encode(key) + ":") == held.npos) return;
  // The same key may belong to another cluster.
  const auto entry = cache.entry(key);
  if (!entry || held.find(" " + as_held(key, entry->index)) == held.npos) return;
  throw Failure(Exit::usage, "the lock " + escaped(key) + " is nested in a command that holds it");
}

// Makes sure that a kvserver answers, and that a wrong address causes no silent wait.
void check_server(Cache& cache, const std::string& key, bool waits_longer) try {
  cache.options.checks_server =
      cache.send(Cache::Verb::get, key, "consistency=stale").count("X-Raft-Node") != 0;
  if (cache.options.checks_server) return;
  Cache sender = client_for(cache.nodes.front(), cache);
  expect_kvserver(sender);
} catch (const Cache::Error& error) {
  check_sender(cache, error);
  if (!waits_longer || (error.status != 0 && error.status < 500)) throw;
  cache.options.checks_server = true;
  print_note("kvctl: waiting for the cluster: " + escaped(error.what()));
}

// Keeps the guard informed until the processes have ended. Returns the last deadline.
Lock::Duration supervise(Lock& lock, Guard& guard, const PassedSignals& signals) {
  Lock::Duration deadline{};
  auto note_at = Lock::Duration::max();
  for (bool has_noted = false; guard.receive();) {
    const Lock::Duration now = boot_time();
    const bool is_held = lock.is_held();
    const Lock::Duration left = lock.time_left();
    if (left == Lock::Duration(0)) break;
    deadline = now + left;
    Guard::Order order{.number = lock.number(), .deadline = deadline, .is_suspended = !is_held};
    signals.add_next_to(order);
    guard.send(order);
    if (guard.report().has_program_ended)
      note_at = std::min(note_at, now + std::chrono::seconds(3));
    if (now >= note_at && !std::exchange(has_noted, true)) {
      print_note("kvctl: the program has ended; keeping the lock until its children end too");
    }
    std::array<pollfd, 2> events{
        {{guard.descriptor(), POLLIN, 0}, {signals.descriptor(), POLLIN, 0}}};
    ::poll(events.data(), events.size(), static_cast<int>(cache_detail::clock_interval.count()));
  }
  guard.finish();
  return deadline;
}

// A lock under which nothing has run must not be kept for --min-hold.
void give_back(Cache& cache, Lock& lock) try {
  cache.options.patience = {};
  cache.send(Cache::Verb::delete_, lock.key(), "cas=" + std::to_string(lock.number()));
} catch (const Cache::Error& error) {
  print_note("kvctl: the lock stays until it expires: " + escaped(error.what()));
}

// Returns nothing if the lock stays taken.
std::optional<Guard::Report> run_guarded(Cache& cache, const Arguments& arguments,
                                         Lock::Options options, Lock::Duration wait) {
  const PassedSignals signals;
  options.stop = [&signals] { return signals.is_pending(); };
  Lock lock(cache, arguments.words[0], options);
  const auto set_variables = [&lock](std::uint64_t number) {
    ::setenv("KV_LOCK_NUMBER", std::to_string(number).c_str(), 1);
    ::setenv(held_variable, (enclosing_locks() + as_held(lock.key(), number)).c_str(), 1);
  };
  Guard guard({.words = {arguments.words.begin() + 1, arguments.words.end()},
               .grace = options.ttl / 5,
               .mask = signals.former_mask(),
               .prepare = set_variables});
  bool is_over_in_time = false;
  try {
    const bool has_run = lock.try_hold(wait, [&] {
      if (signals.is_pending()) return guard.finish();
      const Lock::Duration deadline = supervise(lock, guard, signals);
      // While kvctl is stopped, the lease may run out after the program has finished under it.
      is_over_in_time = guard.report().has_program_ended && boot_time() >= deadline;
    });
    if (!has_run) return std::nullopt;
  } catch (const LockLost& loss) {
    if (guard.report().is_cut_short || !is_over_in_time) {
      throw Failure(Exit::lock_lost, escaped(loss.what()));
    }
  }
  const Guard::Report& report = guard.report();
  // A signal that has come too late for the program must not replace its exit code.
  for (Guard::Order unsent; report.has_program_ended && signals.is_pending();) {
    signals.add_next_to(unsent);
  }
  const bool has_failed_to_start =
      report.start_error != 0 || (report.is_final && !report.has_program_ended);
  if (has_failed_to_start && options.min_hold.count() != 0) give_back(cache, lock);
  return report;
}

Exit exit_like(int status) {
  if (WIFEXITED(status)) return static_cast<Exit>(WEXITSTATUS(status));
  // Shells and service managers tell these signals from an exit code.
  const int number = WTERMSIG(status);
  if (number == SIGINT || number == SIGTERM || number == SIGHUP) end_by_signal(number);
  // NOLINTNEXTLINE(clang-analyzer-optin.core.EnumCastOutOfRange): a program may have any code.
  return static_cast<Exit>(128 + number);
}

}  // namespace

Exit run_under_lock(Cache& cache, const Arguments& arguments) {
  const Lock::Options options = options_of_lock(arguments);
  const std::string key = Lock(cache, arguments.words[0], options).key();
  const std::optional<Lock::Duration> limit = arguments.duration("wait");
  const Lock::Duration begun = boot_time();
  check_server(cache, key, !limit || *limit > cache.options.patience);
  if (!limit) refuse_nesting(cache, key);
  const auto wait =
      limit ? std::max(*limit - (boot_time() - begun), Lock::Duration(0)) : Lock::Duration::max();

  const std::optional<Guard::Report> report = run_guarded(cache, arguments, options, wait);
  if (!report) {
    // cron mails all output, and for a job on several hosts this outcome is normal.
    if (limit == Lock::Duration(0) && ::isatty(STDERR_FILENO) == 0) return Exit::lock_taken;
    throw Failure(Exit::lock_taken, "the lock " + escaped(key) + " is taken");
  }
  if (const int error = report->start_error) {
    throw Failure(error == ENOENT ? Exit::no_such_program : Exit::not_executable,
                  "cannot run " + escaped(arguments.words[1]) + ": " + std::strerror(error));
  }
  if (report->is_cut_short || !report->is_final) {
    throw Failure(Exit::lock_lost,
                  "the program under the lock " + escaped(key) + " was ended, since " +
                      (report->is_final ? "no renewal came in time" : "its guard was killed"));
  }
  return exit_like(report->status);
}

}  // namespace kvctl
