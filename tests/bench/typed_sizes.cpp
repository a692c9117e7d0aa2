// typed-sizes FOLDER [CASE [COUNT [memory|disk]]]: what tables and timers cost for small and large
// inputs, beside the same work on hand-written bytes. It prints the processor time of the applying
// thread for each row, element or byte. A figure that rises with the count shows a faster than
// linear cost.
#include <ctime>
#include <filesystem>
#include <iomanip>
#include <iostream>

#include <libraft/bytes.hpp>
#include <libraft/typed/machine.hpp>

namespace {

using raft::Bytes;
using raft::BytesView;
using raft::Duration;
using raft::util::Reader;
using raft::util::Writer;
using Number = std::uint64_t;

BOOST_DEFINE_ENUM_CLASS(Verb, put, find, scan, update, drain, clear_each, schedule, cancel)

/// Works on the rows or timers of the owners from `first` on. A key is a name and an owner.
struct Work {
  Verb verb{};
  Number first = 0;
  Number count = 0;
  std::string name{};
  Duration spacing{};  ///< Between two timers.
};
BOOST_DESCRIBE_STRUCT(Work, (), (verb, first, count, name, spacing))

struct Document {
  std::vector<Number> numbers{};
  std::vector<std::string> words{};
  std::string text{};
};
BOOST_DESCRIBE_STRUCT(Document, (), (numbers, words, text))

/// Stores a document, and replies with the former one.
struct Swap {
  using Reply = Document;
  Document document;
};
BOOST_DESCRIBE_STRUCT(Swap, (), (document))

struct Tables {
  static constexpr std::uint32_t version = 1;
  using Commands = raft::List<Work, Swap>;

  raft::Table<std::tuple<std::string, Number>, Number> rows;
  raft::Table<Number, Document> documents;
  raft::Timers<Number> timers;

  void apply(const Work& work) {
    if (work.count == 0) {
      for (const auto& row : rows.scan()) {
        if (work.verb == Verb::update) rows.put(row.key, row.value + 1);
        if (work.verb == Verb::drain) rows.erase(row.key);
      }
    }
    for (Number owner = work.first; owner < work.first + work.count; ++owner) {
      if (work.verb == Verb::put) rows.put({work.name, owner}, owner);
      if (work.verb == Verb::find) rows.at({work.name, owner});
      if (work.verb == Verb::schedule) timers.schedule(owner, work.spacing * owner);
      if (work.verb == Verb::cancel) timers.cancel(owner);
      if (work.verb != Verb::clear_each) continue;
      for (const auto& row : rows.scan(work.name, work.count - 1 - owner)) rows.erase(row.key);
    }
  }
  Document apply(const Swap& swap) {
    Document former = documents.find(0).value_or(Document());
    documents.put(0, swap.document);
    return former;
  }
  void on_timer(Number owner) { rows.put({"", owner}, owner); }
};
BOOST_DESCRIBE_STRUCT(Tables, (), (rows, documents, timers))

/// One of the two implementations, on one of the maps. Each call is a batch of one entry.
class Subject {
 public:
  virtual ~Subject() = default;
  virtual void run(const Work& work) = 0;
  virtual Document exchange(const Swap& swap) = 0;
  /// Returns whether a timer is left.
  virtual bool run_timers() = 0;
};

template <class Machine>
class Typed final : public Subject {
 public:
  template <class... Folder>
  explicit Typed(const Folder&... folder) : machine_(folder...) {}

  void run(const Work& work) override { execute(work); }
  Document exchange(const Swap& swap) override { return execute(swap); }
  bool run_timers() override {
    machine_.on_time(entry({}, std::chrono::hours(1)));
    return commit();
  }

 private:
  using Codec = raft::Codec<Tables>;

  template <class Command>
  raft::Reply<Command> execute(const Command& command) {
    const Bytes bytes = Codec::encode(command);
    if (!Codec::version_of(bytes)) std::abort();
    const Bytes reply = machine_.apply(entry(bytes, {}));
    commit();
    return Codec::decode_reply<Command>(reply);
  }
  raft::AppliedEntry entry(BytesView command, Duration time) {
    index_ = index_.next();
    return {index_, {1}, {time}, command, {raft::newest_library_version, 1}};
  }
  bool commit() {
    if (auto* const durable = machine_.as_durable_machine()) durable->commit(index_, {}).value();
    return machine_.next_deadline().has_value();
  }

