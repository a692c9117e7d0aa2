// The commands that read and write keys.
#include <unistd.h>

#include <charconv>
#include <cstdio>

#include "kvserver/input/not_found.hpp"
#include "kvserver/input/values.hpp"
#include "kvserver/kvctl/commands.hpp"
#include "kvserver/kvctl/input.hpp"
#include "kvserver/kvctl/listed_key.hpp"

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

// `what` is the name of the argument, for the error message.
std::string ttl_in_query(const std::string& text, const std::string& what) {
  if (kv::input::word(text) == "keep") return "ttl=keep";
  return "ttl=" + std::to_string(to_duration(text, what).count()) + "ms";
}

// Converts the command line's options to query parameters.
std::string query_of(const Arguments& arguments) {
  std::string query;
  if (arguments.has("ttl")) query += "&" + ttl_in_query(arguments.text("ttl"), "--ttl");
  if (arguments.has("pin")) {
    query += kv::input::boolean(arguments.text("pin")).value_or(true) ? "&pin=true" : "&pin=false";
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
  request(cache, {Cache::Verb::delete_, path_in(arguments), "strict=true&" + query_of(arguments)});
  return true;
} catch (const Cache::Error& error) {
  if (error.detail != kv::input::no_such_key) throw;
  return false;
}

std::string read_input(std::FILE* input) {
  if (::isatty(::fileno(input)) != 0) print_note("Type the value, and then Ctrl-D.");
  std::string value(value_bytes_max + 1, '\0');
  value.resize(std::fread(value.data(), 1, value.size(), input));
  if (std::ferror(input) != 0) throw unreadable_input();
  if (value.size() > value_bytes_max) throw Failure(Exit::refused, "no value may exceed 4 MiB");
  return value;
}

// Returns the value from the arguments, from stdin or from --from. With --from, empty input is
// rejected, because it usually means that the command producing it failed.
std::string value_in(const Arguments& arguments) {
  const bool has_value = arguments.words.size() > 1;
  if (!arguments.has("from")) return has_value ? arguments.words[1] : read_input(stdin);
  if (has_value) throw Failure(Exit::usage, "give either VALUE or --from");
  std::string value = read_input(open_input(arguments.text("from")).get());
  if (value.empty()) {
    throw Failure(Exit::file,
                  "the input is empty, so the key is unchanged; put KEY '' writes an empty value");
  }
  return value;
}

// Sends a request for a key that must exist.
Cache::Response request_key(Cache& cache, const Arguments& arguments, Cache::Verb method,
                            const std::string& query) try {
  return request(cache, {method, path_in(arguments), query});
} catch (const Cache::Error& error) {
  if (error.status != 404 || error.detail.starts_with(kv::input::no_such_route)) throw;
  throw no_such_key(key_in(arguments));
}

// Parses the number at the start of `text`, which is the named `part` of a successful response.
template <class Number>
Number number_from(std::string_view text, const std::string& part) {
  Number number = 0;
  if (std::from_chars(text.data(), text.data() + text.size(), number).ec == std::errc{}) {
    return number;
  }
  throw Failure(Exit::refused, "the request succeeded, but the response has no number in its " +
                                   part + "; check whether a proxy changes it");
}

// Accepts a bare number, or one in quotes as in the ETag W/"7".
std::uint64_t header_number(const Cache::Response& response, const std::string& name) {
  const std::string text(response[name]);
  return number_from<std::uint64_t>(text.substr(text.find('"') + 1), "header " + name);
}

boost::json::object entry_with_ttl(const std::string& key, const Cache::Response& response) {
  boost::json::object object;
  add_bytes(object, "key", key);
  add_bytes(object, "value", response.body());
  object["index"] = header_number(response, "ETag");
  if (!response["X-KV-TTL"].empty()) object["ttl"] = header_number(response, "X-KV-TTL");
  if (response["X-KV-Pin"] == "true") object["pin"] = true;
  return object;
}

// Reads the pages itself, because the client's entries have neither a ttl nor a size.
Exit list_as_json(Cache& cache, const Arguments& arguments) {
  const std::string query = "prefix=" + Cache::percent_encode(prefix_in(arguments)) +
                            (arguments.has("keys") ? "&sizes=true&" : "&") + query_of(arguments);
  for (std::string after;;) {
    const boost::json::object page = document(cache, {Cache::Verb::get, "/v1/kv", query + after});
    for (const boost::json::value& item : page.at("items").as_array()) {
      print_json(listed_line(item.as_object()));
    }
    if (!page.contains("next")) return Exit::success;
    after = "&after=" + std::string(page.at("next").as_string());
  }
}

}  // namespace

