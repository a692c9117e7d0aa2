#include "transport/tcp/socket_options.hpp"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <string>

namespace raft::net {
namespace {

void set(int socket, int level, int option, int value) {
  static_cast<void>(::setsockopt(socket, level, option, &value, sizeof value));
}

// TCP notices a dead peer of an idle connection only by keepalive probes. While data is under way,
// the user timeout decides, on systems that have it.
void enable_keepalive(int socket, Duration silence_max) {
  using std::chrono::duration_cast;
  const auto seconds = static_cast<int>(duration_cast<std::chrono::seconds>(silence_max).count());
  set(socket, SOL_SOCKET, SO_KEEPALIVE, 1);
#ifdef TCP_KEEPIDLE
  const int probes = 3;
  set(socket, IPPROTO_TCP, TCP_KEEPIDLE, std::max(1, seconds - probes));
  set(socket, IPPROTO_TCP, TCP_KEEPINTVL, 1);
  set(socket, IPPROTO_TCP, TCP_KEEPCNT, probes);
#else
  static_cast<void>(seconds);
#endif
#ifdef TCP_USER_TIMEOUT
  set(socket, IPPROTO_TCP, TCP_USER_TIMEOUT,
      static_cast<int>(duration_cast<std::chrono::milliseconds>(silence_max).count()));
#endif
}

void close_on_exec(int descriptor) {
  const int flags = ::fcntl(descriptor, F_GETFD);
  if (flags >= 0) {
    static_cast<void>(::fcntl(descriptor, F_SETFD, flags | FD_CLOEXEC));
  }
}

}  // namespace

void prepare_stream(boost::asio::ip::tcp::socket& socket, Duration silence_max) {
  boost::system::error_code ignored;
  socket.non_blocking(true, ignored);
  socket.set_option(boost::asio::ip::tcp::no_delay(true), ignored);
  enable_keepalive(socket.native_handle(), silence_max);
  close_on_exec(socket.native_handle());
}

Result<boost::asio::ip::tcp::socket> stream_of(const boost::asio::any_io_executor& executor,
                                               int descriptor, Reach reach) {
  using boost::asio::ip::tcp;
  const auto option = [descriptor](int name) {
    int value = 0;
    socklen_t size = sizeof value;
    return ::getsockopt(descriptor, SOL_SOCKET, name, &value, &size) == 0 ? value : -1;
  };
  const int family = option(SO_DOMAIN);
  std::string fault = "it is no TCP connection";
  if ((family == AF_INET || family == AF_INET6) && option(SO_TYPE) == SOCK_STREAM &&
      option(SO_ACCEPTCONN) == 0) {
    tcp::socket socket(executor);
    boost::system::error_code error;
    socket.assign(family == AF_INET ? tcp::v4() : tcp::v6(), descriptor, error);
    if (!error) {
      const auto own = socket.local_endpoint(error).address();
      const Result<void> allowed = check_reach(reach, own, "cannot adopt a connection");
      if (!allowed) return allowed.error();
      return socket;
    }
    fault = error.message();
  }
  ::close(descriptor);
  return Error{Errc::invalid_argument,
               "cannot adopt descriptor " + std::to_string(descriptor) + ": " + fault};
}

void close_on_exec(boost::asio::ip::tcp::acceptor& acceptor) {
  close_on_exec(acceptor.native_handle());
}

}  // namespace raft::net
