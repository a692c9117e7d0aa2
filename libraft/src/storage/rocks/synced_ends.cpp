// The format of the "synced" file. An `end` holds a RocksDB file's number and its synced length.
//
// synced := "RAFTSYNC" format:u8=1 wal:end manifest:end crc:u32
// end    := file:u64 bytes:u64
#include "storage/rocks/synced_ends.hpp"

#include <cerrno>
#include <charconv>
#include <system_error>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <libraft/bytes.hpp>
#include "storage/rocks/wal_tail.hpp"
#include "util/crc32c.hpp"

namespace raft::storage {
namespace {

constexpr BytesView synced_ends_head = "RAFTSYNC\x01";

std::optional<std::uint64_t> number_between(std::string_view prefix, std::string_view name,
                                            std::string_view suffix) {
  if (!name.starts_with(prefix) || !name.ends_with(suffix)) return std::nullopt;
  const char* const end = name.data() + name.size() - suffix.size();
  std::uint64_t number = 0;
  const auto [stop, error] = std::from_chars(name.data() + prefix.size(), end, number);
  if (error != std::errc() || stop != end) return std::nullopt;
  return number;
}

Bytes encode_ends(const SyncedEnds& ends) {
  Bytes bytes(synced_ends_head);
  util::Writer out(bytes);
  for (const SyncedEnds::End& end : {ends.wal, ends.manifest}) {
    out.u64(end.file);
    out.u64(end.bytes);
  }
  out.u32(util::crc32c(bytes));
  return bytes;
}

}  // namespace

std::optional<std::uint64_t> wal_number(std::string_view name) {
  return number_between("", name, wal_ending);
}

std::optional<std::uint64_t> manifest_number(std::string_view name) {
  return number_between("MANIFEST-", name, "");
}

Result<SyncedEnds> read_synced_ends(const FileSystem& files) {
  const Result<Bytes> bytes = files.read(std::string(synced_ends_name), 0, encode_ends({}).size());
  if (!bytes && bytes.code() == Errc::corrupt) return SyncedEnds{};
  if (!bytes) return bytes.error();
  util::Reader in(*bytes);
  in.take(synced_ends_head.size());
  const SyncedEnds ends{{in.u64(), in.u64()}, {in.u64(), in.u64()}};
  return *bytes == encode_ends(ends) ? ends : SyncedEnds{};
}

// Resets the recorded positions, and opens or creates the "synced" file. The folder needs no sync
// here, because RocksDB syncs it when opening the database.
Result<void> SyncedEndsWriter::begin(const std::string& folder) {
  const util::MutexLock lock(mutex_);
  wal_ = manifest_ = {};
  recorded_ = {};
  if (file_) return {};
  const std::string path = folder + "/" + std::string(synced_ends_name);
  // Breaks any hard link to the file, so that writes do not change a hard-linked backup.
  struct stat known {};
  if (::lstat(path.c_str(), &known) == 0 && known.st_nlink > 1) ::unlink(path.c_str());
  file_ = FileDescriptor(::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (!file_) return posix_error(errno, "open", path);
  return {};
}

void SyncedEndsWriter::opened() {
  const util::MutexLock lock(mutex_);
  recorded_ = {{}, manifest_.synced};
  write();
}

void SyncedEndsWriter::acknowledged() {
  bool is_new_file = false;
  {
    const util::MutexLock lock(mutex_);
    is_new_file = recorded_.wal.file != wal_.synced.file;
    recorded_.wal = wal_.synced;
    write();
  }
  if (is_new_file) sync();
}

void SyncedEndsWriter::sync() {
  int file = -1;
  {
    const util::MutexLock lock(mutex_);
    file = file_.get();
  }
  if (file >= 0) ::fdatasync(file);
}

void SyncedEndsWriter::appended(std::string_view path, std::size_t bytes) {
  const util::MutexLock lock(mutex_);
  if (Growing* const growing = follow(path)) growing->written += bytes;
}

void SyncedEndsWriter::synced(std::string_view path) {
  const util::MutexLock lock(mutex_);
  Growing* const growing = follow(path);
  if (growing == nullptr) return;
  growing->synced.bytes = growing->written;
  // A new manifest is not recorded here: until CURRENT points to it, RocksDB may abandon it and
  // reuse its file number, even after a sync. changed_manifest() records it after CURRENT changes.
  if (growing != &manifest_ || manifest_.synced.file != recorded_.manifest.file) return;
  recorded_.manifest = manifest_.synced;
  write();
}

void SyncedEndsWriter::changed_manifest() {
  {
    const util::MutexLock lock(mutex_);
    // Record nothing while the database is still opening, so that a failed open leaves the "synced"
    // file unchanged. The recorded file number is 0 until opened() is called.
    if (recorded_.manifest.file == 0) return;
    recorded_.manifest = manifest_.synced;
    write();
  }
  sync();
}

// Returns the written and synced byte counts of `path` if it is the newest write-ahead log or
// manifest. Returns null for any other file.
SyncedEndsWriter::Growing* SyncedEndsWriter::follow(std::string_view path) {
  const std::string_view name = path.substr(path.rfind('/') + 1);
  const std::optional<std::uint64_t> of_wal = wal_number(name);
  const std::optional<std::uint64_t> number = of_wal ? of_wal : manifest_number(name);
  Growing& newest = of_wal ? wal_ : manifest_;
  if (!number || *number < newest.synced.file) return nullptr;
  if (*number > newest.synced.file) newest = {{*number, 0}, 0};
  return &newest;
}

void SyncedEndsWriter::write() {
  const Bytes bytes = encode_ends(recorded_);
  static_cast<void>(::pwrite(file_.get(), bytes.data(), bytes.size(), 0) < 0);
}

}  // namespace raft::storage
