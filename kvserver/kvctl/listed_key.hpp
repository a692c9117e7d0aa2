// The lines that `kvctl list --json` prints and `kvctl import` reads.
#pragma once

#include <boost/json/object.hpp>
#include <chrono>
#include <optional>
#include <string>

namespace kvctl {

struct ListedKey {
  std::string key;
  std::string value;
  // Absent for a permanent key. Unlike in a request, zero means that the time has run out.
  std::optional<std::chrono::milliseconds> ttl;
  bool is_pinned = false;
};

// Converts an item of the server's list to such a line.
boost::json::object listed_line(const boost::json::object& item);

// Throws a Failure if the line is invalid or has no value. The message never quotes the line.
ListedKey parse_listed_key(const boost::json::object& line);

}  // namespace kvctl
