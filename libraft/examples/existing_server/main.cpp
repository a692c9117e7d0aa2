// The server's own event loop, in C++11. Each request and each reply is one line.
#include <netinet/in.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <csignal>
#include <deque>
#include <iostream>
#include <map>

#include "replication.hpp"

constexpr std::size_t buffer_max = 4096, pending_max = 128;

struct Connection {
  /// Returns false when the connection must be closed.
  bool serve(const pollfd& polled, Replication& replication, const Settings& settings) {
    if ((polled.revents & POLLIN) != 0) {
      char bytes[buffer_max];
      const ssize_t count = recv(polled.fd, bytes, sizeof bytes, 0);
      if (count > 0) input.append(bytes, static_cast<std::size_t>(count));
      has_input_ended = count == 0;
    }
    const ssize_t sent = send(polled.fd, output.data(), output.size(), MSG_NOSIGNAL);
    if (sent > 0) output.erase(0, static_cast<std::size_t>(sent));
    collect_replies();
    start_requests(replication, settings);
    return (polled.revents & (POLLERR | POLLHUP)) == 0 && (events() != 0 || !pending.empty());
  }
  short events() const {
    const bool reads = !has_input_ended && input.size() < buffer_max;
    return static_cast<short>((reads ? POLLIN : 0) | (output.empty() ? 0 : POLLOUT));
  }

  void collect_replies() {
    while (!pending.empty() &&
           pending.front().wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
      const Reply reply = pending.front().get();
      pending.pop_front();
      if (reply.is_unknown) {  // Stop reading and replying, and close when `pending` is empty.
        input.clear();
        has_input_ended = has_unknown_outcome = true;
      }
      if (!has_unknown_outcome) output += reply.text + '\n';
    }
  }

  void start_requests(Replication& replication, const Settings& settings) {
    while (pending.size() < pending_max && output.size() < buffer_max) {
      const std::string line = input.substr(0, input.find('\n'));
      if (line.size() == input.size()) return;  // The line is incomplete.
      const bool is_add = line.compare(0, 4, "add ") == 0;
      const bool is_write = is_add && line.size() <= settings.write_bytes_max;
      if (!pending.empty() && !(is_write && is_writing)) return;  // Only writes may overlap.
      is_writing = is_write;
      input.erase(0, line.size() + 1);
      if (is_write) {
        pending.push_back(replication.write(line));
      } else if (line.compare(0, 4, "get ") == 0) {
        pending.push_back(replication.get(line.substr(4)));
      } else if (line == "role") {
        output += replication.is_leader() ? "leader\n" : "follower\n";
      } else {
        output += is_add ? "error: too long\n" : "error: unknown request\n";
      }
    }
  }

  std::string input, output;
  std::deque<std::future<Reply>> pending;  ///< In the order of the requests.
  bool is_writing = false;                 ///< The pending requests are writes.
  bool has_input_ended = false, has_unknown_outcome = false;
};

int checked(int result) {
  return result >= 0 ? result : throw std::system_error(errno, std::generic_category());
}

int main(int argc, char** argv) try {
  if (argc < 4) throw std::invalid_argument("usage: counters PORT ID RAFT_ADDRESS...");
  const Settings settings;
  const auto port = static_cast<std::uint16_t>(std::stoul(argv[1]));
  const sockaddr_in address{AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
  const int listener = checked(socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0)), on = 1;
  checked(setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on));
  checked(bind(listener, reinterpret_cast<const sockaddr*>(&address), sizeof address));
  checked(listen(listener, SOMAXCONN));

  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);  // libraft's threads will inherit the mask.
  const int stop = checked(signalfd(-1, &signals, 0)), wakeup = checked(eventfd(0, EFD_NONBLOCK));
  const auto node = replicate(std::stoul(argv[2]), {argv + 3, argv + argc}, settings, wakeup);

  std::map<int, Connection> connections;
  while (true) {
    std::vector<pollfd> polled{{stop, POLLIN, 0}, {wakeup, POLLIN, 0}, {listener, POLLIN, 0}};
    for (const auto& each : connections) polled.push_back({each.first, each.second.events(), 0});
    poll(polled.data(), polled.size(), -1);
    if (polled[0].revents != 0) return node->has_failed() ? 1 : 0;
    eventfd_t wakeups = 0;
    eventfd_read(wakeup, &wakeups);
    const int accepted = accept4(listener, nullptr, nullptr, SOCK_NONBLOCK);
    if (accepted >= 0) connections.emplace(accepted, Connection());
    for (auto at = polled.begin() + 3; at != polled.end(); ++at) {
      if (connections.at(at->fd).serve(*at, *node, settings)) continue;
      connections.erase(at->fd);
      close(at->fd);
    }
  }
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