Exit get_key(Cache& cache, const Arguments& arguments) {
  const auto response = request_key(cache, arguments, Cache::Verb::get, query_of(arguments));
  arguments.has("json") ? print_json(entry_with_ttl(key_in(arguments), response))
                        : print_value(response.body());
  return Exit::success;
}

Exit put_key(Cache& cache, const Arguments& arguments) {
  const std::string value = value_in(arguments);
  const Cache::Response response =
      request(cache, {Cache::Verb::put, path_in(arguments), query_of(arguments), value});
  if (arguments.words.size() == 1 && value.empty()) {
    print_note(
        "kvctl: warning: the input was empty, and so is the value now; --from=- refuses that");
  } else if (arguments.words.size() > 1 && value == "-") {
    print_note("kvctl: warning: the value is now a hyphen; --from=- reads the standard input");
  }
  if (arguments.has("json")) {
    print_json({{"index", header_number(response, "X-Raft-Index")},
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
  const std::string query = "op=incr&by=" + Cache::percent_encode(by) + "&" + query_of(arguments);
  const auto response = request(cache, {Cache::Verb::post, path_in(arguments), query});
  const auto sum = number_from<std::int64_t>(response.body(), "body");
  arguments.has("json") ? print_json({{"value", sum}}) : print(std::to_string(sum) + "\n");
  return Exit::success;
}

Exit touch_key(Cache& cache, const Arguments& arguments) {
  const std::string ttl = ttl_in_query(arguments.words[1], "TTL");
  try {
    request_key(cache, arguments, Cache::Verb::post, "op=touch&" + ttl + "&" + query_of(arguments));
  } catch (const Cache::Error& error) {
    if (error.code != "reply_gone") throw;  // That code says that an earlier attempt was applied.
  }
  if (arguments.has("json")) print_json({{"touched", 1}});
  return Exit::success;
}

Exit list_keys(Cache& cache, const Arguments& arguments) {
  constexpr std::size_t table_bytes_max = std::size_t{1} << 20;  // Bounds the memory of long lists.
  if (arguments.has("json")) return list_as_json(cache, arguments);
  const bool is_table = !arguments.has("keys");
  std::vector<Row> rows{{"KEY", "INDEX", "VALUE"}};
  std::size_t bytes = 0;
  const auto show = [&](const Cache::Entry& entry) {
    if (!is_table) return print(escaped(entry.key) + "\n");
    rows.push_back({entry.key, std::to_string(entry.index), entry.value});
    bytes += entry.key.size() + entry.value.size();
    if (bytes < table_bytes_max) return;
    print_table(std::exchange(rows, {}));
    bytes = 0;
  };
  try {
    cache.for_each(prefix_in(arguments), show, query_of(arguments));
  } catch (const Cache::Error& error) {
    check_sender(cache, error);
    throw;
  }
  if (is_table) print_table(rows);
  return Exit::success;
}

Exit watch_keys(Cache& cache, const Arguments& arguments) {
  std::uint64_t left = arguments.number("count").value_or(UINT64_MAX);
  if (left == 0) throw Failure(Exit::usage, "--count is 1 or more");
  Cache::Watch what{prefix_in(arguments), arguments.number("from"), arguments.has("keys")};
  what.patience = arguments.duration("patience");
  // The client hides the headers of a watch, and would reconnect to a web server for ever. The
  // timeout is short, so that a node that hangs hardly delays the watch.
  Cache first = client_for(cache.nodes.front(), cache);
  first.options.timeout /= 4;
  expect_kvserver(first);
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
