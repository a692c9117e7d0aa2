// One connection between raftctl and a node. It carries one request:
//
//   node: "libraft-control 1\n"
//   tool: (word "\0")* "\0"
//   node: ("data " SIZE "\n" byte{SIZE})* "exit " CODE " " TEXT "\n"
//
// The tool sends nothing before the greeting. So a node that was frozen does not find an old
// request when it continues.
#pragma once

#include <sys/un.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <libraft/error.hpp>
#include <libraft/types.hpp>
#include "storage/posix.hpp"

namespace raft::control {

// The names in a data directory that raftctl and the node share.
inline constexpr const char* socket_name = "control";
inline constexpr const char* restore_name = "restore";

inline constexpr std::string_view greeting = "libraft-control 1";
/// The limit for a request, and for each line of an answer.
inline constexpr std::size_t message_bytes_max = std::size_t{16} << 10;

/// The exit codes of raftctl. They are interface.
enum class Exit : std::uint8_t { done, refused, usage, unknown_outcome, no_node };

struct Outcome {
  Exit code = Exit::done;
  std::string why{};
};

Outcome outcome_of(const Failure& failure);

/// Returns the address of the socket in an open directory. The path leads through the descriptor,
/// because an address holds only 107 bytes.
sockaddr_un address_in(const storage::FileDescriptor& directory);

class Channel {
 public:
  explicit Channel(storage::FileDescriptor socket) : socket_(std::move(socket)) {}

  /// Connects to the socket in `directory`, without waiting. Errors: data_missing if no process
  /// listens there; stopped if the directory is missing; others if that cannot be told.
  static Result<Channel> connect(const std::string& directory);

  // These return false if the peer has gone, or has read nothing for a minute.
  bool send(std::string_view bytes) const;
  bool send_data(std::string_view bytes) const;
  bool send_exit(const Outcome& outcome) const;

  /// Consumes the bytes up to and with `end`, and returns those before it. Absent: they exceed
  /// `message_bytes_max`, have not all arrived within `patience`, or the peer has gone.
  std::optional<std::string> read_until(std::string_view end, Duration patience);
  /// Returns at most `max` bytes. Empty: none has arrived within `patience`, or the peer has gone.
  std::string read_some(std::size_t max, Duration patience);
  /// Waits until there is something to read or the peer has gone. False: `patience` has passed.
  bool await_input(Duration patience) const;

  /// Whether the peer has gone, or shut_down() was called.
  bool is_closed() const;
  /// Ends all waiting on this channel, at both ends. Any thread may call this.
  void shut_down() const;

 private:
  bool receive(std::size_t max, Duration patience);

  storage::FileDescriptor socket_;
  std::string received_;
};

/// Waits for one of poll(2)'s `events` or for a hang-up, and returns what has happened.
int await_events(const storage::FileDescriptor& socket, short events, Duration patience);

}  // namespace raft::control
