// Changes as watchers read them: server-sent events, or a JSON document a line.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "kvserver/store/history.hpp"

namespace kv {

enum class EventFormat : std::uint8_t {
  sse,     ///< text/event-stream, https://html.spec.whatwg.org/multipage/server-sent-events.html
  ndjson,  ///< One JSON document a line.
};

std::string_view content_type(EventFormat format);

/// The watcher has missed changes. It has to read the present state, and can go on behind this
/// event's id, as browsers do by themselves.
void append_overflow(std::string& out, const ChangeHistory& history, EventFormat format);

/// The watcher knows everything up to the entry at `index`: where to go on from after a pause,
/// however long ago the last change was. No event to a browser, which only remembers the id.
void append_progress(std::string& out, Index index, EventFormat format);

/// Appends what precedes the text of a change. Only the last change of an entry that a watcher gets
/// has an id: a watcher that goes on after an id misses nothing of its entry.
void append_event_head(std::string& out, std::optional<Index> id, EventFormat format);

/// Encodes changes: "put" with value, create_index and version, "delete", "expire" or "evict".
/// Bytes that are no UTF-8 come in base64, as key_base64 and value_base64.
class EventWriter {
 public:
  using Text = std::shared_ptr<const std::string>;

  /// Large texts that watchers still hold may take `held_bytes_max` together.
  explicit EventWriter(std::size_t held_bytes_max = std::size_t{64} << 20)
      : held_bytes_max_(held_bytes_max) {}

  /// Appends a small event and returns null. Of a large one it returns the text, which all who read
  /// it at about the same time share. A text that has been held too long becomes empty.
  Text write(std::string& out, const ChangeHistory::EntryPtr& entry, const Change& change,
             EventFormat format, bool with_value);

 private:
  struct Event {
    std::weak_ptr<const ChangedEntry> entry;  ///< While it lives, no other change has the address.
    const Change* change;
    EventFormat format;
    std::shared_ptr<std::string> text;
  };

  void make_room();

  const std::size_t held_bytes_max_;
  std::deque<Event> events_;  // The oldest first.
  std::size_t bytes_ = 0;
};

}  // namespace kv
