#include "kvserver/http/client.hpp"

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/ssl/host_name_verification.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http/read.hpp>
#include <boost/beast/http/string_body.hpp>
#include <boost/beast/http/write.hpp>
#include <optional>
#include <utility>

#include "kvserver/http/silence.hpp"

namespace kv {
namespace {

namespace asio = boost::asio;
namespace http = boost::beast::http;
using asio::ip::tcp;
using boost::system::error_code;

auto into(error_code& error) { return asio::redirect_error(asio::use_awaitable, error); }

}  // namespace

void DialTimes::run(asio::io_context& context, raft::Duration limit) const {
  while (!context.stopped() && Clock::now() - limit < connected.load())
    context.run_for(limit / 100);
}

std::string DialTimes::remark() const {
  const auto until = std::min(Clock::now(), resolved.load());
  return until - std::chrono::seconds(1) < begun.load() ? "" : " (the name look-up was slow)";
}

class HttpClient::Connection {
 public:
  Connection(asio::any_io_executor executor, raft::Address server, ClientTls tls,
             const std::string& token, std::shared_ptr<DialTimes> times)
      : server_(std::move(server)),
        tls_(std::move(tls)),
        times_(std::move(times)),
        socket_(std::move(executor)) {
    request_.set(http::field::host, to_string(server_));
    if (!token.empty()) request_.set(http::field::authorization, "Bearer " + token);
  }

  asio::awaitable<raft::Result<HttpAnswer>> ask(http::verb method, std::string target,
                                                std::string body) {
    std::string why;
    if (!is_open_) why = co_await open();
    if (!why.empty()) co_return raft::Error{raft::Errc::timed_out, std::move(why)};
    request_.method(method);
    request_.target(std::move(target));
    request_.body() = std::move(body);
    request_.prepare_payload();
    http::response<http::string_body> response;
    error_code error;
    if (encrypted_) {
      co_await exchange(*encrypted_, response, error);
    } else {
      co_await exchange(socket_, response, error);
    }
    is_open_ = !error && response.keep_alive();
    const bool may_want_tls = error == http::error::end_of_stream && !tls_.context;
    if (error) {
      co_return raft::Error{raft::Errc::timed_out,
                            error.message() + (may_want_tls ? "; does it want TLS?" : "")};
    }
    HttpAnswer answer{response.result_int(), std::move(response.body())};
    co_return answer;
  }

 private:
  // Returns what stands against it.
  asio::awaitable<std::string> open() {
    encrypted_.reset();
    buffer_.clear();
    error_code error;
    const auto executor = socket_.get_executor();
    times_->begun = DialTimes::Clock::now();
    times_->resolved = times_->connected = DialTimes::pending;
    const auto endpoints =
        tcp::resolver(executor).resolve(server_.host, std::to_string(server_.port), error);
    times_->resolved = DialTimes::Clock::now();
    for (const auto& endpoint : endpoints) {
      socket_ = tcp::socket(executor);
      socket_.open(endpoint.endpoint().protocol(), error);
      if (error) continue;
      // The system gives it a port on which a node may want to listen while it lingers.
      socket_.set_option(tcp::socket::reuse_address(true), error);
      break_when_silent(socket_.native_handle(), std::chrono::seconds(3));
      co_await socket_.async_connect(endpoint.endpoint(), into(error));
      if (!error) break;
    }
    if (error) co_return error.message();
    times_->connected = DialTimes::Clock::now();
    socket_.set_option(tcp::no_delay(true), error);
    if (!tls_.context) co_return "";
    encrypted_.emplace(socket_, *tls_.context);
    // RFC 6066 3: an IP address is not sent as the server's name.
    asio::ip::make_address(server_.host, error);
    if (error) ::SSL_set_tlsext_host_name(encrypted_->native_handle(), server_.host.c_str());
    if (tls_.checks_names) {
      encrypted_->set_verify_callback(asio::ssl::host_name_verification(server_.host), error);
    }
    co_await encrypted_->async_handshake(asio::ssl::stream_base::client, into(error));
    co_return error ? "the TLS handshake failed: " + error.message() : "";
  }

  template <class Stream>
  asio::awaitable<void> exchange(Stream& stream, http::response<http::string_body>& response,
                                 error_code& error) {
    co_await http::async_write(stream, request_, into(error));
    if (!error) co_await http::async_read(stream, buffer_, response, into(error));
  }

  const raft::Address server_;
  const ClientTls tls_;
  const std::shared_ptr<DialTimes> times_;
  tcp::socket socket_;
  std::optional<asio::ssl::stream<tcp::socket&>> encrypted_;  // Absent: plain HTTP.
  bool is_open_ = false;
  http::request<http::string_body> request_;
  boost::beast::flat_buffer buffer_;
};

HttpClient::HttpClient(asio::any_io_executor executor, raft::Address server, ClientTls tls,
                       std::string token, std::shared_ptr<DialTimes> times)
    : connection_(std::make_unique<Connection>(std::move(executor), std::move(server),
                                               std::move(tls), token, std::move(times))) {}

HttpClient::~HttpClient() = default;

asio::awaitable<raft::Result<HttpAnswer>> HttpClient::ask(std::string_view method,
                                                          std::string target, std::string body) {
  return connection_->ask(http::string_to_verb({method.data(), method.size()}), std::move(target),
                          std::move(body));
}

}  // namespace kv