  Machine machine_;
  raft::Index index_{};
};

/// Its loops read all rows before they write, which is the cheapest way on a map.
class ByHand final : public Subject {
 public:
  explicit ByHand(std::unique_ptr<raft::OrderedMap> map) : map_(std::move(map)) {}

  void run(const Work& work) override {
    if (work.verb == Verb::scan) map_->walk({"r"}, [](BytesView, BytesView) { return true; });
    if (work.verb == Verb::update || work.verb == Verb::drain) {
      for (const auto& [found, value] : read("r")) {
        work.verb == Verb::drain ? map_->erase(found) : put(found, number_in(value) + 1);
      }
    }
    const Bytes name = "r" + work.name + '\0';
    for (Number owner = work.first; owner < work.first + work.count; ++owner) {
      if (work.verb == Verb::put) put(key(name, owner), owner);
      if (work.verb == Verb::find) map_->find(key(name, owner)).value();
      if (work.verb == Verb::schedule || work.verb == Verb::cancel) set_timer(work, owner);
      if (work.verb != Verb::clear_each) continue;
      for (const auto& row : read(key(name, work.count - 1 - owner))) map_->erase(row.first);
    }
    commit();
  }
  Document exchange(const Swap& swap) override {
    const Bytes command = encode(swap.document);
    const Bytes reply = encode(decode(map_->find("v").value_or(encode({}))));
    map_->put("v", encode(decode(command))).value();
    commit();
    return decode(reply);
  }
  bool run_timers() override {
    for (const auto& timer : read("t", 1000)) {
      const Number owner = number_in(BytesView(timer.first).substr(9));
      map_->erase(timer.first);
      map_->erase(key("d", owner));
      put(key(Bytes("r\0", 2), owner), owner);
    }
    commit();
    return !read("t", 1).empty();
  }

 private:
  static Bytes key(Bytes prefix, Number number) {
    Writer(prefix).u64(__builtin_bswap64(number));
    return prefix;
  }
  static Number number_in(BytesView bytes) { return __builtin_bswap64(Reader(bytes).u64()); }
  static Bytes encode(const Document& document) {
    Bytes bytes;
    Writer out(bytes);
    out.u64(document.numbers.size());
    for (const Number number : document.numbers) out.u64(number);
    out.u64(document.words.size());
    for (const std::string& word : document.words) out.bytes(word);
    out.bytes(document.text);
    return bytes;
  }
  static Document decode(BytesView bytes) {
    Document document;
    Reader in(bytes);
    for (Number left = in.u64(); left > 0; --left) document.numbers.push_back(in.u64());
    for (Number left = in.u64(); left > 0; --left) document.words.emplace_back(in.bytes());
    document.text = in.bytes();
    return document;
  }

  void put(BytesView row, Number value) { map_->put(row, key("", value)).value(); }
  std::vector<std::pair<Bytes, Bytes>> read(BytesView prefix, std::size_t rows_max = SIZE_MAX) {
    std::vector<std::pair<Bytes, Bytes>> rows;
    map_->walk({prefix}, [&](BytesView found, BytesView value) {
      rows.emplace_back(found, value);
      return rows.size() < rows_max;
    });
    return rows;
  }
  void set_timer(const Work& work, Number owner) {
    const Bytes row = key("d", owner);
    if (const auto former = map_->find(row)) map_->erase(key(key("t", number_in(*former)), owner));
    if (work.verb == Verb::cancel) return map_->erase(row);
    const Number due = static_cast<Number>(work.spacing.count()) * owner;
    map_->put(key(key("t", due), owner), "").value();
    put(row, due);
  }
  void commit() {
    index_ = index_.next();
    if (auto* const durable = dynamic_cast<raft::DurableMap*>(map_.get())) {
      durable->commit(index_, {}).value();
    }
  }

