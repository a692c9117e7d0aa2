#include "sim/sandbox/folder.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <system_error>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "sim/sandbox/system_calls.hpp"

namespace raft::sandbox {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t page_bytes = 4096;
constexpr BytesView marker = "not truncated since its sync";

struct Registry {
  std::mutex mutex;
  std::vector<Folder*> folders;
};

/// Never destroyed: a thread may sync a file while the program exits.
Registry& registry() {
  static auto* const one = new Registry;
  return *one;
}

[[noreturn]] void fail(const std::string& what) {
  throw std::system_error(errno, std::generic_category(), "the simulator cannot " + what);
}

std::string name_of_descriptor(int descriptor) {
  return "/proc/self/fd/" + std::to_string(descriptor);
}

bool is_on_device_of(const std::string& path, int descriptor) {
  struct stat of_path {};
  struct stat of_descriptor {};
  return ::stat(path.c_str(), &of_path) == 0 && ::fstat(descriptor, &of_descriptor) == 0 &&
         of_path.st_dev == of_descriptor.st_dev;
}

void write_image(const Image& image, const fs::path& root) {
  for (const auto& [name, item] : image.items) {
    const fs::path path = root / name;
    if (item.kind == Kind::folder) {
      fs::create_directory(path);
    } else if (item.kind == Kind::link) {
      fs::create_symlink(item.content, path);
    } else if (!(std::ofstream(path, std::ios::binary) << item.content << std::flush)) {
      fail("write " + path.string());
    }
  }
}

}  // namespace

/// A tracked file. Holds a descriptor open, so that after an unlink the content stays readable and
/// the inode number is not reused.
class Folder::File {
 public:
  explicit File(int descriptor) : descriptor_(descriptor) {}
  ~File() {
    unmark();
    ::close(descriptor_);
  }
  File(const File&) = delete;
  File& operator=(const File&) = delete;

  Bytes written() const {
    Bytes all;
    std::array<char, 4 * page_bytes> buffer{};
    while (true) {
      const ssize_t got =
          ::pread(descriptor_, buffer.data(), buffer.size(), static_cast<off_t>(all.size()));
      if (got < 0) fail("read a file of a store");
      if (got == 0) return all;
      all.append(buffer.data(), static_cast<std::size_t>(got));
    }
  }
  void sync() {
    synced_ = {written(), false};
    mark();
  }
  /// Sets the content that counts as synced. Used when the folder is rebuilt from an image in which
  /// this file still had unsynced writes.
  void set_synced(Synced synced) { synced_ = std::move(synced); }
  Synced synced() const {
    return {synced_.content, synced_.was_emptied || (mark_ != nullptr && !is_marked())};
  }

 private:
  /// Writes a marker into a private mapping of the first page. Linux discards that page when the
  /// file is truncated to size 0, so the marker shows whether the file was emptied or only
  /// overwritten.
  void mark() {
    unmark();
    if (synced_.content.empty()) return;
    void* const page =
        ::mmap(nullptr, page_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE, descriptor_, 0);
    if (page == MAP_FAILED) fail("map a file of a store");
    mark_ = static_cast<char*>(page);
    marker.copy(mark_, marker.size());
  }
  /// Returns whether the marker written by mark() is still in the mapped page. Copies it through a
  /// pipe, because a direct read would raise SIGBUS if a thread of the store truncated the file.
  bool is_marked() const {
    std::array<int, 2> pipe{};
    if (::pipe2(pipe.data(), O_CLOEXEC) != 0) fail("open a pipe");
    Bytes copy(marker.size(), '\0');
    const bool is_read =
        // NOLINTNEXTLINE(clang-analyzer-unix.BlockInCriticalSection): the bytes are in the pipe.
        ::write(pipe[1], mark_, copy.size()) > 0 && ::read(pipe[0], copy.data(), copy.size()) > 0;
    for (const int end : pipe) ::close(end);
    return is_read && copy == marker;
  }
  void unmark() {
    if (mark_ != nullptr) ::munmap(std::exchange(mark_, nullptr), page_bytes);
  }

  const int descriptor_;
  char* mark_ = nullptr;
  Synced synced_;
};

