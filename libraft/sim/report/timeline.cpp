#include "sim/report/timeline.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <sstream>
#include <utility>

namespace raft::sim {
namespace {

using Pixels = std::int64_t;

constexpr Duration shown_before_violation = std::chrono::seconds(15);
constexpr Pixels picture_width = 1200;
constexpr Pixels lanes_left = 64;
constexpr Pixels lanes_right = picture_width - 24;
constexpr Pixels lanes_top = 64;
constexpr Pixels lane_height = 72;
constexpr Pixels label_height = 11;
constexpr std::size_t label_rows = 3;
constexpr Pixels bar_offset = 40;
constexpr Pixels letter_width = 6;
constexpr Pixels command_height = 14;
constexpr std::size_t listed_commands_max = 8;

struct Paint {
  const char* name;
  const char* colour;
};
constexpr Paint down_paint{"down", "#f1f1f1"};
constexpr Paint follower_paint{"follower", "#c6dbef"};
constexpr Paint candidate_paint{"candidate", "#fdd48a"};
constexpr Paint leader_paint{"leader (term)", "#2166ac"};
constexpr Paint failed_paint{"failed", "#555555"};
constexpr const char* violation_colour = "#c81e1e";

/// If a replica is in several phases at once, the picture shows the first one of this list.
constexpr std::array<std::pair<Phase, const char*>, 9> phase_colours = {{
    {Phase::healing, "#e7298a"},
    {Phase::blocked, "#8c510a"},
    {Phase::restoring, "#1b7837"},
    {Phase::receiving, "#7fbf7b"},
    {Phase::transferring, "#f46d43"},
    {Phase::joint, "#762a83"},
    {Phase::joining, "#17becf"},
    {Phase::stopping, "#000000"},
    {Phase::asleep, "#bbbbbb"},
}};

Paint paint_of(const Timeline::Look& look) {
  if (!look.is_up) return down_paint;
  if (look.has_failed) return failed_paint;
  if (look.role == RoleNow::leader) return leader_paint;
  return look.role == RoleNow::follower ? follower_paint : candidate_paint;
}

std::string xml_text(const std::string& text) {
  std::string escaped;
  for (const char c : text) {
    if (c == '<' || c == '>' || c == '&') {
      escaped += "&#" + std::to_string(static_cast<int>(c)) + ";";
    } else {
      escaped += c >= ' ' && c <= '~' ? c : '?';
    }
  }
  return escaped;
}

class Canvas {
 public:
  Canvas(std::ostream& out, Duration begin, Duration end) : out_(out), begin_(begin), end_(end) {}

  Pixels x_of(Duration at) const {
    const Duration length = std::max(end_ - begin_, Duration{1});
    return lanes_left +
           (std::clamp(at, begin_, end_) - begin_) * (lanes_right - lanes_left) / length;
  }

  void box(Pixels x, Pixels y, Pixels width, Pixels height, const char* colour,
           const std::string& hint = {}) {
    out_ << "<rect x='" << x << "' y='" << y << "' width='" << width << "' height='" << height
         << "' fill='" << colour << "'";
    out_ << (hint.empty() ? "/>\n" : "><title>" + xml_text(hint) + "</title></rect>\n");
  }

  void text(Pixels x, Pixels y, const std::string& words, const std::string& style = {}) {
    out_ << "<text x='" << x << "' y='" << y << "' " << style << ">" << xml_text(words)
         << "</text>\n";
  }

  void axis(Pixels bottom) {
    using std::chrono::milliseconds;
    milliseconds step(100);
    for (int turn = 0; (end_ - begin_) / step > 16; ++turn) step *= turn % 2 == 0 ? 5 : 2;
    for (milliseconds at(0); at <= end_; at += step) {
      if (at < begin_) continue;
      const std::string tenths =
          at.count() % 1000 == 0 ? "" : "." + std::to_string(at.count() / 100 % 10);
      box(x_of(at), lanes_top, 1, bottom - lanes_top, "#e4e4e4");
      text(x_of(at), bottom + 12, std::to_string(at.count() / 1000) + tenths + " s",
           "text-anchor='middle'");
    }
  }

  void roles(Pixels top, const std::vector<Timeline::Span>& spans) {
    const auto same_role = [](const Timeline::Look& a, const Timeline::Look& b) {
      return paint_of(a).name == paint_of(b).name && a.term == b.term;
    };
    for (auto span = spans.begin(); span != spans.end();) {
      const auto next = std::find_if(
          span, spans.end(), [&](const auto& later) { return !same_role(later.look, span->look); });
      const Duration until = next == spans.end() ? end_ : next->from;
      const Pixels x = x_of(span->from);
      const Pixels width = std::max<Pixels>(x_of(until) - x, 1);
      if (until > begin_) box(x, top + bar_offset, width, 16, paint_of(span->look).colour);
      if (span->look.term != Term{} && width > 3 * letter_width) {
        text(x + 3, top + bar_offset + 12, to_string(span->look.term), "fill='white'");
      }
      span = next;
    }
  }

  void phases(Pixels top, const std::vector<Timeline::Span>& spans) {
    for (std::size_t at = 0; at < spans.size(); ++at) {
      const Duration until = at + 1 < spans.size() ? spans[at + 1].from : end_;
      const auto* const shown = std::ranges::find_if(phase_colours, [&](const auto& entry) {
        return spans[at].look.phases[static_cast<std::size_t>(entry.first)];
      });
      if (shown == phase_colours.end() || until <= begin_) continue;
      const Pixels x = x_of(spans[at].from);
      box(x, top + bar_offset + 17, std::max<Pixels>(x_of(until) - x, 3), 7, shown->second,
          to_string(shown->first));
    }
  }

