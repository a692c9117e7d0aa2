#include "kvserver/daemon/system.hpp"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/local/datagram_protocol.hpp>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>

namespace kv {
namespace {

namespace fs = std::filesystem;

// The least limit of a control group and those above it. "max", or no file, is no limit.
std::uint64_t least_limit(const fs::path& root, fs::path group, const char* file) {
  std::uint64_t least = ~std::uint64_t{0};
  for (;; group = group.parent_path()) {
    std::uint64_t limit = 0;
    if (std::ifstream(root / group.relative_path() / file) >> limit) least = std::min(least, limit);
    if (group == group.parent_path()) return least;
  }
}

}  // namespace

std::uint64_t usable_memory(const std::string& root) {
  std::uint64_t usable = static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES)) *
                         static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
  const fs::path mount = root + "/sys/fs/cgroup";
  std::ifstream groups(root + "/proc/self/cgroup");
  // "0::/path" is version 2, "4:memory:/path" version 1.
  for (std::string line; std::getline(groups, line);) {
    const std::string path = line.substr(std::min(line.size(), line.find(":/") + 1));
    if (line.starts_with("0::")) {
      // Above memory.high the kernel throttles the process.
      for (const char* file : {"memory.max", "memory.high"}) {
        usable = std::min(usable, least_limit(mount, path, file));
      }
    } else if (line.find(":memory:") != line.npos) {
      usable = std::min(usable, least_limit(mount / "memory", path, "memory.limit_in_bytes"));
    }
  }
  return usable;
}

std::uint64_t default_data_limit(std::uint64_t memory_bytes) {
  constexpr std::uint64_t mebibyte = std::uint64_t{1} << 20;
  constexpr std::uint64_t process_bytes = 128 * mebibyte;
  const std::uint64_t third = (memory_bytes - std::min(memory_bytes, process_bytes)) / 3;
  return std::max(third / mebibyte, std::uint64_t{16}) * mebibyte;
}

std::uint64_t bytes_below(const std::string& folder) {
  std::uint64_t bytes = 0;
  std::error_code error;
  for (fs::directory_iterator at(folder, error), end; at != end; at.increment(error)) {
    const std::uint64_t size = at->file_size(error);
    if (!error) bytes += size;
  }
  return bytes;
}

std::size_t raise_descriptor_limit() {
  rlimit limit{1024, 1024};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  const rlimit raised{limit.rlim_max, limit.rlim_max};
  return ::setrlimit(RLIMIT_NOFILE, &raised) == 0 ? raised.rlim_cur : limit.rlim_cur;
}

void notify(std::string_view state) {
  const char* name = std::getenv("NOTIFY_SOCKET");
  if (name == nullptr || (*name != '/' && *name != '@')) return;
  std::string path(name);
  // "@" stands for the zero byte in front of an abstract name.
  if (path.front() == '@') path.front() = '\0';
  using boost::asio::local::datagram_protocol;
  boost::asio::io_context context;
  try {
    datagram_protocol::socket(context, datagram_protocol())
        .send_to(boost::asio::buffer(state), datagram_protocol::endpoint(path));
  } catch (const boost::system::system_error&) {
  }
}

}  // namespace kv
