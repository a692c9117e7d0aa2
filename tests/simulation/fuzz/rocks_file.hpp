// Turns a fuzzer's input into a damaged file in the framing of RocksDB's logs and manifests.
//
//   input  := synced:u8 count:u8 record{count} damage*     `synced` counts records
//   record := size:u8 byte{size} filler:u16                the filler lets a record span blocks
//   damage := kind:u8 offset:u32 value:u8                  see Damage
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <utility>
#include <vector>

#include <libraft/bytes.hpp>
#include "storage/rocks/manifest_check.hpp"
#include "storage/rocks/synced_ends.hpp"
#include "storage/rocks/wal_framing.hpp"
#include "tests/simulation/fuzz/memory_disk.hpp"
#include "util/assert.hpp"
#include "util/crc32c.hpp"

namespace raft::fuzz {

enum class Damage : std::uint8_t {
  cut,          ///< The file ends at the offset.
  lose_sector,  ///< The offset's sector reads as zeros, except what was synced before.
  set_byte,     ///< The byte at the offset gets the value.
  forge,        ///< The fragment at the offset gets the checksum that fits its damaged bytes.
};

class RocksFile {
 public:
  /// `make_record` gets the bytes of a record in the input, and the size of its filler.
  RocksFile(BytesView input, Bytes (*make_record)(BytesView bytes, std::size_t filler)) {
    util::Reader in(input);
    const std::size_t synced = in.u8();
    for (std::size_t count = in.u8(); count > 0 && in.remaining() > 0; --count) {
      const BytesView bytes = in.take(in.u8());
      const std::size_t filler = in.u16();
      records.push_back(make_record(bytes, content.size() < block_bytes ? filler : 0));
      storage::append_record(content, records.back());
      if (records.size() > synced) continue;
      synced_records = records.size();
      synced_bytes = content.size();
    }
    is_power_cut = records.size() <= synced_records + 1;
    while (in.remaining() > 0 && !content.empty()) {
      const auto kind = static_cast<Damage>(in.u8() % 4);
      const std::size_t offset = in.u32() % content.size();
      apply(kind, offset, in.u8());
    }
  }

  /// Returns whether `found` has all synced records, and after them only ones that were written.
  bool is_kept_by(const std::vector<Bytes>& found) const {
    return found.size() >= synced_records && found.size() <= records.size() &&
           std::equal(found.begin(), found.end(), records.begin());
  }

  /// Returns whether some of these bytes form a valid fragment that begins a record.
  static bool contains_record(BytesView bytes) {
    for (; bytes.size() >= header_bytes; bytes.remove_prefix(1)) {
      const bool begins_record = bytes[header_bytes - 1] == 1 || bytes[header_bytes - 1] == 2;
      if (begins_record && util::Reader(bytes).u32() == checksum_of(bytes)) return true;
    }
    return false;
  }

  bool has_record_after_lost_sector() const {
    return first_lost_ < content.size() && contains_record(BytesView(content).substr(first_lost_));
  }

  std::vector<Bytes> records;
  Bytes content;
  std::size_t synced_records = 0;
  std::size_t synced_bytes = 0;
  bool is_power_cut =
      false;               ///< Only the last record is unsynced, and a power cut may leave it so.
  bool is_forged = false;  ///< Checksums do not reveal the damage.

 private:
  static constexpr std::size_t block_bytes = 32768;
  static constexpr std::size_t sector_bytes = 512;
  static constexpr std::size_t header_bytes = 7;
  static constexpr std::uint32_t crc_mask = 0xa282ead8U;

  static std::uint32_t checksum_of(BytesView fragment) {
    const std::size_t length = util::Reader(fragment.substr(4)).u16();
    return std::rotr(util::crc32c(fragment.substr(header_bytes - 1, 1 + length)), 15) + crc_mask;
  }

  void apply(Damage kind, std::size_t offset, std::uint8_t value) {
    if (kind > Damage::lose_sector || offset < synced_bytes) is_power_cut = false;
    switch (kind) {
      case Damage::cut:
        return content.resize(offset);
      case Damage::lose_sector:
        return lose_sector(offset);
      case Damage::set_byte:
        content[offset] = static_cast<char>(value);
        return;
      case Damage::forge:
        return forge(offset);
    }
  }

  void lose_sector(std::size_t offset) {
    const std::size_t sector = offset / sector_bytes * sector_bytes;
    const std::size_t begin = offset < synced_bytes ? sector : std::max(sector, synced_bytes);
    const std::size_t size = std::min(sector + sector_bytes, content.size()) - begin;
    content.replace(begin, size, size, '\0');
    first_lost_ = std::min(first_lost_, begin);
  }

  void forge(std::size_t offset) {
    if (content.size() - offset < header_bytes) return;
    Bytes masked;
    util::Writer(masked).u32(checksum_of(BytesView(content).substr(offset)));
    content.replace(offset, masked.size(), masked);
    is_forged = true;
  }

  std::size_t first_lost_ = Bytes::npos;
};

/// The whole records at the start of a file, up to its end or its first damage.
inline std::vector<Bytes> records_of(const Bytes& content) {
  MemoryFiles disk;
  disk.files["file"] = content;
  std::vector<Bytes> records;
  static_cast<void>(
      storage::visit_records(disk, "file", [&](BytesView each) { records.emplace_back(each); }));
  return records;
}

inline const std::string current_manifest = "MANIFEST-000005";

/// A temporary folder for the parsers, which take a path.
class RocksFolder {
 public:
  RocksFolder() {
    RAFT_ASSERT(::mkdtemp(path_.data()) != nullptr);
    write("CURRENT", current_manifest + "\n");
  }
  ~RocksFolder() { std::filesystem::remove_all(path_); }
  RocksFolder(const RocksFolder&) = delete;
  RocksFolder& operator=(const RocksFolder&) = delete;

  const std::string& path() const { return path_; }

  /// Returns the file's path.
  std::string write(const std::string& name, BytesView content) const {
    std::string file = path_ + "/" + name;
    std::ofstream(file, std::ios::binary) << content;
    return file;
  }

  /// Writes a log or manifest, and records how far it was synced. Returns its path.
  std::string write_synced(const std::string& name, const RocksFile& file) const {
    storage::SyncedEndsWriter ends;
    RAFT_ASSERT(ends.begin(path_).has_value());
    ends.synced(current_manifest);
    if (file.synced_bytes > 0) {
      ends.appended(name, file.synced_bytes);
      ends.synced(name);
    }
    ends.opened();
    ends.acknowledged();
    return write(name, file.content);
  }

  Bytes read(const std::string& name) const {
    const std::string file = path_ + "/" + name;
    Bytes content(std::filesystem::file_size(file), '\0');
    std::ifstream(file, std::ios::binary).read(content.data(), std::ssize(content));
    return content;
  }

 private:
  std::string path_ = std::filesystem::temp_directory_path() / "raft-fuzz-XXXXXX";
};

}  // namespace raft::fuzz
