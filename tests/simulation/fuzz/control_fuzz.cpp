// A request on the control socket. One that is accepted has all that its command needs, and neither
// a refusal nor the advice about its directory carries a control byte to the operator's terminal.
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>

#include "node/control/advice.hpp"
#include "node/control/channel.hpp"
#include "node/control/request.hpp"
#include "util/assert.hpp"
#include "util/printable.hpp"

namespace {

using namespace raft;
using namespace raft::control;

bool is_printable(std::string_view text) {
  return std::ranges::none_of(text, [](unsigned char byte) { return byte < 0x20 || byte == 0x7f; });
}

void check(const Request& request) {
  const auto is = [&](auto... verbs) { return ((request.verb == verbs) || ...); };
  RAFT_ASSERT(!request.directory.empty());
  RAFT_ASSERT(is_printable(raft::util::shell_word(request.directory)));
  RAFT_ASSERT(request.id || !is(Verb::add, Verb::remove, Verb::trust, Verb::join, Verb::recover));
  RAFT_ASSERT(request.addresses.empty() != is(Verb::add, Verb::join));
  RAFT_ASSERT(request.file.empty() != is(Verb::backup, Verb::restore));
  RAFT_ASSERT(bool(request.cluster) == is(Verb::join));
  for (const std::string& address : request.addresses) RAFT_ASSERT(is_printable(address));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  std::array<int, 2> ends{};
  RAFT_ASSERT(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()) == 0);
  Channel tool{storage::FileDescriptor(ends[0])};
  Channel node{storage::FileDescriptor(ends[1])};
  tool.send({reinterpret_cast<const char*>(data), std::min(size, 2 * message_bytes_max)});
  ::shutdown(ends[0], SHUT_WR);
  const Duration patience = std::chrono::minutes(1);
  const std::optional<std::string> bytes = node.read_until(request_end, patience);
  if (!bytes) return 0;
  RAFT_ASSERT(bytes->size() < message_bytes_max);
  const Result<Request> request = decode_request(*bytes);
  if (request) {
    check(*request);
    return 0;
  }
  node.send_exit({Exit::usage, request.error().detail});
  const std::optional<std::string> line = tool.read_until("\n", patience);
  RAFT_ASSERT(line && line->starts_with("exit 2 ") && is_printable(*line));
  return 0;
}
