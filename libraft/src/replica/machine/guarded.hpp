// Turns exceptions of the user's code into errors.
#pragma once

#include <exception>
#include <string>

#include <libraft/error.hpp>
#include "util/phrases.hpp"

namespace raft::replica {

/// The result of `call`, or an error with this code and the text of its exception.
template <class Call>
auto guarded(Errc code, const char* who, Call call) -> decltype(call()) {
  try {
    return call();
  } catch (const std::exception& error) {
    return Error{code, std::string(who) + phrase::threw + ": " + error.what()};
  } catch (...) {
    return Error{code, std::string(who) + phrase::threw};
  }
}

}  // namespace raft::replica
