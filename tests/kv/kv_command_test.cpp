#include "kvserver/kv/command.hpp"

#include <limits>
#include <vector>

#include "support.hpp"

namespace kv {
namespace {

using test::erase_command;
using test::put_command;

std::vector<Command> examples() {
  static const Bytes every_byte = [] {
    Bytes out;
    for (int byte = 0; byte < 256; ++byte) out += static_cast<char>(byte);
    return out;
  }();
  static const Bytes longest_key(key_bytes_max, 'k');
  static const Bytes large(std::size_t{1} << 20, 'v');
  using std::chrono::seconds;
  return {
      {},
      put_command("k", ""),
      put_command("key", "value", Unchanged{{7}}),
      put_command("key", every_byte, Unchanged{{0}}),
      put_command(every_byte, large, Exists{}),
      put_command(longest_key, "value"),
      erase_command("k"),
      erase_command(every_byte, Unchanged{{~std::uint64_t{0}}}),
      erase_command(longest_key, Exists{}),
      {{Kind::erase_prefix}},
      {{Kind::set_limit, {}, "1000"}},
      {{Kind::put, "a", "1", Always{}, seconds(1)},
       {Kind::increment, "b", "-5", Exists{}, seconds(1'000'000'000)},
       {Kind::touch, "c", "", Unchanged{{3}}, seconds(60)},
       {Kind::get, "d"}},
  };
}

// Would catch a field that is written and read in different order or width.
TEST_CASE("a command comes back from its bytes as it was", "[kv][command]") {
  for (const Command& command : examples()) {
    const Bytes bytes = encode(command);
    const auto decoded = decode_command(bytes);
    REQUIRE(decoded);
    CHECK(*decoded == command);
    CHECK(encode(*decoded) == bytes);
  }
}

// Entries outlive versions of the program: a change of these bytes is a new format.
TEST_CASE("the bytes of commands and replies are pinned", "[kv][command]") {
  using namespace std::string_literals;
  CHECK(encode(Command{}) == "\x01");
  CHECK(encode(put_command("k", "v")) ==
        "\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x01\x00\x00\x00kv"s);
  CHECK(encode(Command{{Kind::touch, "key", "", Unchanged{{0x0102}}, raft::Duration(3)}}) ==
        "\x01\x04\x01\x02\x01\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00"
        "\x03\x00\x00\x00\x00\x00key"s);
  CHECK(encode(Replies{{Outcome::replaced, {258}}}) == "\x02\x02\x01\x00\x00\x00\x00\x00\x00"s);
}

// Would catch a read behind the end, and a part of an operation that is taken for a whole one.
TEST_CASE("a command ends behind an operation and nowhere else", "[kv][command]") {
  for (const Command& command : examples()) {
    const Bytes bytes = encode(command);
    std::size_t operations = 0;
    const std::size_t step = bytes.size() > 10'000 ? 997 : 1;
    for (std::size_t size = 0; size < bytes.size(); size += step) {
      // A copy of exactly this size, so that the address sanitizer sees any read behind it.
      const Bytes cut = bytes.substr(0, size);
      const auto decoded = decode_command(cut);
      if (!decoded) continue;
      CHECK(encode(*decoded) == cut);
      CHECK(decoded->size() == operations++);
    }
    CHECK(operations <= command.size());
    CHECK(test::fails_with(raft::Errc::corrupt, decode_command(bytes + '\1')));
  }
}

// Would catch an unchecked length or an unknown tag that is let through: whatever is accepted must
// have one encoding only, itself.
TEST_CASE("a command with a flipped bit is refused or is another command", "[kv][command]") {
  for (const Command& command : examples()) {
    Bytes bytes = encode(command);
    const std::size_t bits = std::min<std::size_t>(bytes.size(), 300) * 8;
    for (std::size_t bit = 0; bit < bits; ++bit) {
      bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ (1 << bit % 8));
      if (const auto decoded = decode_command(bytes)) {
        CHECK(encode(*decoded) == bytes);
        CHECK_FALSE(*decoded == command);
      }
      bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ (1 << bit % 8));
    }
  }
}

TEST_CASE("random bytes never crash the decoder", "[kv][command]") {
  test::Random random(1);
  for (int round = 0; round < 30'000; ++round) {
    Bytes bytes = random.bytes(random.below(40));
    // Past the first checks more often than chance would have it.
    if (bytes.size() > 2 && !random.one_in(4)) {
      bytes[0] = 1;
      bytes[1] = static_cast<char>(1 + random.below(7));
      bytes[2] = static_cast<char>(random.below(3));
    }
    if (const auto decoded = decode_command(bytes)) CHECK(encode(*decoded) == bytes);
    if (const auto replies = decode_replies(bytes)) CHECK(encode(*replies) == bytes);
  }
}

// K03. A length that wraps at 65536 would write under another key.
TEST_CASE("keys that are empty or too long make a command malformed", "[kv][command][K03]") {
  for (const std::size_t size : {std::size_t{0}, key_bytes_max + 1, std::size_t{65536 + 3}}) {
    const Bytes key(size, 'k');
    CHECK_FALSE(decode_command(encode(put_command(key, "value"))));
    CHECK_FALSE(decode_command(encode(erase_command(key))));
  }
  // The same written by another encoder.
  for (const std::size_t size : {std::size_t{0}, key_bytes_max + 1}) {
    Bytes bytes{1, 1, 0};
    test::append_number(0, 8, bytes);
    test::append_number(size, 2, bytes);
    test::append_number(0, 4, bytes);
    CHECK_FALSE(decode_command(bytes.append(size, 'k')));
  }
}

TEST_CASE("a command has a limited number of operations, each on a key of its own",
          "[kv][command]") {
  std::vector<Bytes> keys;
  for (std::size_t i = 0; i <= operations_max; ++i) keys.push_back(std::to_string(i));
  Command command;
  for (std::size_t i = 0; i < operations_max; ++i) command.push_back({Kind::get, keys[i]});
  CHECK(decode_command(encode(command)));
  command.push_back({Kind::get, keys[operations_max]});
  CHECK_FALSE(decode_command(encode(command)));
  command.resize(2);
  command[1].key = command[0].key;
  CHECK_FALSE(decode_command(encode(command)));
}

TEST_CASE("replies come back from their bytes and broken ones are refused", "[kv][command]") {
  Replies all;
  for (int outcome = 1; outcome <= static_cast<int>(Outcome::malformed); ++outcome) {
    Reply reply{static_cast<Outcome>(outcome), {0x1122334455667788}};
    if (reply.outcome == Outcome::found) reply = {reply.outcome, {7}, "value", raft::Duration(9)};
    const Bytes bytes = encode(Replies{reply});
    const auto decoded = decode_replies(bytes);
    REQUIRE(decoded);
    CHECK(*decoded == Replies{reply});
    for (std::size_t size = 1; size < bytes.size(); ++size) {
      CHECK_FALSE(decode_replies(BytesView(bytes).substr(0, size)));
    }
    CHECK_FALSE(decode_replies(bytes + "x"));
    all.push_back(reply);
  }
  CHECK(*decode_replies(encode(all)) == all);
  CHECK_FALSE(decode_replies(Bytes(9, '\0')));
  CHECK_FALSE(decode_replies(Bytes(9, '\x0a')));
}

TEST_CASE("integers are digits with or without a sign", "[kv][command]") {
  CHECK(parse_integer("-9223372036854775808") == std::numeric_limits<std::int64_t>::min());
  CHECK(parse_integer("007") == 7);
  for (const char* text : {"", "-", "+1", " 1", "1 ", "1.0", "1e3", "9223372036854775808"}) {
    CHECK_FALSE(parse_integer(text));
  }
}

}  // namespace
}  // namespace kv
