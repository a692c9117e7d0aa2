#include "sim/sandbox/date.hpp"

#include <utility>

#include "sim/sandbox/system_calls.hpp"

namespace raft::sandbox {
namespace {

thread_local Date* current = nullptr;

}  // namespace

Date::Date(std::optional<std::chrono::milliseconds> since_1970)
    : next_(since_1970), outer_(std::exchange(current, this)) {
  link_system_calls();
}

Date::~Date() { current = outer_; }

std::optional<std::chrono::milliseconds> Date::read() {
  if (current == nullptr) return std::nullopt;
  current->was_read_ = true;
  if (!current->next_) return std::nullopt;
  return (*current->next_)++;
}

}  // namespace raft::sandbox
