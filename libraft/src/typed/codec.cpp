// integer := 0x80+v                   for 0 <= v < 0x70
//          | 0xf0+n byte[n]           for larger ones, big-endian in the fewest bytes
//          | 0x7f-n byte[n]           for negative ones: the low bytes, as many as ~v needs
// string  := length:integer byte*     in a value
//          | (byte | 00 ff)* 00 00    in a key
// list    := (01 element)* 00
#include "typed/codec.hpp"

#include <algorithm>
#include <bit>
#include <cstring>
#include <limits>

#include <libraft/error.hpp>

namespace raft::typed {
namespace {

using Kind = Type::Kind;

constexpr std::uint64_t short_integers = 0x70;
constexpr std::uint32_t every_version = std::numeric_limits<std::uint32_t>::max();

unsigned width_of(std::uint64_t magnitude) {
  return (71U - static_cast<unsigned>(std::countl_zero(magnitude))) / 8;
}

/// Calls `use` with a zero of the unsigned type that has this size.
template <class Use>
auto with_width(std::size_t size, Use use) {
  if (size == 8) return use(std::uint64_t{});
  if (size == 4) return use(std::uint32_t{});
  return size == 2 ? use(std::uint16_t{}) : use(std::uint8_t{});
}

std::uint64_t extended(const Type& type, std::uint64_t bits) {
  const std::size_t unused = 64 - 8 * type.size;
  if (!type.is_signed) return bits << unused >> unused;
  return static_cast<std::uint64_t>(static_cast<std::int64_t>(bits << unused) >> unused);
}

void store_integer(const Type& type, std::uint64_t bits, void* object) {
  with_width(type.size, [&](auto value) {
    value = static_cast<decltype(value)>(bits);
    std::memcpy(object, &value, sizeof value);
  });
}

const Field& in_order(const Type& type, const Field& declared, Form form) {
  return form == Form::key ? declared : type.fields[declared.sorted];
}

bool is_equal(const Type& type, const void* one, const void* other) {
  Bytes first;
  Bytes second;
  Encoder{first, Form::value, every_version}.object(type, one);
  Encoder{second, Form::value, every_version}.object(type, other);
  return first == second;
}

bool decode_list(Decoder& decoder, const Type& type, void* list) {
  const Type& element = *type.fields[0].type;
  if (list != nullptr) type.reset(list);
  for (bool is_first = true; !decoder.in.empty(); is_first = false) {
    const char mark = decoder.in.front();
    decoder.in.remove_prefix(1);
    if (mark != 1) return mark == 0;
    if (!is_first && type.name == "optional") return false;
    bool is_read = false;
    if (list == nullptr) {
      is_read = decoder.object(element, nullptr);
    } else {
      element.with_new([&](void* added) {
        is_read = decoder.object(element, added);
        type.append(list, added);
      });
    }
    if (!is_read) return false;
  }
  return false;
}

}  // namespace

std::uint64_t load_integer(const Type& type, const void* object) {
  return extended(type, with_width(type.size, [&](auto value) -> std::uint64_t {
                    std::memcpy(&value, object, sizeof value);
                    return value;
                  }));
}

const Field* enumerator_of(const Type& type, std::uint64_t bits, std::uint32_t version) {
  for (const Field& field : type.fields) {
    if (static_cast<std::uint64_t>(field.value) == bits && field.since <= version) return &field;
  }
  return nullptr;
}

void Encoder::integer(std::uint64_t bits, bool is_signed) {
  if (bits < short_integers) return out.push_back(static_cast<char>(0x80 + bits));
  const bool is_negative = is_signed && static_cast<std::int64_t>(bits) < 0;
  unsigned width = width_of(is_negative ? ~bits : bits);
  out.push_back(static_cast<char>(is_negative ? 0x7f - width : 0xf0 + width));
  while (width-- > 0) out.push_back(static_cast<char>(bits >> 8 * width));
}

void Encoder::object(const Type& type, const void* object) {
  switch (type.kind) {
    case Kind::enumeration:
      if (const auto bits = load_integer(type, object); !enumerator_of(type, bits, version)) {
        throw Failure({Errc::invalid_argument, "the enum value " + text_of(type, object) +
                                                   " does not exist in the version in force"});
      }
      [[fallthrough]];
    case Kind::integer:
    case Kind::floating:
      return integer(load_integer(type, object), type.is_signed);
    case Kind::string: {
      BytesView rest = *static_cast<const std::string*>(object);
      if (form == Form::value) {
        integer(rest.size());
        out.append(rest);
        return;
      }
      for (std::size_t zero = 0; (zero = rest.find('\0')) != rest.npos;) {
        out.append(rest.substr(0, zero + 1)).push_back('\xff');
        rest.remove_prefix(zero + 1);
      }
      out.append(rest).push_back(0);
      return out.push_back(0);
    }
    case Kind::list:
      type.for_each(object, [&](const void* element) {
        out.push_back(1);
        this->object(*type.fields[0].type, element);
      });
      return out.push_back(0);
    case Kind::tuple:
    case Kind::record:
      for (const Field& declared : type.fields) {
        const Field& field = in_order(type, declared, form);
        if (field.since <= version) this->object(*field.type, member(field, object));
      }
  }
}

bool Decoder::integer(std::uint64_t& bits, bool is_signed) {
  if (in.empty()) return false;
  const unsigned head = static_cast<unsigned char>(in.front());
  in.remove_prefix(1);
  bits = head - 0x80U;
  if (bits < short_integers) return true;
  const bool is_negative = head < 0x80;
  const unsigned width = is_negative ? 0x7f - head : head - 0xf0;
  if (width > 8 || width > in.size()) return false;
  bits = is_negative ? ~std::uint64_t{0} : 0;
  for (const char byte : in.substr(0, width)) bits = bits << 8 | static_cast<unsigned char>(byte);
  in.remove_prefix(width);
  // Each number has one encoding, or equal keys could differ.
  if (is_negative != (is_signed && static_cast<std::int64_t>(bits) < 0)) return false;
  return bits >= short_integers && width == width_of(is_negative ? ~bits : bits);
}

bool Decoder::read_version() {
  std::uint64_t stored = 0;
  if (!integer(stored) || stored == 0 || stored > version) return false;
  version = static_cast<std::uint32_t>(stored);
  return true;
}

bool Decoder::string(std::string* target) {
  if (form == Form::value) {
    std::uint64_t size = 0;
    if (!integer(size) || size > in.size()) return false;
    if (target != nullptr) target->assign(in.substr(0, size));
    in.remove_prefix(size);
    return true;
  }
  if (target != nullptr) target->clear();
  for (std::size_t zero = 0; (zero = in.find('\0')) != in.npos && zero + 1 < in.size();) {
    const char after = in[zero + 1];
    if (target != nullptr) target->append(in.substr(0, after == 0 ? zero : zero + 1));
    in.remove_prefix(zero + 2);
    if (after != '\xff') return after == 0;
  }
  return false;
}

bool Decoder::object(const Type& type, void* object) {
  if (type.kind == Kind::string) return string(static_cast<std::string*>(object));
  if (type.kind == Kind::list) return decode_list(*this, type, object);
  if (type.kind == Kind::tuple || type.kind == Kind::record) {
    if (object != nullptr && type.newest > version) type.reset(object);
    for (const Field& declared : type.fields) {
      const Field& field = in_order(type, declared, form);
      if (field.since > version) continue;
      if (!this->object(*field.type, object != nullptr ? field.of(object) : nullptr)) return false;
    }
    return true;
  }
  std::uint64_t bits = 0;
  if (!integer(bits, type.is_signed) || bits != extended(type, bits)) return false;
  if (type.size == 1 && bits > 1 && type.name == "bool") return false;
  if (type.kind == Kind::enumeration && !enumerator_of(type, bits, version)) return false;
  if (object != nullptr) store_integer(type, bits, object);
  return true;
}

std::uint32_t version_needed(const Type& type, const void* object) {
  std::uint32_t needed = 1;
  if (type.newest == 1) return needed;
  if (type.kind == Kind::enumeration) {
    const Field* const known = enumerator_of(type, load_integer(type, object), every_version);
    return known != nullptr ? known->since : needed;
  }
  if (type.kind == Kind::list) {
    type.for_each(object, [&](const void* element) {
      needed = std::max(needed, version_needed(*type.fields[0].type, element));
    });
    return needed;
  }
  type.with_new([&](const void* defaults) {
    for (const Field& field : type.fields) {
      const void* const value = member(field, object);
      needed = std::max(needed, version_needed(*field.type, value));
      if (field.since > needed && !is_equal(*field.type, value, member(field, defaults))) {
        needed = field.since;
      }
    }
  });
  return needed;
}

}  // namespace raft::typed
