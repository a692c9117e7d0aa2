#include "sim/machine/comparison.hpp"

#include <algorithm>
#include <utility>

#include "sim/machine/own_command.hpp"
#include "util/printable.hpp"

namespace raft::sim {
namespace {

constexpr std::size_t shown_bytes_max = 200;
constexpr std::size_t bytes_before_difference = 40;
static_assert(4 * bytes_before_difference < shown_bytes_max, "an escaped byte takes four");

std::string in_quotes(BytesView bytes) {
  return '"' + util::printable(bytes, shown_bytes_max) + '"';
}

std::string indented(const std::string& text) { return "  " + text + '\n'; }

std::string the_node(NodeId node) { return "node " + to_string(node); }

}  // namespace

std::string difference_of(const std::string& one, const Bytes& bytes_of_one,
                          const std::string& other, const Bytes& bytes_of_other) {
  const auto differing = std::mismatch(bytes_of_one.begin(), bytes_of_one.end(),
                                       bytes_of_other.begin(), bytes_of_other.end());
  const auto at = static_cast<std::size_t>(differing.first - bytes_of_one.begin());
  const std::size_t from = at - std::min(at, bytes_before_difference);
  const std::string dots = from > 0 ? ": ... " : ": ";
  return indented("the first difference is at byte " + std::to_string(at)) +
         indented(one + dots + in_quotes(bytes_of_one.substr(from))) +
         indented(other + dots + in_quotes(bytes_of_other.substr(from)));
}

std::string second_node_name(NodeId first, NodeId second) {
  return the_node(second) + (first == second ? " after a restart" : "");
}

void Comparison::started(NodeId node) {
  origins_[node] = "has executed everything itself";
  staged_.erase(node);
}

void Comparison::reopened(NodeId node, Index index) {
  if (index > Index{}) origins_[node] = "has opened its store at " + to_string(index);
}

void Comparison::executed(NodeId node, const AppliedEntry& entry, const Bytes& reply,
                          const std::optional<Bytes>& state, bool read_clock) {
  if (!difference_.empty()) return;
  const bool is_time = entry.command == time_call;
  const std::string at = " at " + to_string(entry.index);
  const std::string command =
      (is_time ? "on_time()" : "the command " + in_quotes(entry.command)) + at;
  if (read_clock) {
    clock_reader_ = is_time ? "on_time() has read the wall clock, last" + at
                            : "apply() has read the wall clock, last for " + command;
  }
  if (!state) staged_[node] += indented(command);
  const Seen& first = replies_.emplace(entry.index, Seen{node, reply}).first->second;
  std::string lines = reply_difference(" replies", first, {node, reply});
  if (state) lines += state_difference(node, entry.index, *state);
  if (lines.empty()) return;
  // An earlier difference between captured states would have been reported instead.
  const std::string before = state ? "before it both saved the same; " : "";
  difference_ = indented(command) + lines +
                indented(before + the_node(node) + " " + origins_[node]) + cause();
}

void Comparison::committed(NodeId node, Index index, const Bytes& state) {
  const std::string commands = std::exchange(staged_[node], {});
  const std::string lines = state_difference(node, index, state);
  if (lines.empty()) return;
  found(commands + lines + indented(the_node(node) + " " + origins_[node]) + cause() +
        (has_digest_ ? "" : digest_advice));
}

/// Empty if the replies are equal.
std::string Comparison::reply_difference(const char* verb, const Seen& first, const Seen& second) {
  if (first.bytes == second.bytes) return {};
  return difference_of(the_node(first.node) + verb, first.bytes,
                       second_node_name(first.node, second.node) + verb, second.bytes);
}

/// Empty if the node is the first at this index, or has the state of the first.
std::string Comparison::state_difference(NodeId node, Index index, const Bytes& state) {
  const Seen& first = states_.emplace(index, Seen{node, state}).first->second;
  if (first.bytes == state) return {};
  return difference_of(the_node(first.node) + " saves", first.bytes,
                       second_node_name(first.node, node) + " saves", state);
}

std::string Comparison::cause() const {
  const std::string general =
      indented("so apply() uses something that is not the same everywhere,") +
      indented("or a part of the state is lost when it is saved and read again");
  if (clock_reader_.empty()) return general;
  return general + indented(clock_reader_) +
         indented(
             "each node has another date here: if the date counts, put the time into the command");
}

void Comparison::restored(NodeId node, Index index, const std::optional<Bytes>& snapshot,
                          const Bytes& state) {
  origins_[node] = "was restored from what was saved at " + to_string(index);
  staged_.erase(node);
  const auto known = states_.find(index);
  if (!snapshot && known == states_.end()) return;
  const Bytes& saved = snapshot ? *snapshot : known->second.bytes;
  if (saved == state) return;
  found(
      indented(the_node(node) + " " + origins_[node] + ", and then has another state") +
      difference_of("the snapshot", saved, the_node(node), state) +
      indented("so restore() or load() keeps something of the old state, or leaves something out") +
      (snapshot
           ? (has_digest_ ? "" : digest_advice)
           : indented("or capture() leaves something out, or is not a frozen view of the state")));
}

void Comparison::found(const std::string& difference) {
  if (difference_.empty()) difference_ = difference;
}

void Comparison::read(NodeId node, Index index, const Bytes& reply) {
  const auto [known, is_new] = reads_.emplace(index, Seen{node, reply});
  const Seen& first = known->second;
  if (is_new || !difference_.empty() || first.bytes == reply) return;
  difference_ = indented("the same read behind " + to_string(index)) +
                reply_difference(" answers", first, {node, reply});
}

void Comparison::changed_by_read(NodeId node, Index index, const Bytes& before,
                                 const Bytes& after) {
  if (!difference_.empty()) return;
  difference_ = indented("a read behind " + to_string(index) + " changes the machine of " +
                         the_node(node) + " alone") +
                difference_of("before it", before, "after it", after);
}

}  // namespace raft::sim
