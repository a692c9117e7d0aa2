// A cluster of one node in this process, and a client for its control socket.
#pragma once

#include <atomic>
#include <catch2/catch.hpp>
#include <libraft/raft.hpp>
#include <mutex>
#include <string>
#include <vector>

#include "node/control/channel.hpp"
#include "node/control/request.hpp"
#include "tests/libraft/durable/scratch.hpp"
#include "tests/support/wait_until.hpp"

namespace control_tests {

using namespace raft;
using namespace std::chrono_literals;
using control::Channel;
using control::Exit;
using test_support::wait_until;

struct Counter final : MemoryMachine {
  Bytes apply(const AppliedEntry&) override { return std::to_string(++count); }
  Bytes save() const override { return std::to_string(count) + std::string(padding, ' '); }
  void load(const Bytes& saved) override { count = std::stol(saved); }

  long count = 0;
  std::size_t padding = 0;
};

/// Collects the warnings of a node.
class Warnings {
 public:
  LogSink sink() {
    return [this](LogLevel level, std::string_view, std::string_view line) {
      const std::lock_guard lock(mutex_);
      if (level >= LogLevel::warning) text_.append(line).append("\n");
    };
  }
  std::string text() {
    const std::lock_guard lock(mutex_);
    return text_;
  }

 private:
  std::mutex mutex_;
  std::string text_;
};

inline ServerOptions alone_in(const std::string& directory) {
  ServerOptions options{.id = 1, .data_dir = directory, .patience = 5min, .control_socket = true};
  options.node.listen = "127.0.0.1:0";
  options.group.founding = bootstrap_alone();
  return options;
}

inline Channel greeted(const std::string& directory) {
  Channel channel = Channel::connect(directory).value();
  REQUIRE(channel.read_until("\n", 1min) == control::greeting);
  return channel;
}

struct Reply {
  Exit code;
  std::string output;
  std::string why;
};

inline Reply reply_on(Channel& channel) {
  std::string output;
  while (true) {
    const std::string line = channel.read_until("\n", 1min).value();
    if (line.starts_with("exit ")) return {Exit(line[5] - '0'), output, line.substr(7)};
    for (const std::size_t end = output.size() + std::stoul(line.substr(5)); output.size() < end;) {
      const std::string bytes = channel.read_some(end - output.size(), 1min);
      REQUIRE_FALSE(bytes.empty());
      output += bytes;
    }
  }
}

/// Sends a command, whose second word is the directory.
inline Reply ask(const std::vector<std::string>& words) {
  Channel channel = greeted(words.at(1));
  channel.send(control::encode_request(words));
  return reply_on(channel);
}

}  // namespace control_tests
