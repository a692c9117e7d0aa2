#include <libraft/metrics_page.hpp>

#include <array>
#include <charconv>

namespace raft::metrics {

void Page::family(std::string_view name, std::string_view type, std::string_view help) {
  name_ = name;
  group_ = {};
  text_.append("# HELP ").append(name).append(" ").append(help).append("\n");
  text_.append("# TYPE ").append(name).append(" ").append(type).append("\n");
}

void Page::sample(std::uint64_t value, std::string_view labels, std::string_view suffix) {
  line(std::to_string(value), labels, suffix);
}

void Page::sample(double value, std::string_view labels, std::string_view suffix) {
  line(decimal(value, 9), labels, suffix);
}

void Page::gauge(std::string_view name, std::string_view help, std::uint64_t value) {
  family(name, "gauge", help);
  sample(value);
}

void Page::counter(std::string_view name, std::string_view help, std::uint64_t value) {
  family(name, "counter", help);
  sample(value);
}

void Page::line(std::string_view value, std::string_view labels, std::string_view suffix) {
  text_.append(name_).append(suffix);
  if (group_ != GroupId{}) {
    text_.append("{").append(label("group", to_string(group_)));
    text_.append(labels.empty() ? "" : ",").append(labels).append("}");
  } else if (!labels.empty()) {
    text_.append("{").append(labels).append("}");
  }
  text_.append(" ").append(value).append("\n");
}

std::string decimal(double value, int digits_max) {
  std::array<char, 40> text{};
  const auto written = std::to_chars(text.data(), text.data() + text.size(), value,
                                     std::chars_format::general, digits_max);
  return {text.data(), written.ptr};
}

std::string label(std::string_view name, std::string_view value) {
  return std::string(name) + "=\"" + std::string(value) + "\"";
}

std::string peer_label(NodeId peer) { return label("peer", to_string(peer)); }

}  // namespace raft::metrics
