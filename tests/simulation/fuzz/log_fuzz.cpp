// The records of a log as they may lie on a disk. One that is accepted is the encoding of what it
// gives; and a log that recovery accepts is one that the core can go on with.
#include <cstdint>
#include <utility>

#include <libraft/bytes.hpp>
#include "core/core.hpp"
#include "core/invariants.hpp"
#include "storage/keys.hpp"
#include "storage/log_records.hpp"
#include "storage/log_store.hpp"
#include "storage/record.hpp"
#include "tests/simulation/fuzz/memory_disk.hpp"
#include "util/assert.hpp"

namespace raft::fuzz {
namespace {

constexpr GroupId group{1};

template <class Decoded, class Encode>
void check_encoding(const Decoded& decoded, BytesView value, Encode encode) {
  if (decoded) RAFT_ASSERT(encode(*decoded) == value);
}

/// input := (place:u8 body:bytes)*; place 0 is the hard state, 1 the base, all others are entries.
void write_records(util::Reader in, MemoryEngine& engine) {
  while (in.remaining() > 0) {
    const std::uint8_t place = in.u8();
    const BytesView body = in.bytes();
    if (!in.ok()) return;
    const Bytes key = place == 0   ? storage::hard_state_key(group)
                      : place == 1 ? storage::base_key(group)
                                   : storage::entry_key(group, Index{place - std::uint64_t{1}});
    Bytes value = storage::blank_record().append(body);
    storage::seal(key, value);
    const auto encode = [&key](const auto& record) { return storage::encode_record(key, record); };
    if (place == 0) {
      check_encoding(storage::decode_hard_state(key, value), value, encode);
    } else if (place == 1) {
      check_encoding(storage::decode_base(key, value), value, encode);
    } else {
      check_encoding(storage::decode_entries_at(key, value), value, encode);
    }
    engine.values[key] = std::move(value);
  }
}

}  // namespace
}  // namespace raft::fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace raft;
  using namespace raft::fuzz;
  MemoryEngine engine;
  write_records(util::Reader({reinterpret_cast<const char*>(data), size}), engine);
  storage::LogStore store(engine, group);
  Result<RecoveredLog> log = store.recover();
  if (!log) return 0;
  core::Options options;
  options.id = {1};
  options.instance = {1, 7};
  const Index applied = log->base.last.index;
  core::Core core(options, {*std::move(log), applied}, Instant{});
  core.tick(Instant{} + 2 * options.timing.election_timeout);
  static_cast<void>(core.take_ready(core.now()));
  core::Previous previous;
  const auto violation = core::check_invariants(core, previous);
  RAFT_ASSERT(!violation, *violation);
  return 0;
}
