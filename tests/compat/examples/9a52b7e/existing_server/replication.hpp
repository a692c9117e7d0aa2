// All that the server sees of libraft. This header is C++11.
#pragma once

#include <future>
#include <memory>
#include <string>
#include <vector>

#include "settings.hpp"

struct Reply {
  std::string text;
  bool is_unknown;  ///< The write may or may not take effect.
};

struct Replication {
  virtual ~Replication() = default;
  virtual std::future<Reply> write(const std::string& command) = 0;
  virtual std::future<Reply> get(const std::string& key) = 0;
  virtual bool is_leader() = 0;
  virtual bool has_failed() = 0;  ///< A replica that fails sends SIGTERM to its process.
};

/// Starts node `id`, counted from 1. It writes to the eventfd `wakeup` whenever a reply is ready.
std::unique_ptr<Replication> replicate(unsigned long id, const std::vector<std::string>& members,
                                       const Settings& settings, int wakeup);
