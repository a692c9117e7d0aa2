// JSON as requests and replies have it: any bytes as members of an object, and bodies.
#pragma once

#include <boost/json/object.hpp>
#include <boost/json/value.hpp>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

#include <libraft/types.hpp>
#include "kvserver/input/base64.hpp"

namespace kv {

/// Appends a member to the text of an object: a string if the bytes are UTF-8, else base64 (RFC
/// 4648 4) under the name with "_base64" after it. The name needs no escapes.
void append_bytes(std::string& text, std::string_view name, raft::BytesView bytes);
/// Appends a comma and a member.
void append_number(std::string& text, std::string_view name, std::uint64_t number);
using input::from_base64;

/// Null: there is no such member, or its value is null.
const boost::json::value* member_of(const boost::json::object& object, std::string_view name);
/// A string or a number as the text that a query would have: 60.0 and "60" give 60.
std::string scalar_text(const boost::json::value& value);

// These throw bad_request.
/// `advice` ends the refusal of a body that has too many values.
boost::json::value parse_body(std::string_view body, boost::json::storage_ptr memory = {},
                              std::string_view advice = {});
/// An object without other members than these: a misspelt one must not be taken for an absent one.
const boost::json::object& object_with(const boost::json::value& value,
                                       std::initializer_list<std::string_view> names);

/// Absent: there is no such member, or its scalar_text() is no whole number from 0.
std::optional<std::uint64_t> whole_number(const boost::json::object& object, std::string_view name);

}  // namespace kv
