// A manifest has the framing of a write-ahead log and is checked by the rules in wal_tail.cpp, but
// its records have no mark. Instead, a valid record does not count if the damaged record's header
// and fields both show that it lies in a table's key. If a power cut loses a sector and spares a
// later one with a valid record, the manifest may count as damaged, since a looser rule would hide
// real damage.
#include "storage/rocks/manifest_check.hpp"

#include <algorithm>

#include "storage/rocks/manifest_fields.hpp"
#include "storage/rocks/posix_files.hpp"
#include "storage/rocks/synced_ends.hpp"
#include "storage/rocks/wal_framing.hpp"

namespace raft::storage {
namespace {

using namespace framing;

Error rotten_manifest(const std::string& path, std::uint64_t offset) {
  return {Errc::corrupt, path + " has rotted at offset " + std::to_string(offset)};
}

// Whether `inner` lies in a key of the invalid fragment at `offset`, which continues `record`.
// Damage to the header alone cannot hide a real record so, for that begins after a whole field.
bool lies_in_key(BytesView record, BytesView block, std::size_t offset, std::size_t inner) {
  const std::size_t content = offset + header_bytes;
  if (inner < content || inner >= claimed_end(block, offset)) return false;
  return manifest::ends_inside_table(Bytes(record).append(block.substr(content, inner - content)));
}

// Checks that a power cut can have left the invalid fragment at `at` of the block at `begin`.
// `record` has the earlier fragments of its record.
Result<void> check_torn(const FileSystem& files, const std::string& name, std::uint64_t begin,
                        std::size_t at, BytesView record) {
  Result<Bytes> block = files.read(name, begin, block_bytes);
  if (!block) return block.error();
  const Error rot = rotten_manifest(files.path_of(name), begin + at);
  const bool ends_early = block->size() < block_bytes && claimed_end(*block, at) > block->size();
  if (!ends_early && !has_hole(*block, at)) return rot;
  for (bool is_first = true; block && !block->empty(); is_first = false) {
    for (std::size_t later = is_first ? at : 0; later < block->size(); ++later) {
      const std::optional<Fragment> fragment = fragment_at(*block, later);
      if (!fragment || !fragment->begins_record()) continue;
      if (!is_first || !lies_in_key(record, *block, at, later)) return rot;
    }
    block = files.read(name, begin += block_bytes, block_bytes);
  }
  return block ? Result<void>() : block.error();
}

}  // namespace

Result<std::string> current_manifest(const FileSystem& files,
                                     const std::vector<std::string>& names) {
  constexpr std::size_t name_bytes_max = 64;
  if (std::ranges::count(names, "CURRENT") == 0) return std::string();
  const Result<Bytes> line = files.read("CURRENT", 0, name_bytes_max);
  if (!line) return line.error();
  return line->substr(0, line->find('\n'));
}

// Only in the last block can a length point beyond the end of the file.
Result<std::optional<std::string>> check_manifests(const std::string& folder) {
  const Result<std::unique_ptr<PosixFiles>> files = PosixFiles::open_present(folder);
  const Result<std::vector<std::string>> names = files ? (*files)->list() : files.error();
  if (!names) return names.error();
  const Result<std::string> current = current_manifest(**files, *names);
  if (!current) return current.error();
  for (const std::string& name : *names) {
    if (!manifest_number(name)) continue;
    const Result<std::uint64_t> size = (*files)->size(name);
    if (!size) return size.error();
    const std::uint64_t begin = *size / block_bytes * block_bytes;
    const Result<Bytes> block = (*files)->read(name, begin, block_bytes);
    if (!block) return block.error();
    std::size_t offset = 0;
    while (const std::optional<Fragment> fragment = fragment_at(*block, offset)) {
      offset = fragment->end;
    }
    if (fits_another_length(*block, offset)) {
      return Error{Errc::corrupt, (*files)->path_of(name) + " has a damaged length at offset " +
                                      std::to_string(begin + offset)};
    }
  }
  // RocksDB reports a manifest that is missing.
  if (std::ranges::count(*names, *current) == 0) return std::optional<std::string>();
  const auto torn = visit_records(**files, *current, [](BytesView) {});
  if (!torn) return torn.error();
  return *torn ? std::optional(*current) : std::nullopt;
}

Result<std::optional<std::uint64_t>> visit_records(
    const FileSystem& files, const std::string& name,
    const std::function<void(BytesView record)>& visit) {
  Bytes record;
  std::optional<std::uint64_t> unfinished;  // Where `record` begins, until it has ended.
  for (std::uint64_t begin = 0;; begin += block_bytes) {
    const Result<Bytes> block = files.read(name, begin, block_bytes);
    if (!block) return block.error();
    for (std::size_t at = 0; at < block->size() && block_bytes - at >= header_bytes;) {
      const std::optional<Fragment> fragment = fragment_at(*block, at);
      if (!fragment) {
        const Result<void> torn = check_torn(files, name, begin, at, record);
        if (!torn) return torn.error();
        return std::optional(unfinished.value_or(begin + at));
      }
      if (fragment->begins_record() == unfinished.has_value()) {
        return rotten_manifest(files.path_of(name), begin + at);
      }
      if (!unfinished) unfinished = begin + at;
      record.append(*block, at + header_bytes, fragment->end - at - header_bytes);
      if (fragment->ends_record()) {
        visit(record);
        record.clear();
        unfinished.reset();
      }
      at = fragment->end;
    }
    if (block->size() < block_bytes) return unfinished;
  }
}

}  // namespace raft::storage
