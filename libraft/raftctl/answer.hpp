// The tool's end of the control socket.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include "node/control/channel.hpp"

namespace raft::ctl {

/// The reply of a running node to one command.
class Answer {
 public:
  /// Connects to the node in `directory`, and sends it the words. After an error the node has not
  /// got the command.
  static Result<Answer> ask(const std::string& directory, const std::vector<std::string>& words);

  /// Waits until read() has something to return. False: `patience` has passed.
  bool await(Duration patience) const { return channel_.await_input(patience); }
  /// Returns the next bytes of output, and nothing at the end. Error: the node has not finished its
  /// answer.
  Result<Bytes> read(std::size_t max);
  /// Present once read() has reached the end.
  const std::optional<control::Outcome>& outcome() const { return outcome_; }
  /// Whether the node has refused the command because its release does not know it.
  bool is_too_old() const { return is_too_old_; }

 private:
  explicit Answer(control::Channel channel) : channel_(std::move(channel)) {}

  bool read_frame_head();

  control::Channel channel_;
  std::size_t frame_bytes_left_ = 0;
  std::optional<control::Outcome> outcome_;
  bool is_too_old_ = false;
};

}  // namespace raft::ctl
