// Generates /openapi.json from the table of routes and the schemas of their bodies.
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <string>

#include "kvserver/api/help.hpp"
#include "kvserver/api/routes.hpp"
#include "kvserver/input/values.hpp"

namespace kv {
namespace {

namespace json = boost::json;

constexpr char components[] = R"json({
"securitySchemes": {"bearer": {"type": "http", "scheme": "bearer"},
                    "basic": {"type": "http", "scheme": "basic"}},
"schemas": {
  "Object": {"type": "object", "additionalProperties": true},
  "Duration": {"oneOf": [{"type": "number"}, {"type": "string"}],
               "description": "seconds, or with units as in 1h30m"},
  "Item": {"type": "object", "nullable": true, "properties": {
    "key": {"type": "string"}, "key_base64": {"type": "string"},
    "value": {"type": "string"}, "value_base64": {"type": "string"},
    "create_index": {"type": "integer"}, "change_index": {"type": "integer"},
    "version": {"type": "integer"}, "size": {"type": "integer"}, "ttl": {"type": "integer"},
    "pin": {"type": "boolean"}}},
  "List": {"type": "object", "required": ["index", "count"], "properties": {
    "index": {"type": "integer"}, "count": {"type": "integer"}, "next": {"type": "string"},
    "bytes": {"type": "integer"}, "keys_with_ttl": {"type": "integer"},
    "items": {"type": "array", "items": {"$ref": "#/components/schemas/Item"}},
    "prefixes": {"type": "array", "items": {"type": "object", "properties": {
      "prefix": {"type": "string"}, "prefix_base64": {"type": "string"}}}}}},
  "Deleted": {"type": "object", "required": ["deleted"], "properties": {
    "deleted": {"type": "integer"}}},
  "Batch": {"type": "array", "minItems": 1, "maxItems": 128, "items": {
    "type": "object", "required": ["op"], "additionalProperties": false, "properties": {
      "op": {"type": "string", "enum": ["put", "delete", "incr", "touch", "get"]},
      "key": {"type": "string"}, "key_base64": {"type": "string"},
      "value": {"type": "string"}, "value_base64": {"type": "string"},
      "ttl": {"$ref": "#/components/schemas/Duration"}, "pin": {"type": "boolean"},
      "cas": {"type": "integer"}, "by": {"type": "integer"}}}},
  "Results": {"type": "object", "required": ["results"], "properties": {
    "results": {"type": "array", "items": {"type": "object", "required": ["outcome"], "properties": {
      "outcome": {"type": "string",
                  "enum": ["created", "replaced", "deleted", "found", "not_found"]},
      "value": {"type": "string"}, "value_base64": {"type": "string"},
      "change_index": {"type": "integer"}, "ttl": {"type": "integer"},
      "pin": {"type": "boolean"}}}}}},
  "Member": {"type": "object", "required": ["id", "raft", "http"], "properties": {
    "id": {"type": "integer"}, "raft": {"type": "string"}, "http": {"type": "string"},
    "role": {"type": "string"},
    "health": {"type": "string", "readOnly": true,
               "enum": ["ok", "slow", "storage_full", "restoring", "healing", "silent"]}}},
  "Members": {"type": "array", "items": {"$ref": "#/components/schemas/Member"}},
  "Transfer": {"type": "object", "required": ["to"], "properties": {"to": {"type": "integer"}}},
  "Trust": {"type": "object", "required": ["id"], "properties": {"id": {"type": "integer"}}},
  "Leader": {"type": "object", "required": ["id", "http"], "properties": {
    "id": {"type": "integer"}, "http": {"type": "string"}}},
  "Cluster": {"type": "object", "additionalProperties": true, "properties": {
    "cluster": {"type": "string"}, "term": {"type": "integer"}, "leader": {"type": "integer"},
    "cluster_version": {"type": "integer"}, "members": {"$ref": "#/components/schemas/Members"}}},
  "Comparison": {"type": "object", "required": ["index", "verdict"], "properties": {
    "index": {"type": "integer"}, "bytes": {"type": "integer"}, "age_ms": {"type": "integer"},
    "verdict": {"type": "string", "enum": ["equal", "outvoted", "split", "incomplete"]},
    "differing": {"type": "array", "items": {"type": "integer"}},
    "absent": {"type": "array", "items": {"type": "integer"}},
    "copies": {"type": "array", "items": {"type": "integer"}}}},
  "Status": {"type": "object", "additionalProperties": true, "properties": {
    "id": {"type": "integer"}, "role": {"type": "string"}, "term": {"type": "integer"},
    "leader": {"type": "integer"}, "commit": {"type": "integer"}, "applied": {"type": "integer"},
    "keys": {"type": "integer"}, "bytes": {"type": "integer"}, "bytes_max": {"type": "integer"},
    "pinned_keys": {"type": "integer"}, "pinned_bytes": {"type": "integer"},
    "unevictable_bytes": {"type": "integer"},
    "full": {"type": "boolean"}, "cluster_version": {"type": "integer"},
    "max_version": {"type": "integer"}, "storage": {"type": "string"},
    "healing": {"type": "string"}, "files_unusable": {"type": "boolean"},
    "snapshot_failing": {"type": "boolean"},
    "problems": {"type": "array", "items": {"type": "object",
      "required": ["code", "severity", "message", "remedy"], "properties": {
      "code": {"type": "string"}, "node": {"type": "integer"},
      "severity": {"type": "string", "enum": ["critical", "error", "warning", "notice"]},
      "message": {"type": "string"}, "detail": {"type": "string"}, "remedy": {"type": "string"}}}},
    "certificate": {"type": "object", "properties": {
      "name": {"type": "string"}, "expires_at": {"type": "integer"}}},
    "comparison": {"$ref": "#/components/schemas/Comparison"}}},
  "Problem": {"type": "object", "additionalProperties": true,
    "required": ["status", "code", "detail", "retryable", "applied"], "properties": {
    "status": {"type": "integer"}, "code": {"type": "string"}, "detail": {"type": "string"},
    "retryable": {"type": "boolean"}, "retry_after_ms": {"type": "integer"},
    "applied": {"type": "string", "enum": ["no", "unknown", "yes"]},
    "current_index": {"type": "integer"}, "operation": {"type": "integer"}}}
}})json";