Folder::Folder(const Image& image, bool loses, std::uint64_t seed, bool tears)
    : path_(fs::canonical(fs::temp_directory_path()) / "libraft-sim-XXXXXX"),
      loses_(loses),
      tears_(tears),
      random_(seed) {
  link_system_calls();
  if (::mkdtemp(path_.data()) == nullptr) fail("create " + path_);
  write_image(image, path_);
  synced_names_ = list();
  for (const auto& [path, name] : synced_names_) {
    if (!name.file) continue;
    name.file->sync();
    if (const auto& synced = image.items.at(path).synced) name.file->set_synced(*synced);
  }
  const int own = ::open(path_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (own < 0) fail("open " + path_);
  {
    const std::lock_guard lock(registry().mutex);
    registry().folders.push_back(this);
  }
  // Check that our override of fsync() is in effect. If the program defines its own, we see no
  // syncs and all data looks unsynced. In that case, turn off data loss in power cuts.
  ::fsync(own);
  ::close(own);
  const std::lock_guard lock(registry().mutex);
  if (syncs_ == 0) loses_ = false;
  inherited_ = image.with_synced_names;
}

Folder::~Folder() {
  {
    const std::lock_guard lock(registry().mutex);
    std::erase(registry().folders, this);
  }
  std::error_code ignored;
  fs::remove_all(path_, ignored);
}

Image Folder::after_power_cut() {
  const std::lock_guard lock(registry().mutex);
  return cut();
}

Image Folder::after_kill() {
  const std::lock_guard lock(registry().mutex);
  const Names names = list();
  Image image{written_items(names)};
  if (!loses_) return image;
  std::map<const File*, int> links;
  for (const auto& [path, name] : names) ++links[name.file.get()];
  // Treat a file with several hard links as fully synced. The image stores a separate copy for each
  // link, so a later sync through one link would wrongly leave the other copies unsynced.
  for (const auto& [path, name] : names) {
    if (name.file && links[name.file.get()] == 1) image.items[path].synced = name.file->synced();
  }
  image.with_synced_names = with_synced_names();
  return image;
}

std::optional<Image> Folder::after_power_cut_in(const std::function<void()>& call,
                                                const std::function<void()>& at_cut) {
  std::unique_lock lock(registry().mutex);
  steps_ = 0;
  at_cut_ = at_cut;
  drawn_.reset();
  lock.unlock();
  try {
    call();
  } catch (...) {
    lock.lock();
    steps_.reset();
    throw;
  }
  lock.lock();
  const std::uint64_t steps = std::exchange(steps_, std::nullopt).value_or(0);
  if (random_.between(0, steps + 1) == 0) return std::nullopt;
  return std::move(drawn_);
}

/// Chooses when a simulated power cut happens. Called before each sync and rename, and may save the
/// image that a cut at this moment would leave. Reservoir sampling makes all moments equally
/// likely.
void Folder::step() {
  if (!steps_ || random_.between(0, ++*steps_) != 0) return;
  if (at_cut_) at_cut_();
  drawn_ = cut();
}

bool Folder::sync(int descriptor) {
  const std::lock_guard lock(registry().mutex);
  if (registry().folders.empty()) return false;
  Folder* const folder = holding(path_of(descriptor));
  if (folder == nullptr) return false;
  folder->sync_names();
  if (const auto file = folder->file_behind(descriptor)) file->sync();
  return true;
}

bool Folder::sync_all(std::optional<int> descriptor) {
  const std::lock_guard lock(registry().mutex);
  const Folder* const own = descriptor ? holding(path_of(*descriptor)) : nullptr;
  bool is_concerned = false;
  for (Folder* const folder : registry().folders) {
    if (own != nullptr && folder != own) continue;
    if (descriptor && !is_on_device_of(folder->path_, *descriptor)) continue;
    folder->sync_everything();
    is_concerned = true;
  }
  return is_concerned;
}

void Folder::sync_names() {
  step();
  ++syncs_;
  synced_names_ = list();
  inherited_.reset();
}

/// Syncs every file of the folder. Files without a directory entry are found through the process's
/// open descriptors.
void Folder::sync_everything() {
  sync_names();
  std::error_code gone;
  for (const auto& entry : fs::directory_iterator("/proc/self/fd", gone)) {
    const int descriptor = std::stoi(entry.path().filename());
    if (path_of(descriptor).starts_with(path_)) file_behind(descriptor);
  }
  for (const auto& [inode, known] : files_) {
    if (const auto file = known.lock()) file->sync();
  }
}

/// Returns the tracked File for `descriptor`, or null if it is not a regular file or cannot be
/// opened.
std::shared_ptr<Folder::File> Folder::file_behind(int descriptor) {
  constexpr std::size_t unnamed_max = 16;
  struct stat status {};
  if (::fstat(descriptor, &status) != 0 || !S_ISREG(status.st_mode)) return nullptr;
  if (auto known = files_[status.st_ino].lock()) return known;
  const int own = ::open(name_of_descriptor(descriptor).c_str(), O_RDONLY | O_CLOEXEC);
  if (own < 0) return nullptr;
  if (unnamed_.size() == unnamed_max) unnamed_.pop_front();
  files_[status.st_ino] = unnamed_.emplace_back(std::make_shared<File>(own));
  return unnamed_.back();
}

int Folder::rename(int base, const char* to, const std::function<int()>& real) {
  // The lock is held during the rename, or list() could miss both the old and the new name.
  const std::lock_guard lock(registry().mutex);
  if (registry().folders.empty()) return real();
  // A disk map names its folder by a link in /proc.
  std::error_code ignored;
  const fs::path parent = fs::canonical((fs::path(path_of(base)) / to).parent_path(), ignored);
  if (Folder* const folder = holding(parent)) folder->step();
  return real();
}

Folder* Folder::holding(const std::string& path) {
  for (Folder* const folder : registry().folders) {
    if (path.starts_with(folder->path_)) return folder;
  }
  return nullptr;
}

/// Lists the folder recursively, and skips files that another thread removes meanwhile.
Folder::Names Folder::list() {
  std::erase_if(files_, [](const auto& known) { return known.second.expired(); });
  Names names;
  std::vector<std::string> folders = {""};
  while (!folders.empty()) {
    const std::string parent = std::move(folders.back());
    folders.pop_back();
    std::error_code gone;
    for (const auto& entry : fs::directory_iterator(path_ + "/" + parent, gone)) {
      const std::string name = parent + entry.path().filename().string();
      struct stat status {};
      if (::lstat(entry.path().c_str(), &status) != 0) continue;
      if (S_ISDIR(status.st_mode)) {
        names[name] = {Kind::folder, nullptr, {}};
        folders.push_back(name + "/");
      } else if (S_ISLNK(status.st_mode)) {
        names[name] = {Kind::link, nullptr, fs::read_symlink(entry.path(), gone)};
      } else if (S_ISREG(status.st_mode)) {
        std::shared_ptr<File> file = files_[status.st_ino].lock();
        if (!file) {
          const int descriptor = ::open(entry.path().c_str(), O_RDONLY | O_CLOEXEC);
          if (descriptor < 0 && errno == ENOENT) continue;
          if (descriptor < 0) fail("open " + entry.path().string());
          files_[status.st_ino] = file = std::make_shared<File>(descriptor);
        }
        names[name] = {Kind::file, std::move(file), {}};
      }
    }
  }
  return names;
}

Items Folder::written_items(const Names& names) {
  Items items;
  for (const auto& [path, name] : names) {
    items[path] = {name.kind, name.file ? name.file->written() : name.target};
  }
  return items;
}

Items Folder::settled_items(const Names& names) {
  Items items = written_items(names);
  for (const auto& [path, name] : names) {
    // Give each file its own random generator, to keep runs reproducible. Some files, such as a
    // database's diagnostic log, differ between runs of the same seed. With a shared generator,
    // they would change the random choices for the other files.
    core::Random random(random_.next());
    Bytes& content = items[path].content;
    if (name.file) content = settle(name.file->synced(), std::move(content), tears_, random);
  }
  return items;
}

Items Folder::with_synced_names() {
  return inherited_ ? *inherited_ : settled_items(synced_names_);
}

Image Folder::cut() {
  const Names names = list();
  Items written = written_items(names);
  if (!loses_) return {std::move(written)};
  Image image{random_.between(0, 3) == 0 ? with_synced_names() : settled_items(names)};
  image.losses = losses_between(written, image.items);
  return image;
}

}  // namespace raft::sandbox
