#include "answer.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include <libraft/settings.hpp>
#include "node/control/request.hpp"
#include "util/printable.hpp"

namespace raft::ctl {
namespace {

/// A child that the program has forked may keep a dead node's socket open, so no wait is endless.
constexpr Duration greeting_patience = std::chrono::seconds(5);
constexpr Duration frame_patience = std::chrono::seconds(30);

}  // namespace

Result<Answer> Answer::ask(const std::string& directory, const std::vector<std::string>& words) {
  Result<control::Channel> channel = control::Channel::connect(directory);
  if (!channel && channel.code() != Errc::data_missing) return channel.error();
  if (!channel) {
    return Error{Errc::stopped,
                 "no node runs in " + directory +
                     ", or it is still starting, or its program does not set control_socket; for a "
                     "stopped node, read its log, and run: raftctl inspect " +
                     util::shell_word(directory)};
  }
  const std::optional<std::string> greeting = channel->read_until("\n", greeting_patience);
  if (!greeting) {
    return Error{Errc::timed_out, "the node in " + directory +
                                      " does not answer: its process is frozen, or has no file "
                                      "descriptor left"};
  }
  if (*greeting != control::greeting) {
    return Error{Errc::newer_format, "the socket in " + directory +
                                         " speaks another protocol; use the raftctl of the "
                                         "program's release"};
  }
  // A node that refuses the connection does not read this, but it still says why.
  channel->send(control::encode_request(words));
  return Answer(*std::move(channel));
}

Result<Bytes> Answer::read(std::size_t max) {
  const Error cut_off{Errc::unknown_outcome, "the node has ended, or has stopped answering"};
  while (frame_bytes_left_ == 0) {
    if (outcome_) return Bytes();
    if (!read_frame_head()) return cut_off;
  }
  Bytes bytes = channel_.read_some(std::min(max, frame_bytes_left_), frame_patience);
  if (bytes.empty()) return cut_off;
  frame_bytes_left_ -= bytes.size();
  return bytes;
}

bool Answer::read_frame_head() {
  const std::string line = channel_.read_until("\n", frame_patience).value_or("");
  if (line.starts_with("data ")) {
    const std::optional<std::uint64_t> size = parse_number(line.substr(5));
    frame_bytes_left_ = size.value_or(0);
    return size.has_value();
  }
  if (!line.starts_with("exit ") || line.size() < 7 || line[5] < '0' || line[5] > '9') return false;
  outcome_ = {static_cast<control::Exit>(line[5] - '0'), line.substr(7)};
  // This tool has parsed the same words, so only an older parser can refuse them.
  const std::size_t syntax = outcome_->why.find(control::usage_follows);
  is_too_old_ = outcome_->code == control::Exit::usage && syntax != std::string::npos;
  if (is_too_old_) {
    outcome_ = {control::Exit::refused,
                "the node's release of libraft is too old: its " + outcome_->why.substr(0, syntax)};
  }
  return true;
}

}  // namespace raft::ctl
