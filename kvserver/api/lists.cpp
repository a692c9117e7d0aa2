// Reading and deleting many keys: pages of a list, several by name, all under a prefix.
#include <algorithm>
#include <boost/algorithm/hex.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/post.hpp>
#include <boost/json/serialize.hpp>
#include <iterator>

#include "kvserver/api/handlers.hpp"
#include "kvserver/api/json_text.hpp"
#include "kvserver/input/values.hpp"

namespace kv {
namespace {

namespace asio = boost::asio;
namespace json = boost::json;

using Shown = Listing::Shown;

// Others do not have to wait for long while so many keys are counted.
constexpr std::size_t counted_max = 50'000;

json::object object_of(BytesView key, const Item& item, LogTime now) {
  json::object object;
  add_bytes(object, "key", key);
  add_bytes(object, "value", item.value);
  object["create_index"] = item.create_index.value;
  object["change_index"] = item.change_index.value;
  object["version"] = item.version;
  if (item.expires != LogTime{}) object["ttl"] = seconds_of(left_until(item.expires, now));
  return object;
}

std::string text_of(const Listing& listing, std::size_t at, LogTime now, bool with_sizes) {
  if (listing.shown == Shown::items && !listing.items[at]) return "null";
  if (listing.shown == Shown::items) {
    return json::serialize(object_of(listing.keys[at], *listing.items[at], now));
  }
  json::object object;
  add_bytes(object, "key", listing.keys[at]);
  if (with_sizes) {
    const auto& [bytes, expires] = listing.sizes[at];
    object["size"] = bytes;
    if (expires != LogTime{}) object["ttl"] = seconds_of(left_until(expires, now));
  }
  return json::serialize(object);
}

// A thousand items take milliseconds to write: others on the strand have their turn in between.
Answer show(Service& service, const Call& call, const Listing& listing) {
  const LogTime now = service.cache().now();
  std::string body = "{\"index\":" + raft::to_string(*call.access.as_of);
  body.append(",\"count\":").append(std::to_string(listing.count));
  const bool with_sizes = call.flag("sizes");
  if (with_sizes) {
    body.append(",\"bytes\":").append(std::to_string(listing.bytes));
    body.append(",\"keys_with_ttl\":").append(std::to_string(listing.expiring));
  }
  if (listing.shown != Shown::count) body.append(",\"items\":[");
  auto until = Access::Clock::now() + turn;
  for (std::size_t at = 0; at < listing.keys.size(); ++at) {
    if (at != 0) body.push_back(',');
    body.append(text_of(listing, at, now, with_sizes));
    if (Access::Clock::now() < until) continue;
    co_await asio::post(service.cache().backend().executor(), asio::deferred);
    until = Access::Clock::now() + turn;
  }
  if (listing.shown != Shown::count) body.push_back(']');
  if (call.text("delimiter") != nullptr) {
    json::array folders;
    for (const Bytes& folder : listing.folders) {
      add_bytes(folders.emplace_back(json::object()).get_object(), "prefix", folder);
    }
    body.append(",\"prefixes\":").append(json::serialize(folders));
  }
  if (listing.next) {
    // In hexadecimal digits it stays the same, whatever it goes through.
    body.append(",\"next\":\"");
    boost::algorithm::hex_lower(*listing.next, std::back_inserter(body));
    body.push_back('"');
  }
  Response response = json_response(200, body + "}\n");
  add_freshness(response, call.access);
  co_return response;
}

Answer get_several(Service& service, Call& call) {
  std::vector<Bytes> keys;
  for (const auto& [name, value] : call.query.parameters()) {
    if (name == "key") {
      call.check_key(value);
      keys.push_back(value);
    } else if (name != "consistency" && name != "timeout" && name != "forward") {
      throw bad_request("key=A&key=B asks for these keys alone, without " + name);
    }
  }
  const Listing listing = co_await service.cache().get(call.reading(), std::move(keys));
  co_return co_await show(service, call, listing);
}

}  // namespace

Answer list_keys(Service& service, Call& call) {
  if (call.text("key") != nullptr) co_return co_await get_several(service, call);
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
  const Listing listing =
      co_await service.cache().list(call.reading(), range, shown, limit, delimiter);
  co_return co_await show(service, call, listing);
}

Answer delete_prefix(Service& service, Call& call) {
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
  const std::int64_t count = co_await service.cache().erase_prefix(call.reading(), prefix);
  co_return json_response(200, "{\"deleted\":" + std::to_string(count) + "}\n");
}

}  // namespace kv
