#include <algorithm>
#include <array>
#include <atomic>
#include <boost/intrusive/set.hpp>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <new>
#include <utility>
#include <vector>

#include <libraft/ordered_map.hpp>

namespace raft {
namespace {

namespace intrusive = boost::intrusive;

// How many records a view steps over before it lets the writer in: about a tenth of a millisecond.
constexpr std::size_t steps_max = 1024;

// A key, its value and its place in the map in one allocation.
class Record : public intrusive::set_base_hook<intrusive::optimize_size<true>,
                                               intrusive::link_mode<intrusive::normal_link>> {
 public:
  struct Deleter {
    void operator()(Record* record) const {
      record->~Record();
      ::operator delete(record);
    }
  };
  using Ptr = std::unique_ptr<Record, Deleter>;

  /// `epoch`: how many captures there had been.
  static Ptr make(BytesView key, BytesView value, std::uint32_t epoch) {
    return Ptr(new (::operator new(allocation(key.size(), value.size())))
                   Record(key, value, epoch));
  }

  /// Writes over the value, which may be a part of the new one. False: that needs another
  /// allocation.
  bool overwrite(BytesView value, std::uint32_t epoch) {
    if (allocation(key_bytes_, value.size()) != allocation(key_bytes_, value_bytes_)) return false;
    std::char_traits<char>::move(bytes() + key_bytes_, value.data(), value.size());
    value_bytes_ = static_cast<std::uint32_t>(value.size());
    epoch_ = epoch;
    return true;
  }

  /// Starts to load the key, and all of a short value. Addresses beyond the record do no harm.
  void prefetch() const {
    constexpr std::uintptr_t line_bytes = 64;
    const auto begin = reinterpret_cast<std::uintptr_t>(this);
    for (std::uintptr_t at = begin; at < begin + 4 * line_bytes; at += line_bytes) {
      __builtin_prefetch(reinterpret_cast<const void*>(at));
    }
  }

  BytesView key() const { return {bytes(), key_bytes_}; }
  BytesView value() const { return {bytes() + key_bytes_, value_bytes_}; }
  std::uint32_t epoch() const { return epoch_; }

 private:
  Record(BytesView key, BytesView value, std::uint32_t epoch)
      : value_bytes_(static_cast<std::uint32_t>(value.size())),
        key_bytes_(static_cast<std::uint32_t>(key.size())),
        epoch_(epoch) {
    std::copy(value.begin(), value.end(), std::copy(key.begin(), key.end(), bytes()));
  }

  /// Rounded up, as `malloc` does anyway.
  static std::size_t allocation(std::size_t key_bytes, std::size_t value_bytes) {
    constexpr std::size_t unit = 16;
    return (sizeof(Record) + key_bytes + value_bytes + unit - 1) / unit * unit;
  }

  /// The key and then the value follow this object in its allocation.
  char* bytes() { return reinterpret_cast<char*>(this + 1); }
  const char* bytes() const { return reinterpret_cast<const char*>(this + 1); }

  std::uint32_t value_bytes_;
  std::uint32_t key_bytes_;
  std::uint32_t epoch_;
};

struct KeyOfRecord {
  using type = BytesView;
  BytesView operator()(const Record& record) const { return record.key(); }
};
using Records = intrusive::set<Record, intrusive::key_of_value<KeyOfRecord>,
                               intrusive::constant_time_size<false>>;

// The records written or read last, by the hashes of their keys. A search of the tree waits for
// memory at most of its levels, this only once. Atomic, since readers on several threads add what
// they have found.
class Recent {
 public:
  /// Null: only the tree knows.
  Record* find(BytesView key) const {
    Record* const record = places_[place_of(key)].load(std::memory_order_relaxed);
    return record != nullptr && record->key() == key ? record : nullptr;
  }
  /// Starts to load what find() will read, for all keys at once: first the places, then the
  /// records.
  void prefetch(std::span<const Bytes> keys) const {
    for (const Bytes& key : keys) __builtin_prefetch(&places_[place_of(key)]);
    for (const Bytes& key : keys) {
      const Record* const record = places_[place_of(key)].load(std::memory_order_relaxed);
      if (record != nullptr) record->prefetch();
    }
  }
  /// Takes the place of an earlier record with that key.
  void add(Record& record) {
    places_[place_of(record.key())].store(&record, std::memory_order_relaxed);
  }
  void forget(const Record& record) {
    std::atomic<Record*>& place = places_[place_of(record.key())];
    if (place.load(std::memory_order_relaxed) == &record)
      place.store(nullptr, std::memory_order_relaxed);
  }
  /// Forgets everything when it grows: to find new places for all would take too long.
  void grow_for(std::size_t records) {
    constexpr std::size_t places_max = std::size_t{1} << 20;
    if (2 * records > places_.size() && places_.size() < places_max) {
      places_ = Places(4 * places_.size());
    }
  }

 private:
  using Places = std::vector<std::atomic<Record*>>;

  std::size_t place_of(BytesView key) const {
    return std::hash<BytesView>()(key) & (places_.size() - 1);
  }

