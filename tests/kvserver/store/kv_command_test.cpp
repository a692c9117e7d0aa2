#include "kvserver/store/command.hpp"

#include <limits>
#include <map>
#include <vector>

#include "support.hpp"

namespace kv::kv_command_cases {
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

// Chance alone makes nothing that decodes, so the bytes are those of a random command or reply,
// with a few of them replaced.
TEST_CASE("random bytes never crash the decoder", "[kv][command]") {
  test::Random random(1);
  const auto garbled = [&](Bytes bytes) {
    for (auto left = random.below(4); left > 0; --left) {
      bytes.replace(random.below(bytes.size()), 1, random.bytes(1));
    }
    return random.one_in(8) ? random.bytes(random.below(40)) : bytes;
  };
  std::map<Kind, int> commands;
  std::map<bool, int> with_fingerprint;
  std::map<Outcome, int> outcomes;
  int refused = 0;
  for (int round = 0; round < 30'000; ++round) {
    const auto kind = static_cast<Kind>(1 + random.below(10));
    const Bytes key = random.bytes(1 + random.below(4));
    Bytes value = random.bytes(random.below(4));
    if (kind == Kind::mark_read) append_mark({key, {}}, value.erase());
    const Bytes bytes =
        garbled(encode({{kind, key, value}}, random.one_in(2) ? Fingerprint(7) : Fingerprint()));
    if (const auto decoded = decode_command(bytes)) {
      const Fingerprint fingerprint = fingerprint_in(BytesView(bytes).substr(1));
      CHECK(encode(*decoded, fingerprint, begun_in(bytes)) == bytes);
      for (const Operation& operation : *decoded) ++commands[operation.kind];
      ++with_fingerprint[fingerprint.has_value()];
    } else {
      ++refused;
    }
    const auto outcome = static_cast<Outcome>(1 + random.below(std::size_t(Outcome::full)));
    const Bytes answer = garbled(encode(Replies{{outcome, {9}}}));
    if (const auto replies = decode_replies(answer); replies && !fingerprint_in(answer)) {
      CHECK(encode(*replies) == answer);
      for (const Reply& reply : *replies) ++outcomes[reply.outcome];
    }
  }
  CHECK(commands.size() == std::size_t(Kind::cancel_fills));
  CHECK(with_fingerprint.size() == 2);
  CHECK(outcomes.size() == std::size_t(Outcome::full));
  CHECK(refused > 1000);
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
  for (int outcome = 1; outcome <= static_cast<int>(Outcome::full); ++outcome) {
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
  CHECK_FALSE(decode_replies(Bytes(9, '\x0b')));
}

TEST_CASE("only a new attempt of a refused request is executed again", "[kv][command]") {
  const Command command{{Kind::put, "k", "v"}};
  const Bytes first = encode(command, 7, Index{4});
  const Bytes second = encode(command, 7, Index{5});
  CHECK(*decode_command(first) == command);
  CHECK(decode_command(first, 3).code() == raft::Errc::newer_format);
  CHECK(decode_command(first.substr(0, 12)).code() == raft::Errc::corrupt);

  const Bytes full = encode(Replies{Reply{Outcome::full, Index{5}}});
  const Bytes refusal = abridge(first, full);
  CHECK(is_refusal(*decode_replies(refusal)));
  CHECK(is_new_attempt(second, refusal));
  CHECK(is_new_attempt(second, abridge(encode(command, 7), full)));
  CHECK(is_new_attempt(second, abridge(encode(command), full)));
  for (const Bytes& other :
       {first, encode(command, 8, Index{5}), encode(command, 7), encode(command), Bytes()}) {
    CHECK_FALSE(is_new_attempt(other, refusal));
  }
  for (const Outcome outcome : {Outcome::created, Outcome::precondition_failed}) {
    CHECK_FALSE(is_new_attempt(second, abridge(first, encode(Replies{Reply{outcome}}))));
  }
}

TEST_CASE("integers are digits with or without a sign", "[kv][command]") {
  CHECK(parse_integer("-9223372036854775808") == std::numeric_limits<std::int64_t>::min());
  CHECK(parse_integer("007") == 7);
  for (const char* text : {"", "-", "+1", " 1", "1 ", "1.0", "1e3", "9223372036854775808"}) {
    CHECK_FALSE(parse_integer(text));
  }
}

}  // namespace
// Would catch a command that is logged although a replica of the version in force stops at it.
TEST_CASE("the version of a command is the first that does not stop at it", "[kv][command]") {
  Bytes marks;
  append_mark({"key", {}}, marks);
  Command pinned = put_command("key", "value");
  pinned.front().pin = Pin::yes;
  pinned.push_back({Kind::get, "other"});
  const Command plain = put_command("key", "value");
  const Command batch{{Kind::put, "key", "value", Unchanged{{7}}}, {Kind::mark_read, {}, marks}};
  const std::map<Bytes, std::uint32_t> versions{{encode(plain), 1},
                                                {encode(plain, 7), 2},
                                                {encode(batch), 2},
                                                {encode(plain, 7, Index{9}), 4},
                                                {encode(pinned, 7, Index{9}), 5}};
  const auto stops = [](BytesView bytes, std::uint32_t version) {
    const auto command = decode_command(bytes, version);
    return !command && command.code() == raft::Errc::newer_format;
  };
  for (const auto& [bytes, version] : versions) {
    CHECK(version_of(bytes) == version);
    if (version > 1) CHECK(stops(bytes, version - 1));
    for (std::size_t at = 0; at < bytes.size(); ++at) {
      CHECK_FALSE(stops(bytes.substr(0, at), version_of(bytes.substr(0, at)).value()));
      for (int byte = 0; byte < 256; ++byte) {
        Bytes other = bytes;
        other[at] = static_cast<char>(byte);
        const std::optional<std::uint32_t> needed = version_of(other);
        if (needed ? stops(other, *needed) : decode_command(other).has_value()) {
          FAIL("byte " << at << " set to " << byte);
        }
      }
    }
  }
}

}  // namespace kv::kv_command_cases
