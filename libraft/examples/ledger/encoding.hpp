// JSON encoding and decoding for any struct annotated with Boost.Describe. Nothing here is specific
// to the ledger, and libraft itself sees only bytes.
#pragma once

#include <boost/describe.hpp>
#include <boost/json.hpp>
#include <boost/mp11/algorithm.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

template <class Value>
std::string to_json(const Value& value) {
  return boost::json::serialize(boost::json::value_from(value));
}

/// Throws boost::system::system_error if the text is not valid JSON for this type.
template <class Value>
Value from_json(std::string_view text) {
  return boost::json::value_to<Value>(boost::json::parse(text));
}

/// The `name` of the struct that the variant holds, a space, and its fields as JSON.
template <class... Structs>
std::string encode(const std::variant<Structs...>& value) {
  return std::visit([](const auto& one) { return std::string(one.name) + ' ' + to_json(one); },
                    value);
}

/// Returns nothing if the name matches no struct of the variant. Throws if the fields are wrong.
template <class Variant>
std::optional<Variant> decode(std::string_view text) {
  const std::string_view name = text.substr(0, text.find(' '));
  std::optional<Variant> value;
  boost::mp11::mp_for_each<Variant>([&]<class Struct>(const Struct&) {
    if (name == Struct::name) value = from_json<Struct>(text.substr(name.size()));
  });
  return value;
}