  const std::unique_ptr<raft::OrderedMap> map_;
  raft::Index index_{};
};

using Step = std::function<void(Subject&, Number count)>;

/// Gives each command a hundred owners.
Step in_commands(Work work) {
  return [work](Subject& subject, Number count) mutable {
    for (work.first = 0; work.first < count; work.first += work.count) {
      work.count = std::min<Number>(100, count - work.first);
      subject.run(work);
    }
  };
}
Step in_one_loop(Verb verb) {
  return [verb](Subject& subject, Number) { subject.run({verb}); };
}
void clear_each(Subject& subject, Number count) { subject.run({Verb::clear_each, 0, count}); }
void run_all_timers(Subject& subject, Number) {
  while (subject.run_timers()) {
  }
}
template <class List>
Step swap_with(List Document::*list, const typename List::value_type& element) {
  return [list, element](Subject& subject, Number count) {
    Swap swap;
    (swap.document.*list).assign(count, element);
    subject.exchange(swap);
  };
}

struct Case {
  std::string name;
  std::vector<Number> counts;
  Step prepare;
  Step measured;
};

std::vector<Case> cases() {
  const Step nothing = [](Subject&, Number) {};
  const Step fill = in_commands({Verb::put});
  const Step together = in_commands({Verb::schedule});
  const Step apart = in_commands({.verb = Verb::schedule, .spacing = Duration(1000)});
  const Step numbers = swap_with(&Document::numbers, 1'234'567);
  const Step words = swap_with(&Document::words, "a word");
  const Step text = swap_with(&Document::text, 'x');
  const Step fill_long = in_commands({.verb = Verb::put, .name = Bytes(10'000, 'k')});
  const std::vector<Number> rows{1000, 1'000'000};
  const std::vector<Number> timers{1000, 100'000};
  return {{"put", rows, nothing, fill},
          {"find", rows, fill, in_commands({Verb::find})},
          {"scan", rows, fill, in_one_loop(Verb::scan)},
          {"scan-and-put", rows, fill, in_one_loop(Verb::update)},
          {"scan-and-erase", rows, fill, in_one_loop(Verb::drain)},
          {"many-scans-and-erase", {1000, 10'000}, fill, clear_each},
          {"put-long-keys", {100, 10'000}, nothing, fill_long},
          {"erase-long-keys", {100, 10'000}, fill_long, in_one_loop(Verb::drain)},
          {"schedule", timers, nothing, apart},
          {"move-timers", timers, together, apart},
          {"cancel", timers, apart, in_commands({Verb::cancel})},
          {"timers-together", timers, together, run_all_timers},
          {"timers-apart", timers, apart, run_all_timers},
          {"numbers", {100, 100'000}, numbers, numbers},
          {"words", {100, 100'000}, words, words},
          {"text", {100, 1'000'000}, text, text}};
}

std::unique_ptr<Subject> make_subject(bool is_typed, const std::string& folder) {
  if (is_typed && folder.empty()) return std::make_unique<Typed<raft::InMemory<Tables>>>();
  if (is_typed) return std::make_unique<Typed<raft::OnDisk<Tables>>>(folder);
  if (folder.empty()) return std::make_unique<ByHand>(raft::make_memory_map());
  return std::make_unique<ByHand>(raft::open_disk_map(folder).value());
}

double thread_nanoseconds() {
  timespec now{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return 1e9 * static_cast<double>(now.tv_sec) + static_cast<double>(now.tv_nsec);
}

double measure(const Case& one, Number count, bool is_typed, const std::string& folder) {
  std::unique_ptr<Subject> subject = make_subject(is_typed, folder);
  one.prepare(*subject, count);
  const double begun = thread_nanoseconds();
  one.measured(*subject, count);
  const double spent = thread_nanoseconds() - begun;
  subject.reset();
  if (!folder.empty()) std::filesystem::remove_all(folder);
  return spent / static_cast<double>(count);
}

/// Prints the least of several runs, which alternate.
void compare(const Case& one, Number count, const std::string& folder) {
  double typed = 1e18;
  double by_hand = 1e18;
  for (int left = count > 100'000 ? 1 : 3; left > 0; --left) {
    typed = std::min(typed, measure(one, count, true, folder));
    by_hand = std::min(by_hand, measure(one, count, false, folder));
  }
  std::cout << std::fixed << std::setprecision(1) << one.name << ", " << count
            << (folder.empty() ? ", memory: " : ", disk: ") << typed << " ns against " << by_hand
            << ", " << typed / by_hand << " times\n"
            << std::flush;
}

}  // namespace

int main(int argc, char** argv) try {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.empty()) throw std::invalid_argument("see the head of typed_sizes.cpp for its use");
  for (Case& one : cases()) {
    if (words.size() > 1 && words[1] != one.name) continue;
    if (words.size() > 2) one.counts = {std::stoul(words[2])};
    for (const bool is_on_disk : {false, true}) {
      if (words.size() > 3 && is_on_disk != (words[3] == "disk")) continue;
      for (const Number count : one.counts) {
        compare(one, count, is_on_disk ? words[0] + "/typed-sizes-store" : "");
      }
    }
  }
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
