// The commands that read and write keys.
#include <unistd.h>

#include <cstdio>
#include <cstring>
#include <memory>

#include "kvserver/input/not_found.hpp"
#include "kvserver/kvctl/commands.hpp"

namespace kvctl {
namespace {

const std::string& key_in(const Arguments& arguments) {
  if (arguments.words.front().empty()) throw Failure(Exit::usage, "the key is empty");
  return arguments.words.front();
}

std::string prefix_in(const Arguments& arguments) {
  return arguments.words.empty() ? "" : arguments.words.front();
}

Failure no_such_key(const std::string& key) { return {Exit::absent, "there is no key " + key}; }

// Converts the command line's options to query parameters.
std::string query_of(const Arguments& arguments) {
  std::string query;
  if (const auto ttl = arguments.duration("ttl")) {
    query += "&ttl=" + std::to_string(ttl->count()) + "ms";
  }
  if (const auto index = arguments.number("cas")) query += "&cas=" + std::to_string(*index);
  if (arguments.has("stale")) query += "&consistency=stale";
  if (arguments.has("keys")) query += "&keys=true";
  return query.empty() ? query : query.substr(1);
}

std::string path_in(const Arguments& arguments) {
  return "/v1/kv/" + Cache::percent_encode(key_in(arguments));
}

// Returns whether the key existed.
bool delete_key(Cache& cache, const Arguments& arguments) try {
  cache.request({Cache::Verb::delete_, path_in(arguments), "strict=true&" + query_of(arguments)});
  return true;
} catch (const Cache::Error& error) {
  if (error.detail != kv::input::no_such_key) throw;
  return false;
}

Failure unreadable_input() {
  return {Exit::file, std::string("cannot read the input: ") + std::strerror(errno)};
}

std::string read_input(std::FILE* input) {
  constexpr std::size_t bytes_max = std::size_t{4} << 20;  // The cap on kvserver --max-value.
  if (::isatty(::fileno(input)) != 0) print_note("Type the value, and then Ctrl-D.");
  std::string value(bytes_max + 1, '\0');
  value.resize(std::fread(value.data(), 1, value.size(), input));
  if (std::ferror(input) != 0) throw unreadable_input();
  if (value.size() > bytes_max) throw Failure(Exit::refused, "no value may exceed 4 MiB");
  return value;
}

std::string read_file(const std::string& name) {
  const auto close = [](std::FILE* file) { std::fclose(file); };
  // NOLINTNEXTLINE(clang-analyzer-unix.Stream): the unique_ptr closes the file.
  const std::unique_ptr<std::FILE, decltype(close)> file(std::fopen(name.c_str(), "rb"), close);
  if (!file) throw unreadable_input();
  return read_input(file.get());
}

// Returns the value from the arguments, from stdin or from --from. With --from, empty input is
// rejected, because it usually means that the command producing it failed.
std::string value_in(const Arguments& arguments) {
  const bool has_value = arguments.words.size() > 1;
  if (!arguments.has("from")) return has_value ? arguments.words[1] : read_input(stdin);
  if (has_value) throw Failure(Exit::usage, "give either VALUE or --from");
  const std::string file = arguments.text("from");
  std::string value = file == "-" ? read_input(stdin) : read_file(file);
  if (value.empty()) {
    throw Failure(Exit::file,
                  "the input is empty, so the key is unchanged; put KEY '' writes an empty value");
  }
  return value;
}

// Converts an entry to JSON. `has_value` is false for a keys-only listing, which has no values or
// indexes.
boost::json::object entry_object(const Cache::Entry& entry, bool has_value) {
  boost::json::object object;
  add_bytes(object, "key", entry.key);
  if (has_value) {
    add_bytes(object, "value", entry.value);
    object["index"] = entry.index;
  }
  return object;
}

// Reads a key's value, log index and TTL with a single request, so that they are consistent.
boost::json::object read_with_ttl(Cache& cache, const Arguments& arguments) {
  const std::string& key = key_in(arguments);
  const Cache::Response response = cache.send(Cache::Verb::get, key, query_of(arguments));
  if (response.result_int() == 404) throw no_such_key(key);
  const std::string tag(response["ETag"]);
  const Cache::Index index = std::stoull(tag.substr(tag.find('"') + 1));
  boost::json::object object = entry_object({key, response.body(), index}, true);
  if (const std::string ttl(response["X-KV-TTL"]); !ttl.empty()) object["ttl"] = std::stoull(ttl);
  return object;
}

}  // namespace

Exit get_key(Cache& cache, const Arguments& arguments) {
  if (arguments.has("json")) {
    print_json(read_with_ttl(cache, arguments));
    return Exit::success;
  }
  const auto entry = cache.entry(key_in(arguments), query_of(arguments));
  if (!entry) throw no_such_key(key_in(arguments));
  print_value(entry->value);
  return Exit::success;
}

Exit put_key(Cache& cache, const Arguments& arguments) {
  const std::string value = value_in(arguments);
  const Cache::Response response =
      cache.request({Cache::Verb::put, path_in(arguments), query_of(arguments), value});
  if (arguments.words.size() == 1 && value.empty()) {
    print_note(
        "kvctl: warning: the input was empty, and so is the value now; --from=- refuses that");
  } else if (arguments.words.size() > 1 && value == "-") {
    print_note("kvctl: warning: the value is now a hyphen; --from=- reads the standard input");
  }
  if (arguments.has("json")) {
    print_json({{"index", std::stoull(std::string(response["X-Raft-Index"]))},
                {"created", response.result_int() == 201}});
  }
  return Exit::success;
}

Exit delete_keys(Cache& cache, const Arguments& arguments) {
  if (!arguments.has("prefix")) {
    const bool has_existed = delete_key(cache, arguments);
    if (arguments.has("json")) print_json({{"deleted", has_existed ? 1 : 0}});
    return Exit::success;
  }
  if (arguments.has("cas")) throw Failure(Exit::usage, "--cas is for one key, not for --prefix");
  Cache::Call call{Cache::Verb::delete_, "/v1/kv"};
  call.query = "prefix=" + Cache::percent_encode(key_in(arguments));
  call.timeout = arguments.duration("timeout").value_or(std::chrono::minutes(10));
  find_serving_node(cache);
  const boost::json::object answer = document(cache, call);
  arguments.has("json") ? print_json(answer) : print(field(answer, "deleted") + "\n");
  return Exit::success;
}

Exit increment_key(Cache& cache, const Arguments& arguments) {
  const std::string by = arguments.words.size() > 1 ? arguments.words[1] : "1";
  const long sum =
      cache.incr(key_in(arguments), "by=" + Cache::percent_encode(by) + "&" + query_of(arguments));
  arguments.has("json") ? print_json({{"value", sum}}) : print(std::to_string(sum) + "\n");
  return Exit::success;
}

Exit touch_key(Cache& cache, const Arguments& arguments) {
  const std::string& key = key_in(arguments);
  if (!cache.touch(key, to_duration(arguments.words[1], "TTL"))) throw no_such_key(key);
  if (arguments.has("json")) print_json({{"touched", 1}});
  return Exit::success;
}

Exit list_keys(Cache& cache, const Arguments& arguments) {
  constexpr std::size_t table_bytes_max = std::size_t{1} << 20;  // Bounds the memory of long lists.
  const bool is_table = !arguments.has("json") && !arguments.has("keys");
  std::vector<Row> rows{{"KEY", "INDEX", "VALUE"}};
  std::size_t bytes = 0;
  const auto show = [&](const Cache::Entry& entry) {
    if (arguments.has("json")) return print_json(entry_object(entry, !arguments.has("keys")));
    if (!is_table) return print(escaped(entry.key) + "\n");
    rows.push_back({entry.key, std::to_string(entry.index), entry.value});
    bytes += entry.key.size() + entry.value.size();
    if (bytes < table_bytes_max) return;
    print_table(std::exchange(rows, {}));
    bytes = 0;
  };
  cache.for_each(prefix_in(arguments), show, query_of(arguments));
  if (is_table) print_table(rows);
  return Exit::success;
}

Exit watch_keys(Cache& cache, const Arguments& arguments) {
  std::uint64_t left = arguments.number("count").value_or(UINT64_MAX);
  if (left == 0) throw Failure(Exit::usage, "--count is 1 or more");
  Cache::Watch what{prefix_in(arguments), arguments.number("from"), arguments.has("keys")};
  what.patience = arguments.duration("patience");
  cache.watch(what, [&](const Cache::Event& event) {
    boost::json::object object{{"event", event.type}, {"index", event.index}};
    Row row{std::to_string(event.index), event.type};
    const auto add = [&](const std::string& name, const std::string& bytes) {
      add_bytes(object, name, bytes);
      row.push_back(bytes);
    };
    if (!event.key.empty()) add("key", event.key);
    if (event.value) add("value", *event.value);
    arguments.has("json") ? print_json(object) : print_table({row});
    return --left > 0;
  });
  return Exit::success;
}

}  // namespace kvctl
