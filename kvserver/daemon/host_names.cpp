#include "kvserver/daemon/host_names.hpp"

#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>

namespace kv {
namespace {

// Resolves a host name for loopback_warnings(), IPv4 addresses first. Returns nothing if that
// fails. Also returns nothing for a name such as "localhost": a user who explicitly asks for
// loopback needs no warning.
std::vector<raft::Address> addresses_of_name(const raft::Address& named) {
  if (is_loopback(named) || named.host.find("localhost") != std::string::npos) return {};
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (::getaddrinfo(named.host.c_str(), nullptr, &hints, &found) != 0) return {};
  std::vector<raft::Address> addresses;
  for (const int family : {AF_INET, AF_INET6}) {
    for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
      std::array<char, NI_MAXHOST> host{};
      if (one->ai_family == family && ::getnameinfo(one->ai_addr, one->ai_addrlen, host.data(),
                                                    NI_MAXHOST, nullptr, 0, NI_NUMERICHOST) == 0) {
        addresses.push_back({host.data(), named.port});
      }
    }
  }
  ::freeaddrinfo(found);
  return addresses;
}

}  // namespace

std::vector<std::string> loopback_warnings(const Options& options) {
  std::vector<std::string> warnings;
  const auto warn = [&](const std::string& flag, const raft::Address& named,
                        const raft::Address& bound) {
    const std::string port = std::to_string(named.port);
    warnings.push_back("--" + flag + "=" + to_string(named) + " listens on the loopback address " +
                       to_string(bound) + ", which other hosts cannot reach; correct " +
                       named.host + " in /etc/hosts, or write --" + flag + "=:" + port +
                       " --advertise-" + flag + "=" + to_string(named));
  };
  // Warn if a listener would bind only to loopback. The Raft listener binds to the first address
  // that its host name resolves to; the HTTP listener binds to all of them.
  const std::vector<raft::Address> of_raft = addresses_of_name(options.raft);
  if (!of_raft.empty() && is_loopback(of_raft.front())) warn("raft", options.raft, of_raft.front());
  const std::vector<raft::Address> of_http = addresses_of_name(options.http);
  if (!of_http.empty() && std::ranges::all_of(of_http, raft::is_loopback)) {
    warn("http", options.http, of_http.front());
  }
  return warnings;
}

}  // namespace kv
