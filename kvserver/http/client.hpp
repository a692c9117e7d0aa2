// This program as a client of HTTP servers: of the nodes that it joins, and of those that it loads.
#pragma once

#include <atomic>
#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/io_context.hpp>
#include <memory>
#include <string>
#include <string_view>

#include <libraft/error.hpp>
#include <libraft/settings.hpp>
#include "kvserver/http/tls.hpp"

namespace kv {

struct HttpAnswer {
  unsigned status = 0;
  std::string body{};
};

/// When a client last looked up its server and connected. `pending`: it has not got that far.
struct DialTimes {
  using Clock = std::chrono::steady_clock;
  static constexpr Clock::time_point pending = Clock::time_point::max();
  std::atomic<Clock::time_point> begun{pending}, resolved{pending}, connected{pending};

  /// Runs the client's context until its work is done, or it has been connected for `limit`. The
  /// look-up and each address have timeouts of their own, after which the next server is tried.
  void run(boost::asio::io_context& context, raft::Duration limit) const;
  /// Text to append to an error; empty unless the look-up was slow. Any thread.
  std::string remark() const;
};

/// One connection, opened when it is needed and again after an error, with one request at a time.
/// Destroy it once that has ended.
class HttpClient {
 public:
  /// `tls`: null for plain HTTP. `token`: shown with every request, unless it is empty.
  /// `times` is kept up to date by the client.
  HttpClient(boost::asio::any_io_executor executor, raft::Address server, ClientTls tls,
             std::string token, std::shared_ptr<DialTimes> times = std::make_shared<DialTimes>());
  ~HttpClient();

  /// Blocks while a name is looked up. Errors: timed_out, saying why there is no answer.
  boost::asio::awaitable<raft::Result<HttpAnswer>> ask(std::string_view method, std::string target,
                                                       std::string body = {});

 private:
  class Connection;

  const std::unique_ptr<Connection> connection_;
};

}  // namespace kv
