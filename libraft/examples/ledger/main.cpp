// One node of a replicated ledger. Executes one request per line of standard input, until end of
// file, SIGTERM or SIGINT.
#include <poll.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <fstream>
#include <iostream>
#include <libraft/node.hpp>
#include <system_error>
#include <thread>
#include <utility>

#include "flags.hpp"
#include "jobs.hpp"
#include "requests.hpp"

namespace {

/// Reads lines from standard input. Create it before any thread: threads inherit its signal mask,
/// which keeps SIGTERM and SIGINT from killing the process.
class Input {
 public:
  Input() {
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    pthread_sigmask(SIG_BLOCK, &signals, nullptr);
    signals_ = signalfd(-1, &signals, SFD_CLOEXEC);
    if (signals_ < 0) throw std::system_error(errno, std::generic_category(), "signalfd");
  }
  ~Input() { close(signals_); }
  Input(const Input&) = delete;
  Input& operator=(const Input&) = delete;

  /// Returns nothing once the input has ended or a signal has arrived.
  std::optional<std::string> next_line() const {
    std::string line;
    while (true) {
      std::array<pollfd, 2> sources{{{signals_, POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}}};
      if (poll(sources.data(), sources.size(), -1) < 0 && errno == EINTR) continue;
      if (sources[0].revents != 0) return std::nullopt;
      char byte = 0;
      if (read(STDIN_FILENO, &byte, 1) != 1)
        return line.empty() ? std::nullopt : std::optional(line);
      if (byte == '\n') return line;
      line += byte;
    }
  }

 private:
  int signals_ = -1;
};

/// A payment of interest visits every account, and so does a snapshot. This takes at most one
/// snapshot for each payment, and enough of them that a restart replays about 500 payments at most.
void bound_replay(raft::Server& server, const Ledger& ledger, const std::stop_token& stop) {
  const auto next_payment = [&ledger] { return ledger.interest().due; };
  std::optional<std::int64_t> last_due;
  for (raft::Index looked; !stop.stop_requested();) {
    try {
      server.await_applied(raft::Index{looked.value + 500}, short_deadline);
      looked = server.status().applied;
      const auto due = server.read(raft::ReadLevel::stale, next_payment, short_deadline);
      const auto before = std::exchange(last_due, due);
      if (!before || before == due) continue;  // No payment is known since the last look.
      server.group().async_take_snapshot([](auto&&...) {});  // The node logs a failure.
    } catch (const raft::Failure& failure) {
      if (failure.code() != raft::Errc::timed_out) wait_for(short_deadline, stop);
    }
  }
}

int serve(Flags flags) {
  const Input input;
  std::ofstream feed_file;
  if (!flags.feed.empty()) {
    feed_file.open(flags.feed);
    if (!feed_file) throw std::runtime_error("cannot write " + flags.feed);
  }

  raft::ServerOptions& options = flags.server;
  options.patience = std::chrono::seconds(10);
  options.control_socket = true;
  options.group.machine_version = Ledger::version;
  options.node.on_failure = [](raft::GroupId, const raft::Error&) { kill(getpid(), SIGTERM); };

  // These are destroyed in reverse order: the jobs, then the server, then its state machine.
  Ledger ledger;
  raft::Server server(options, ledger);
  const std::jthread feed([&](const std::stop_token& stop) {
    if (feed_file.is_open()) Feed(server, ledger, feed_file).run(stop);
  });
  const std::jthread interest([&](const std::stop_token& stop) {
    const auto sleep = [&stop](raft::Duration duration) { return wait_for(duration, stop); };
    if (flags.interest_every) plan_interest(server, *flags.interest_every, sleep);
  });
  const std::jthread snapshots(
      [&](const std::stop_token& stop) { bound_replay(server, ledger, stop); });

  while (const std::optional<std::string> line = input.next_line()) {
    try {
      std::cout << answer(server, ledger, *line) << std::endl;
    } catch (const std::exception& error) {
      std::cout << "error: " << error.what() << std::endl;
    }
  }
  return server.status().failure ? 1 : 0;
}

}  // namespace

int main(int argc, char** argv) try {
  return serve(parse_flags({argv + 1, argv + argc}));
} catch (const std::invalid_argument& error) {
  std::cerr << error.what() << '\n' << usage;
  return 2;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
