// Shuts a running node down gracefully after a signal or a failure.
#pragma once

#include <boost/asio/awaitable.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <functional>
#include <memory>
#include <string>

#include <libraft/log_writer.hpp>
#include <libraft/node.hpp>

namespace kv {

class Cache;
class Caretaker;
class Housekeeper;
class HttpServer;
struct HttpCounters;

/// Must be used only on the thread that runs the io_context.
class Shutdown {
 public:
  /// The components to stop. They must stay alive until the io_context has stopped running.
  struct Parts {
    raft::Node& node;
    Cache& cache;
    HttpServer& server;
    const HttpCounters& counters;
    Caretaker& caretaker;
    Housekeeper& housekeeper;
  };

  /// Makes SIGINT and SIGTERM terminate the process immediately during startup, which may be slow
  /// and is safe to repeat. watch() later enables graceful shutdown. Both arguments must outlive
  /// this object.
  Shutdown(boost::asio::io_context& context, const raft::LogWriter& log);

  /// From now on, SIGINT and SIGTERM are queued until watch() is called.
  void defer_signals();
  /// Makes SIGINT and SIGTERM start a graceful shutdown of `parts`. Call it once, before running
  /// the io_context. The shutdown finishes by stopping the io_context.
  void watch(const Parts& parts);
  /// Makes a shutdown without a failure spend up to `budget` on a snapshot of `group`.
  void prepare_with(raft::Group& group, raft::Duration budget);
  /// Begins the shutdown, as SIGTERM does.
  void begin();
  /// Logs the reason and begins the shutdown. If called again, the first exit code is kept.
  void fail(int code, const std::string& reason);
  /// While this flag is set, a shutdown exits the process immediately, because recovery cannot be
  /// stopped gracefully.
  void set_recovering(bool is_recovering) { is_recovering_ = is_recovering; }

  bool has_begun() const { return has_begun_; }
  int exit_code() const { return exit_code_; }

 private:
  boost::asio::awaitable<void> stop_in_order();
  boost::asio::awaitable<void> wait_until(const std::function<bool()>& condition,
                                          raft::Duration limit);

  boost::asio::io_context& context_;
  const raft::LogWriter& log_;
  boost::asio::signal_set signals_;
  std::unique_ptr<const Parts> parts_;
  raft::Group* group_ = nullptr;
  raft::Duration budget_{};
  int exit_code_ = 0;
  bool has_begun_ = false;
  bool is_recovering_ = false;
};

}  // namespace kv
