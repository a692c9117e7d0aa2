#include "storage/snapshot_files.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "storage/disk_space.hpp"
#include "util/assert.hpp"
#include "util/crc32c.hpp"
#include "util/rejoin_advice.hpp"

namespace raft::storage {
namespace {

struct Found {
  std::string name;
  SnapshotName parsed;
};

Result<std::vector<Found>> find_snapshots(const FileSystem& files, GroupId group) {
  const Result<std::vector<std::string>> names = files.list();
  if (!names) return names.error();
  std::vector<Found> found;
  for (const std::string& name : *names) {
    if (const auto parsed = parse_snapshot_name(name, group)) found.push_back({name, *parsed});
  }
  return found;
}

// Compares by index, then by term. EntryId compares terms first.
bool is_older(const SnapshotName& a, const SnapshotName& b) {
  return std::pair(a.last.index, a.last.term) < std::pair(b.last.index, b.last.term);
}

const Found* newest_complete(const std::vector<Found>& found,
                             const SnapshotFiles::Predicate& belongs) {
  const Found* newest = nullptr;
  for (const Found& file : found) {
    if (file.parsed.kind != SnapshotName::Kind::complete || !belongs(file.parsed.last)) continue;
    if (!newest || is_older(newest->parsed, file.parsed)) newest = &file;
  }
  return newest;
}

// A receive is worth keeping only above what is there; all else under a temporary name is dead.
bool is_leftover(const SnapshotName& file, const std::optional<EntryId>& newest) {
  switch (file.kind) {
    case SnapshotName::Kind::complete:
      return file.last != newest;
    case SnapshotName::Kind::begun:
      return true;
    case SnapshotName::Kind::received:
      return newest && file.last.index <= newest->index;
  }
  return false;
}

Error no_space(const FileSystem& files, const std::string& name, std::uint64_t bytes) {
  return {Errc::storage_full, "snapshot " + files.path_of(name) + ": it needs " +
                                  std::to_string(bytes) + " bytes, " +
                                  std::to_string(files.free_bytes()) + " are free, and " +
                                  std::to_string(low_space_bytes) + " of them are the log's"};
}

Result<void> check_room(const FileSystem& files, const std::string& name, std::uint64_t bytes) {
  const std::uint64_t space = files.free_bytes();
  if (space < low_space_bytes || space - low_space_bytes < bytes)
    return no_space(files, name, bytes);
  if (!files.exceeds_quota(bytes)) return {};
  return Error{Errc::storage_full, "snapshot " + files.path_of(name) + ": it needs " +
                                       std::to_string(bytes) + " bytes, which a quota refuses"};
}

}  // namespace

bool is_same_file(const SnapshotInfo& a, const SnapshotInfo& b) {
  return a.bytes == b.bytes && a.crc == b.crc && a.meta.last == b.meta.last;
}

Result<std::set<StateMark>> SnapshotFiles::marks() const {
  const Result<std::vector<std::string>> names = files_.list();
  if (!names) return names.error();
  std::set<StateMark> found;
  for (const StateMark mark : state_marks) {
    if (std::ranges::binary_search(*names, mark_name(group_, mark))) found.insert(mark);
  }
  return found;
}

Result<void> SnapshotFiles::set_mark(StateMark mark, bool is_set) {
  const std::string name = mark_name(group_, mark);
  if (is_set) {
    const Result<std::unique_ptr<FileSystem::Writer>> file = files_.create(name);
    if (!file) return file.error();
    if (Result<void> synced = (*file)->sync(); !synced) return synced;
  } else if (Result<void> removed = files_.remove(name); !removed) {
    return removed;
  }
  return files_.sync_folder();
}

Result<std::optional<EntryId>> SnapshotFiles::newest(const Predicate& belongs, Index base) const {
  const Result<std::vector<Found>> found = find_snapshots(files_, group_);
  if (!found) return found.error();
  const Found* newest = newest_complete(*found, belongs);
  if (base.value > 0 && (!newest || newest->parsed.last.index < base)) {
    const Found* other = newest_complete(*found, [](EntryId) { return true; });
    return Error{
        Errc::data_missing,
        "the log begins behind " + to_string(base) +
            ", but no snapshot of its history reaches that (" +
            (other ? "the newest of any is " + files_.path_of(other->name) : "none is there") +
            "); restore the directory from a backup, or, " + util::rejoin_advice};
  }
  return newest ? std::optional(newest->parsed.last) : std::nullopt;
}

Result<std::optional<SnapshotInfo>> SnapshotFiles::recover(const Predicate& belongs, Index base,
                                                           const util::ProgressLog& progress) {
  // Verified before anything is removed: with a rotten newest file, an older one is all there is,
  // and where none fits the log, whatever is there may tell why.
  const Result<std::optional<EntryId>> newest = this->newest(belongs, base);
  if (!newest) return newest.error();
  std::optional<SnapshotInfo> info;
  if (*newest) {
    const std::string name = snapshot_name(group_, **newest);
    Result<SnapshotInfo> verified = verify_snapshot(files_, name, progress);
    if (!verified) return verified.error();
    if (verified->meta.last != **newest) {
      return Error{Errc::corrupt,
                   "snapshot " + files_.path_of(name) + ": its content ends at entry " +
                       to_string(verified->meta.last) + ", which does not match its name"};
    }
    // An earlier process may have renamed the file without syncing the folder. The log must not be
    // compacted before the name is durable.
    if (const Result<void> synced = files_.sync_folder(); !synced) return synced.error();
    info = *std::move(verified);
  }
  const Result<std::vector<Found>> found = find_snapshots(files_, group_);
  if (!found) return found.error();
  for (const Found& file : *found) {
    if (!is_leftover(file.parsed, *newest)) continue;
    if (const Result<void> removed = files_.remove(file.name); !removed) return removed.error();
  }
  return info;
}

Result<std::unique_ptr<SnapshotFiles::Writer>> SnapshotFiles::begin(const SnapshotMeta& meta,
                                                                    BytesView head_records) {
  // A file for a peer must not stop the clients' writes. But where they have stopped already, the
  // peer may be the node with the larger disk.
  const std::uint64_t margin = low_space_bytes / (files_.free_bytes() < low_space_bytes ? 2 : 1);
  Writer::Target target{begun_name(group_, meta.last),
                        snapshot_name(group_, meta.last),
                        meta,
                        {},
                        is_state_on_disk_ ? margin : 0};
  Result<std::unique_ptr<FileSystem::Writer>> file = files_.create(target.temporary);
  if (!file) return file.error();
  auto writer = std::make_unique<Writer>(files_, *std::move(file), std::move(target), 0);
  const Result<void> begun = writer->append(encode_snapshot_head(meta, head_records));
  if (!begun) return begun.error();
  return writer;
}

Result<SnapshotMeta> SnapshotFiles::write(const SnapshotMeta& meta, BytesView head_records,
                                          const std::function<Result<Bytes>(std::size_t)>& read) {
  constexpr std::size_t slice_bytes = std::size_t{1} << 20;
  const auto writer = begin(meta, head_records);
  if (!writer) return writer.error();
  for (;;) {
    const Result<Bytes> slice = read(slice_bytes);
    if (!slice) return slice.error();
    if (slice->empty()) break;
    if (const auto written = (*writer)->append(*slice); !written) return written.error();
  }
  if (const auto finished = (*writer)->finish(); !finished) return finished.error();
  return meta;
}

Result<SnapshotMeta> SnapshotFiles::rewrite(const SnapshotMeta& meta,
                                            const std::weak_ptr<const void>& owner) {
  const SnapshotInfo file{meta};
  Result<Contents> contents = open(file);
  if (!contents) return contents.error();
  const Result<void> room =
      check_room(files_, begun_name(group_, meta.last), contents->remaining());
  if (!room) return room.error();
  return write(meta, contents->head_records(), [&](std::size_t max) -> Result<Bytes> {
    if (owner.expired()) return Errc::stopped;
    if (contents->remaining() > 0) return contents->read(max);
    // The copy gets a checksum of its own, which must not vouch for a corrupt file.
    if (const Result<void> sound = verify(file); !sound) return sound.error();
    return Bytes();
  });
}

Result<std::unique_ptr<SnapshotFiles::Writer>> SnapshotFiles::receive(const SnapshotInfo& info) {
  // The check below demands low_space_bytes. During the transfer half of that is enough, so that a
  // transfer that was just allowed does not fail at once.
  Writer::Target target{received_name(group_, info), snapshot_name(group_, info.meta.last),
                        info.meta, info, low_space_bytes / 2};
  if (const auto removed = remove_receives_except(target.temporary); !removed) {
    return removed.error();
  }
  const Result<std::vector<std::string>> names = files_.list();
  if (!names) return names.error();
  const auto is_there = [&names](const std::string& name) {
    return std::find(names->begin(), names->end(), name) != names->end();
  };
  // An earlier transfer has completed this file, but it was not installed.
  const bool is_complete = is_there(target.name) && is_finished(target.name, info);
  std::uint64_t bytes = is_complete ? info.bytes : 0;
  if (!is_complete && is_there(target.temporary)) {
    const Result<std::uint64_t> size = files_.size(target.temporary);
    if (!size) return size.error();
    // Only a crash can leave more bytes than announced. Such a file is received anew.
    if (*size <= info.bytes) bytes = *size;
  }
  const std::uint64_t needed = info.bytes - bytes + (is_state_on_disk_ ? info.bytes : 0);
  const Result<void> room =
      needed > 0 ? check_room(files_, target.temporary, needed) : Result<void>{};
  if (!room) {
    const std::string& part = is_complete ? target.name : target.temporary;
    if (const auto removed = files_.remove(part); !removed) return removed.error();
    return room.error();
  }
  if (marks_copies_) {
    if (const auto marked = set_mark(StateMark::copy, true); !marked) return marked.error();
  }
  if (is_complete) return std::make_unique<Writer>(files_, nullptr, std::move(target), bytes);
  Result<std::unique_ptr<FileSystem::Writer>> file =
      bytes > 0 ? files_.reopen(target.temporary) : files_.create(target.temporary);
  if (!file) return file.error();
  return std::make_unique<Writer>(files_, *std::move(file), std::move(target), bytes);
}

bool SnapshotFiles::has_room_for(const SnapshotInfo& info) const {
  const std::uint64_t copies = is_state_on_disk_ ? 2 : 1;
  return check_room(files_, received_name(group_, info), copies * info.bytes).has_value();
}

/// Whether the file is already complete. Another file of that name was never installed or does not
/// fit the log, so the received one replaces it.
bool SnapshotFiles::is_finished(const std::string& name, const SnapshotInfo& info) const {
  const Result<std::uint64_t> size = files_.size(name);
  if (!size || *size != info.bytes) return false;
  const Result<SnapshotInfo> found = verify_snapshot(files_, name);
  return found && is_same_file(*found, info);
}

Result<void> SnapshotFiles::remove_receives_except(const std::string& kept) {
  const Result<std::vector<Found>> found = find_snapshots(files_, group_);
  if (!found) return found.error();
  for (const Found& file : *found) {
    if (file.parsed.kind != SnapshotName::Kind::received || file.name == kept) continue;
    if (const Result<void> removed = files_.remove(file.name); !removed) return removed;
  }
  return {};
}

Result<Bytes> SnapshotFiles::read_at(const SnapshotInfo& info, std::uint64_t offset,
                                     std::size_t max) const {
  return files_.read(snapshot_name(group_, info.meta.last), offset, max);
}

Result<void> SnapshotFiles::verify(const SnapshotInfo& info) const {
  const Result<SnapshotInfo> found = verify_snapshot(files_, snapshot_name(group_, info.meta.last));
  return found ? Result<void>() : found.error();
}

Result<SnapshotFiles::Contents> SnapshotFiles::open(const SnapshotInfo& info,
                                                    const util::ProgressLog& progress) const {
  std::string name = snapshot_name(group_, info.meta.last);
  Result<SnapshotHead> head = read_snapshot_head(files_, name);
  if (!head) return head.error();
  return Contents(files_, std::move(name), *std::move(head), progress);
}

Result<void> SnapshotFiles::remove_below(Index keep) {
  const Result<std::vector<Found>> found = find_snapshots(files_, group_);
  if (!found) return found.error();
  for (const Found& file : *found) {
    if (file.parsed.kind == SnapshotName::Kind::begun) continue;
    if (file.parsed.last.index >= keep) continue;
    if (const Result<void> removed = files_.remove(file.name); !removed) return removed;
  }
  return {};
}

Result<void> SnapshotFiles::quarantine(Index upto, bool replaces) {
  const std::string ending = ".damaged";
  Result<std::vector<Found>> found = find_snapshots(files_, group_);
  if (!found) return found.error();
  std::erase_if(*found, [&](const Found& file) {
    return file.parsed.kind != SnapshotName::Kind::complete || file.parsed.last.index > upto;
  });
  if (found->empty()) return {};
  const Result<std::vector<std::string>> names = files_.list();
  if (!names) return names.error();
  for (const std::string& name : *names) {
    if (!replaces || !name.ends_with(ending)) continue;
    if (!parse_snapshot_name(name.substr(0, name.size() - ending.size()), group_)) continue;
    if (const Result<void> removed = files_.remove(name); !removed) return removed;
  }
  for (const Found& file : *found) {
    const std::string kept = file.name + ending;
    const bool is_taken = !replaces && std::ranges::binary_search(*names, kept);
    Result<void> moved = is_taken ? files_.remove(file.name) : files_.rename(file.name, kept);
    if (!moved) return moved;
  }
  return files_.sync_folder();
}

SnapshotFiles::Writer::Writer(FileSystem& files, std::unique_ptr<FileSystem::Writer> file,
                              Target target, std::uint64_t bytes)
    : files_(files), file_(std::move(file)), target_(std::move(target)), bytes_(bytes) {}

SnapshotFiles::Writer::~Writer() {
  file_.reset();
  if (finished_ || target_.announced) return;
  // If this fails, the next recover() removes the file.
  static_cast<void>(files_.remove(target_.temporary));
}

Result<void> SnapshotFiles::Writer::append(BytesView bytes) {
  if (target_.announced && bytes.size() > target_.announced->bytes - bytes_) {
    return Error{Errc::corrupt,
                 "snapshot " + files_.path_of(target_.temporary) + ": more bytes than announced"};
  }
  if (target_.spared_bytes > 0 && files_.free_bytes() < target_.spared_bytes) {
    return give_up(no_space(files_, target_.temporary, bytes.size()));
  }
  // After an error a later sync may succeed although data was lost, so no file is resumed.
  const Result<void> written = write(bytes);
  return written ? written : give_up(written.error());
}

Result<void> SnapshotFiles::Writer::give_up(Error error) {
  failed_ = true;
  file_.reset();
  if (const Result<void> removed = files_.remove(target_.temporary); !removed) return removed;
  return error;
}

Result<void> SnapshotFiles::Writer::write(BytesView bytes) {
  RAFT_ASSERT(!finished_);
  RAFT_ASSERT(!failed_, target_.temporary);
  RAFT_ASSERT(file_, target_.name);
  const Result<void> appended = file_->append(bytes);
  if (!appended) {
    failed_ = true;
    return appended;
  }
  bytes_ += bytes.size();
  if (!target_.announced) crc_ = util::crc32c(bytes, crc_);
  return {};
}

Result<SnapshotInfo> SnapshotFiles::Writer::finish() {
  Result<SnapshotInfo> info = complete();
  if (!info) {
    failed_ = true;
    return info;
  }
  finished_ = true;
  return info;
}

Result<SnapshotInfo> SnapshotFiles::Writer::complete() {
  if (!file_) {
    // The name may not be durable yet.
    if (const Result<void> synced = files_.sync_folder(); !synced) return synced.error();
    return *target_.announced;
  }
  if (!target_.announced) {
    if (const auto written = write(encode_snapshot_trailer(crc_)); !written) return written.error();
  }
  if (const Result<void> synced = file_->sync(); !synced) {
    // A later sync of this file may succeed although data was lost, so it is received anew.
    static_cast<void>(files_.remove(target_.temporary));
    return synced.error();
  }

  SnapshotInfo info{target_.meta, bytes_, crc_};
  if (target_.announced) {
    Result<SnapshotInfo> received = verify_received();
    if (!received) {
      // A damaged file is removed, or it would be resumed and refused for ever. One that could not
      // be read may be good and stays.
      const bool is_refused =
          received.code() == Errc::corrupt || received.code() == Errc::newer_format;
      if (is_refused) static_cast<void>(files_.remove(target_.temporary));
      return received;
    }
    info = *std::move(received);
  }
  // Only a complete file gets this name, and it is used only once the folder is synced.
  if (const auto renamed = files_.rename(target_.temporary, target_.name); !renamed) {
    return renamed.error();
  }
  if (const Result<void> synced = files_.sync_folder(); !synced) return synced.error();
  return info;
}

// Reads the whole file again: part of it may have been received by an earlier process, and a power
// cut may have left holes in that.
Result<SnapshotInfo> SnapshotFiles::Writer::verify_received() {
  Result<SnapshotInfo> received = verify_snapshot(files_, target_.temporary);
  if (!received) return received;
  const SnapshotInfo& announced = *target_.announced;
  if (!is_same_file(*received, announced)) {
    return Error{Errc::corrupt, "snapshot " + files_.path_of(target_.temporary) +
                                    ": not the file that was announced"};
  }
  return received;
}

SnapshotFiles::Contents::Contents(const FileSystem& files, std::string name, SnapshotHead head,
                                  util::ProgressLog progress)
    : files_(&files),
      name_(std::move(name)),
      head_(std::move(head)),
      progress_(std::move(progress)),
      offset_(head_.machine_begin) {}

Result<Bytes> SnapshotFiles::Contents::read(std::size_t max) {
  const std::size_t wanted = static_cast<std::size_t>(std::min<std::uint64_t>(max, remaining()));
  if (wanted == 0) return Bytes{};
  Result<Bytes> bytes = files_->read(name_, offset_, wanted);
  if (!bytes) return bytes;
  if (bytes->size() != wanted) {
    return Error{Errc::corrupt, "snapshot " + files_->path_of(name_) + ": it is cut short"};
  }
  if (const Result<void> sound = add_to_sum(*bytes); !sound) return sound.error();
  offset_ += wanted;
  progress_.report({"restoring the snapshot", head_.machine_end, "bytes"}, offset_);
  return bytes;
}

// A file may wait long for its restore, and rot meanwhile.
Result<void> SnapshotFiles::Contents::add_to_sum(BytesView bytes) {
  if (offset_ == head_.machine_begin) {
    const Result<Bytes> head = files_->read(name_, 0, static_cast<std::size_t>(offset_));
    if (!head) return head.error();
    crc_ = util::crc32c(*head);
  }
  crc_ = util::crc32c(bytes, crc_);
  if (bytes.size() < remaining()) return {};
  const Bytes expected = encode_snapshot_trailer(crc_);
  const Result<Bytes> trailer = files_->read(name_, head_.machine_end, expected.size());
  if (!trailer) return trailer.error();
  if (*trailer == expected) return {};
  return Error{Errc::corrupt, "snapshot " + files_->path_of(name_) + ": the checksum is wrong"};
}

}  // namespace raft::storage