  Places places_ = Places(64);  // A power of two.
};

// What a view keeps for itself. Guarded by the mutex of the content it belongs to.
struct ViewState {
  explicit ViewState(std::uint32_t of) : epoch(of) {}

  bool needs(const Record& record) const {
    const bool has_passed = finished || (started && record.key() <= last);
    return record.epoch() <= epoch && !has_passed;
  }

  // A record belongs to the view exactly if it was written in this epoch or before. So a record
  // that is new since needs no mark, and one that was replaced needs to be kept only once.
  const std::uint32_t epoch;
  bool started = false;
  bool finished = false;
  Bytes last;  // Everything up to this key has been visited.
  // Records of the view that the map has no longer, under their own keys, all above `last`.
  std::map<BytesView, std::shared_ptr<const Record>> aside;
};

// One life of the map's content, which a replacement ends. Views share it: those of an earlier
// life go on over a map that does not change any more.
struct Content {
  Content() = default;
  Content(const Content&) = delete;
  Content& operator=(const Content&) = delete;
  ~Content() { records.clear_and_dispose(Record::Deleter()); }

  // Held by the writer for each change and by a view for each slice. The writer reads without it,
  // since it alone changes anything.
  std::mutex mutex;
  Records records;
  std::size_t size = 0;  // The writer's, as is the next one.
  Recent recent;
  std::vector<ViewState*> views;
  std::uint32_t epoch = 0;  // How many captures there have been.
};

// Gives a record that has left the map to all views that still need it. What is left of it is
// returned, to be freed when the mutex is no longer held.
Record::Ptr set_aside(Content& content, Record::Ptr record) {
  std::shared_ptr<const Record> shared;
  for (ViewState* view : content.views) {
    if (!view->needs(shared ? *shared : *record)) continue;
    if (!shared) shared = std::move(record);
    view->aside.emplace(shared->key(), shared);
  }
  return record;
}

class MemoryView final : public OrderedMap::View {
 public:
  explicit MemoryView(std::shared_ptr<Content> content)
      : content_(std::move(content)), state_(content_->epoch) {
    const std::lock_guard lock(content_->mutex);
    content_->views.push_back(&state_);
    ++content_->epoch;
  }

  MemoryView(const MemoryView&) = delete;
  MemoryView& operator=(const MemoryView&) = delete;

  ~MemoryView() override {
    const std::lock_guard lock(content_->mutex);
    std::erase(content_->views, &state_);
  }

  Result<bool> next(const OrderedMap::Visitor& visit) override {
    const std::lock_guard lock(content_->mutex);
    const Records& records = content_->records;
    auto live = state_.started ? records.upper_bound(state_.last) : records.begin();
    auto aside = state_.aside.begin();
    const Record* last = nullptr;
    bool goes_on = true;
    for (std::size_t steps = 0; goes_on && steps < steps_max; ++steps) {
      const bool has_aside = aside != state_.aside.end();
      if (!has_aside && live == records.end()) {
        state_.finished = true;
        break;
      }
      // Under equal keys the one set aside comes first; what replaced it is newer and is skipped.
      const bool from_aside = has_aside && (live == records.end() || aside->first <= live->key());
      last = from_aside ? (aside++)->second.get() : &*live++;
      if (last->epoch() > state_.epoch) continue;  // Written since: not of this view.
      goes_on = visit(last->key(), last->value());
    }
    if (last != nullptr) state_.last = last->key();
    state_.started = true;
    state_.aside.erase(state_.aside.begin(), aside);
    return !state_.finished;
  }

 private:
  std::shared_ptr<Content> content_;
  ViewState state_;
};

class MemoryMap final : public OrderedMap {
 public:
  void expect(std::span<const Bytes> keys) override {
    while (!keys.empty()) {
      const auto together = keys.first(std::min(keys.size(), at_once));
      fetch(together);
      keys = keys.subspan(together.size());
    }
  }

  std::optional<BytesView> find(BytesView key) override {
    key_ = key;
    Record* const recent = content_->recent.find(key);
    is_absent_ = false;
    if (recent != nullptr) {
      found_ = Records::s_iterator_to(*recent);
    } else {
      std::tie(found_, is_absent_) = content_->records.insert_check(key, place_);
      if (!is_absent_) content_->recent.add(*found_);
    }
    if (is_absent_) return std::nullopt;
    return found_->value();
  }

  void select(BytesView key) override { find(key); }

  void put(BytesView value) override {
    if (!is_absent_ && overwrite(value)) return;
    // Made before the mutex is taken, and what it replaces is freed after: `old` lives longer.
    Record& record = *Record::make(key_, value, content_->epoch).release();
    Record::Ptr old;
    if (is_absent_) content_->recent.grow_for(++content_->size);
    content_->recent.add(record);
    const std::lock_guard lock(content_->mutex);
    if (is_absent_) {
      content_->records.insert_commit(record, place_);
    } else {
      content_->records.replace_node(found_, record);
      old = set_aside(*content_, Record::Ptr(&*found_));
    }
  }

