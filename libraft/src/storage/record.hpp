// The envelope of every value in the log's database: a format number and a checksum.
#pragma once

#include <cstdint>
#include <string>

#include <libraft/error.hpp>
#include <libraft/types.hpp>

namespace raft::storage {

/// A record with space for its envelope; append the body to it.
Bytes blank_record();
/// Fills in the envelope. Then the record is the value for `key`. `format`: the version of
/// libraft's protocol in which the body is encoded.
void seal(BytesView key, Bytes& record, std::uint32_t format = 1);

/// The body of a value found under `key`; a view into `value`. Errors, naming the key: corrupt (the
/// value is damaged or belongs to another key), newer_format.
Result<BytesView> unseal(BytesView key, BytesView value);

/// The format of a value that unseal() has accepted.
std::uint32_t format_of(BytesView value);

/// Whether this release reads records and snapshot files of that format.
constexpr bool is_known_format(std::uint32_t format) {
  return format >= 1 && format <= newest_library_version;
}
/// The refusal of `what`, whose format is not known.
Error unknown_format(const std::string& what, std::uint32_t format);

/// The error that names the key and says what is wrong with it.
Error corrupt_record(BytesView key, const std::string& what);

}  // namespace raft::storage
