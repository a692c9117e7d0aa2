// What an operation makes of its key's deadline, pin and size. Pure functions, and all of them part
// of the format.
#pragma once

#include <cstdint>
#include <optional>

#include "kvserver/store/command.hpp"
#include "kvserver/store/records.hpp"
#include "kvserver/store/rules.hpp"

namespace kv {

/// A key's item, or nothing if the key is absent.
using Found = std::optional<ItemView>;

/// The counter after an increment. Absent: one of the two is no number, or the sum has no room in
/// 64 bits.
std::optional<std::int64_t> sum_of(const Operation& operation, const Found& old);

/// The key's item with the deadline and the pin that a put, an increment or a touch gives it.
ItemView with_lifetime(const Operation& operation, const Found& old, const State& state,
                       const Rules& rules);

/// Whether an evictable key of this size is packed when it is written.
bool is_packable(BytesView key, std::size_t value_bytes, const Rules& rules);

/// What an operation adds to State::bytes, as far as a full store has to refuse that; negative if
/// it shrinks the data.
std::int64_t growth_of(const Operation& operation, const Found& old, const State& state);

/// No loose key with an earlier deadline may be evicted.
LogTime first_evictable_deadline(const State& state, const Rules& rules);
/// Whether a loose, unpinned key with this deadline may be evicted.
bool is_evictable(LogTime expires, const State& state, const Rules& rules);

}  // namespace kv
