// Reading and writing one key.
#include <algorithm>
#include <utility>

#include "kvserver/api/handlers.hpp"
#include "kvserver/input/not_found.hpp"
#include "kvserver/input/values.hpp"

namespace kv {
namespace {

void add_ttl(Response& response, raft::Duration ttl) {
  if (ttl.count() != 0) response.add("X-KV-TTL", seconds_of(ttl));
}

// The value itself; for people on a line of its own, behind which the next prompt belongs.
Response value_response(Style style, Bytes value, Index change_index, raft::Duration ttl,
                        bool is_pinned) {
  Response response;
  response.content_type = style == Style::text ? text_plain : octet_stream;
  response.body = std::move(value);
  if (style == Style::text) response.body.push_back('\n');
  response.add("ETag", etag(change_index));
  add_ttl(response, ttl);
  if (is_pinned) response.add("X-KV-Pin", "true");
  return response;
}

Problem no_such_key() { return {ProblemCode::not_found, input::no_such_key}; }

// A cache is asked for absent keys all the time, and the answer never changes.
const Response& absent_response(Style style) {
  static const Response json = to_response(no_such_key(), Style::json);
  static const Response text = to_response(no_such_key(), Style::text);
  return style == Style::json ? json : text;
}

Response found_response(Service& service, Style style, const std::vector<Index>& known, Item item) {
  const Index change = item.change_index;
  const raft::Duration ttl = left_until(item.expires, service.cache().now());
  Response response = value_response(style, std::move(item.value), change, ttl, item.is_pinned);
  const bool is_known = std::any_of(known.begin(), known.end(), [&](Index index) {
    return index == Index{0} || index == change;
  });
  if (is_known) {
    response.status = 304;
    response.body.clear();
  }
  response.add("X-KV-Create-Index", item.create_index.value);
  response.add("X-KV-Version", item.version);
  return response;
}

boost::asio::awaitable<void> poll_value(Service& service, Call& call, Job& job, Lookup& lookup,
                                        Index after, raft::Duration wait,
                                        std::optional<Turn>& turn) {
  const Poll poll{after, wait, [&call](std::function<void()> leave) {
                    return call.client.on_leaving(std::move(leave));
                  }};
  if (turn) {
    co_await service.cache().get_in_turn(lookup, job, *turn, &poll);
  } else {
    co_await service.cache().poll(lookup, job, poll);
  }
  // The token may have been revoked meanwhile.
  call.permit = service.authorize(Right::read, call.request.headers.authorization.value_or(""));
  call.check_key(lookup.key);
}

// A claim implies that the key is absent, so a client may add it to its `cas=0`.
Condition condition_of_put(Call& call) {
  const Condition condition = call.condition();
  const std::optional<Index> claim = call.index("claim");
  if (!claim) return condition;
  if (condition != Condition(Always{}) && condition != Condition(Unchanged{})) {
    throw bad_request("claim is for an absent key, so its only other condition is cas=0");
  }
  return Claimed{*claim};
}

// `value` is a part of the call.
Answer put(Service& service, Call& call, BytesView value) {
  const Bytes key = call.key();
  const Condition condition = condition_of_put(call);
  call.check_value(value);
  Operation operation{Kind::put, key, value, condition};
  service.cache().set_lifetime(operation, call.lifetime());
  const Replies replies = co_await service.write(call, operation);
  Response response;
  if (call.style == Style::text) {
    response = text_response(200, "ok\n");
  } else {
    response.status = replies.front().outcome == Outcome::created ? 201 : 200;
  }
  response.add("ETag", etag(replies.front().change_index));
  add_ttl(response, operation.ttl);
  co_return response;
}

}  // namespace

Answer get_value(Service& service, Call& call, Job job) {
  Lookup lookup{call.access, call.key()};
  const std::vector<Index> known = call.known_changes();
  lookup.known = known;
  const auto after = call.index("index");
  const raft::Duration wait = call.duration("wait", call.limits.wait, {});
  if (!after && call.text("wait") != nullptr) {
    throw bad_request(
        "wait needs the index after which a change counts, for example "
        "/v1/kv/name?index=17&wait=30s");
  }
  std::optional<Turn> turn = call.turn();
  // A client that cannot take the lock must not hold up those that can.
  if (turn && !service.may_write(call, lookup.key)) turn.reset();
  std::optional<Index> claim;
  call.reading();
  if (after) {
    co_await poll_value(service, call, job, lookup, *after, wait, turn);
  } else if (turn) {
    co_await service.cache().get_in_turn(lookup, job, *turn, nullptr);
  } else if (call.prefers("claim") && service.may_write(call, lookup.key)) {
    claim = co_await service.cache().get_or_claim(lookup, job);
  } else {
    co_await service.cache().get(lookup, job);
  }
  if (lookup.item) call.check_if_match(lookup.item->change_index);
  Response response = lookup.item
                          ? found_response(service, call.style, known, *std::move(lookup.item))
                          : absent_response(call.style);
  add_freshness(response, call.access);
  if (claim) response.add("X-KV-Claim", claim->value);
  if (turn) response.add("X-KV-Turn", *turn->ticket);
  if (turn && turn->ahead != 0) response.add("X-KV-Ahead", turn->ahead);
  response.charge = job.count_reply();
  co_return response;
}

Answer put_value(Service& service, Call& call) {
  // Stored as it is, it would come back without saying how it is encoded.
  const auto& encoding = call.request.headers.content_encoding;
  if (encoding && *encoding != "identity") {
    throw Problem{ProblemCode::unsupported_encoding, "send the bytes to be stored as they are"};
  }
  return put(service, call, call.request.body);
}

Answer plain_set(Service& service, Call& call) {
  const std::string* value = call.text("value");
  if (value == nullptr || call.text("key") == nullptr) {
    throw bad_request(
        "key and value are needed; in a shell put the URL in quotes, for example "
        "curl 'http://localhost:6000/set?key=name&value=text'");
  }
  call.check_no_body();
  return put(service, call, *value);
}

Answer update_value(Service& service, Call& call, Job job) {
  const std::string* op = call.text("op");
  const std::string* by = call.text("by");
  const bool counts = op != nullptr && input::word(*op) == "incr";
  if (by != nullptr && !counts) throw bad_request("by is for op=incr, for example op=incr&by=5");
  if (op == nullptr) co_return co_await put_value(service, call);
  const Bytes key = call.key();
  const Bytes amount = by != nullptr ? *by : "1";
  if (!counts && input::word(*op) != "touch") {
    throw bad_request("op is incr or touch, for example op=incr");
  }
  call.check_no_body();
  if (!parse_integer(amount)) throw bad_request("by is a whole number, for example by=-1");
  const Lifetime lifetime = call.lifetime();
  if (!counts && !lifetime.ttl) {
    throw bad_request("touch needs the new ttl, for example op=touch&ttl=60; 0: for ever");
  }
  Command command{{counts ? Kind::increment : Kind::touch, key,
                   counts ? BytesView(amount) : BytesView(), call.condition()}};
  service.cache().set_lifetime(command.front(), lifetime);
  Replies replies = co_await service.write(call, job, command);
  Reply& reply = replies.front();
  if (reply.outcome == Outcome::not_found) throw no_such_key();
  Response response = value_response(call.style, std::move(reply.value), reply.change_index,
                                     reply.ttl, reply.is_pinned);
  if (counts) response.content_type = text_plain;
  response.charge = job.count_reply();
  co_return response;
}

Answer delete_value(Service& service, Call& call) {
  const Bytes key = call.key();
  call.check_no_body();
  const bool is_strict = call.flag("strict");
  const Operation operation{Kind::erase, key, {}, call.condition()};
  const Replies replies = co_await service.write(call, operation);
  if (is_strict && replies.front().outcome == Outcome::not_found) throw no_such_key();
  if (call.style == Style::text) co_return text_response(200, "ok\n");
  Response response;
  response.status = 204;
  co_return response;
}

}  // namespace kv
