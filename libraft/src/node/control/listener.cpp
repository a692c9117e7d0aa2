#include "node/control/listener.hpp"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <system_error>

namespace raft::control {
namespace {

/// The whole request must arrive within this time.
constexpr Duration request_patience = std::chrono::seconds(5);
constexpr Duration pause_without_descriptors = std::chrono::milliseconds(100);

bool has_socket(const storage::FileDescriptor& directory) {
  struct stat found {};
  return ::fstatat(directory.get(), socket_name, &found, AT_SYMLINK_NOFOLLOW) == 0 &&
         S_ISSOCK(found.st_mode);
}

Error no_thread(const std::system_error& error) {
  return {Errc::busy, std::string("cannot start a thread for raftctl: ") + error.what()};
}

}  // namespace

Result<std::unique_ptr<Listener>> Listener::open(const std::string& directory, Serve serve,
                                                 util::Log log) {
  std::unique_ptr<Listener> listener(new Listener(std::move(serve), std::move(log)));
  if (const auto listening = listener->listen(directory); !listening) return listening.error();
  try {
    listener->acceptor_ = std::thread(&Listener::accept_all, listener.get());
  } catch (const std::system_error& error) {
    return no_thread(error);
  }
  return listener;
}

Result<void> Listener::listen(const std::string& directory) {
  const std::string path = directory + "/" + socket_name;
  storage::FileDescriptor folder(::open(directory.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (!folder) return storage::posix_error(errno, "open", directory);
  if (has_socket(folder)) {
    const Result<Channel> other = Channel::connect(directory);
    if (!other && other.code() == Errc::data_missing) ::unlinkat(folder.get(), socket_name, 0);
  }
  socket_ =
      storage::FileDescriptor(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const sockaddr_un address = address_in(folder);
  if (!socket_ ||
      ::bind(socket_.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
    return storage::posix_error(errno == EADDRINUSE ? EEXIST : errno, "create", path);
  }
  directory_ = std::move(folder);
  // No client can connect before listen(), so the process's umask does not matter.
  if (::fchmodat(directory_.get(), socket_name, S_IRUSR | S_IWUSR, 0) != 0 ||
      ::listen(socket_.get(), SOMAXCONN) != 0) {
    return storage::posix_error(errno, "listen on", path);
  }
  return {};
}

Listener::~Listener() {
  if (directory_ && has_socket(directory_)) ::unlinkat(directory_.get(), socket_name, 0);
  if (!acceptor_.joinable()) return;
  ::shutdown(socket_.get(), SHUT_RDWR);
  acceptor_.join();
  for (const Connection& connection : connections_) connection.channel.shut_down();
  for (Connection& connection : connections_) connection.thread.join();
}

void Listener::accept_all() {
  while ((await_events(socket_, POLLIN, std::chrono::hours(1)) & POLLHUP) == 0) {
    connections_.remove_if([](Connection& connection) {
      if (connection.is_served) connection.thread.join();
      return !connection.thread.joinable();
    });
    storage::FileDescriptor socket(::accept4(socket_.get(), nullptr, nullptr, SOCK_CLOEXEC));
    if (socket) {
      admit(std::move(socket));
    } else {
      await_events(socket_, 0, pause_without_descriptors);
    }
  }
}

void Listener::admit(storage::FileDescriptor socket) {
  Connection& connection = connections_.emplace_back(std::move(socket));
  connection.channel.send(std::string(greeting) + "\n");
  std::string refusal =
      "the node serves " + std::to_string(connections_max) + " other commands; try again later";
  try {
    if (connections_.size() <= connections_max) {
      connection.thread = std::thread([this, &connection] {
        connection.channel.send_exit(answer(connection.channel));
        connection.is_served = true;
        connection.channel.shut_down();
      });
      return;
    }
  } catch (const std::system_error& error) {
    refusal = no_thread(error).detail;
    RAFT_LOG(log_, warning, refusal);
  }
  connection.channel.send_exit({Exit::refused, refusal});
  connections_.pop_back();
}

Outcome Listener::answer(Channel& channel) const try {
  const std::optional<std::string> bytes = channel.read_until(request_end, request_patience);
  if (!bytes) return {Exit::usage, "the request is too long, or has not arrived in time"};
  const Result<Request> request = decode_request(*bytes);
  if (!request) return {Exit::usage, request.error().detail};
  if (is_offline(request->verb)) return {Exit::usage, "this command is for a stopped node"};
  return serve_(*request, channel);
} catch (const Failure& failure) {
  return outcome_of(failure);
} catch (const std::exception& error) {
  return {Exit::unknown_outcome, error.what()};
}

}  // namespace raft::control
