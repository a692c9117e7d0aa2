// The sizes of a record that the pages of the tree and the snapshots of every ordered map can hold.
#pragma once

#include <cstdint>
#include <string>

#include <libraft/error.hpp>
#include <libraft/types.hpp>

namespace raft::btree {

inline bool is_storable(BytesView key, BytesView value) {
  return key.size() <= UINT16_MAX && value.size() <= UINT32_MAX;
}

/// The error for a record that is not storable.
inline Error too_large(BytesView key, BytesView value) {
  return {Errc::too_large,
          "a map holds keys of up to 65,535 bytes and values of less than 4 GiB, "
          "but this key has " +
              std::to_string(key.size()) + " bytes and its value " + std::to_string(value.size())};
}

}  // namespace raft::btree
