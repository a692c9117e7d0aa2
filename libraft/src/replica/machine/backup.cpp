#include "replica/machine/backup.hpp"

#include <algorithm>
#include <utility>

#include "storage/snapshot_format.hpp"
#include "util/crc32c.hpp"

namespace raft::replica {

Backup::Backup(Result<Capture> capture, const DatedTime& dated) : capture_(std::move(capture)) {
  if (!capture_) return;
  if (capture_->meta.last.index == Index{}) {
    capture_ = Error{Errc::conflict, "nothing is applied yet"};
    return;
  }
  // The clock of an earlier term may be ahead of the state's.
  if (dated.term >= capture_->meta.last.term) {
    capture_->meta.founding_date = std::max(dated.founding_date(), Duration{0});
  }
  next_ = storage::encode_snapshot_head(capture_->meta, capture_->records);
  crc_ = util::crc32c(next_);
}

Result<Bytes> Backup::read(std::size_t max) {
  if (!capture_) return capture_.error();
  if (given_ == next_.size() && !is_at_end_) {
    Result<Bytes> part = capture_->read(max);
    if (!part) return part;
    is_at_end_ = part->empty();
    next_ = is_at_end_ ? storage::encode_snapshot_trailer(crc_) : *std::move(part);
    given_ = 0;
    crc_ = util::crc32c(next_, crc_);
  }
  if (given_ == 0 && next_.size() <= max) return std::exchange(next_, {});
  Bytes bytes = next_.substr(given_, max);
  given_ += bytes.size();
  return bytes;
}

}  // namespace raft::replica
