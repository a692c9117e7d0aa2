// The bytes of a typed state machine. A command that the check accepts can be applied and shown. A
// key has one encoding. Any reply or snapshot is read, or refused with a Failure.
#include <cstdint>

#include "tests/libraft/typed/sample.hpp"
#include "typed/codec.hpp"
#include "util/assert.hpp"

namespace raft::fuzz {
namespace {

using namespace typed_sample;
using ShopCodec = Codec<Shop>;

AppliedEntry entry_with(BytesView command) {
  return {{1}, {1}, {std::chrono::hours(1)}, command, {newest_library_version, Shop::version}};
}

template <class Function>
void may_fail(Function function) try {
  function();
} catch (const Failure&) {  // NOLINT(bugprone-empty-catch): a refusal is a valid result.
}

void try_command(BytesView bytes) {
  std::optional<std::uint32_t> version;
  may_fail([&] { version = ShopCodec::version_of(bytes); });
  const std::string text = ShopCodec::command_text(bytes);
  if (!version) return;
  InMemory<Shop> shop;
  shop.apply(entry_with(bytes));
  const Bytes reply = shop.apply(entry_with(bytes));
  ShopCodec::reply_text(bytes, reply);
  shop.on_time(entry_with({}));
  if (const std::optional<Put> put = ShopCodec::decode<Put>(bytes)) {
    const Bytes again = ShopCodec::encode(*put);
    RAFT_ASSERT(ShopCodec::version_of(again) <= version && ShopCodec::command_text(again) == text);
    RAFT_ASSERT(ShopCodec::decode_reply<Put>(reply).has_value());
  }
}

void try_key(BytesView bytes) {
  const detail::Type& type = *detail::type_in<Shop, Shop::Key>;
  Shop::Key key;
  if (!typed::Decoder{bytes, typed::Form::key, 1}.whole(type, &key)) return;
  Bytes again;
  typed::Encoder{again, typed::Form::key, 1}.object(type, &key);
  RAFT_ASSERT(again == bytes);
}

void try_snapshot(BytesView bytes) {
  InMemory<Shop> shop;
  if (!shop.restore(*snapshot_of(Bytes(bytes)))) return;
  may_fail([&] { shop.state().items.scan().first(100); });
  may_fail([&] { shop.apply(entry_with(ShopCodec::encode(Clear{}))); });
  may_fail([&] { shop.on_time(entry_with({})); });
}

}  // namespace
}  // namespace raft::fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace raft::fuzz;
  const raft::BytesView bytes(reinterpret_cast<const char*>(data), size);
  try_command(bytes);
  try_key(bytes);
  try_snapshot(bytes);
  may_fail([&] { ShopCodec::decode_reply<Put>(bytes); });
  return 0;
}
