// A record of RocksDB's write-ahead log, whose framing wal_framing.hpp shows, is one batch:
//
//   batch    := sequence:u64le count:u32le mark operation*
//   mark     := 3 8 byte{8}                  RocksDB's log data; see wal_mark()
//
// How a record torn by a power cut is distinguished from one damaged later:
//
// Every batch is synced before the next is written. So only the last record can be torn; a damaged
// record with a valid one behind it was damaged later. The valid one is searched for at every
// offset, for the lengths in between may be damaged. It must bear the file's mark: else a torn
// batch would count as damaged if a client had stored bytes in it that look like a record. A torn
// first batch leaves the mark unknown. Then nothing is searched if synced_ends.hpp shows that no
// batch of the file was acknowledged.
//
// The log is only appended to, partly over zeros that were written ahead (see wal_files.hpp). So
// bytes that did not reach the disk are beyond the end of the file or read as zeros. A damaged
// fragment without a sector of zeros was damaged later, too.
//
// The bytes alone cannot distinguish damage in the last record, in its length or to zeros, nor a
// file that was cut short. These are taken for torn unless synced_ends.hpp knows of their sync.
#include "storage/rocks/wal_tail.hpp"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include <fcntl.h>
#include <unistd.h>
#include <cerrno>

#include <libraft/bytes.hpp>
#include "storage/posix.hpp"
#include "storage/rocks/manifest_check.hpp"
#include "storage/rocks/posix_files.hpp"
#include "storage/rocks/synced_ends.hpp"
#include "storage/rocks/wal_framing.hpp"
#include "util/rejoin_advice.hpp"

