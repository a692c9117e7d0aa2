// The least that an HTTP server can do: one `recv` and one `send` for each request, without a look
// at it. What a load generator gets from this is about the most it gets with such replies.
//
//     bare-server PORT REPLY
#include <netinet/in.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <span>
#include <string_view>

namespace {

int checked(int result) {
  if (result >= 0) return result;
  std::perror("bare-server");
  std::exit(1);
}

int listen_on(std::uint16_t port) {
  const int listener = checked(::socket(AF_INET, SOCK_STREAM, 0));
  const sockaddr_in address{AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
  checked(::bind(listener, reinterpret_cast<const sockaddr*>(&address), sizeof(address)));
  checked(::listen(listener, SOMAXCONN));
  return listener;
}

void watch(int poll, int socket) {
  epoll_event event{EPOLLIN, {.fd = socket}};
  checked(::epoll_ctl(poll, EPOLL_CTL_ADD, socket, &event));
}

// A small request arrives in one piece on loopback.
void answer(int client, std::string_view reply) {
  std::array<char, 8192> request;
  const bool has_asked = ::recv(client, request.data(), request.size(), 0) > 0;
  if (!has_asked || ::send(client, reply.data(), reply.size(), MSG_NOSIGNAL) < 0) ::close(client);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) {
    std::fputs("usage: bare-server PORT REPLY\n", stderr);
    return 2;
  }
  const int listener = listen_on(static_cast<std::uint16_t>(std::atoi(argv[1])));
  const std::string_view reply = argv[2];
  const int poll = checked(::epoll_create1(0));
  watch(poll, listener);
  for (std::array<epoll_event, 256> events;;) {
    const int ready = checked(::epoll_wait(poll, events.data(), events.size(), -1));
    for (const epoll_event& event : std::span(events).first(static_cast<std::size_t>(ready))) {
      if (event.data.fd == listener) {
        watch(poll, checked(::accept(listener, nullptr, nullptr)));
      } else {
        answer(event.data.fd, reply);
      }
    }
  }
}
