// Reading and deleting many keys: pages of a list, several by name, all under a prefix.
#include <algorithm>
#include <boost/algorithm/hex.hpp>
#include <cstdlib>
#include <iterator>

#include "kvserver/api/handlers.hpp"
#include "kvserver/api/json_text.hpp"
#include "kvserver/input/values.hpp"

namespace kv {
namespace {

using Shown = Listing::Shown;

// Others do not have to wait for long while so many keys are counted.
constexpr std::size_t counted_max = 50'000;
constexpr std::string_view values_type = "application/vnd.kvserver.values";

void append_lifetime(std::string& text, LogTime expires, bool is_pinned, LogTime now) {
  if (expires != LogTime{}) append_number(text, "ttl", seconds_of(left_until(expires, now)));
  if (is_pinned) text.append(",\"pin\":true");
}

void append_item(std::string& text, const Listing& listing, std::size_t at, LogTime now,
                 bool with_sizes) {
  if (listing.shown == Shown::items && !listing.items[at]) {
    text.append("null");
    return;
  }
  append_bytes(text.append("{"), "key", listing.keys[at]);
  if (listing.shown == Shown::items) {
    const Item& item = *listing.items[at];
    append_bytes(text.append(","), "value", item.value);
    append_number(text, "create_index", item.create_index.value);
    append_number(text, "change_index", item.change_index.value);
    append_number(text, "version", item.version);
    append_lifetime(text, item.expires, item.is_pinned, now);
  } else if (with_sizes) {
    append_number(text, "size", listing.sizes[at].bytes);
    append_lifetime(text, listing.sizes[at].expires, listing.sizes[at].is_pinned, now);
  }
  text.push_back('}');
}

Answer show(Service& service, const Call& call, Job& job, const Listing& listing) {
  const LogTime now = service.cache().now();
  std::string body = "{\"index\":" + raft::to_string(*call.access.as_of);
  append_number(body, "count", listing.count);
  const bool with_sizes = call.flag("sizes");
  if (with_sizes) {
    append_number(body, "bytes", listing.bytes);
    append_number(body, "keys_with_ttl", listing.expiring);
  }
  if (listing.shown != Shown::count) body.append(",\"items\":[");
  for (std::size_t at = 0; at < listing.keys.size(); ++at) {
    if (at != 0) body.push_back(',');
    const std::size_t before = body.size();
    append_item(body, listing, at, now, with_sizes);
    if (job.spend(body.size() - before)) co_await job.turn();
  }
  if (listing.shown != Shown::count) body.push_back(']');
  if (call.text("delimiter") != nullptr) {
    body.append(",\"prefixes\":[");
    for (const Bytes& folder : listing.folders) {
      const std::size_t before = body.size();
      append_bytes(body.append(body.back() == '[' ? "{" : ",{"), "prefix", folder);
      body.push_back('}');
      if (job.spend(body.size() - before)) co_await job.turn();
    }
    body.push_back(']');
  }
  if (listing.next) {
    // In hexadecimal digits it stays the same, whatever it goes through.
    body.append(",\"next\":\"");
    boost::algorithm::hex_lower(*listing.next, std::back_inserter(body));
    body.push_back('"');
  }
  Response response = json_response(200, std::move(body.append("}\n")));
  add_freshness(response, call.access);
  response.charge = job.count_reply();
  co_return response;
}

// body := length (" " length)* "\n" value*
// An absent key has the length -1, and no value.
Answer show_values(const Call& call, Job& job, const Listing& listing) {
  Response response;
  response.content_type = values_type;
  std::string& body = response.body;
  std::size_t bytes = 0;
  for (const std::optional<Item>& item : listing.items) {
    body.append(item ? std::to_string(item->value.size()) : "-1").push_back(' ');
    if (item) bytes += item->value.size();
  }
  body.back() = '\n';
  body.reserve(body.size() + bytes);
  for (const std::optional<Item>& item : listing.items) {
    if (!item) continue;
    body.append(item->value);
    if (job.spend(item->value.size())) co_await job.turn();
  }
  add_freshness(response, call.access);
  response.charge = job.count_reply();
  co_return response;
}

// Returns the weight that the header Accept gives to a media type (RFC 9110 12.4.2), or 0 if it
// does not name the type.
double weight_of(std::string_view type, const RequestHeaders& headers) {
  for (const std::string_view range : input::list(headers.accept.value_or(""))) {
    const std::string text = input::word(range);
    if (input::trim(std::string_view(text).substr(0, text.find(';'))) != type) continue;
    const std::size_t weight = text.find("q=");
    return weight == text.npos ? 1 : std::strtod(text.c_str() + weight + 2, nullptr);
  }
  return 0;
}

Answer get_several(Service& service, Call& call, Job& job) {
  std::vector<Bytes> keys;
  for (const auto& [name, value] : call.query.parameters()) {
    if (name == "key") {
      call.check_key(value);
      keys.push_back(value);
    } else if (name != "consistency" && name != "timeout" && name != "forward") {
      throw bad_request("key=A&key=B asks for these keys alone, without " + name);
    }
  }
  const Listing listing = co_await service.cache().get(call.reading(), job, std::move(keys));
  const RequestHeaders& headers = call.request.headers;
  Answer shown = weight_of(values_type, headers) > weight_of(json_type, headers)
                     ? show_values(call, job, listing)
                     : show(service, call, job, listing);
  Response response = co_await std::move(shown);
  response.add("Vary", "Accept");
  co_return response;
}

}  // namespace

Answer list_keys(Service& service, Call& call, Job job) {
  if (call.text("key") != nullptr) co_return co_await get_several(service, call, job);
  const Bytes prefix = call.prefix();
  Range range{prefix, std::nullopt, call.flag("reverse")};
  std::size_t limit = call.number("limit", call.limits.page_keys, call.limits.page_keys_max);
  Shown shown = call.flag("keys") ? Shown::keys : Shown::items;
  if (call.flag("count")) {
    if (shown == Shown::keys || call.text("limit") != nullptr) {
      throw bad_request("count=true goes without keys and limit: it tells only how many there are");
    }
    shown = Shown::count;
    limit = counted_max;
  }
  const std::string* given = call.text("delimiter");
  const BytesView delimiter = given != nullptr ? BytesView(*given) : BytesView();
  if (!delimiter.empty() && shown == Shown::count) {
    throw bad_request("count=true goes without delimiter: it counts all keys with the prefix");
  }
  Bytes after;
  if (const std::string* cursor = call.text("after")) {
    try {
      boost::algorithm::unhex(*cursor, std::back_inserter(after));
    } catch (const boost::algorithm::hex_decode_error&) {
      throw bad_request("after is what the page before gave as next");
    }
    range.after = after;
  }
  if (call.prefers("cancel-claims") && service.may_write(call, prefix)) {
    co_await service.cache().cancel_claims(call.reading(), prefix);
  }
  const Listing listing =
      co_await service.cache().list(call.reading(), job, range, shown, limit, delimiter);
  co_return co_await show(service, call, job, listing);
}

Answer delete_prefix(Service& service, Call& call, Job job) {
  call.check_unconditional();
  call.check_no_body();
  const std::string* confirm = call.text("confirm");
  const Bytes prefix = call.prefix();
  if (prefix.empty() && (confirm == nullptr || input::word(*confirm) != "all")) {
    throw bad_request("without a prefix this deletes every key: confirm it with confirm=all");
  }
  if (call.request.headers.idempotency_key) {
    throw bad_request("a prefix is deleted in several steps, without Idempotency-Key");
  }
  const std::int64_t count = co_await service.cache().erase_prefix(call.reading(), job, prefix);
  co_return json_response(200, "{\"deleted\":" + std::to_string(count) + "}\n");
}

}  // namespace kv
