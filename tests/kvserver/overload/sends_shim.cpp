// Preloaded into a server. Whenever its main thread has sent to a peer, it appends that thread's
// processor time, in nanoseconds as an int64, to the file SENDS_FILE. Clients are at HTTP_PORT.
#include <dlfcn.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdint>
#include <cstdlib>
#include <ctime>
#include <string>

namespace {

const char* variable(const char* name) {
  const char* const value = std::getenv(name);
  if (value == nullptr) std::abort();
  return value;
}

bool is_peer(int socket) {
  static const int http_port = std::stoi(variable("HTTP_PORT"));
  sockaddr_in own{};
  socklen_t size = sizeof own;
  return getsockname(socket, reinterpret_cast<sockaddr*>(&own), &size) == 0 &&
         own.sin_family == AF_INET && ntohs(own.sin_port) != http_port;
}

ssize_t noted(int socket, ssize_t sent) {
  static const pid_t process = getpid();
  thread_local const bool is_main = gettid() == process;
  if (sent <= 0 || !is_main || !is_peer(socket)) return sent;
  static const int file = open(variable("SENDS_FILE"), O_WRONLY | O_CREAT | O_APPEND, 0600);
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  const std::int64_t nanoseconds = time.tv_sec * 1'000'000'000 + time.tv_nsec;
  if (write(file, &nanoseconds, sizeof nanoseconds) < 0) std::abort();
  return sent;
}

}  // namespace

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): the C library's are reserved.
extern "C" ssize_t send(int socket, const void* bytes, size_t size, int flags) {
  static const auto real = reinterpret_cast<decltype(&send)>(dlsym(RTLD_NEXT, "send"));
  return noted(socket, real(socket, bytes, size, flags));
}

extern "C" ssize_t sendmsg(int socket, const msghdr* message, int flags) {
  static const auto real = reinterpret_cast<decltype(&sendmsg)>(dlsym(RTLD_NEXT, "sendmsg"));
  return noted(socket, real(socket, message, flags));
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
