// A file in memory, for parsers that take a path.
#pragma once

#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fstream>
#include <string>
#include <string_view>

namespace kv::fuzz {

class TextFile {
 public:
  TextFile() { ::fchmod(descriptor_, S_IRUSR | S_IWUSR); }
  ~TextFile() { ::close(descriptor_); }
  TextFile(const TextFile&) = delete;
  TextFile& operator=(const TextFile&) = delete;

  /// Replaces the content, and returns the path, which is always the same.
  std::string with(std::string_view text) const {
    std::string path = "/proc/self/fd/" + std::to_string(descriptor_);
    std::ofstream(path, std::ios::binary) << text;
    return path;
  }

 private:
  const int descriptor_ = ::memfd_create("text", MFD_CLOEXEC);
};

/// The text as an editor on Windows saves it: with a byte order mark, and CR LF for each line end.
inline std::string saved_on_windows(std::string_view text) {
  constexpr std::string_view mark = "\xef\xbb\xbf";
  std::string saved(text.starts_with(mark) ? "" : mark);
  char last = '\0';
  for (const char c : text) {
    if (c == '\n' && last != '\r') saved += '\r';
    saved += last = c;
  }
  return saved;
}

}  // namespace kv::fuzz
