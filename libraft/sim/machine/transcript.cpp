#include "sim/machine/transcript.hpp"

#include <exception>

#include "sim/world/world.hpp"
#include "util/printable.hpp"

namespace raft::sim {
namespace {

constexpr std::size_t line_bytes_max = 160;

/// Falls back to the raw bytes if the user's `describe` throws, as it may for corrupt bytes.
template <class Call>
std::string text_or_bytes(BytesView bytes, Call describe) {
  try {
    return describe();
  } catch (const std::exception&) {
    return std::string(bytes);
  }
}

}  // namespace

std::string described(const Subject& subject, BytesView command) {
  if (command == time_call) return "on_time()";
  if (!subject.describe.command) return std::string(command);
  return text_or_bytes(command, [&] { return subject.describe.command(command); });
}

std::string described(const Subject& subject, BytesView command, BytesView reply) {
  if (!subject.describe.reply || command == time_call) return std::string(reply);
  return text_or_bytes(reply, [&] { return subject.describe.reply(command, reply); });
}

std::string one_line(BytesView text) {
  return text.empty() ? "(empty)" : util::printable(text, line_bytes_max);
}

std::string exchange_text(const Subject& subject, BytesView command, BytesView reply) {
  if (command == time_call && reply.empty()) return described(subject, command);
  return one_line(described(subject, command)) + " -> " +
         one_line(described(subject, command, reply));
}

Recorder::Recorder(World& world, const Node& node, GroupId group)
    : world_(world), transcript_(world.transcript(group)), node_(node.id), group_(group) {
  if (has_ended() || !world_.profile().has(Fault::upgrade)) return;
  transcript_.runs_earlier[node_] = node.old_since.has_value();
}

void Recorder::applies(const AppliedEntry& entry) {
  if (has_ended()) return;
  if (!transcript_.commands.contains(entry.index)) {
    transcript_.commands[entry.index] = {entry.index, entry.term, entry.time, entry.version,
                                         Bytes(entry.command)};
    transcript_.commands[entry.index].at = world_.now();
    if (entry.command == time_call) ++transcript_.time_calls;
  }
  if (!is_traced()) return;
  trace("applies " + to_string(entry.index) + ": " +
        one_line(described(world_.subject(), entry.command)));
}

/// Records and traces this node's reply to a command. Does nothing if the reply equals the first
/// one that any node gave to that command.
void Recorder::replied(const AppliedEntry& entry, const Bytes& reply) {
  if (has_ended()) return;
  const Subject& subject = world_.subject();
  RecordedCommand& command = transcript_.commands.at(entry.index);
  if (!command.replier) {
    command.replier = node_;
    command.reply = reply;
  } else if (command.reply != reply) {
    transcript_.other_replier = {node_, entry.index};
    transcript_.other_reply = reply;
  } else {
    return;
  }
  if (is_traced() && !command.is_time()) {
    trace("replies " + one_line(described(subject, entry.command, reply)));
  }
  if (world_.shows_commands && world_.timeline != nullptr) {
    world_.timeline->command(world_.now(), group_,
                             "node " + to_string(node_) + ", index " + to_string(entry.index) +
                                 ": " + exchange_text(subject, entry.command, reply));
  }
}

void Recorder::loads(Index before, Index after) {
  if (has_ended()) return;
  transcript_.restores.push_back({before, after});
  if (is_traced()) trace("loads the snapshot of index " + to_string(after));
}

void Recorder::reopened(Index at) {
  if (has_ended() || at == Index{}) return;
  transcript_.restores.push_back({at, at, true});
  if (is_traced()) trace("has opened its store at index " + to_string(at));
}

void Recorder::check_failed(Index at) {
  if (!has_ended()) transcript_.failed_check = {node_, at};
}

bool Recorder::has_ended() const { return world_.checkers(group_).violation().has_value(); }

bool Recorder::is_traced() const { return world_.shows_commands && world_.trace().prints(); }

void Recorder::trace(const std::string& text) {
  const std::string group = group_ == GroupId{} ? "" : "of group " + to_string(group_) + " ";
  world_.trace().remark(node_, "machine " + group + text);
}

}  // namespace raft::sim
