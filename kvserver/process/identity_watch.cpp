#include "kvserver/process/identity_watch.hpp"

#include <boost/crc.hpp>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <optional>
#include <utility>

#include <libraft/bytes.hpp>
#include "kvserver/process/exit_code.hpp"

namespace kv {
namespace {

constexpr std::chrono::milliseconds identity_poll_interval{100};

// The file is specified in docs/internals/storage-format.md.
constexpr raft::BytesView identity_magic = "RAFTNODE";
constexpr std::uint8_t identity_format = 1;
constexpr std::size_t identity_bytes_max = std::size_t{1} << 20;
using Crc32c = boost::crc_optimal<32, 0x1EDC6F41, 0xFFFFFFFF, 0xFFFFFFFF, true, true>;

// Returns the bytes between the magic and the checksum, or nothing unless the file is whole.
std::optional<raft::Bytes> read_whole_identity(const std::string& path) {
  constexpr std::size_t crc_bytes = sizeof(std::uint32_t);
  std::error_code error;
  const std::uintmax_t size = std::filesystem::file_size(path, error);  // It fails for a pipe.
  if (error || size > identity_bytes_max || size < identity_magic.size() + crc_bytes) return {};
  raft::Bytes file(size, '\0');
  std::ifstream(path, std::ios::binary).read(file.data(), static_cast<std::streamsize>(size));
  raft::util::Reader in(file);
  const raft::BytesView summed = in.take(size - crc_bytes);
  Crc32c crc;
  crc.process_bytes(summed.data(), summed.size());
  if (!summed.starts_with(identity_magic) || crc.checksum() != in.u32()) return {};
  return raft::Bytes(summed.substr(identity_magic.size()));
}

// A running node rewrites only its cluster and its joins. A later boot number belongs to a copy of
// the directory that has run since. An earlier one may be a saved file that the operator put back.
bool is_of_another_directory(raft::BytesView identity, const raft::NodeIdentity& opened) {
  raft::util::Reader in(identity);
  if (in.u8() != identity_format || in.u64() != opened.id.value) return true;
  if (in.u64() != opened.instance.high || in.u64() != opened.instance.low) return true;
  in.take(2 * sizeof(std::uint64_t));  // The cluster.
  return in.u64() > opened.boot.value;
}

}  // namespace

IdentityWatch::IdentityWatch(const std::string& data, raft::NodeIdentity opened,
                             const raft::LogWriter& log)
    : path_(data + "/identity"),
      opened_(std::move(opened)),
      log_(log),
      watch_(
          {path_}, [this] { check(); }, identity_poll_interval) {
  check();  // The disk may have come while the node opened its log.
}

void IdentityWatch::check() {
  const std::optional<raft::Bytes> identity = read_whole_identity(path_);
  // A read may also fail for a cause that passes, such as a lack of descriptors.
  if (!identity) return watch_.repeat();
  if (!is_of_another_directory(*identity, opened_)) return;
  log_.error(path_ +
             " now belongs to another data directory than the one that this node opened; exiting "
             "at once, so as not to overwrite it; if a disk was mounted there, start the node "
             "again, and make each start wait for that disk");
  log_.flush();
  std::_Exit(exit_code::failure);
}

}  // namespace kv
