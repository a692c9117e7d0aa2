#include "kvserver/kvctl/listed_key.hpp"

#include <algorithm>
#include <array>

#include <libraft/settings.hpp>
#include "kvserver/input/base64.hpp"
#include "kvserver/kvctl/failure.hpp"

namespace kvctl {
namespace {

constexpr std::array<std::string_view, 8> listed_fields{
    "key", "key_base64", "value", "value_base64", "index", "size", "ttl", "pin"};

// A null counts as absent, since tools such as jq write it for a missing field.
const boost::json::value* given_field(const boost::json::object& line, std::string_view name) {
  const boost::json::value* const value = line.if_contains(name);
  return value != nullptr && !value->is_null() ? value : nullptr;
}

std::string decode_base64(std::string_view text, const std::string& name) {
  // Surplus padding loses no bytes.
  auto bytes = kv::input::from_base64(text.substr(0, text.find_last_not_of('=') + 1));
  if (!bytes) throw Failure(Exit::file, name + " is not Base64");
  return *std::move(bytes);
}

// Reads what add_bytes() writes.
std::optional<std::string> listed_bytes(const boost::json::object& line, const std::string& name) {
  const std::string encoded_name = name + "_base64";
  const boost::json::value* const plain = given_field(line, name);
  const boost::json::value* const encoded = given_field(line, encoded_name);
  if (plain == nullptr && encoded == nullptr) return std::nullopt;
  if (plain != nullptr && encoded != nullptr) {
    throw Failure(Exit::file, "give either " + name + " or " + encoded_name);
  }
  const boost::json::string* const text = (plain != nullptr ? plain : encoded)->if_string();
  if (text == nullptr) throw Failure(Exit::file, "the " + name + " must be a string");
  const std::string_view bytes(text->data(), text->size());
  return plain != nullptr ? std::string(bytes) : decode_base64(bytes, encoded_name);
}

std::optional<std::chrono::milliseconds> listed_ttl(const boost::json::object& line) {
  // The server refuses more, but a node whose clock lags may list a little more.
  constexpr std::chrono::seconds ttl_max = std::chrono::days(100 * 365);
  const boost::json::value* const ttl = given_field(line, "ttl");
  if (ttl == nullptr) return std::nullopt;
  const auto* const text = ttl->if_string();
  if (const auto given = text != nullptr ? raft::parse_duration(text->subview()) : std::nullopt) {
    return std::chrono::ceil<std::chrono::milliseconds>(std::min<raft::Duration>(*given, ttl_max));
  }
  if (!ttl->is_number()) {
    throw Failure(Exit::file, "ttl must be a number of seconds, or a duration such as 1h30m");
  }
  const std::chrono::duration<double> left(
      std::clamp(ttl->to_number<double>(), 0.0, static_cast<double>(ttl_max.count())));
  return std::chrono::ceil<std::chrono::milliseconds>(left);
}

bool listed_pin(const boost::json::object& line) {
  const boost::json::value* const pin = given_field(line, "pin");
  if (pin != nullptr && !pin->is_bool()) throw Failure(Exit::file, "pin must be true or false");
  return pin != nullptr && pin->get_bool();
}

// It does not quote the field's name, which may be a key of the user's.
Failure unknown_field() {
  std::string allowed;
  for (const std::string_view name : listed_fields) {
    allowed.append(allowed.empty() ? "" : ", ").append(name);
  }
  return {Exit::file, "there is a field that is not one of " + allowed +
                          "; if a key or value is in Base64, use the field that ends in _base64"};
}

}  // namespace

boost::json::object listed_line(const boost::json::object& item) {
  boost::json::object line;
  for (const std::string_view name : listed_fields) {
    const boost::json::value* const value =
        given_field(item, name == "index" ? "change_index" : name);
    if (value != nullptr) line[name] = *value;
  }
  return line;
}

ListedKey parse_listed_key(const boost::json::object& line) {
  // Ignoring a misspelt ttl would make the key permanent.
  for (const auto& each : line) {
    if (std::ranges::count(listed_fields, std::string_view(each.key())) == 0) {
      throw unknown_field();
    }
  }
  auto key = listed_bytes(line, "key");
  if (!key || key->empty()) throw Failure(Exit::file, "the key is missing or empty");
  auto value = listed_bytes(line, "value");
  if (!value) throw Failure(Exit::file, "the value is missing, as in a list made with --keys");
  return {std::move(*key), std::move(*value), listed_ttl(line), listed_pin(line)};
}

}  // namespace kvctl
