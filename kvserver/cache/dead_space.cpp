#include "kvserver/cache/dead_space.hpp"

#include <utility>

namespace kv {
namespace {

// The store's files are worth rewriting only if the data has shrunk by at least this many bytes.
constexpr std::uint64_t dead_bytes_min = std::uint64_t{4} << 20;
// While the data is still shrinking, rewriting the store's files is delayed for this many calls of
// DeadSpace::look().
constexpr unsigned shrinking_looks_max = 10;
// The node measures its free space only between writes of the log. So it can report a shortage that
// has ended, for up to this time plus the duration of one write.
constexpr raft::Duration shortage_delay_max = std::chrono::seconds(3);

}  // namespace

bool DeadSpace::look(std::uint64_t bytes, bool is_short, raft::Duration sync_time) {
  const bool may_be_own = since_rewrite_ && *since_rewrite_ <= shortage_delay_max + sync_time;
  const bool needs_space = is_short && !may_be_own;
  if (since_rewrite_) *since_rewrite_ += space_interval;
  const bool is_shrinking = bytes < std::exchange(last_, bytes);
  note_peak(bytes);
  const bool is_worth_it = (needs_space || bytes < peak_ / 2) && peak_ - bytes >= dead_bytes_min;
  looks_dead_ = is_worth_it ? looks_dead_ + 1 : 0;
  // Rewrite the files once for each disk space shortage, even if the data has not shrunk.
  // Overwriting a value leaves garbage in the files without reducing `bytes`.
  const bool is_new_shortage = needs_space && !std::exchange(has_rewritten_for_shortage_, true);
  if (!is_new_shortage && looks_dead_ < (is_shrinking ? shrinking_looks_max : 2)) return false;
  peak_ = bytes;
  note_rewrite();  // It may end before the next call.
  return true;
}

}  // namespace kv
