// Several operations as one: all or none, as of one moment.
#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/monotonic_resource.hpp>
#include <list>

#include "kvserver/api/handlers.hpp"
#include "kvserver/api/json_text.hpp"
#include "kvserver/api/refusals.hpp"
#include "kvserver/input/values.hpp"

namespace kv {
namespace {

namespace json = boost::json;

struct NamedKind {
  std::string_view name;
  Kind kind;
};
constexpr NamedKind kinds[] = {{"put", Kind::put},
                               {"delete", Kind::erase},
                               {"incr", Kind::increment},
                               {"touch", Kind::touch},
                               {"get", Kind::get}};

// What append_bytes() writes. Absent: the object has neither member.
std::optional<BytesView> bytes_of(const json::object& object, std::string_view encoded_name,
                                  std::list<Bytes>& texts) {
  const std::string_view name = encoded_name.substr(0, encoded_name.find('_'));
  const json::value* const text = member_of(object, name);
  const json::value* const encoded = member_of(object, encoded_name);
  if (text == nullptr && encoded == nullptr) return std::nullopt;
  if (text != nullptr && encoded != nullptr) {
    throw bad_request("give " + Bytes(name) + " or " + Bytes(encoded_name) + ", not both");
  }
  const json::string* const string = (text != nullptr ? text : encoded)->if_string();
  if (string == nullptr) throw bad_request(Bytes(name) + " is a string");
  const BytesView bytes(string->data(), string->size());
  if (text != nullptr) return bytes;
  auto decoded = from_base64(bytes);
  if (!decoded) throw bad_request(Bytes(encoded_name) + " is no base64");
  return texts.emplace_back(*std::move(decoded));
}

// `pin` is what the request's header says for all operations.
Lifetime lifetime_of(const json::object& object, Kind kind, std::optional<bool> pin) {
  const json::value* const ttl = member_of(object, "ttl");
  Lifetime asked = ttl != nullptr ? parse_lifetime(scalar_text(*ttl)) : Lifetime();
  if (const json::value* const field = member_of(object, "pin")) {
    if (!field->is_bool()) throw bad_request("pin is true or false");
    asked.pin = field->get_bool();
  }
  if (kind == Kind::erase || kind == Kind::get) {
    if (asked.keeps_ttl || asked.ttl > raft::Duration{0})
      throw bad_request("ttl is for put, incr and touch");
    if (asked.pin) throw bad_request("pin is for put, incr and touch");
    return {raft::Duration{0}};
  }
  if (kind == Kind::touch && !asked.ttl) throw bad_request("touch needs the new ttl; 0: for ever");
  if (!asked.pin) asked.pin = pin;
  return asked;
}

// The operation is a view of `value`, and of strings that are added to `texts`.
Operation parse_operation(const Cache& cache, const Call& call, const json::value& value,
                          std::optional<bool> pin, std::list<Bytes>& texts) {
  const json::object& object = object_with(
      value, {"op", "key", "key_base64", "value", "value_base64", "ttl", "pin", "cas", "by"});
  const json::value* const op = member_of(object, "op");
  const std::string name = op != nullptr ? input::word(scalar_text(*op)) : "";
  const auto* const named = std::find_if(std::begin(kinds), std::end(kinds),
                                         [&](const NamedKind& each) { return name == each.name; });
  if (named == std::end(kinds)) throw bad_request("op is put, delete, incr, touch or get");
  Operation operation{named->kind};

  const auto key = bytes_of(object, "key_base64", texts);
  if (!key) throw bad_request("key is needed, a string");
  operation.key = *key;
  call.check_key(operation.key);

  auto content = bytes_of(object, "value_base64", texts);
  if (content.has_value() != (operation.kind == Kind::put)) {
    throw bad_request("put needs a value, a string; no other op has one");
  }
  const json::value* const by = member_of(object, "by");
  if (operation.kind == Kind::increment) {
    content = texts.emplace_back(by != nullptr ? scalar_text(*by) : "1");
    if (!parse_integer(*content)) throw bad_request("by is a whole number");
  } else if (by != nullptr) {
    throw bad_request("by is for incr");
  }
  if (content) operation.value = *content;
  call.check_value(operation.value);

  cache.set_lifetime(operation, lifetime_of(object, operation.kind, pin));
  if (object.contains("cas")) {
    const auto cas = whole_number(object, "cas");
    if (!cas) throw bad_request("cas is the index of the last change; 0: absent");
    operation.condition = Unchanged{{*cas}};
  }
  return operation;
}

bool has_distinct_keys(const Command& command) {
  std::vector<BytesView> keys(command.size());
  std::ranges::transform(command, keys.begin(), &Operation::key);
  std::ranges::sort(keys);
  return std::ranges::adjacent_find(keys) == keys.end();
}

Answer results_of(Job& job, const Replies& replies) {
  static constexpr const char* outcomes[] = {"created", "replaced", "deleted", "found",
                                             "not_found"};
  std::string text = "{\"results\":[";
  for (const Reply& reply : replies) {
    if (job.spend(reply.value.size())) co_await job.turn();
    text.append("{\"outcome\":\"")
        .append(outcomes[static_cast<std::size_t>(reply.outcome) - 1])
        .push_back('"');
    if (reply.change_index.value != 0)
      append_number(text, "change_index", reply.change_index.value);
    if (reply.outcome == Outcome::found) append_bytes(text.append(","), "value", reply.value);
    if (reply.ttl.count() != 0) append_number(text, "ttl", seconds_of(reply.ttl));
    if (reply.is_pinned) text.append(",\"pin\":true");
    text.append("},");
  }
  text.back() = ']';
  Response response = json_response(200, std::move(text.append("}\n")));
  response.charge = job.count_reply();
  co_return response;
}

}  // namespace

Answer batch(Service& service, Call& call, Job job) {
  call.check_unconditional();
  call.reading();
  co_await job.reserve(call.request.body.size(), Job::Use::proposal);
  json::monotonic_resource arena;
  static const std::string advice =
      "; a batch has at most " + std::to_string(operations_max) + " operations";
  const json::value body = parse_body(call.request.body, &arena, advice);
  const std::size_t size = body.is_array() ? body.get_array().size() : 0;
  if (size == 0 || size > operations_max) {
    throw bad_request("a batch is an array of 1 to " + std::to_string(operations_max) +
                      R"( operations, for example [{"op":"put","key":"a","value":"1"}])");
  }
  const std::optional<bool> pin = call.lifetime().pin;
  std::list<Bytes> texts;
  Command command;
  command.reserve(size);
  if (job.spend(call.request.body.size())) co_await job.turn();
  for (const json::value& value : body.get_array()) {
    try {
      command.push_back(parse_operation(service.cache(), call, value, pin, texts));
    } catch (Problem& problem) {
      problem.detail.insert(0, "operation " + std::to_string(command.size()) + ": ");
      throw;
    }
    if (job.spend(command.back().value.size())) co_await job.turn();
  }
  if (!has_distinct_keys(command))
    throw bad_request("each operation of a batch needs a key of its own");
  try {
    const Replies replies = co_await service.write(call, job, command);
    co_return co_await results_of(job, replies);
  } catch (const Refusal& refusal) {
    using Cause = Refusal::Cause;
    if (refusal.cause != Cause::condition && refusal.cause != Cause::too_large) throw;
    Problem problem = problem_from(refusal, service.cache().backend());
    problem.operation = refusal.operation;
    if (size > 1) problem.detail.insert(0, "operation " + std::to_string(refusal.operation) + ": ");
    throw problem;
  }
}

}  // namespace kv
