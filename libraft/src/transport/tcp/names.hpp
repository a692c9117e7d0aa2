// Resolves host names without blocking.
#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <boost/system/error_code.hpp>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <libraft/settings.hpp>

namespace raft::net {

/// Each look-up has a thread of its own, for it cannot be stopped and a silent name server may take
/// half a minute. Asio's resolver has one thread for all look-ups, and the end of the context waits
/// for it. Used on one strand.
class Names {
 public:
  struct Answer {
    boost::system::error_code error;
    std::vector<boost::asio::ip::tcp::endpoint> endpoints;
  };

  /// Absent: not resolved yet, ask again in a moment. An answer is kept until it is fetched, once:
  /// so a slow look-up serves a later attempt.
  std::optional<Answer> look_up(const Address& address);

 private:
  struct Question;

  std::map<std::string, std::shared_ptr<Question>> questions_;  ///< At most one for each address.
};

}  // namespace raft::net
