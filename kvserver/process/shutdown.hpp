// Ends a serving node in order, on a signal or a failure.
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

/// Used on the thread that runs the context.
class Shutdown {
 public:
  /// What has to be stopped. All of it outlives the context's run.
  struct Parts {
    raft::Node& node;
    Cache& cache;
    HttpServer& server;
    const HttpCounters& counters;
    Caretaker& caretaker;
    Housekeeper& housekeeper;
  };

  /// Makes SIGINT and SIGTERM end the process at once, since the startup before watch() may take
  /// long and is safe to repeat. Both arguments must outlive this object.
  Shutdown(boost::asio::io_context& context, const raft::LogWriter& log);

  /// From now on, SIGINT and SIGTERM are queued until watch() is called.
  void defer_signals();
  /// Called once, before the context runs. The shutdown ends by stopping the context.
  void watch(const Parts& parts);
  /// Begins the shutdown, as SIGTERM does.
  void begin();
  /// Logs the reason and begins the shutdown. The first exit code counts.
  void fail(int code, const std::string& reason);
  /// A recovery cannot be interrupted: a shutdown during one ends the process at once.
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
  int exit_code_ = 0;
  bool has_begun_ = false;
  bool is_recovering_ = false;
};

}  // namespace kv