json::object object_with_one(const std::string& name, json::value value) {
  json::object object;
  object[name] = std::move(value);
  return object;
}

// A type whose name has a capital letter refers to a schema in `components`.
json::object schema_of(std::string_view type) {
  if (type == "duration") type = "Duration";
  const std::string name(type == "bytes" || type == "text" ? "string" : type);
  if (name != input::word(name))
    return object_with_one("$ref", json::value("#/components/schemas/" + name));
  json::object schema = object_with_one("type", json::value(name));
  if (type == "bytes") schema["format"] = "binary";
  return schema;
}

json::object content_of_body(std::string_view type) {
  if (type.find('/') != std::string_view::npos) {
    json::object content;
    for (const std::string& media : words(type)) {
      content[media] = object_with_one("schema", schema_of("text"));
    }
    return content;
  }
  const char* media = "application/json";
  if (type == "bytes") media = "application/octet-stream";
  if (type == "text") media = "text/plain";
  if (type == "Problem") media = "application/problem+json";
  return object_with_one(media, object_with_one("schema", schema_of(type)));
}

json::object parameter(const Parameter& known, const char* place) {
  json::object object;
  object["name"] = std::string(known.name);
  object["in"] = place;
  object["description"] = std::string(known.meaning);
  object["required"] = std::string_view(place) == "path";
  object["schema"] = schema_of(known.type);
  return object;
}

bool reads_one_key(const Route& route) {
  return route.path.ends_with("{key}") && route.right == Right::read;
}

bool reads_many_keys(const Route& route) {
  return route.path == "/v1/kv" && route.right == Right::read;
}

json::array parameters_of(const Route& route) {
  json::array list;
  if (const std::size_t brace = route.path.find('{'); brace != std::string_view::npos) {
    const auto name = route.path.substr(brace + 1, route.path.size() - brace - 2);
    list.push_back(parameter({name, "percent-encoded"}, "path"));
  }
  for (std::string& name : words(route.parameters)) {
    const bool is_repeated = std::erase(name, '*') != 0;
    for (const Parameter& known : parameters()) {
      if (known.name != name) continue;
      json::object described = parameter(known, "query");
      if (is_repeated) {
        json::object several = object_with_one("items", schema_of(known.type));
        several["type"] = "array";
        described["schema"] = std::move(several);
      }
      list.push_back(std::move(described));
    }
  }
  if (route.path.ends_with("{key}")) {
    list.push_back(parameter({"If-Match", "only if the key has one of these ETags"}, "header"));
    list.push_back(parameter(
        {"If-None-Match", "a read: `304` for these ETags; a write: `*`, only if the key is absent"},
        "header"));
  }
  if (reads_one_key(route)) {
    constexpr char preferences[] =
        "`turn`, `turn=TICKET` or `turn=TICKET; last`: waits in turn for a lock; `claim`: claims "
        "the key if it is absent";
    list.push_back(parameter({"Prefer", preferences}, "header"));
  }
  if (reads_many_keys(route)) {
    list.push_back(
        parameter({"Prefer", "`cancel-claims`: first ends the claims under the prefix"}, "header"));
  }
  if (route.path == "/v1/cluster/members" && route.methods == "PUT") {
    list.push_back(parameter({"If-Match", "only if `/v1/cluster` has this ETag"}, "header"));
  }
  if (route.right == Right::write && route.path != "/v1/kv") {
    list.push_back(parameter({"Idempotency-Key", "executes the write exactly once"}, "header"));
  }
  if (route.group == RouteClass::watch) {
    list.push_back(parameter({"Last-Event-ID", "resumes after this event"}, "header"));
  }
  return list;
}

