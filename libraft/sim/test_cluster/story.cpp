#include "sim/test_cluster/story.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace raft::sim {
namespace {

constexpr std::size_t kept_lines_max = 30;

}  // namespace

std::string thousandths(std::int64_t count) {
  return std::to_string(count / 1000) + "." + std::to_string(1000 + count % 1000).substr(1);
}

std::string seconds_of(Duration duration) {
  return thousandths(duration / std::chrono::milliseconds(1)) + " s";
}

std::string text_of(const Session& session) {
  if (session.client.starts_with('\0')) return "no session";
  if (session.sequence == Session::single_number) return "request " + one_line(session.client);
  return "session " + one_line(session.client) + " #" + std::to_string(session.sequence);
}

Story::Story(World& world) : world_(world) {
  world_.on_entry([this](NodeId id, GroupId, Phase phase) {
    if (phase != Phase::elected) return;
    fault(id, "leads term " + to_string(world_.replica(id)->core().term()));
  });
}

void Story::fault(NodeId id, const std::string& what) { add(faults_, id, {world_.now(), what}); }

void Story::failed_call(NodeId id, const std::string& kind, const std::string& what) {
  add(failed_calls_, id, {world_.now(), what, kind + to_string(id)});
}

void Story::add(Lines& lines, NodeId id, Line line) {
  if (world_.checkers().violation()) return;
  if (id) line.text.insert(0, node_name(id) + ": ");
  const auto same = std::ranges::find(lines, line.kind, &Line::kind);
  if (!line.kind.empty() && same != lines.end()) {
    line.earlier = same->earlier + 1;
    lines.erase(same);
  }
  lines.push_back(std::move(line));
  if (lines.size() > kept_lines_max) lines.pop_front();
}

void Story::sent(const Session& session, NodeId via, const std::string& caller) {
  constexpr const char* repeated = ", with retries";
  const std::uint64_t number = Command{{}, session.sequence, {}}.number();
  std::string& text = senders_[Fingerprint().mix(session.client).mix(number).value()];
  if (text.empty()) {
    text = "; " + caller + " sent it to " + node_name(via) + " at " + seconds_of(world_.now()) +
           ", " + text_of(session);
  } else if (!text.ends_with(repeated)) {
    text += repeated;
  }
}

Story::Lines Story::commands() const {
  const Transcript& transcript = world_.transcript({});
  Lines lines;
  for (auto at = transcript.commands.rbegin(); at != transcript.commands.rend(); ++at) {
    const auto& [index, command] = *at;
    if (transcript.failed_check && index > transcript.failed_check->index) continue;
    if (lines.size() == kept_lines_max) break;
    std::string text = "index " + to_string(index) + ", term " + to_string(command.term) + ": ";
    text += command.replier ? exchange_text(world_.subject(), command.bytes, command.reply)
                            : one_line(described(world_.subject(), command.bytes));
    const CommittedEntry* const entry = world_.checkers().log().at(index);
    if (entry != nullptr && senders_.contains(entry->session)) text += senders_.at(entry->session);
    lines.push_front({command.at, std::move(text)});
  }
  return lines;
}

std::string Story::text(std::size_t lines_max) const {
  struct List {
    const char* heading;
    Lines lines;
    std::size_t shown = 0;
  };
  std::array lists = {List{"The last faults and elections:", faults_},
                      List{"The last failed calls:", failed_calls_},
                      List{"The last applied commands:", commands()}};
  // Distribute the available lines among the lists round-robin. The fault list gets two turns per
  // round, since most faults need one line for their start and one for their end.
  std::size_t left = lines_max - lists.size();
  for (std::size_t turn = 0; left > 0 && turn < 4 * kept_lines_max; ++turn) {
    List& list = lists.at(turn % 4 % 3);
    if (list.shown == list.lines.size()) continue;
    ++list.shown;
    --left;
  }
  std::string text;
  for (const List& list : lists) {
    text.append(list.heading).append(list.shown == 0 ? " none\n" : "\n");
    for (std::size_t at = list.lines.size() - list.shown; at < list.lines.size(); ++at) {
      const Line& line = list.lines[at];
      text += "  " + seconds_of(line.at) + "  " + line.text;
      if (line.earlier > 0) {
        text += " (the last of " + std::to_string(line.earlier + 1) + " such calls)";
      }
      text += '\n';
    }
  }
  return text;
}

}  // namespace raft::sim
