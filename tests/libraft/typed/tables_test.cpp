#include <random>

#include "tests/libraft/typed/lab.hpp"

namespace tables_test {

using typed_lab::Folder;
using typed_lab::Lab;
using namespace std::chrono_literals;
using Key = std::tuple<std::string, int>;
using Rows = std::vector<std::pair<Key, int>>;

struct Write {
  Key key;
  std::optional<int> value{};
};
BOOST_DESCRIBE_STRUCT(Write, (), (key, value))
struct Page {
  using Reply = Rows;
  std::string name;
  Key position;
  bool is_included = false;
};
BOOST_DESCRIBE_STRUCT(Page, (), (name, position, is_included))
/// Visits a name's rows. At the number 10 it erases 11 and adds 1000.
struct Meddle {
  using Reply = std::vector<int>;
};
BOOST_DESCRIBE_STRUCT(Meddle, (), ())
/// Visits the rows of the empty name. At each, it makes the writes that are listed for its number.
struct Roam {
  using Reply = Rows;
  std::map<int, std::vector<Write>> writes;
};
BOOST_DESCRIBE_STRUCT(Roam, (), (writes))
/// Sets the timers from `first` to `last`, or cancels them.
struct Time {
  int first = 0;
  int last = 0;
  std::optional<raft::Duration> delay{};
};
BOOST_DESCRIBE_STRUCT(Time, (), (first, last, delay))
struct Demand {};
BOOST_DESCRIBE_STRUCT(Demand, (), ())

struct State {
  static constexpr std::uint32_t version = 1;
  using Commands = raft::List<Write, Page, Meddle, Roam, Time, Demand>;
  raft::Table<Key, int> rows;
  raft::Timers<int> timers;
  raft::Table<bool, std::vector<int>> fired;

