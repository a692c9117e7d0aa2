// `kvctl import`: writes the keys of a list in their order, one batch at a time.
#include <unistd.h>

#include <boost/json/array.hpp>
#include <boost/json/serialize.hpp>
#include <span>

#include "kvserver/kvctl/commands.hpp"
#include "kvserver/kvctl/input.hpp"
#include "kvserver/kvctl/listed_key.hpp"
#include "kvserver/kvctl/object_reader.hpp"

namespace kvctl {
namespace {

// A permanent key needs an explicit 0, or it would get the server's --default-ttl.
std::string ttl_parameter(const ListedKey& listed) {
  return listed.ttl ? std::to_string(listed.ttl->count()) + "ms" : "0";
}

// Whether a batch has failed for a reason that may not apply to each of its keys.
bool is_refused_batch(const Cache::Error& error) {
  return error.code == "memory_full" ||
         (error.status / 100 == 4 && error.applied == Cache::Applied::no);
}

class Importer {
 public:
  struct Counts {
    std::uint64_t written = 0;
    std::uint64_t expired = 0;
  };

  Importer(Cache& cache, std::FILE* input) : cache_(cache), reader_(input) {}

  // If it throws, all keys before the line that the error names have been written.
  Counts run() {
    while (auto listed = next_key()) {
      if (listed->ttl == std::chrono::milliseconds(0)) {
        ++counts_.expired;
      } else {
        add(std::move(*listed));
      }
    }
    flush();
    return counts_;
  }

 private:
  struct Write {
    ListedKey listed;
    std::uint64_t line_number = 0;
  };

  std::optional<ListedKey> next_key() try {
    const auto object = reader_.next();
    return object ? std::optional(parse_listed_key(*object)) : std::nullopt;
  } catch (Failure& failure) {
    flush();
    add_position(failure, reader_.line());
    throw;
  }

  void add(ListedKey listed) {
    constexpr std::size_t operations_max = 128;
    constexpr std::size_t bytes_max = std::size_t{512} << 10;  // Its JSON always fits into a batch.
    const std::size_t bytes = listed.key.size() + listed.value.size();
    const bool is_repeated = std::ranges::any_of(
        batch_, [&](const Write& earlier) { return earlier.listed.key == listed.key; });
    if (is_repeated || batch_.size() == operations_max || batch_bytes_ + bytes > bytes_max) flush();
    batch_.push_back({std::move(listed), reader_.line()});
    batch_bytes_ += bytes;
  }

  void flush() {
    // After a refusal, single writes find the line that has caused it.
    if (!batch_.empty() && !send(batch_)) {
      for (const Write& write : batch_) send({&write, 1});
    }
    batch_.clear();
    batch_bytes_ = 0;
  }

  // Returns false if several writes were refused together, and throws for any other failure.
  bool send(std::span<const Write> writes) try {
    request(cache_, writes.size() == 1 ? put_call(writes.front().listed) : batch_call(writes));
    counts_.written += writes.size();
    if (progress_.is_due()) progress_.show(written_text());
    return true;
  } catch (Cache::Error& error) {
    if (writes.size() > 1 && is_refused_batch(error)) return false;
    add_position(error, writes.front().line_number);
    throw;
  }

  // Unlike a batch, a PUT has room for the largest value, whatever its bytes.
  static Cache::Call put_call(const ListedKey& listed) {
    return {Cache::Verb::put, "/v1/kv/" + Cache::percent_encode(listed.key),
            "ttl=" + ttl_parameter(listed) + (listed.is_pinned ? "&pin=true" : ""), listed.value};
  }

  static Cache::Call batch_call(std::span<const Write> writes) {
    boost::json::array operations;
    for (const Write& write : writes) {
      boost::json::object operation{{"op", "put"}, {"ttl", ttl_parameter(write.listed)}};
      if (write.listed.is_pinned) operation["pin"] = true;
      add_bytes(operation, "key", write.listed.key);
      add_bytes(operation, "value", write.listed.value);
      operations.emplace_back(std::move(operation));
    }
    return {Cache::Verb::post, "/v1/batch", "", boost::json::serialize(operations)};
  }

  // Changes only the message, since the error's type and fields decide the exit code.
  void add_position(std::runtime_error& error, std::uint64_t line_number) const {
    error = std::runtime_error("stopped at line " + std::to_string(line_number) + ", with " +
                               written_text() + ": " + error.what());
  }

  std::string written_text() const {
    return std::to_string(counts_.written) + (counts_.written == 1 ? " key" : " keys") + " written";
  }

  Cache& cache_;
  ObjectReader reader_;
  std::vector<Write> batch_;  // The keys that are read but not yet sent. All are distinct.
  std::size_t batch_bytes_ = 0;
  Counts counts_;
  ProgressLine progress_;
};

}  // namespace

Exit import_keys(Cache& cache, const Arguments& arguments) {
  const Input input = open_input(arguments.words.empty() ? "-" : arguments.words.front());
  if (::isatty(::fileno(input.get())) != 0) print_note("Type the lines, and then Ctrl-D.");
  const auto [written, expired] = Importer(cache, input.get()).run();
  if (expired != 0) {
    print_note("kvctl: warning: keys skipped for a ttl of 0 or less: " + std::to_string(expired));
  }
  arguments.has("json") ? print_json({{"imported", written}, {"expired", expired}})
                        : print(std::to_string(written) + "\n");
  return Exit::success;
}

}  // namespace kvctl