  /// Draws the marks. If no row has room for a mark's label, the label is only a tooltip.
  void marks(Pixels top, const std::vector<Timeline::Mark>& all) {
    std::array<Pixels, label_rows> free_from{};
    for (const Timeline::Mark& mark : all) {
      if (mark.at < begin_) continue;
      const Pixels x = x_of(mark.at);
      const Pixels width = static_cast<Pixels>(mark.text.size()) * letter_width;
      const Pixels left = x + width < picture_width ? x + 3 : x - width;
      auto* const row = std::ranges::find_if(free_from, [&](Pixels from) { return from <= left; });
      if (row == free_from.end()) {
        box(x, top + bar_offset - 4, 2, 4, "#777777", mark.text);
        continue;
      }
      const Pixels y = top + 3 + (row - free_from.begin()) * label_height;
      box(x, y, 1, top + bar_offset - y, "#777777", mark.text);
      text(left > x ? left : x - 3, y + 9, mark.text, left > x ? "" : "text-anchor='end'");
      *row = left + width;
    }
  }

  /// Draws a tick mark with a tooltip for each command. Also prints the last `listed` commands
  /// below.
  void commands(Pixels top, const std::vector<Timeline::Mark>& all, std::size_t listed) {
    text(8, top + 10, "commands");
    for (const Timeline::Mark& one : all) {
      if (one.at >= begin_) box(x_of(one.at), top, 2, 12, leader_paint.colour, one.text);
    }
    top += command_height;
    for (std::size_t at = all.size() - listed; at < all.size(); ++at) {
      top += command_height;
      text(lanes_right, top, all[at].text, "text-anchor='end' font-family='monospace'");
    }
  }

  void legend(Pixels y) {
    Pixels x = lanes_left;
    const auto entry = [&](const std::string& name, const char* colour, Pixels height) {
      box(x, y - height, 12, height, colour);
      text(x + 15, y, name);
      x += 26 + static_cast<Pixels>(name.size()) * letter_width;
    };
    for (const Paint paint :
         {leader_paint, candidate_paint, follower_paint, failed_paint, down_paint}) {
      entry(paint.name, paint.colour, 12);
    }
    for (const auto& [phase, colour] : phase_colours) entry(to_string(phase), colour, 6);
  }

 private:
  std::ostream& out_;
  const Duration begin_;
  const Duration end_;
};

}  // namespace

void Timeline::saw(Duration now, NodeId node, GroupId group, const Look& look) {
  std::vector<Span>& spans = lanes_[node].spans[group];
  if (spans.empty() || spans.back().look != look) spans.push_back({now, look});
}

void Timeline::mark(Duration now, NodeId node, std::string text) {
  lanes_[node].marks.push_back({now, std::move(text)});
}

void Timeline::command(Duration now, GroupId group, std::string text) {
  commands_[group].push_back({now, std::move(text)});
}

void Timeline::draw(std::ostream& out, const Picture& picture) const {
  std::ostringstream svg;
  svg.imbue(std::locale::classic());  // Another locale may group the digits of coordinates.
  const Pixels bottom = lanes_top + static_cast<Pixels>(lanes_.size()) * lane_height;
  const auto commands = commands_.find(picture.group);
  const std::size_t listed =
      commands == commands_.end() ? 0 : std::min(commands->second.size(), listed_commands_max);
  const Pixels height =
      bottom + 48 + (listed == 0 ? 0 : static_cast<Pixels>(listed + 2) * command_height);
  svg << "<svg xmlns='http://www.w3.org/2000/svg' width='" << picture_width << "' height='"
      << height << "' viewBox='0 0 " << picture_width << ' ' << height
      << "' font-family='sans-serif' font-size='10' fill='#222222'>\n";
  const Duration shown = picture.violation ? shown_before_violation : picture.end;
  Canvas canvas(svg, std::max(picture.end - shown, Duration{0}), picture.end);
  canvas.box(0, 0, picture_width, height, "white");
  canvas.text(lanes_left, 24, picture.title, "font-size='15' font-weight='bold'");
  canvas.axis(bottom);
  Pixels top = lanes_top;
  for (const auto& [id, lane] : lanes_) {
    canvas.text(8, top + bar_offset + 12, id ? "node " + to_string(id) : "cluster",
                "font-size='12'");
    if (const auto spans = lane.spans.find(picture.group); spans != lane.spans.end()) {
      canvas.roles(top, spans->second);
      canvas.phases(top, spans->second);
    }
    canvas.marks(top, lane.marks);
    top += lane_height;
  }
  if (const auto& violation = picture.violation) {
    canvas.box(lanes_right, lanes_top - 10, 2, bottom - lanes_top + 10, violation_colour);
    canvas.text(lanes_right, lanes_top - 16, violation->invariant + ": " + violation->what,
                std::string("text-anchor='end' font-size='13' fill='") + violation_colour + "'");
  }
  if (listed > 0) canvas.commands(bottom + 22, commands->second, listed);
  canvas.legend(height - 12);
  out << svg.str() << "</svg>\n";
}

}  // namespace raft::sim
