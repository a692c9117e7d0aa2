// The bytes of described values: docs/internals/typed-format.md.
#pragma once

#include <libraft/detail/reflection.hpp>

namespace raft::typed {

using detail::Field;
using detail::Type;

/// Keys sort as their values do, and no key is a prefix of another one of its type. Values are
/// quicker to write, and do not depend on the order of a struct's fields.
enum class Form : std::uint8_t { key, value };

/// The bits of an integer or enum, extended to 64 by its sign.
std::uint64_t load_integer(const Type& type, const void* object);
/// Null if no enumerator of that version has the value.
const Field* enumerator_of(const Type& type, std::uint64_t bits, std::uint32_t version);
inline const void* member(const Field& field, const void* object) {
  return field.of(const_cast<void*>(object));
}

/// Appends to `out`, and leaves out the fields that are newer than `version`.
struct Encoder {
  void integer(std::uint64_t bits, bool is_signed = false);
  /// Throws invalid_argument for an enum whose value has no enumerator in this version.
  void object(const Type& type, const void* object);

  Bytes& out;
  Form form;
  std::uint32_t version;
};

/// Consumes bytes that may be hostile. After false, the object has some valid value.
struct Decoder {
  bool integer(std::uint64_t& bits, bool is_signed = false);
  bool string(std::string* target);
  /// Without an object, it only checks the bytes. Fields newer than `version` get their defaults.
  bool object(const Type& type, void* object);
  bool whole(const Type& type, void* target) { return object(type, target) && in.empty(); }
  /// Reads `version` itself, which must not be above its present value.
  bool read_version();

  BytesView in;
  Form form;
  std::uint32_t version;
};

/// The oldest version whose bytes lose nothing of the object.
std::uint32_t version_needed(const Type& type, const void* object);

/// For people: `{queue: "mail", lease: 500ms}`.
std::string text_of(const Type& type, const void* object);
/// The type as the stored schema has it in this version. Adds each version that occurs to `seen`.
/// Throws invalid_argument for a bad or repeated name.
std::string shape_of(const Type& type, Form form, std::uint32_t version,
                     std::set<std::uint32_t>& seen);
/// Throws invalid_argument unless the name is an identifier that `taken` lacks, and adds it there.
void claim_name(std::string_view name, std::set<std::string_view>& taken);

}  // namespace raft::typed
