// `kvctl backup`: downloads a snapshot. The file receives its final name only after it has been
// verified and synced.
#include <fcntl.h>
#include <unistd.h>

#include <bit>
#include <boost/crc.hpp>
#include <boost/endian/conversion.hpp>
#include <climits>
#include <cstring>
#include <filesystem>

#include "kvserver/kvctl/commands.hpp"
#include "kvserver/kvctl/signals.hpp"

namespace kvctl {
namespace {

// Checks the magic and the trailing checksum of a snapshot: see docs/internals/storage-format.md.
class Verifier {
 public:
  void add(std::string_view part) {
    magic_.append(part.substr(0, 8 - magic_.size()));
    tail_.append(part);
    const std::size_t bytes = tail_.size() - std::min<std::size_t>(tail_.size(), 4);
    crc_.process_bytes(tail_.data(), bytes);
    tail_.erase(0, bytes);
  }

  bool is_intact() const {
    const std::uint32_t masked = std::rotr(std::uint32_t{crc_.checksum()}, 11) + 0x5eed5a17;
    const auto* const trailer = reinterpret_cast<const unsigned char*>(tail_.data());
    return magic_ == "RAFTSNAP" && boost::endian::load_little_u32(trailer) == masked;
  }

 private:
  boost::crc_optimal<32, 0x1edc6f41, 0xffffffff, 0xffffffff, true, true> crc_;  // CRC32C
  std::string magic_;
  std::string tail_;
};

char unfinished_path[PATH_MAX];  // For the signal handler, which may not allocate.

void remove_and_end(int number) {
  ::unlink(unfinished_path);
  end_by_signal(number);
}

// A private temporary file in the target's directory. commit() turns it into the target file;
// otherwise it is deleted.
class UnfinishedFile {
 public:
  explicit UnfinishedFile(std::string target) : target_(std::move(target)) {
    std::error_code ignored;
    const auto status = std::filesystem::symlink_status(target_, ignored);
    if (target_.empty() || (exists(status) && !is_regular_file(status))) {
      throw Failure(Exit::file, "\"" + target_ + "\" is not a regular file");
    }
    std::snprintf(unfinished_path, sizeof unfinished_path, "%s.XXXXXX", target_.c_str());
    descriptor_ = ::mkstemp(unfinished_path);
    check(descriptor_ >= 0);
    handle_termination(remove_and_end);
  }
  UnfinishedFile(const UnfinishedFile&) = delete;
  UnfinishedFile& operator=(const UnfinishedFile&) = delete;
  ~UnfinishedFile() {
    ::close(descriptor_);
    ::unlink(unfinished_path);
  }

  void append(std::string_view bytes) const {
    while (!bytes.empty()) {
      const ssize_t written = ::write(descriptor_, bytes.data(), bytes.size());
      check(written >= 0);
      bytes.remove_prefix(static_cast<std::size_t>(written));
    }
  }

  void commit() const {
    check(::fsync(descriptor_) == 0 && ::rename(unfinished_path, target_.c_str()) == 0);
    const int folder = ::open(std::filesystem::absolute(target_).parent_path().c_str(), O_RDONLY);
    check(folder >= 0 && ::fsync(folder) == 0 && ::close(folder) == 0);
  }

 private:
  void check(bool has_succeeded) const {
    if (has_succeeded) return;
    const std::string why = std::strerror(errno);
    throw Failure(Exit::file, "cannot write " + target_ + ": " + why);
  }

  std::string target_;
  int descriptor_ = -1;
};

// Downloads a snapshot and returns its size. Throws if the snapshot is corrupt.
std::uint64_t download(Cache& cache, const Arguments& arguments,
                       const std::function<void(std::string_view)>& write) {
  Verifier verifier;
  ProgressLine progress;
  std::uint64_t bytes = 0;
  Cache::Call call{.path = "/v1/snapshot", .timeout = cache.options.timeout};
  if (arguments.has("stale")) call.query = "consistency=stale";
  call.receive = [&](std::string_view part) {
    verifier.add(part);
    write(part);
    bytes += part.size();
    if (progress.is_due()) progress.show("received " + size_text(bytes));
    return true;
  };
  request(cache, call);
  if (!verifier.is_intact()) throw Failure(Exit::file, "the backup arrived corrupt");
  return bytes;
}

}  // namespace

Exit back_up(Cache& cache, const Arguments& arguments) {
  const std::string& name = arguments.words[0];
  if (name == "-") {
    if (::isatty(STDOUT_FILENO) != 0 || arguments.has("json")) {
      throw Failure(Exit::usage, "backup - needs a pipe or a file as its output, and no --json");
    }
    download(cache, arguments, print);
    return Exit::success;
  }
  const UnfinishedFile file(name);
  const auto bytes = download(cache, arguments, [&](std::string_view part) { file.append(part); });
  file.commit();
  boost::json::object result{{"bytes", bytes}};
  add_bytes(result, "file", name);
  arguments.has("json")
      ? print_json(result)
      : print("saved and verified " + escaped(name) + ", " + size_text(bytes) + "\n");
  return Exit::success;
}

}  // namespace kvctl
