// Changes as watchers read them: server-sent events, or a JSON document a line.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>

#include "kvserver/kv/history.hpp"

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

/// Encodes changes: large ones once for all who read them at about the same time.
class EventWriter {
 public:
  /// Those of an entry that pass the filter: "put" with value, create_index and version, "delete",
  /// "expire" or "evict". Bytes that are no UTF-8 come in base64, as key_base64 and value_base64.
  /// Only the last one has an id: a watcher that goes on behind an id misses nothing of its entry.
  void append(std::string& out, const ChangeHistory::EntryPtr& entry, const KeyFilter& filter,
              EventFormat format, bool with_values = true);

 private:
  struct Event {
    ChangeHistory::EntryPtr entry;
    const Change* change;
    EventFormat format;
    std::string text;
  };

  void append(std::string& out, const ChangeHistory::EntryPtr& entry, const Change& change,
              EventFormat format);

  std::deque<Event> newest_;
  std::size_t bytes_ = 0;
};

}  // namespace kv
