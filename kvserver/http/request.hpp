// One HTTP request as routes see it, without a socket.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace kv {

enum class Method : std::uint8_t { get, head, put, post, delete_, patch, options, other };

/// The name as in the request line: "GET". other: "".
std::string_view to_string(Method);
Method method_of(std::string_view name);

/// The header fields that mean something to us. Views into the bytes that were received.
struct RequestHeaders {
  std::optional<std::string_view> host;
  std::optional<std::string_view> accept;
  std::optional<std::string_view> if_match;
  std::optional<std::string_view> if_none_match;
  std::optional<std::string_view> idempotency_key;
  std::optional<std::string_view> last_event_id;
  std::optional<std::string_view> prefer;
  std::optional<std::string_view> content_encoding;
  std::optional<std::string_view> authorization;
  // What browsers say of the page behind a request.
  std::optional<std::string_view> fetch_site;
  std::optional<std::string_view> origin;
  std::optional<std::string_view> referer;
  std::optional<std::string_view> user_agent;
  // Parts of a write.
  std::optional<std::string_view> content_range{};
  std::optional<std::string_view> ttl{};  ///< X-KV-TTL.
  std::optional<std::string_view> pin{};  ///< X-KV-Pin.
  bool is_speculative = false;            ///< A browser's prefetch or prerender.
};

inline bool is_browser(const RequestHeaders& headers) {
  return headers.user_agent && headers.user_agent->starts_with("Mozilla/");
}

/// The views are valid until the reply.
struct Request {
  Method method = Method::get;
  std::string_view target;  ///< As received, still percent-encoded.
  RequestHeaders headers;
  std::string body;
  bool is_encrypted = false;                        ///< It came over TLS.
  std::chrono::steady_clock::time_point arrived{};  ///< It had been received completely by then.
  std::size_t dropped_bytes = 0;  ///< Received, but not kept in `body`. See Screening.
};

/// The connection that a request came from, as its handler sees it.
class Client {
 public:
  virtual ~Client() = default;
  /// Calls `leave`, should the client go before its reply comes. Null: not any more. False: it has
  /// gone already.
  virtual bool on_leaving(std::function<void()> leave) = 0;
  /// The present write has its place in the order of writes, so the client's next one may begin
  /// once the handler suspends.
  virtual void let_next_write_begin() {}
  /// When the connection last stopped waiting for this client, or for an earlier run.
  virtual std::chrono::steady_clock::time_point resumed_at() const { return {}; }
  /// Its IP address, for the log.
  virtual std::string_view address() const { return "an unknown address"; }
};

}  // namespace kv