// The answers to a read's header `Prefer`, which a 404 has too.
json::object preferred_headers() {
  json::object headers;
  headers["X-KV-Claim"] = object_with_one("schema", schema_of("integer"));
  headers["X-KV-Turn"] = object_with_one("schema", schema_of("string"));
  headers["X-KV-Ahead"] = object_with_one("schema", schema_of("integer"));
  return headers;
}

// This is no entry of `content`, since generated clients would then type each list as JSON or
// bytes.
constexpr char binary_values[] =
    "success. With `key` and `Accept: application/vnd.kvserver.values`, the body has that type "
    "instead: a line with the decimal length of each value, or `-1` for an absent key, separated "
    "by spaces and ended by a line feed, and then the bytes of the values, in the order of the "
    "keys";

json::object responses_of(const Route& route, bool is_head) {
  json::object headers = reads_one_key(route) ? preferred_headers() : json::object();
  headers["X-Raft-Index"] = object_with_one("schema", schema_of("integer"));
  if (route.path.ends_with("{key}")) {
    headers["ETag"] = object_with_one("schema", schema_of("string"));
    headers["X-KV-TTL"] = object_with_one("schema", schema_of("integer"));
    headers["X-KV-Pin"] = object_with_one("schema", schema_of("boolean"));
  }
  if (route.path == "/v1/cluster") headers["ETag"] = object_with_one("schema", schema_of("string"));
  json::object responses;
  for (const std::string& status : words(route.statuses)) {
    json::object response = object_with_one("headers", headers);
    response["description"] = status == "304" ? "not modified" : "success";
    if (reads_many_keys(route)) response["description"] = binary_values;
    if (!route.gives.empty() && status != "304" && !is_head) {
      response["content"] = content_of_body(route.gives);
    }
    responses[status] = std::move(response);
  }
  const bool is_for_people = route.group == RouteClass::plain ||
                             route.group == RouteClass::metrics || route.right == Right::none;
  json::object error =
      object_with_one("content", content_of_body(is_for_people ? "text" : "Problem"));
  error["description"] = "an error";
  if (reads_one_key(route)) error["headers"] = preferred_headers();
  responses["default"] = std::move(error);
  return responses;
}

json::object operation_of(const Route& route, const std::string& method) {
  std::string id = method;
  for (const char c : route.path) {
    if (c != '{' && c != '}') id += c == '/' || c == '.' ? '_' : c;
  }
  json::object operation;
  operation["operationId"] = id;
  operation["summary"] = std::string(route.summary);
  operation["x-cost"] = std::holds_alternative<Bounded>(route.cost) ? "bounded" : "unbounded";
  operation["parameters"] = parameters_of(route);
  if (!route.takes.empty()) {
    operation["requestBody"] = object_with_one("content", content_of_body(route.takes));
  }
  operation["responses"] = responses_of(route, method == "head");
  // In OpenAPI, `{}` makes authentication optional. A server without --token-file needs no token.
  // Some generated clients apply each scheme in turn to a bare token, so bearer must come last.
  if (route.right != Right::none) {
    operation["security"] = json::parse(R"([{"basic": []}, {"bearer": []}, {}])");
  }
  return operation;
}

// Marks all integers as int64, because client generators otherwise assume 32 bits.
void widen_integers(json::value& value) {
  if (json::array* const array = value.if_array()) {
    for (json::value& element : *array) widen_integers(element);
  } else if (json::object* const object = value.if_object()) {
    for (auto& field : *object) widen_integers(field.value());
    const json::value* const type = object->if_contains("type");
    if (type != nullptr && *type == "integer") (*object)["format"] = "int64";
  }
}

}  // namespace

std::string openapi() {
  json::object paths;
  for (const Route& route : routes()) {
    json::value& operations = paths[std::string(route.path)];
    if (!operations.is_object()) operations = json::object();
    for (const std::string& name : words(route.methods)) {
      const std::string method = input::word(name);
      operations.get_object()[method] = operation_of(route, method);
    }
  }
  json::object document;
  document["openapi"] = "3.0.3";
  document["info"] = {{"title", "kvserver"}, {"version", KVSERVER_VERSION}};
  document["paths"] = std::move(paths);
  document["components"] = json::parse(components);
  for (auto& part : document) widen_integers(part.value());
  return json::serialize(document) + "\n";
}

}  // namespace kv
