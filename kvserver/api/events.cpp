#include "kvserver/api/events.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "kvserver/api/json_text.hpp"

namespace kv {
namespace {

// Below that it is quicker to encode a value than to look for it.
constexpr std::size_t value_bytes_min = 4096;
constexpr std::size_t events_max = 64;
constexpr std::size_t kept_bytes_max = std::size_t{8} << 20;

// The id stands before the rest, which is the same for all who read it.
void append_id(std::string& out, Index id, EventFormat format) {
  const std::string number = std::to_string(id.value);
  if (format == EventFormat::sse) {
    out.append("id: ").append(number).append("\n");
  } else {
    out.append("{\"id\":").append(number).append(",");
  }
}

// No line of JSON holds a line break, so it is one field of an event as it is.
std::string text_of(std::string_view event, const std::string& members, EventFormat format) {
  if (format == EventFormat::sse)
    return "event: " + std::string(event) + "\ndata: {" + members + "}\n\n";
  return members + ",\"event\":\"" + std::string(event) + "\"}\n";
}

std::string text_of(const Change& change, Index index, EventFormat format, bool with_value = true) {
  static constexpr std::array<std::string_view, 4> names{"put", "delete", "expire", "evict"};
  std::string members = "\"index\":" + raft::to_string(index);
  append_bytes(members.append(","), "key", change.key);
  if (change.event == Event::put) {
    const ItemView item = read_item(change.item);
    if (with_value) append_bytes(members.append(","), "value", item.value);
    append_number(members, "create_index", item.create_index.value);
    append_number(members, "version", item.version);
  }
  return text_of(names[static_cast<std::size_t>(change.event)], members, format);
}

}  // namespace

std::string_view content_type(EventFormat format) {
  return format == EventFormat::sse ? "text/event-stream" : "application/x-ndjson";
}

void append_overflow(std::string& out, const ChangeHistory& history, EventFormat format) {
  append_id(out, history.next().prev(), format);
  out.append(text_of("overflow", "\"oldest\":" + raft::to_string(history.oldest()), format));
}

void append_progress(std::string& out, Index index, EventFormat format) {
  append_id(out, index, format);
  out.append(format == EventFormat::sse
                 ? "\n"
                 : text_of("progress", "\"index\":" + raft::to_string(index), format));
}

void append_event_head(std::string& out, std::optional<Index> id, EventFormat format) {
  if (id) return append_id(out, *id, format);
  if (format == EventFormat::ndjson) out.append("{");
}

EventWriter::Text EventWriter::write(std::string& out, const ChangeHistory::EntryPtr& entry,
                                     const Change& change, EventFormat format, bool with_value) {
  if (!with_value || change.item.size() < value_bytes_min) {
    out.append(text_of(change, entry->index, format, with_value));
    return nullptr;
  }
  const auto known = std::find_if(events_.rbegin(), events_.rend(), [&](const Event& event) {
    return event.change == &change && event.format == format && !event.entry.expired();
  });
  if (known != events_.rend()) return known->text;
  auto text = std::make_shared<std::string>(text_of(change, entry->index, format));
  events_.push_back({entry, &change, format, text});
  bytes_ += text->size();
  make_room();
  return text;
}

// Texts that no watcher holds go first. Then those watchers lose theirs who have stalled longest.
void EventWriter::make_room() {
  for (auto event = events_.begin(); event != events_.end();) {
    if (events_.size() <= events_max && bytes_ <= std::min(kept_bytes_max, held_bytes_max_)) return;
    const bool is_held = event->text.use_count() > 1;
    if (!is_held) bytes_ -= event->text->size();
    event = is_held ? std::next(event) : events_.erase(event);
  }
  while (events_.size() > 1 && bytes_ > held_bytes_max_) {
    bytes_ -= events_.front().text->size();
    std::string().swap(*events_.front().text);
    events_.pop_front();
  }
}

}  // namespace kv