namespace raft::storage {
namespace {

using namespace framing;

constexpr std::size_t mark_offset = 12;  // Of the mark in a record.
constexpr BytesView mark_begin = "\x03\x08";
constexpr std::size_t mark_bytes = mark_begin.size() + 8;

struct Damage {
  std::size_t record = 0;  ///< The beginning of the damaged record.
  std::size_t offset = 0;  ///< The first damaged fragment in it.
};

// The first damaged record.
std::optional<Damage> find_damage(BytesView wal) {
  std::size_t offset = 0;
  std::size_t record = 0;
  bool in_record = false;
  while (offset < wal.size()) {
    if (end_of_block(offset) - offset < header_bytes) {
      offset = end_of_block(offset);
      continue;
    }
    const std::optional<Fragment> fragment = fragment_at(wal, offset);
    if (!in_record) record = offset;
    const Damage here{record, offset};
    if (!fragment && !in_record && is_zero(wal.substr(offset))) return std::nullopt;
    if (!fragment) return here;
    if (fragment->begins_record() == in_record) return here;
    in_record = !fragment->ends_record();
    offset = fragment->end;
  }
  return std::nullopt;
}

// Whether the fragment at an offset goes on beyond the end of the file.
bool is_cut_short(BytesView wal, std::size_t offset) {
  const std::size_t end = claimed_end(wal, offset);
  return end > wal.size() && end <= end_of_block(offset);
}

// The mark of the record at an offset. Empty: no whole and valid record begins there.
Bytes mark_at(BytesView wal, std::size_t offset) {
  Bytes begin;
  for (Type expected = Type::first; begin.size() < mark_offset + mark_bytes;) {
    const std::optional<Fragment> fragment = fragment_at(wal, offset);
    const bool is_whole = fragment && expected == Type::first && fragment->type == Type::full;
    const bool ends = fragment && expected == Type::middle && fragment->type == Type::last;
    if (!fragment || (fragment->type != expected && !is_whole && !ends)) return {};
    begin.append(wal.substr(offset + header_bytes, fragment->end - offset - header_bytes));
    if (is_whole || ends) break;
    expected = Type::middle;
    offset = fragment->end;
    if (end_of_block(offset) - offset < header_bytes) offset = end_of_block(offset);
    if (offset >= wal.size()) return {};
  }
  return begin.size() < mark_offset ? Bytes() : begin.substr(mark_offset, mark_bytes);
}

// What all records of the file begin with, as far as that is known. Those of release aa8bf2e have
// no mark, so any record counts there. It also does behind a first sector of zeros, which may have
// been of either kind: a refused start loses nothing, and a cut does.
Bytes mark_of_file(BytesView wal) {
  const BytesView first = wal.substr(std::min(wal.size(), header_bytes + mark_offset));
  if (!first.starts_with(mark_begin)) return {};
  const Bytes known = mark_at(wal, 0);
  return known.empty() ? Bytes(mark_begin) : known;
}

bool a_record_begins_behind(BytesView wal, std::size_t offset) {
  const Bytes mark = mark_of_file(wal);
  for (std::size_t at = offset + 1; at < wal.size(); ++at) {
    const Bytes found = mark_at(wal, at);
    if (!found.empty() && found.starts_with(mark)) return true;
  }
  return false;
}

Result<void> truncate(const std::string& path, std::size_t size) {
  const FileDescriptor file(::open(path.c_str(), O_WRONLY | O_CLOEXEC | O_NOFOLLOW));
  if (!file) return posix_error(errno, "open", path);
  if (::ftruncate(file.get(), static_cast<off_t>(size)) != 0) {
    return posix_error(errno, "truncate", path);
  }
  if (::fsync(file.get()) != 0) {
    return sync_error(errno, path);
  }
  return {};
}

Error rotten(const std::string& path, std::size_t offset) {
  return {Errc::corrupt, "the write-ahead log " + path + " has rotted at offset " +
                             std::to_string(offset) + "; what was promised there is lost"};
}

// The names of the write-ahead logs with something in them, oldest first.
Result<std::vector<std::string>> find_wals(const FileSystem& files) {
  Result<std::vector<std::string>> names = files.list();
  if (!names) return names;
  std::vector<std::string> wals;
  for (const std::string& name : *names) {
    if (!name.ends_with(wal_ending)) continue;
    const Result<std::uint64_t> size = files.size(name);
    if (!size) return size.error();
    if (*size > 0) wals.push_back(name);
  }
  // Their numbers have six digits, or more.
  std::stable_sort(wals.begin(), wals.end(),
                   [](const std::string& a, const std::string& b) { return a.size() < b.size(); });
  return wals;
}

Error lost_end(Errc code, const std::string& what) {
  return {code, "the log has lost its end: " + what + "; bring the file back, or, " +
                    util::rejoin_advice};
}

// Visits the first `max` bytes of a file in pieces of whole blocks, and returns how many there are.
// A manifest of release 0.5.0 or earlier may have 1 GiB.
template <class Visit>
Result<std::uint64_t> read_in_pieces(const FileSystem& files, const std::string& name,
                                     std::uint64_t max, Visit visit) {
  constexpr std::uint64_t piece_bytes = 32 * block_bytes;
  for (std::uint64_t offset = 0;; offset += piece_bytes) {
    const Result<Bytes> piece = files.read(name, offset, std::min(piece_bytes, max - offset));
    if (!piece) return piece.error();
    visit(offset, BytesView(*piece));
    if (piece->size() < piece_bytes) return offset + piece->size();
  }
}

Result<void> check_reaches(const FileSystem& files, const std::string& name, std::uint64_t synced) {
  std::uint64_t valid = 0;
  bool is_rest_zero = true;
  const auto size = read_in_pieces(files, name, synced, [&](std::uint64_t offset, BytesView piece) {
    // The valid fragments continue here only if no more than padding lies before this piece.
    const std::size_t more = offset - valid < header_bytes ? valid_bytes(piece) : 0;
    if (more > 0) valid = offset + more;
    is_rest_zero = is_rest_zero && is_zero(piece.substr(more));
  });
  if (!size) return size.error();
  if (valid == synced) return {};
  const bool is_gone = *size < synced || is_rest_zero;
  return lost_end(is_gone ? Errc::data_missing : Errc::corrupt,
                  files.path_of(name) + " was synced up to offset " + std::to_string(synced) +
                      ", but its records end at " + std::to_string(valid));
}

// Whether no batch of this write-ahead log was acknowledged, so that it has at most one. The synced
// ends are durable before the first batch of a file is acknowledged. A release that does not record
// them has begun another manifest.
bool is_unacknowledged(const FileSystem& files, const std::string& wal) {
  const Result<SyncedEnds> ends = read_synced_ends(files);
  const Result<std::vector<std::string>> names = files.list();
  const Result<std::string> manifest = names ? current_manifest(files, *names) : names.error();
  return ends && manifest && manifest_number(*manifest) == ends->manifest.file &&
         wal_number(wal) > ends->wal.file;
}

// What was recorded may be old: an earlier release does not record, and a power cut may take the
// last records. But RocksDB deletes a write-ahead log only when a newer one exists.
Result<void> check_synced_ends(const FileSystem& files) {
  const Result<SyncedEnds> ends = read_synced_ends(files);
  if (!ends) return ends.error();
  const Result<std::vector<std::string>> names = files.list();
  if (!names) return names.error();
  const Result<std::string> manifest = current_manifest(files, *names);
  if (!manifest) return manifest.error();
  std::uint64_t newest_wal = 0;
  for (const std::string& name : *names) {
    newest_wal = std::max(newest_wal, wal_number(name).value_or(0));
    Result<void> checked;
    if (wal_number(name) == ends->wal.file) {
      checked = check_reaches(files, name, ends->wal.bytes);
    } else if (name == *manifest && manifest_number(name) == ends->manifest.file) {
      checked = check_reaches(files, name, ends->manifest.bytes);
    }
    if (!checked) return checked;
  }
  if (newest_wal >= ends->wal.file) return {};
  constexpr std::size_t digits_min = 6;
  std::string name = std::to_string(ends->wal.file);
  name.insert(0, digits_min - std::min(digits_min, name.size()), '0').append(wal_ending);
  return lost_end(Errc::data_missing, files.path_of(name) + " is missing");
}

}  // namespace

Result<std::optional<TornBatch>> find_torn_batch(const std::string& folder) {
  const Result<std::unique_ptr<PosixFiles>> files = PosixFiles::open_present(folder);
  if (!files) return files.error();
  const Result<std::vector<std::string>> wals = find_wals(**files);
  if (!wals) return wals.error();

  std::optional<TornBatch> torn;
  for (const std::string& name : *wals) {
    const Result<Bytes> wal = (*files)->read(name, 0, Bytes().max_size());
    if (!wal) return wal.error();
    const std::optional<Damage> damage = find_damage(*wal);
    if (!damage) continue;
    const std::string path = (*files)->path_of(name);
    const bool is_alone = damage->record == 0 && is_unacknowledged(**files, name);
    if (!is_alone && a_record_begins_behind(*wal, damage->offset)) {
      return rotten(path, damage->offset);
    }
    // RocksDB handles a file that ends too early: the last one has a torn end, and the lengths of
    // the others are recorded elsewhere. A batch that found no space may leave its first half at
    // the end of a file that is no longer needed.
    if (name != wals->back() || is_cut_short(*wal, damage->offset)) continue;
    if (!has_hole(*wal, damage->offset)) return rotten(path, damage->offset);
    torn = TornBatch{path, damage->record, wal->find_last_not_of('\0') + 1};
  }
  if (const Result<void> checked = check_synced_ends(**files); !checked) return checked.error();
  return torn;
}

Bytes wal_mark(std::uint64_t random) {
  Bytes mark;
  util::Writer(mark).u64(random);
  return mark;
}

Result<void> mend_wal(const std::string& folder, const util::Log& log) {
  const Result<std::optional<TornBatch>> torn = find_torn_batch(folder);
  if (!torn) return torn.error();
  if (const auto manifest = check_manifests(folder); manifest && *manifest) {
    RAFT_LOG(log, warning,
             "ignoring the last record of " + folder + "/" + **manifest +
                 ", which was torn before it was synced");
  }
  if (!*torn) return {};
  const auto& [path, begin, end] = **torn;
  RAFT_LOG(log, warning,
           "cut off the last batch of " + path +
               ", which a power cut had torn before it was synced: " + std::to_string(end - begin) +
               " bytes");
  return truncate(path, begin);
}

}  // namespace raft::storage
