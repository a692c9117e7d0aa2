// The snapshot of a folder has this format, with numbers in little-endian order:
//
//   stream := "RAFTFLDR" format:u32 item* end
//   item   := kind:u8 name_size:u32 size:u64 name content
//   end    := an item of kind 0, without name and content
//
// Kind 1 is a folder and kind 2 a file. Names are relative paths in ascending order.
#include <libraft/file_snapshot.hpp>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <limits>
#include <optional>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <libraft/bytes.hpp>
#include "storage/posix.hpp"
#include "util/printable.hpp"

namespace raft {
namespace {

namespace fs = std::filesystem;
using storage::FileDescriptor;
using storage::posix_error;

constexpr BytesView magic = "RAFTFLDR";
constexpr std::uint32_t folder_format = 1;
constexpr std::size_t item_head_bytes = 13;
constexpr std::size_t name_bytes_max = 4096;
constexpr std::size_t slice_bytes = std::size_t{1} << 20;
/// A file is synced after this many bytes, since one large sync would delay the log's syncs on the
/// same disk.
constexpr std::uint64_t unsynced_bytes_max = std::uint64_t{8} << 20;

enum class Kind : std::uint8_t { end, folder, file };

struct Item {
  Kind kind = Kind::end;
  std::string name;
  std::uint64_t size = 0;
};

/// Resolves `given` until its last component is not a symbolic link, "." or "..". A rename() to the
/// result replaces a link's target instead of the link. The target need not exist.
///
/// ".." is resolved through the file system, because "link/.." is the parent of the link's target,
/// not the folder that holds the link.
Result<fs::path> resolve(const std::string& given) {
  constexpr int links_max = 40;  // As in Linux.
  fs::path path = given;
  for (int links = 0; links <= links_max; ++links) {
    if (!path.has_filename()) path = path.parent_path();
    std::error_code error;
    if (path.filename() == "." || path.filename() == "..") path = fs::weakly_canonical(path, error);
    if (error) return posix_error(error.value(), "resolve", given);
    if (!path.has_filename()) path = path.parent_path();
    const fs::path target = fs::read_symlink(path, error);
    if (error.value() == EINVAL || error.value() == ENOENT) return path;
    if (error) return posix_error(error.value(), "resolve", given);
    path = path.parent_path() / target;
  }
  return posix_error(ELOOP, "resolve", given);
}

/// Lists a folder recursively, sorted by relative path.
Result<std::vector<Item>> list(const fs::path& folder) {
  std::vector<Item> items;
  std::error_code error;
  for (fs::recursive_directory_iterator at(folder, error), end; !error && at != end;
       at.increment(error)) {
    struct stat status {};
    if (::lstat(at->path().c_str(), &status) != 0) return posix_error(errno, "read", at->path());
    const std::string name = at->path().lexically_relative(folder);
    if (S_ISDIR(status.st_mode)) {
      items.push_back({Kind::folder, name, 0});
    } else if (S_ISREG(status.st_mode)) {
      items.push_back({Kind::file, name, static_cast<std::uint64_t>(status.st_size)});
    } else {
      return Error{Errc::invalid_argument, at->path().string() + " is neither a file nor a folder"};
    }
  }
  if (error) return posix_error(error.value(), "list", folder);
  std::ranges::sort(items, {}, &Item::name);
  return items;
}

Result<void> remove_path(const fs::path& path) {
  std::error_code error;
  fs::remove_all(path, error);
  if (error) return posix_error(error.value(), "remove", path);
  return {};
}

// --- reading ---

/// Reads a file, and fails if the file does not have the expected size.
class Source {
 public:
  /// `size` is the expected size. It defaults to the file's current size.
  static Result<Source> open(const fs::path& path, std::optional<std::uint64_t> size) {
    // Without O_NONBLOCK, opening a named pipe would block until it has a writer.
    FileDescriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
    struct stat status {};
    if (!file || ::fstat(file.get(), &status) != 0) return posix_error(errno, "open", path);
    if (!S_ISREG(status.st_mode)) {
      return Error{Errc::invalid_argument, path.string() + " is no regular file"};
    }
    return Source(path, std::move(file), size.value_or(static_cast<std::uint64_t>(status.st_size)));
  }

