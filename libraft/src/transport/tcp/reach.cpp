#include "transport/tcp/reach.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>

#include <libraft/settings.hpp>

namespace raft::net {

Result<void> check_reach(Reach reach, const boost::asio::ip::address& own,
                         const std::string& failure) {
  if (reach == Reach::network || is_loopback(Address{own.to_string()})) return {};
  return Error{Errc::invalid_argument,
               failure + " without TLS: any host that reaches " + own.to_string() +
                   " could take over the cluster; set NodeOptions::tls, or "
                   "NodeOptions::trusts_network if you trust all those hosts"};
}

Result<void> check_shared_port(Reach reach, const std::string& advertised) {
  if (reach == Reach::network) return {};
  const Result<Address> address = parse_address(advertised);
  if (!address) return address.error();
  // A name that does not resolve yet passes, because stream_of() checks each connection too.
  boost::asio::io_context context;
  boost::system::error_code ignored;
  const std::string failure = "cannot share the port " + advertised;
  for (const auto& found :
       boost::asio::ip::tcp::resolver(context).resolve(address->host, "0", ignored)) {
    if (Result<void> checked = check_reach(reach, found.endpoint().address(), failure); !checked) {
      return checked;
    }
  }
  return {};
}

}  // namespace raft::net