  void apply(const Write& write) {
    write.value ? rows.put(write.key, *write.value) : rows.erase(write.key);
  }
  Rows apply(const Page& page) const {
    Rows found;
    for (const auto& [key, value] : page.is_included ? rows.scan(page.name).from(page.position)
                                                     : rows.scan(page.name).after(page.position)) {
      found.emplace_back(key, value);
    }
    return found;
  }
  std::vector<int> apply(const Meddle&) {
    std::vector<int> seen;
    for (const auto& [key, value] : rows.scan()) {
      seen.push_back(std::get<1>(key));
      if (seen.back() != 10) continue;
      rows.erase({"", 11});
      rows.put({"", 1000}, 0);
    }
    return seen;
  }
  Rows apply(const Roam& roam) {
    Rows seen;
    for (const auto& [key, value] : rows.scan("")) {
      seen.emplace_back(key, value);
      const auto listed = roam.writes.find(std::get<1>(key));
      if (listed == roam.writes.end()) continue;
      for (const Write& write : listed->second) apply(write);
    }
    return seen;
  }
  void apply(const Time& time) {
    for (int id = time.first; id <= time.last; ++id) {
      if (time.delay) timers.schedule(id, *time.delay);
      if (!time.delay) timers.cancel(id);
    }
  }
  void apply(const Demand&) const { rows.at({"absent", 1}); }
  void on_timer(int id) {
    std::vector<int> ids = fired.find(true).value_or(std::vector<int>{});
    if (ids.size() < 5) ids.push_back(id);
    fired.put(true, ids);
  }
};
BOOST_DESCRIBE_STRUCT(State, (), (rows, timers, fired))

Rows expected(const std::map<Key, int>& model, const Page& page) {
  Rows found;
  auto at = page.is_included ? model.lower_bound(page.position) : model.upper_bound(page.position);
  for (; at != model.end(); ++at) {
    if (std::get<0>(at->first) == page.name) found.emplace_back(*at);
  }
  return found;
}

// The long names put keys below, at and above the map's limit, and several into one bucket.
TEST_CASE("tables on both maps behave as a std::map, with keys of any length", "[typed][tables]") {
  std::vector<std::string> names{"", "a", {"a\0", 2}, "ab"};
  for (const unsigned size : {65'526U, 65'527U, 65'529U, 65'530U, 65'531U, 70'000U}) {
    names.emplace_back(size, 'a');
  }
  std::mt19937 random;
  const auto any_key = [&] {
    return Key(names[random() % names.size()], static_cast<int>(random() % 9) - 4);
  };
  const Folder folder;
  Lab<State> memory;
  Lab<State> disk(folder.path());
  disk->commits = false;
  std::map<Key, int> model;
  for (int round = 0; round < 250; ++round) {
    const Write write{any_key(), random() % 3 == 0 ? std::nullopt : std::optional(round)};
    if (write.value) model[write.key] = round;
    if (!write.value) model.erase(write.key);
    Page page{std::get<0>(any_key()), any_key(), random() % 2 == 0};
    if (random() % 4 != 0) page.name = std::get<0>(page.position);
    const auto wanted = model.find(page.position);
    for (Lab<State>* lab : {&memory, &disk}) {
      lab->execute(write);
      REQUIRE((lab->execute(page) == expected(model, page)));
      if (round % 5 != 0) continue;
      (*lab)->commit();
      REQUIRE((lab->state().apply(page) == expected(model, page)));
      REQUIRE(lab->state().rows.find(page.position).value_or(-1) ==
              (wanted == model.end() ? -1 : wanted->second));
    }
  }
  disk->commit();
  CHECK((memory->snapshot() == disk->snapshot()));
}

// If rows that were read ahead showed, the size of a page would be a rule of replication.
TEST_CASE("a loop over a table sees its own writes", "[typed][tables]") {
  Lab<State> lab;
  for (int number = 0; number < 13; ++number) lab.execute(Write{{"", number}, 0});
  CHECK(lab.execute(Meddle{}) == std::vector{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 12, 1000});
  CHECK(lab.state().rows.scan("", 12).first(5).size() == 1);
  CHECK_THROWS_WITH(lab.execute(Demand{}), R"(the table rows has no key {"absent", 1})");
}

Rows expected(std::map<Key, int>& model, const Roam& roam) {
  Rows seen;
  for (auto at = model.begin(); at != model.end() && std::get<0>(at->first).empty();
       at = model.upper_bound(seen.back().first)) {
    seen.emplace_back(*at);
    for (const Write& write : roam.writes.at(std::get<1>(at->first))) {
      if (write.value) model[write.key] = *write.value;
      if (!write.value) model.erase(write.key);
    }
  }
  return seen;
}

// Only a long loop keeps its page after a write. Some steps write more keys than it can check.
TEST_CASE("a long loop over a table sees its own writes", "[typed][tables]") {
  constexpr int rows = 4000;
  const Folder folder;
  Lab<State> lab(GENERATE(false, true) ? folder.path() : "");
  std::mt19937 random;
  const auto below = [&](unsigned limit) { return static_cast<int>(random() % limit); };
  std::map<Key, int> model;
  Roam roam;
  for (int number = 0; number < rows; ++number) {
    if (below(4) != 0) lab.execute(Write{{"", number}, model[{"", number}] = 0});
    std::vector<Write>& writes = roam.writes[number];
    const auto add = [&](const char* name, int at) {
      writes.push_back({{name, at}, below(2) == 0 ? std::nullopt : std::optional(number)});
    };
    if (below(8) == 0) add("", std::min(number + 1 + below(3), rows - 1));
    for (int left = below(4) == 0 ? below(20) : 1; left > 0; --left) {
      add(below(2) == 0 ? "" : "other", number - below(2));
    }
  }
  CHECK((lab.execute(roam) == expected(model, roam)));
}

TEST_CASE("timers run in order, and can be moved and cancelled", "[typed][timers]") {
  const Folder folder;
  Lab<State> lab(GENERATE(false, true) ? folder.path() : "");
  const auto deadline = [&] { return lab->machine.next_deadline().value().time.since_founding; };
  CHECK_FALSE(lab->machine.next_deadline());
  lab->now = 1s;
  lab.execute(Time{1, 4, 5s});
  lab.execute(Time{9, 9, raft::Duration::max()});
  lab.execute(Time{3, 4, 2s});
  CHECK(deadline() == 3s);
  lab.execute(Time{3, 3, std::nullopt});
  lab.execute(Time{4, 4, 4s});
  CHECK(deadline() == 5s);
  lab->now = 5s - 1ns;
  lab->tell_time();
  CHECK_FALSE(lab.state().fired.contains(true));
  lab->now = 1h;
  lab->tell_time();
  CHECK(lab.state().fired.at(true) == std::vector{4, 1, 2});
  CHECK(deadline() == raft::Duration::max());
  lab->restore(Lab<State>()->snapshot()).value();
  CHECK_FALSE(lab->machine.next_deadline());
}

TEST_CASE("one entry runs a thousand timers", "[typed][timers]") {
  Lab<State> lab;
  lab.execute(Time{1, 1001, 0s});
  lab->tell_time();
  CHECK(lab.state().timers.scan().first()->key == 1001);
}

/// Runs a query as read_when() does, and tells whether it is due to run again.
class Waiter {
 public:
  Waiter(Lab<State>& lab, const std::function<void(const State&)>& query) { run(lab, query); }
  void run(Lab<State>& lab, const std::function<void(const State&)>& query) {
    seen_ = watch_.notifier->count();
    lab.typed().run(query, {}, watch_);
  }
  bool is_due() const { return watch_.notifier->count() != seen_; }

