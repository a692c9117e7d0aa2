// The commands of raftctl. The tool parses its command line here, and sends the same words to the
// node, which parses them again.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/types.hpp>

namespace raft::control {

enum class Verb : std::uint8_t {
  // For a running node.
  status,
  metrics,
  transfer,
  add,
  remove,
  backup,
  snapshot,
  compare,
  trust,
  reload_tls,
  // For a stopped node.
  inspect,
  log,
  join,
  restore,
  recover,
};

constexpr bool is_offline(Verb verb) { return verb >= Verb::inspect; }

/// A command with its arguments. Those that it does not take keep their defaults.
struct Request {
  Verb verb = Verb::status;
  std::string directory{};  ///< As the operator wrote it. The node uses it only in its advice.
  std::optional<GroupId> group{};
  NodeId id{};
  std::vector<std::string> addresses{};
  std::string file{};
  ClusterId cluster{};
  bool is_confirmed = false;
  bool is_durable = false;
  bool is_stale = false;
  std::optional<Duration> wait{};
  bool needs_health = false;  ///< Only with `wait`.
  std::optional<Index> from{};
  std::uint64_t count = 20;
};

/// Precedes the syntax in an error of parse_request(), in every release.
inline constexpr const char* usage_follows = "; usage: raftctl ";

/// Error: invalid_argument, which says what is wrong and shows the command's syntax.
Result<Request> parse_request(const std::vector<std::string>& words);

/// Ends an encoded request.
inline constexpr std::string_view request_end{"\0\0", 2};
/// The words must be ones that parse_request() accepts.
std::string encode_request(const std::vector<std::string>& words);
/// Parses the bytes before `request_end`. Error: as parse_request().
Result<Request> decode_request(std::string_view bytes);

/// Returns the syntax and the purpose of every command, for `raftctl --help`.
std::string describe_commands();

}  // namespace raft::control
