// Preloaded into a server, lets a test cut its power. Before each write to a file it notes how to
// undo it, in the folder that SYNC_SHIM_FOLDER names, and a sync of the file drops these notes.
// They outlive a kill, as the page cache does. A process that starts while the file `power-cut`
// lies in that folder first undoes all writes that were never synced.
//
// Names are not undone: tests/libraft/storage cuts the power between a rename and the sync of its
// folder.
//
//   INODE.file   a hard link, which finds the file after a rename and keeps its number taken
//   INODE.undo   ( Undo old_bytes )*, oldest first
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <utility>
#include <vector>

namespace {

namespace fs = std::filesystem;

struct Undo {
  off_t file_size;
  off_t offset;
  off_t old_bytes;
};

template <class Result, class... Args>
Result call_next(const char* function, Args... args) {
  return reinterpret_cast<Result (*)(Args...)>(dlsym(RTLD_NEXT, function))(args...);
}

// The path of a file's notes without its ending. Empty: the file is not looked after.
std::string notes_of(int file, struct stat& facts) {
  const char* folder = std::getenv("SYNC_SHIM_FOLDER");
  const bool is_data = file > STDERR_FILENO && fstat(file, &facts) == 0 && S_ISREG(facts.st_mode);
  if (folder == nullptr || !is_data) return {};
  return std::string(folder) + "/" + std::to_string(facts.st_ino);
}

// Without an offset, the write goes where the descriptor stands.
void note_write(int file, size_t size, off_t offset = -1) {
  struct stat facts {};
  const std::string notes = notes_of(file, facts);
  if (notes.empty()) return;
  if (offset < 0) {
    offset = (fcntl(file, F_GETFL) & O_APPEND) != 0 ? facts.st_size : lseek(file, 0, SEEK_CUR);
  }
  const std::string self = "/proc/self/fd/" + std::to_string(file);
  linkat(AT_FDCWD, self.c_str(), AT_FDCWD, (notes + ".file").c_str(), AT_SYMLINK_FOLLOW);
  Undo undo{facts.st_size, offset,
            std::clamp<off_t>(facts.st_size - offset, 0, static_cast<off_t>(size))};
  std::string old(static_cast<size_t>(undo.old_bytes), '\0');
  if (!old.empty()) {
    const int reader = open(self.c_str(), O_RDONLY | O_CLOEXEC);
    if (pread(reader, old.data(), old.size(), offset) != undo.old_bytes) std::abort();
    close(reader);
  }
  const int out = open((notes + ".undo").c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  const std::array<iovec, 2> parts{{{&undo, sizeof undo}, {old.data(), old.size()}}};
  if (writev(out, parts.data(), parts.size()) < 0) std::abort();
  close(out);
}

int sync_and_forget(const char* function, int file) {
  const int result = call_next<int>(function, file);
  struct stat facts {};
  if (const std::string notes = notes_of(file, facts); result == 0 && !notes.empty()) {
    unlink((notes + ".undo").c_str());
    unlink((notes + ".file").c_str());
  }
  return result;
}

void undo_writes(const fs::path& notes, const fs::path& path) {
  std::vector<std::pair<Undo, std::string>> steps;
  std::ifstream in(notes, std::ios::binary);
  for (Undo undo{}; in.read(reinterpret_cast<char*>(&undo), sizeof undo);) {
    std::string old(static_cast<size_t>(undo.old_bytes), '\0');
    if (in.read(old.data(), undo.old_bytes)) steps.emplace_back(undo, std::move(old));
  }
  const int file = open(path.c_str(), O_WRONLY | O_CLOEXEC);
  if (file < 0) return;
  for (auto step = steps.rbegin(); step != steps.rend(); ++step) {
    const auto& [undo, old] = *step;
    call_next<ssize_t>("pwrite", file, old.data(), old.size(), undo.offset);
    if (ftruncate(file, undo.file_size) != 0) std::abort();
  }
  close(file);
}

// It may be killed, too: the next start then undoes the same writes again.
[[gnu::constructor]] void cut_power_if_asked_to() {
  const char* folder = std::getenv("SYNC_SHIM_FOLDER");
  if (folder == nullptr || !fs::exists(fs::path(folder) / "power-cut")) return;
  for (const fs::path& notes : std::vector<fs::path>(fs::directory_iterator(folder), {})) {
    if (notes.extension() != ".undo") continue;
    const fs::path file = fs::path(notes).replace_extension(".file");
    undo_writes(notes, file);
    fs::remove(notes);
    fs::remove(file);
  }
  fs::remove(fs::path(folder) / "power-cut");
}

}  // namespace

extern "C" {
int fsync(int file) { return sync_and_forget("fsync", file); }
int fdatasync(int file) { return sync_and_forget("fdatasync", file); }

ssize_t write(int file, const void* bytes, size_t size) {
  note_write(file, size);
  return call_next<ssize_t>("write", file, bytes, size);
}
ssize_t pwrite(int file, const void* bytes, size_t size, off_t offset) {
  note_write(file, size, offset);
  return call_next<ssize_t>("pwrite", file, bytes, size, offset);
}
ssize_t pwrite64(int file, const void* bytes, size_t size, off64_t offset) {
  note_write(file, size, offset);
  return call_next<ssize_t>("pwrite64", file, bytes, size, offset);
}
}