  /// Returns the next slice, which is empty at the end of the file.
  Result<Bytes> read(std::size_t max) {
    // At the expected end, this reads one more byte to detect a file that has grown.
    Bytes slice(std::clamp<std::uint64_t>(left_, 1, std::min(max, slice_bytes)), '\0');
    ssize_t got = 0;
    do {
      got = ::read(file_.get(), slice.data(), slice.size());
    } while (got < 0 && errno == EINTR);
    if (got < 0) return posix_error(errno, "read", path_);
    if ((got == 0) != (left_ == 0)) {
      return Error{Errc::conflict, path_ + " has changed since it was captured"};
    }
    slice.resize(static_cast<std::size_t>(got));
    left_ -= slice.size();
    return slice;
  }

 private:
  Source(std::string path, FileDescriptor file, std::uint64_t size)
      : path_(std::move(path)), file_(std::move(file)), left_(size) {}

  std::string path_;
  FileDescriptor file_;
  std::uint64_t left_;
};

/// Streams a file or a folder as a snapshot. For each item of a folder, read() returns the item's
/// header (buffered in `pending_`), and then any file content (read from `source_`).
class FilesReader final : public SnapshotReader {
 public:
  FilesReader(const fs::path& path, Kind kind, AfterReading after)
      : path_(storage::absolute_path(path)), kind_(kind), after_(after) {
    state_ = kind == Kind::file ? open(path_, std::nullopt) : begin_folder();
  }
  ~FilesReader() override {
    if (after_ != AfterReading::remove) return;
    // Use unlink() if a file is expected, so that a folder passed by mistake is not removed.
    if (kind_ == Kind::file) ::unlink(path_.c_str());
    if (kind_ == Kind::folder) static_cast<void>(remove_path(path_));
  }
  FilesReader(const FilesReader&) = delete;
  FilesReader& operator=(const FilesReader&) = delete;

  Result<Bytes> read(std::size_t max) override {
    if (max == 0) return Error{Errc::invalid_argument, "a read of no bytes"};
    while (state_) {
      if (!pending_.empty()) {
        Bytes slice = pending_.substr(0, max);
        pending_.erase(0, max);
        return slice;
      }
      if (source_) {
        Result<Bytes> slice = source_->read(max);
        if (slice && !slice->empty()) return slice;
        if (!slice) state_ = slice.error();
        source_.reset();
      } else if (next_ < items_.size()) {
        state_ = begin_item(items_[next_++]);
      } else {
        return Bytes{};
      }
    }
    return state_.error();
  }

 private:
  Result<void> open(const fs::path& file, std::optional<std::uint64_t> size) {
    Result<Source> source = Source::open(file, size);
    if (!source) return source.error();
    source_ = *std::move(source);
    return {};
  }

  Result<void> begin_folder() {
    Result<std::vector<Item>> items = list(path_);
    if (!items) return items.error();
    items_ = *std::move(items);
    items_.emplace_back();
    pending_ = magic;
    util::Writer(pending_).u32(folder_format);
    return {};
  }

  Result<void> begin_item(const Item& item) {
    util::Writer out(pending_);
    out.u8(static_cast<std::uint8_t>(item.kind));
    out.u32(static_cast<std::uint32_t>(item.name.size()));
    out.u64(item.size);
    pending_ += item.name;
    return item.kind == Kind::file ? open(path_ / item.name, item.size) : Result<void>{};
  }

  const fs::path path_;
  const Kind kind_;
  const AfterReading after_;
  Result<void> state_;  ///< Holds the first error, which every later read() returns.
  Bytes pending_;
  std::optional<Source> source_;
  std::vector<Item> items_;
  std::size_t next_ = 0;
};

class FailedReader final : public SnapshotReader {
 public:
  explicit FailedReader(Error error) : error_(std::move(error)) {}
  Result<Bytes> read(std::size_t) override { return error_; }

