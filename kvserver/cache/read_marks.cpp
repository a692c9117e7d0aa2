#include "kvserver/cache/read_marks.hpp"

#include <utility>

#include "kvserver/store/command.hpp"

namespace kv {
namespace {

constexpr std::size_t held_bytes_max = std::size_t{2} << 20;
constexpr std::size_t bytes_per_mark = 96;  // Approximate memory per key, excluding its name.
constexpr std::size_t command_bytes_max = std::size_t{64} << 10;

}  // namespace

void ReadMarks::add(const Bytes& key, LogTime expires) {
  if (bytes_ >= held_bytes_max) return;
  if (deadlines_.insert_or_assign(key, expires).second) bytes_ += bytes_per_mark + key.size();
}

bool ReadMarks::is_full() const { return bytes_ >= held_bytes_max; }

std::vector<Bytes> ReadMarks::take() {
  const auto taken = std::exchange(deadlines_, {});
  bytes_ = 0;
  std::vector<Bytes> commands;
  for (auto next = taken.begin(); next != taken.end();) {
    Bytes marks;
    for (std::size_t count = 0;
         next != taken.end() && count < marks_max && marks.size() < command_bytes_max;
         ++count, ++next) {
      append_mark({next->first, next->second}, marks);
    }
    commands.push_back(encode(Command{{Kind::mark_read, {}, marks}}));
  }
  return commands;
}

}  // namespace kv
