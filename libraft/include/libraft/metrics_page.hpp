// Writes Prometheus's text format, for the program's own metrics beside those of metrics_text().
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include <libraft/types.hpp>

namespace raft::metrics {

/// Writes families of samples: HELP and TYPE once, then the samples.
class Page {
 public:
  /// `name` must stay valid until the next family begins.
  void family(std::string_view name, std::string_view type, std::string_view help);
  /// Gives the following samples of this family the label `group`, unless the group is 0.
  void set_group(GroupId group) { group_ = group; }
  void sample(std::uint64_t value, std::string_view labels = {}, std::string_view suffix = {});
  void sample(double value, std::string_view labels = {}, std::string_view suffix = {});

  // Each of these writes a family with one sample.
  void gauge(std::string_view name, std::string_view help, std::uint64_t value);
  void counter(std::string_view name, std::string_view help, std::uint64_t value);

  void append(std::string_view families) { text_ += families; }
  std::string take() { return std::move(text_); }

 private:
  void line(std::string_view value, std::string_view labels, std::string_view suffix);

  std::string text_;
  std::string_view name_;
  GroupId group_;
};

/// Formats as printf does with "%.*g" in the C locale.
std::string decimal(double value, int digits_max);
/// Returns `name="value"`. The value must need no escaping.
std::string label(std::string_view name, std::string_view value);
/// Returns the label by which the `raft_*` metrics name a member.
std::string peer_label(NodeId peer);

}  // namespace raft::metrics
