// Calls the user's read function, which takes either no argument or the last applied index.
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
