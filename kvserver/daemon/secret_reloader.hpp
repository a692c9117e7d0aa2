// Keeps a node's certificates and tokens, and reads them again on SIGHUP or when their files
// change.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <csignal>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <libraft/log_writer.hpp>
#include "kvserver/daemon/file_watch.hpp"
#include "kvserver/daemon/secrets.hpp"

namespace kv {

/// Use it only on the thread that runs `context`. The other arguments must outlive it, too.
class SecretReloader {
 public:
  struct Callbacks {
    std::function<raft::Result<void>()> reload_raft_tls;  ///< See raft::Node::reload_tls().
    std::function<void()> reloaded;  ///< Follows each attempt, even one that has failed.
  };

  SecretReloader(boost::asio::io_context& context, const Options& options,
                 const raft::LogWriter& log, Callbacks callbacks)
      : context_(context), options_(options), log_(log), callbacks_(std::move(callbacks)) {}

  void watch_hangups();
  /// Called before the files are first read, so that no change is missed.
  void watch_secrets();
  /// Reads the files for the first time.
  Failure read();

  const Secrets& secrets() const { return secrets_; }
  /// Whether the last reload has failed.
  bool has_error() const { return !reload_error_.empty(); }

 private:
  void reload(const std::string& cause);
  Failure reload_certificates(std::vector<std::string>& warnings);
  Failure reload_tokens(std::vector<std::string>& warnings);

  boost::asio::io_context& context_;
  const Options& options_;
  const raft::LogWriter& log_;
  const Callbacks callbacks_;
  boost::asio::signal_set hangups_{context_, SIGHUP};
  std::optional<FileWatch> file_watch_;
  std::string reload_error_;  // Of the last reload; empty if that has worked.
  Secrets secrets_;
};

}  // namespace kv
