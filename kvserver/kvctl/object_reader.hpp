// Reads JSON objects one at a time, from a stream of objects or of arrays of objects.
#pragma once

#include <boost/json/object.hpp>
#include <cstdint>
#include <cstdio>
#include <optional>

namespace kvctl {

class ObjectReader {
 public:
  explicit ObjectReader(std::FILE* input) : input_(input) {}

  // Returns nothing at the end of the input. Throws a Failure, which never quotes the input, if the
  // input is unreadable, invalid or cut short, or if an object is too large or has nested values.
  std::optional<boost::json::object> next();

  // The line on which the last object or error begins, counted from 1.
  std::uint64_t line() const { return line_; }

 private:
  enum class Place : std::uint8_t { outside, array_start, after_item, after_comma };

  boost::json::object read_object();
  int read_sign();
  int read_byte();

  std::FILE* input_;
  Place place_ = Place::outside;
  std::uint64_t line_ = 1;
  std::uint64_t line_feeds_ = 0;
};

}  // namespace kvctl
