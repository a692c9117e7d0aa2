// The function of a read takes no argument, or the index of the last applied entry.
#pragma once

#include <type_traits>
#include <utility>

#include <libraft/types.hpp>

namespace raft::detail {

template <class Function>
decltype(auto) call_read(Function& function, [[maybe_unused]] Index applied) {
  if constexpr (std::is_invocable_v<Function&>) {
    return function();
  } else {
    return function(applied);
  }
}

template <class Function>
using ReadResult = decltype(call_read(std::declval<Function&>(), Index{}));

}  // namespace raft::detail
