// Translates between HTTP and the cache: finds a request's route, checks who may use it, and calls
// its handler (handlers.hpp). Knows no socket.
#pragma once

#include <boost/asio/awaitable.hpp>
#include <memory>
#include <mutex>
#include <utility>

#include "kvserver/api/call.hpp"
#include "kvserver/api/events.hpp"
#include "kvserver/api/request_log.hpp"
#include "kvserver/api/tokens.hpp"
#include "kvserver/cache/cache.hpp"
#include "kvserver/http/http_counters.hpp"
#include "kvserver/http/responder.hpp"

namespace kv {

/// Runs on the cache's executor only, except where Responder allows any thread.
class Service final : public Responder {
 public:
  /// The cache, the counters, which `/metrics` shows, and the log, if there is one, outlive it.
  Service(Cache& cache, RouteLimits limits, const HttpCounters& counters, RequestLog* log = nullptr)
      : cache_(cache),
        limits_(std::move(limits)),
        counters_(counters),
        log_(log),
        host_names_(limits_.host_names) {
    cache.scheduler().count_unread_replies(counters.reply_bytes_unsent);
  }

  /// Call and service outlive it. What goes wrong is thrown as a Problem or a Refusal, here or
  /// while it is awaited.
  Answer serve(Call& call);
  /// Logs the call, which has got a reply with this status.
  void record(const Call& call, unsigned status) const {
    if (log_ != nullptr) log_->record(call, status, tokens_.get());
  }
  const RouteLimits& limits() const { return limits_; }

  /// Null: clients need none. Watches that the new ones do not allow end.
  void set_tokens(std::shared_ptr<const Tokens> tokens);
  /// Names of this node beside RouteLimits::host_names.
  void set_certified_names(const std::vector<std::string>& names);

  std::unique_ptr<Dialog> connect(Client& client) override;
  bool is_health_check(std::string_view target) const override;
  Pipelining pipelining_of(const Request& request) const override;
  bool has_tokens() const override { return share_tokens() != nullptr; }
  Screening screen(const Request& request) const override;
  void schedule(std::function<void()> step) override;
  RaftFields position() const override;
  bool draining() const override { return cache_.draining(); }

  // For the handlers.

  /// Cache::write() on the call's terms, of one operation that reads no value. Frees the request's
  /// body, which the command may view.
  boost::asio::awaitable<Replies> write(Call& call, const Operation& operation);
  /// The same for any command, once the job has room for the replies.
  boost::asio::awaitable<Replies> write(Call& call, Job& job, const Command& command);
  /// See Tokens::demand().
  Permit authorize(Right needed, std::string_view authorization) const {
    return tokens_ ? tokens_->demand(needed, authorization) : Permit{};
  }
  /// Whether the token of a read may also write this key, or all keys with this prefix.
  bool may_write(const Call& call, BytesView key) const;
  const std::shared_ptr<const Tokens>& tokens() const { return tokens_; }
  Cache& cache() const { return cache_; }
  EventWriter& events() { return events_; }
  const HttpCounters& counters() const { return counters_; }

 private:
  Answer handle(Call& call, const Route& route);
  boost::asio::awaitable<Replies> write_now(Call& call, const Command& command);
  Answer serve_or_redirect(Call& call, const Route& route);
  /// tokens() for any thread.
  std::shared_ptr<const Tokens> share_tokens() const;

  Cache& cache_;
  const RouteLimits limits_;
  const HttpCounters& counters_;
  RequestLog* const log_;
  std::vector<std::string> host_names_;
  EventWriter events_;
  // Only the cache's executor changes `tokens_`, so it needs the mutex to write, but not to read.
  mutable std::mutex tokens_mutex_;
  std::shared_ptr<const Tokens> tokens_;
};

}  // namespace kv
