// `/v1/watch`: a reply without an end.
#include <algorithm>
#include <utility>

#include "kvserver/api/handlers.hpp"
#include "kvserver/api/refusals.hpp"
#include "kvserver/input/values.hpp"

namespace kv {
namespace {

// Keeps no queue of its own but a place in the history. If the history forgets that place, the last
// thing that the client hears is that.
class WatchStream final : public BodyStream {
 public:
  WatchStream(Service& service, const Call& call, KeyFilter filter, Index from, EventFormat format)
      : service_(service),
        authorization_(call.request.headers.authorization.value_or("")),
        watchers_(service.cache().watchers()),
        events_(service.events()),
        filter_(std::move(filter)),
        next_(from),
        format_(format),
        with_values_(!call.flag("keys")) {}

  void start(std::function<void()> wake) override {
    registration_ = watchers_.add(filter_, std::move(wake));
  }

  More read(std::string& out, std::size_t bytes) override {
    const std::size_t end = out.size() + bytes;
    if (text_ && text_->empty()) {
      watchers_.count_overflow();
      return More::broken;  // In the middle of an event nothing else can be said.
    }
    if (!append_text(out, end)) return More::now;
    if (watchers_.is_closed() || service_.cache().is_cut_off() || !is_allowed()) return More::never;
    next_ = watchers_.skip_quiet(*registration_, next_);
    const auto page = watchers_.history().read(next_, filter_, bytes);
    if (!page) {
      append_overflow(out, watchers_.history(), format_);
      watchers_.count_overflow();
      return More::never;
    }
    // A client that is cut off before the first change must know already where to go on.
    if (!std::exchange(has_begun_, true)) beat(out);
    for (const auto& entry : page->entries) {
      if (!append_entry(out, end, entry)) return More::now;
    }
    next_ = page->next;
    if (page->at_end) watchers_.sleep(registration_, next_);
    return page->at_end ? More::later : More::now;
  }

  void beat(std::string& out) override {
    if (!text_) append_progress(out, watchers_.skip_quiet(*registration_, next_).prev(), format_);
  }
  bool is_endless() const override { return true; }

 private:
  // Both return false if `out` has reached `end` before all was appended.
  bool append_entry(std::string& out, std::size_t end, const ChangeHistory::EntryPtr& entry) {
    const auto& changes = entry->changes;
    std::size_t count = changes.size();  // Up to the last one that passes the filter.
    while (count > 0 && !filter_.matches(changes[count - 1].key)) --count;
    next_ = entry->index;
    for (std::size_t at = next_change_; at < count; ++at) {
      if (!filter_.matches(changes[at].key)) continue;
      if (out.size() >= end) return false;
      const bool is_last = at + 1 == count;
      append_event_head(out, is_last ? std::optional(entry->index) : std::nullopt, format_);
      text_ = events_.write(out, entry, changes[at], format_, with_values_);
      next_change_ = is_last ? 0 : at + 1;
      if (is_last) next_ = entry->index.next();
      if (!append_text(out, end)) return false;
    }
    return true;
  }

  bool append_text(std::string& out, std::size_t end) {
    if (!text_) return true;
    const std::size_t bytes = std::min(text_->size() - text_sent_, end - std::min(end, out.size()));
    out.append(*text_, text_sent_, bytes);
    text_sent_ += bytes;
    if (text_sent_ < text_->size()) return false;
    text_.reset();
    text_sent_ = 0;
    return true;
  }

  // Asks again whenever the tokens have been reloaded.
  bool is_allowed() {
    if (std::exchange(tokens_, service_.tokens()) == service_.tokens()) return true;
    try {
      return service_.authorize(Right::read, authorization_).covers(filter_.bytes);
    } catch (const Problem&) {
      return false;
    }
  }

  Service& service_;
  const std::string authorization_;
  std::shared_ptr<const Tokens> tokens_;  // Those that have allowed it last.
  Watchers& watchers_;
  EventWriter& events_;
  const KeyFilter filter_;
  Index next_;
  std::size_t next_change_ = 0;  // In the entry at `next_`.
  EventWriter::Text text_;       // Of a large event that is sent in parts; else null.
  std::size_t text_sent_ = 0;
  const EventFormat format_;
  const bool with_values_;
  bool has_begun_ = false;
  std::shared_ptr<Watchers::Watcher> registration_;
};

}  // namespace

// The job is not needed: the connection reads every stream in the scheduler's turns.
Answer watch_changes(Service& service, Call& call, Job) {
  const RequestHeaders& headers = call.request.headers;
  KeyFilter filter{call.prefix(), true};
  auto from = call.index("from");
  // A client that connects again has got further than where it was told to begin.
  if (headers.last_event_id && !headers.last_event_id->empty()) {
    from = parse_index("Last-Event-ID", *headers.last_event_id).next();
  }
  const std::string* name = call.text("format");
  const std::string word = name != nullptr ? input::word(*name) : "sse";
  if (word != "sse" && word != "ndjson") {
    throw bad_request("format is sse or ndjson, for example format=ndjson");
  }
  const auto format = word == "ndjson" ? EventFormat::ndjson : EventFormat::sse;
  // A browser's EventSource gives up for good at any status but 200, so it gets errors inside.
  const bool is_event_source =
      format == EventFormat::sse &&
      (headers.last_event_id || headers.accept.value_or("") == "text/event-stream");
  Response response;
  response.content_type = content_type(format);
  try {
    from = co_await service.cache().begin_watch(call.reading(), from);
    response.add("X-KV-Watch-From", from->value);
  } catch (const Refusal& refusal) {
    if (!is_event_source) throw;
    const Problem problem = problem_from(refusal, service.cache().backend());
    if (problem.code == ProblemCode::compacted) {
      from = Index{0};  // The stream says the same.
    } else if (is_retryable(problem)) {
      // Without an empty line, which would clear the last event id of the client.
      response.body = "retry: 1000\n: " + problem.detail + "\n";
      co_return response;
    } else {
      throw;
    }
  }
  response.stream = std::make_shared<WatchStream>(service, call, std::move(filter), *from, format);
  co_return response;
}

}  // namespace kv