 private:
  raft::detail::Watch watch_;
  std::uint64_t seen_ = 0;
};

auto scanning(const std::string& name) {
  return [name](const State& state) { state.rows.scan(name).first(); };
}

TEST_CASE("only a write to what a query has read makes it due", "[typed][watches]") {
  const Folder folder;
  Lab<State> lab(GENERATE(false, true) ? folder.path() : "");
  Waiter of_a(lab, scanning("a"));
  const Waiter of_b(lab, scanning("b"));
  const Waiter of_key(lab, [](const State& state) { state.rows.find({"b", 1}); });
  const Waiter of_all(lab, [](const State& state) { state.rows.scan().first(); });
  const Waiter of_timer(lab, [](const State& state) { state.fired.find(true); });
  lab.execute(Write{{"b", 2}, 0});
  CHECK(std::array{of_a.is_due(), of_b.is_due(), of_key.is_due(), of_all.is_due()} ==
        std::array{false, true, false, true});
  lab.execute(Write{{"b", 1}, 0});
  CHECK(of_key.is_due());
  of_a.run(lab, scanning("c"));
  lab.execute(Write{{"a", 1}, 0});
  lab.execute(Time{1, 1, 0s});
  CHECK_FALSE((of_a.is_due() || of_timer.is_due()));
  lab->tell_time();
  CHECK(of_timer.is_due());
  lab->restore(lab->snapshot()).value();
  CHECK(of_a.is_due());
}

/// A disk map that counts its walks, and whose reads or commits fail on demand.
class FailingMap final : public raft::DurableMap {
 public:
  explicit FailingMap(const std::string& folder) : map_(raft::open_disk_map(folder).value()) {}

  std::optional<raft::BytesView> find(raft::BytesView key) override {
    return is_damaged ? std::nullopt : map_->find(key);
  }
  raft::Result<void> get(std::span<const raft::Bytes> keys, const Visitor& visit) const override {
    return is_damaged ? raft::Errc::corrupt : map_->get(keys, visit);
  }
  raft::Result<void> skip_scan(const Range& range, const Visitor& visit,
                               const Skip& skip) const override {
    return is_damaged ? raft::Errc::corrupt : map_->skip_scan(range, visit, skip);
  }
  raft::Result<void> commit(raft::Index at, std::span<const raft::MetaRecord> meta) override {
    return is_full ? raft::Errc::storage_full : map_->commit(at, meta);
  }
  std::optional<raft::Error> damage() const override {
    return is_damaged ? std::optional(raft::Error{raft::Errc::corrupt}) : std::nullopt;
  }
  raft::Result<void> put(raft::BytesView key, raft::BytesView value) override {
    return map_->put(key, value);
  }
  void erase(raft::BytesView key) override { map_->erase(key); }
  void walk(const Range& range, const Visitor& visit) override {
    ++walks;
    map_->walk(range, visit);
  }
  std::unique_ptr<View> view() override { return map_->view(); }
  std::unique_ptr<Replacement> replace() override { return map_->replace(); }
  raft::Result<std::vector<raft::MetaRecord>> load_meta() const override {
    return map_->load_meta();
  }
  raft::Index durable_index() const override { return map_->durable_index(); }
  void request_durable(raft::Index upto) override { map_->request_durable(upto); }

  bool is_damaged = false;
  bool is_full = false;
  int walks = 0;

 private:
  const std::unique_ptr<raft::DurableMap> map_;
};

// On disk, a walk costs as much as dozens of rows.
TEST_CASE("a long loop that changes each row reads in pages", "[typed][tables]") {
  const Folder folder;
  auto map = std::make_unique<FailingMap>(folder.path());
  const FailingMap& disk = *map;
  Lab<State> lab(std::move(map));
  Roam roam;
  for (int number = 0; number < 3000; ++number) {
    lab.execute(Write{{"", number}, 0});
    roam.writes[number] = {{{"", number}, 1}, {{"index", number}, 0}};
  }
  CHECK(lab.execute(roam).size() == 3000);
  CHECK(disk.walks < 300);
}

TEST_CASE("a query that runs while the disk is full is due after the commit", "[typed][watches]") {
  const Folder folder;
  auto map = std::make_unique<FailingMap>(folder.path());
  FailingMap& disk = *map;
  Lab<State> lab(std::move(map));
  disk.is_full = true;
  CHECK_THROWS_AS(lab.execute(Write{{"a", 1}, 0}), raft::Failure);
  const Waiter waiter(lab, scanning("a"));
  CHECK(lab.state().rows.scan("a").empty());
  disk.is_full = false;
  lab->commit();
  CHECK(waiter.is_due());
}

TEST_CASE("damage fails queries, and reaches the replica as corrupt", "[typed][tables]") {
  const Folder folder;
  auto map = std::make_unique<FailingMap>(folder.path());
  FailingMap& disk = *map;
  const bool is_at_start = disk.is_damaged = GENERATE(false, true);
  Lab<State> lab(std::move(map));
  raft::DurableStateMachine& machine = *lab->machine.as_durable_machine();
  CHECK(machine.load_meta().has_value() == !is_at_start);
  disk.is_damaged = true;
  CHECK_THROWS_AS(lab.state().rows.find({}), raft::Failure);
  CHECK_THROWS_AS(lab.state().rows.scan().first(), raft::Failure);
  machine.apply(lab->next_entry(raft::Codec<State>::encode(Demand{})));
  CHECK(machine.commit(lab->index, {}).code() == raft::Errc::corrupt);
  disk.is_damaged = false;
  lab->restore(Lab<State>()->snapshot()).value();
  CHECK_NOTHROW(lab.execute(Write{{"a", 1}, 0}));
}

}  // namespace tables_test
