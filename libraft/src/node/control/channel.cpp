#include "node/control/channel.hpp"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <chrono>

#include "util/printable.hpp"

namespace raft::control {
namespace {

/// A backup holds a capture of the state, which must not stay for a tool that has stalled.
constexpr Duration send_patience = std::chrono::minutes(1);

Duration steady_time() { return std::chrono::steady_clock::now().time_since_epoch(); }

}  // namespace

Outcome outcome_of(const Failure& failure) {
  if (failure.code() != Errc::unknown_outcome) return {Exit::refused, failure.what()};
  return {Exit::unknown_outcome,
          std::string(failure.what()) + "; `raftctl status` shows whether the command took effect"};
}

sockaddr_un address_in(const storage::FileDescriptor& directory) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  const std::string path = "/proc/self/fd/" + std::to_string(directory.get()) + "/" + socket_name;
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  return address;
}

int await_events(const storage::FileDescriptor& socket, short events, Duration patience) {
  const Duration until = steady_time() + patience;
  pollfd polled{socket.get(), events, 0};
  while (true) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - steady_time()).count();
    const int ready = ::poll(&polled, 1, left > 0 ? static_cast<int>(left) : 0);
    if (ready >= 0 || errno != EINTR) return ready > 0 ? polled.revents : 0;
  }
}

Result<Channel> Channel::connect(const std::string& directory) {
  const storage::FileDescriptor folder(::open(directory.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (!folder && errno == ENOENT) {
    return Error{Errc::stopped, storage::posix_error(ENOENT, "open", directory).detail};
  }
  if (!folder) return storage::posix_error(errno, "open", directory);
  storage::FileDescriptor socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const sockaddr_un address = address_in(folder);
  if (socket &&
      ::connect(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0) {
    return Channel(std::move(socket));
  }
  if (errno == ENOENT || errno == ECONNREFUSED) return Errc::data_missing;
  return storage::posix_error(errno, "connect to", directory + "/" + socket_name);
}

bool Channel::send(std::string_view bytes) const {
  while (!bytes.empty() && await_events(socket_, POLLOUT, send_patience) != 0) {
    const ssize_t sent =
        ::send(socket_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (sent < 0 && errno != EINTR && errno != EAGAIN) break;
    if (sent > 0) bytes.remove_prefix(static_cast<std::size_t>(sent));
  }
  // What is sent after half a frame would be taken for the rest of that frame.
  if (!bytes.empty()) shut_down();
  return bytes.empty();
}

bool Channel::send_data(std::string_view bytes) const {
  return send("data " + std::to_string(bytes.size()) + "\n") && send(bytes);
}

bool Channel::send_exit(const Outcome& outcome) const {
  return send("exit " + std::to_string(static_cast<int>(outcome.code)) + " " +
              util::printable(outcome.why, message_bytes_max / 2) + "\n");
}

std::optional<std::string> Channel::read_until(std::string_view end, Duration patience) {
  const Duration until = steady_time() + patience;
  std::size_t size = 0;
  while ((size = received_.find(end)) == std::string::npos) {
    const Duration left = until - steady_time();
    if (received_.size() >= message_bytes_max || left < Duration{0} ||
        !receive(message_bytes_max - received_.size(), left)) {
      return std::nullopt;
    }
  }
  std::string bytes = received_.substr(0, size);
  received_.erase(0, size + end.size());
  return bytes;
}

std::string Channel::read_some(std::size_t max, Duration patience) {
  if (received_.empty()) receive(max, patience);
  std::string bytes = received_.substr(0, max);
  received_.erase(0, max);
  return bytes;
}

bool Channel::receive(std::size_t max, Duration patience) {
  if (await_events(socket_, POLLIN, patience) == 0) return false;
  const std::size_t before = received_.size();
  received_.resize(before + max);
  const ssize_t got = ::recv(socket_.get(), received_.data() + before, max, MSG_DONTWAIT);
  received_.resize(before + static_cast<std::size_t>(std::max<ssize_t>(got, 0)));
  return got > 0;
}

bool Channel::await_input(Duration patience) const {
  return !received_.empty() || await_events(socket_, POLLIN, patience) != 0;
}

bool Channel::is_closed() const { return await_events(socket_, 0, Duration{0}) != 0; }

void Channel::shut_down() const { ::shutdown(socket_.get(), SHUT_RDWR); }

}  // namespace raft::control
