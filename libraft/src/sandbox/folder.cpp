#include "sandbox/folder.hpp"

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

#include "sandbox/system_calls.hpp"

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

fs::path path_of(int descriptor) {
  std::error_code ignored;
  if (descriptor == AT_FDCWD) return fs::current_path(ignored);
  return fs::read_symlink("/proc/self/fd/" + std::to_string(descriptor), ignored);
}

/// An append is cut at any byte, also one after a truncation. Of other changes each page survives
/// or vanishes on its own.
Bytes settle(const Bytes& synced, Bytes written, bool was_emptied, core::Random& random) {
  if (synced == written) return written;
  const std::uint64_t outcome = random.between(0, 4);
  if (outcome == 0) return written;
  if (outcome == 1) return synced;
  if (was_emptied) return written.substr(0, random.between(0, written.size() + 1));
  if (written.starts_with(synced)) {
    return written.substr(0, random.between(synced.size(), written.size()));
  }
  const std::size_t both = std::min(synced.size(), written.size());
  for (std::size_t at = 0; at < both; at += page_bytes) {
    const std::size_t size = std::min(page_bytes, both - at);
    if (random.between(0, 2) == 0) written.replace(at, size, synced, at, size);
  }
  return written;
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

/// Keeps its file open, so that a removed file stays readable and its inode is not used again.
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
    synced_ = written();
    mark();
  }
  /// What a power cut leaves of `now`, the present content.
  Bytes left_of(const Bytes& now, core::Random& random) const {
    const bool was_emptied = mark_ != nullptr && !now.empty() && !is_marked();
    return settle(synced_, now, was_emptied, random);
  }

 private:
  /// Changes a private copy of the first page. Linux discards that copy when the file is truncated
  /// to nothing, which tells a file that was written anew from one that was overwritten.
  void mark() {
    unmark();
    if (synced_.empty()) return;
    void* const page =
        ::mmap(nullptr, page_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE, descriptor_, 0);
    if (page == MAP_FAILED) fail("map a file of a store");
    mark_ = static_cast<char*>(page);
    marker.copy(mark_, marker.size());
  }
  /// The kernel reads the page for us: a thread of the store may truncate the file at any moment,
  /// and to touch the page then would raise SIGBUS.
  bool is_marked() const {
    std::array<int, 2> pipe{};
    if (::pipe2(pipe.data(), O_CLOEXEC) != 0) fail("open a pipe");
    Bytes copy(marker.size(), '\0');
    const bool is_read =
        ::write(pipe[1], mark_, copy.size()) > 0 && ::read(pipe[0], copy.data(), copy.size()) > 0;
    for (const int end : pipe) ::close(end);
    return is_read && copy == marker;
  }
  void unmark() {
    if (mark_ != nullptr) ::munmap(std::exchange(mark_, nullptr), page_bytes);
  }

  const int descriptor_;
  char* mark_ = nullptr;
  Bytes synced_;
};

Folder::Folder(const Image& image, bool loses, std::uint64_t seed)
    : path_(fs::canonical(fs::temp_directory_path()) / "libraft-sim-XXXXXX"),
      loses_(loses),
      random_(seed) {
  link_system_calls();
  if (::mkdtemp(path_.data()) == nullptr) fail("create " + path_);
  write_image(image, path_);
  synced_names_ = list();
  for (const auto& [path, name] : synced_names_) {
    if (name.file) name.file->sync();
  }
  {
    const std::lock_guard lock(registry().mutex);
    registry().folders.push_back(this);
  }
  // A program with its own fsync() hides ours. All data would then look unsynced.
  const int own = ::open(path_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  ::fsync(own);
  ::close(own);
  if (syncs_ == 0) loses_ = false;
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

std::optional<Image> Folder::after_power_cut_in(const std::function<void()>& call) {
  std::unique_lock lock(registry().mutex);
  steps_ = 0;
  drawn_.reset();
  lock.unlock();
  call();
  lock.lock();
  const std::uint64_t steps = std::exchange(steps_, std::nullopt).value_or(0);
  if (random_.between(0, steps + 1) == 0) return std::nullopt;
  return std::move(drawn_);
}

/// Reservoir sampling: each step is equally likely, however many follow.
void Folder::step() {
  if (steps_ && random_.between(0, ++*steps_) == 0) drawn_ = cut();
}

bool Folder::sync(int descriptor) {
  const std::lock_guard lock(registry().mutex);
  if (registry().folders.empty()) return false;
  Folder* const folder = holding(path_of(descriptor));
  struct stat status {};
  if (folder == nullptr || ::fstat(descriptor, &status) != 0) return false;
  folder->step();
  ++folder->syncs_;
  folder->synced_names_ = folder->list();
  const auto known = folder->files_.find(status.st_ino);
  if (known == folder->files_.end()) return true;
  if (const auto file = known->second.lock()) file->sync();
  return true;
}

int Folder::rename(int base, const char* to, const std::function<int()>& real) {
  // Held during the rename, so that no listing misses both names.
  const std::lock_guard lock(registry().mutex);
  if (registry().folders.empty()) return real();
  if (Folder* const folder = holding(path_of(base) / to)) folder->step();
  return real();
}

Folder* Folder::holding(const std::string& path) {
  for (Folder* const folder : registry().folders) {
    if (path.starts_with(folder->path_)) return folder;
  }
  return nullptr;
}

/// Leaves out what another thread removes meanwhile.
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

Image Folder::cut() {
  const bool loses_names = loses_ && random_.between(0, 3) == 0;
  const Names names = loses_names ? synced_names_ : list();
  Image image;
  for (const auto& [path, name] : names) {
    // Each file has its own draws, so that a store's own log file does not change the others.
    core::Random random(random_.next());
    const Bytes written = name.file ? name.file->written() : name.target;
    Bytes left = name.file && loses_ ? name.file->left_of(written, random) : written;
    image.has_lost |= left != written;
    image.items[path] = {name.kind, std::move(left)};
  }
  return image;
}

}  // namespace raft::sandbox