  void erase() override {
    Record::Ptr old;
    --content_->size;
    content_->recent.forget(*found_);
    const std::lock_guard lock(content_->mutex);
    content_->records.erase(found_);
    old = set_aside(*content_, Record::Ptr(&*found_));
  }

  void walk(const Range& range, const Visitor& visit) override { scan(range, visit).value(); }

  std::unique_ptr<View> view() override { return std::make_unique<MemoryView>(content_); }

  std::unique_ptr<Replacement> replace() override {
    return std::make_unique<MemoryReplacement>(*this);
  }

  Result<void> get(std::span<const Bytes> keys, const Visitor& visit) const override {
    const std::shared_ptr<Content> content = current();
    for (const Bytes& key : keys) {
      Record* record = content->recent.find(key);
      if (record == nullptr) {
        const auto found = content->records.find(key);
        if (found == content->records.end()) continue;
        record = &*found;
        content->recent.add(*record);
      }
      if (!visit(record->key(), record->value())) break;
    }
    return {};
  }

  Result<void> scan(const Range& range, const Visitor& visit) const override {
    const std::shared_ptr<const Content> content = current();
    const Records& records = content->records;
    const auto before = range.before.empty() ? records.end() : records.find(range.before);
    if (before != records.end() && !visit(before->key(), before->value())) return {};
    const auto shows = [&](const Record& record) {
      return record.key().starts_with(range.prefix) && visit(record.key(), record.value());
    };
    if (!range.descending) {
      auto at = range.after ? records.upper_bound(*range.after) : records.lower_bound(range.prefix);
      while (at != records.end() && shows(*at)) ++at;
      return {};
    }
    // Behind all keys that begin with the prefix, which are equal as far as it reaches.
    const auto is_below = [bytes = range.prefix.size()](BytesView key, BytesView other) {
      return key.substr(0, bytes) < other.substr(0, bytes);
    };
    auto at = range.after ? records.lower_bound(*range.after)
                          : records.upper_bound(range.prefix, is_below);
    while (at != records.begin() && shows(*--at)) {
    }
    return {};
  }

 private:
  /// So many reads of memory a processor has on the way.
  static constexpr std::size_t at_once = 16;

  class MemoryReplacement final : public Replacement {
   public:
    explicit MemoryReplacement(MemoryMap& map) : map_(map) {}

    Result<void> add(BytesView key, BytesView value) override {
      content_->records.push_back(*Record::make(key, value, 0).release());
      content_->recent.grow_for(++content_->size);
      return {};
    }

    Result<void> finish(Index, std::span<const MetaRecord>) override {
      // The old content is freed with this object, without the mutex: that may take a while.
      const std::lock_guard lock(map_.mutex_);
      std::swap(map_.content_, content_);
      return {};
    }

   private:
    MemoryMap& map_;
    std::shared_ptr<Content> content_ = std::make_shared<Content>();
  };

  /// Follows the ways of all keys that are not recent through the tree side by side: a single one
  /// waits for memory at most of its levels.
  void fetch(std::span<const Bytes> keys) {
    using Tree = Records::node_traits;
    const Records& records = content_->records;
    std::array<Tree::const_node_ptr, at_once> ways;
    const Tree::const_node_ptr root = Tree::get_parent(records.end().pointed_node());
    content_->recent.prefetch(keys);
    for (std::size_t i = 0; i < keys.size(); ++i) {
      ways[i] = content_->recent.find(keys[i]) != nullptr ? nullptr : root;
    }
    for (bool goes_on = true; std::exchange(goes_on, false);) {
      for (std::size_t i = 0; i < keys.size(); ++i) {
        Tree::const_node_ptr& at = ways[i];
        if (!at) continue;
        const int order =
            BytesView(keys[i]).compare(Records::value_traits::to_value_ptr(at)->key());
        at = order == 0 ? nullptr : order < 0 ? Tree::get_left(at) : Tree::get_right(at);
        if (at) __builtin_prefetch(Records::value_traits::to_value_ptr(at));
        goes_on = goes_on || at;
      }
    }
  }

  /// Where it can be done, for it touches neither the record's neighbours in the tree nor `malloc`.
  bool overwrite(BytesView value) {
    const std::lock_guard lock(content_->mutex);
    const auto needs_old = [&](const ViewState* view) { return view->needs(*found_); };
    return std::ranges::none_of(content_->views, needs_old) &&
           found_->overwrite(value, content_->epoch);
  }

  /// For readers: the writer waits for a replacement, they do not.
  std::shared_ptr<Content> current() const {
    const std::lock_guard lock(mutex_);
    return content_;
  }

  mutable std::mutex mutex_;  ///< Of the pointer alone, against a replacement beside readers.
  std::shared_ptr<Content> content_ = std::make_shared<Content>();

  // What find() was asked for last, and where it is or belongs.
  BytesView key_;
  bool is_absent_ = false;
  Records::iterator found_;
  Records::insert_commit_data place_;
};

}  // namespace

std::unique_ptr<OrderedMap> make_memory_map() { return std::make_unique<MemoryMap>(); }

}  // namespace raft