 private:
  const Error error_;
};

// --- writing ---

Error malformed(const std::string& why) {
  return {Errc::corrupt, "the snapshot of a folder " + why};
}

Result<void> sync_open(const FileDescriptor& file, const fs::path& path) {
  if (::fsync(file.get()) == 0) return {};
  return storage::sync_error(errno, path);
}

Result<void> sync_path(const fs::path& path) {
  const FileDescriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  return file ? sync_open(file, path) : posix_error(errno, "open", path);
}

Result<void> sync_tree(const fs::path& path) {
  std::error_code ignored;
  if (fs::is_directory(path, ignored)) {
    const Result<std::vector<Item>> items = list(path);
    if (!items) return items.error();
    for (const Item& item : *items) {
      if (auto synced = sync_path(path / item.name); !synced) return synced;
    }
  }
  return sync_path(path);
}

/// Copies at most `size` bytes to a new file, and returns how many it has copied.
Result<std::uint64_t> write_file(SnapshotReader& snapshot, const fs::path& path,
                                 std::uint64_t size) {
  const FileDescriptor file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (!file) return posix_error(errno, "create", path);
  std::uint64_t copied = 0;
  std::uint64_t synced = 0;
  while (copied < size) {
    const Result<Bytes> slice = snapshot.read(std::min<std::uint64_t>(size - copied, slice_bytes));
    if (!slice) return slice.error();
    if (slice->empty()) break;
    for (BytesView rest = *slice; !rest.empty();) {
      const ssize_t written = ::write(file.get(), rest.data(), rest.size());
      if (written < 0 && errno != EINTR) return posix_error(errno, "write", path);
      if (written > 0) rest.remove_prefix(static_cast<std::size_t>(written));
    }
    copied += slice->size();
    if (copied - synced < unsynced_bytes_max) continue;
    if (const auto done = sync_open(file, path); !done) return done.error();
    synced = copied;
  }
  return copied;
}

Result<Bytes> read_exactly(SnapshotReader& snapshot, std::size_t size) {
  Bytes all;
  while (all.size() < size) {
    const Result<Bytes> slice = snapshot.read(size - all.size());
    if (!slice) return slice.error();
    if (slice->empty()) return malformed("ends early");
    all += *slice;
  }
  return all;
}

bool stays_inside(const std::string& name) {
  const fs::path path(name);
  return !name.empty() && name.find('\0') == std::string::npos && path.is_relative() &&
         std::all_of(path.begin(), path.end(), [](const fs::path& part) {
           return !part.empty() && part != "." && part != "..";
         });
}

Result<Item> read_item(SnapshotReader& snapshot) {
  const Result<Bytes> head = read_exactly(snapshot, item_head_bytes);
  if (!head) return head.error();
  util::Reader in(*head);
  const auto kind = static_cast<Kind>(in.u8());
  const std::uint32_t name_size = in.u32();
  const std::uint64_t size = in.u64();
  if (kind > Kind::file || name_size > name_bytes_max || (kind != Kind::file && size > 0) ||
      (kind == Kind::end && name_size > 0)) {
    return malformed("has a damaged item");
  }
  Result<Bytes> name = read_exactly(snapshot, name_size);
  if (!name) return name.error();
  if (kind != Kind::end && !stays_inside(*name)) {
    return malformed("has the name \"" + util::printable(*name, 100) + '"');
  }
  return Item{kind, *std::move(name), size};
}

Result<void> read_format(SnapshotReader& snapshot) {
  const Result<Bytes> head = read_exactly(snapshot, magic.size() + sizeof folder_format);
  if (!head) return head.error();
  util::Reader in(*head);
  const bool is_folder = in.take(magic.size()) == magic;
  const std::uint32_t format = in.u32();
  if (!is_folder || format == 0) return malformed("was expected, but this is another one");
  if (format == folder_format) return {};
  return Error{Errc::newer_format, "the snapshot of a folder has format " + std::to_string(format)};
}

Result<void> make_folder(const fs::path& path) {
  if (::mkdir(path.c_str(), 0700) != 0) return posix_error(errno, "create", path);
  return {};
}

Result<void> write_item(SnapshotReader& snapshot, const Item& item, const fs::path& folder) {
  if (item.kind == Kind::folder) return make_folder(folder / item.name);
  const Result<std::uint64_t> copied = write_file(snapshot, folder / item.name, item.size);
  if (!copied) return copied.error();
  return *copied == item.size ? Result<void>{} : malformed("ends early");
}

Result<void> write_folder(SnapshotReader& snapshot, const fs::path& folder) {
  if (auto known = read_format(snapshot); !known) return known;
  if (auto made = make_folder(folder); !made) return made;
  for (std::string previous;;) {
    const Result<Item> item = read_item(snapshot);
    if (!item) return item.error();
    if (item->kind == Kind::end) break;
    if (item->name <= std::exchange(previous, item->name)) return malformed("is out of order");
    if (auto written = write_item(snapshot, *item, folder); !written) return written;
  }
  const Result<Bytes> rest = snapshot.read(1);
  if (!rest) return rest.error();
  return rest->empty() ? Result<void>{} : malformed("goes on after its end");
}

template <class Write>
Result<void> restore_by(const std::string& path, Write write) {
  if (path.empty()) return Error{Errc::invalid_argument, "the path to restore to is empty"};
  const Result<fs::path> target = resolve(path);
  if (!target) return target.error();
  const fs::path part = target->native() + ".part";
  Result<void> result = remove_path(part);
  if (result) result = write(part);
  if (result) result = replace_path(part, *target);
  if (!result) static_cast<void>(remove_path(part));
  return result;
}

}  // namespace

std::unique_ptr<SnapshotReader> snapshot_of_file(std::string path, AfterReading after) {
  return std::make_unique<FilesReader>(std::move(path), Kind::file, after);
}

std::unique_ptr<SnapshotReader> snapshot_of_folder(std::string path, AfterReading after) {
  return std::make_unique<FilesReader>(std::move(path), Kind::folder, after);
}

std::unique_ptr<SnapshotReader> failed_snapshot(Error error) {
  return std::make_unique<FailedReader>(std::move(error));
}

Result<void> restore_file(SnapshotReader& snapshot, const std::string& path) {
  return restore_by(path, [&](const fs::path& part) -> Result<void> {
    const auto copied = write_file(snapshot, part, std::numeric_limits<std::uint64_t>::max());
    return copied ? Result<void>{} : copied.error();
  });
}

Result<void> restore_folder(SnapshotReader& snapshot, const std::string& path) {
  return restore_by(path, [&](const fs::path& part) { return write_folder(snapshot, part); });
}

Result<void> replace_path(const std::string& from, const std::string& to) {
  const Result<fs::path> source = resolve(from);
  if (!source) return source.error();
  const Result<fs::path> target = resolve(to);
  if (!target) return target.error();
  if (auto synced = sync_tree(*source); !synced) return synced;
  const bool is_renamed = ::rename(source->c_str(), target->c_str()) == 0;
  if (!is_renamed &&
      ((errno != ENOTEMPTY && errno != EEXIST) ||
       ::renameat2(AT_FDCWD, source->c_str(), AT_FDCWD, target->c_str(), RENAME_EXCHANGE) != 0)) {
    return posix_error(errno, "move " + from + " to", to);
  }
  // Sync the parent folder to make the rename durable. Report any failure as storage_failed: the
  // target is already replaced, and other error codes could suggest that it is unchanged.
  if (const auto synced = sync_path(target->has_parent_path() ? target->parent_path() : ".");
      !synced) {
    return Error{Errc::storage_failed, synced.error().detail, synced.error().cause};
  }
  if (!is_renamed) static_cast<void>(remove_path(*source));
  return {};
}

}  // namespace raft
