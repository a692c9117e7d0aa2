#include <catch2/catch.hpp>
#include <random>

#include "tests/libraft/typed/sample.hpp"
#include "typed/codec.hpp"

namespace codec_test {

using namespace typed_sample;
using raft::Bytes;
using raft::typed::Decoder;
using raft::typed::Encoder;
using raft::typed::Form;
using Codec = raft::Codec<Shop>;

/// Draws values near the limits of each encoded width, and strings of the bytes that need care.
class Draw {
 public:
  template <class T>
  T one() {
    T value{};
    fill(value);
    return value;
  }

 private:
  template <std::integral T>
  void fill(T& value) {
    const std::uint64_t edge = random_() % 4 == 0 ? 0x70 : std::uint64_t{1} << random_() % 64;
    const std::uint64_t bits = edge + random_() % 3 - 1;
    value = static_cast<T>(random_() % 2 == 0 ? bits : ~bits);
  }
  void fill(bool& value) { value = random_() % 2 == 0; }
  void fill(std::string& value) {
    while (random_() % 3 != 0) value += "\x00\x01\x7f\xfe\xff"[random_() % 5];
  }
  void fill(Colour& value) {
    value = std::array{Colour::red, Colour::green, Colour::blue}[random_() % 3];
  }
  void fill(raft::LogTime& value) { value = {raft::Duration(one<std::int64_t>())}; }
  void fill(Place& value) { value = {one<std::string>(), one<std::int16_t>()}; }
  template <class T>
  void fill(std::optional<T>& value) {
    if (one<bool>()) value = one<T>();
  }
  template <class T>
  void fill(std::vector<T>& value) {
    while (one<bool>()) value.push_back(one<T>());
  }
  template <class... T>
  void fill(std::tuple<T...>& value) {
    value = {one<T>()...};
  }

  std::mt19937_64 random_{1};
};

/// Returns how many pairs of random keys break a rule.
template <class Key>
int faults_of_keys() {
  const raft::detail::Type& type = *raft::detail::type_in<Shop, Key>;
  Draw draw;
  int faults = 0;
  for (int round = 0; round < 5000; ++round) {
    const auto one = draw.one<Key>();
    const auto other = draw.one<Key>();
    Bytes first;
    Bytes second;
    Encoder{first, Form::key, 2}.object(type, &one);
    Encoder{second, Form::key, 2}.object(type, &other);
    auto decoded = other;
    const bool is_back = Decoder{first, Form::key, 2}.whole(type, &decoded) && decoded == one;
    const bool is_in_order = (first < second) == (one < other);
    faults += !is_back || !is_in_order || second.starts_with(first) != (one == other);
  }
  return faults;
}

// With other keys a queue would deliver out of order, or a scan would take one name for another.
TEST_CASE("keys sort as their values do, decode, and are no prefix of each other",
          "[typed][keys]") {
  CHECK(faults_of_keys<std::uint64_t>() == 0);
  CHECK(faults_of_keys<std::int64_t>() == 0);
  CHECK(faults_of_keys<std::tuple<std::int8_t, std::uint8_t>>() == 0);
  CHECK(faults_of_keys<std::tuple<bool, Colour, std::int32_t>>() == 0);
  CHECK(faults_of_keys<std::tuple<std::string, std::string, raft::LogTime>>() == 0);
  CHECK(faults_of_keys<std::tuple<std::optional<std::string>, std::uint32_t>>() == 0);
  CHECK(faults_of_keys<std::tuple<std::vector<std::string>, Place>>() == 0);
}

Put full_put() {
  return {"lamp", -300, {true, 1.5, Colour::red, Place{"a", 2}, {1, 70000}, {{"x", {9}}}, {3}, {}}};
}

// A command that the check accepts and apply() cannot read would stop every replica.
TEST_CASE("a damaged command is refused, or can be decoded", "[typed][codec]") {
  const Bytes good = Codec::encode(full_put());
  const auto is_known = [](const Bytes& bytes) {
    try {
      return Codec::version_of(bytes).has_value();
    } catch (const raft::Failure&) {
      return false;
    }
  };
  CHECK(Codec::decode<Put>(good)->item == full_put().item);
  CHECK_FALSE(Codec::decode<Clear>(good));
  CHECK_FALSE(is_known(good + '\0'));
  for (std::size_t at = 0; at < good.size(); ++at) {
    CHECK_FALSE(is_known(good.substr(0, at)));
    for (int bit = 0; bit < 8; ++bit) {
      Bytes bad = good;
      bad[at] = static_cast<char>(bad[at] ^ 1 << bit);
      const std::optional<Put> put = Codec::decode<Put>(bad);
      CHECK(is_known(bad) == put.has_value());
      if (put) CHECK(Codec::encode(*put) == bad);
    }
  }
}

TEST_CASE("a command needs the oldest version that has all its values", "[typed][codec]") {
  const auto version_of = [](const auto& command) {
    return Codec::version_of(Codec::encode(command));
  };
  CHECK(version_of(Put{}) == 1U);
  CHECK(version_of(Put{"", 0, {.stock = 0}}) == 2U);
  CHECK(version_of(Put{"", 0, {.colour = Colour::blue}}) == 2U);
  CHECK(version_of(Clear{}) == 2U);
  // NOLINTNEXTLINE(clang-analyzer-optin.core.EnumCastOutOfRange): that is the mistake.
  CHECK_THROWS_WITH(version_of(Put{"", 0, {.colour = Colour{5}}}), Catch::Contains("enum value 5"));
}

TEST_CASE("commands and replies are shown as text", "[typed][codec]") {
  const Bytes command = Codec::encode(full_put());
  CHECK(Codec::command_text(command) ==
        R"(Put{name: "lamp", rank: -300, item: {is_new: true, weight: 1.5, colour: red, )"
        R"(place: {zone: "a", floor: 2}, sizes: [1, 70000], seen: [{"x", 9}], marks: [3], )"
        R"(life: 0ms, stock: 7}})");
  CHECK(Codec::reply_text(command, Bytes("\x81\0", 2)) == "none");
  CHECK(Codec::command_text("no\ncommand") == "no\\x0acommand");
}

}  // namespace codec_test
