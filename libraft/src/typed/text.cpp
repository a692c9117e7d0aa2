// Values as text for people, and types as text for the stored schema.
#include <charconv>

#include <libraft/error.hpp>
#include "typed/codec.hpp"
#include "util/printable.hpp"

namespace raft::typed {
namespace {

constexpr std::size_t shown_bytes_max = 60;

void add_item(std::string& list, const std::string& item) {
  list += (list.empty() ? "" : ", ") + item;
}

std::string integer_text(const Type& type, std::uint64_t bits) {
  const auto value = static_cast<std::int64_t>(bits);
  if (type.name == "bool") return bits != 0 ? "true" : "false";
  if (type.name == "ns" || type.name == "time") {
    if (value % 1'000'000 == 0) return std::to_string(value / 1'000'000) + "ms";
    return std::to_string(value) + "ns";
  }
  return type.is_signed ? std::to_string(value).append(type.name) : std::to_string(bits);
}

}  // namespace

std::string text_of(const Type& type, const void* object) {
  std::string items;
  switch (type.kind) {
    case Type::Kind::enumeration:
      if (const Field* const known = enumerator_of(type, load_integer(type, object), type.newest)) {
        return std::string(known->name);
      }
      [[fallthrough]];
    case Type::Kind::integer:
      return integer_text(type, load_integer(type, object));
    case Type::Kind::floating: {
      std::array<char, 32> text{};
      const double value = *static_cast<const double*>(object);
      return {text.data(), std::to_chars(text.data(), text.data() + text.size(), value).ptr};
    }
    case Type::Kind::string:
      return '"' + util::printable(*static_cast<const std::string*>(object), shown_bytes_max) + '"';
    case Type::Kind::list:
      type.for_each(object,
                    [&](const void* one) { add_item(items, text_of(*type.fields[0].type, one)); });
      if (type.name == "optional") return items.empty() ? "none" : items;
      return '[' + items + ']';
    case Type::Kind::tuple:
    case Type::Kind::record:
      break;
  }
  for (const Field& field : type.fields) {
    const std::string label = field.name.empty() ? "" : std::string(field.name) + ": ";
    add_item(items, label + text_of(*field.type, member(field, object)));
  }
  return '{' + items + '}';
}

std::string shape_of(const Type& type, Form form, std::uint32_t version,
                     std::set<std::uint32_t>& seen) {
  if (type.kind == Type::Kind::string) return "string";
  if (type.kind == Type::Kind::floating) return "double";
  if (type.kind == Type::Kind::integer) {
    if (!type.name.empty()) return std::string(type.name);
    return (type.is_signed ? 'i' : 'u') + std::to_string(8 * type.size);
  }
  std::string items;
  std::set<std::string_view> names;
  for (const Field& declared : type.fields) {
    if (type.kind == Type::Kind::record || type.kind == Type::Kind::enumeration)
      claim_name(declared.name, names);
    const bool is_sorted = form == Form::value || type.kind == Type::Kind::enumeration;
    const Field& field = is_sorted ? type.fields[declared.sorted] : declared;
    if (field.since > version) continue;
    seen.insert(field.since);
    std::string item(field.name);
    if (type.kind == Type::Kind::enumeration) {
      item += " = " + std::to_string(field.value);
    } else {
      item += (item.empty() ? "" : ": ") + shape_of(*field.type, form, version, seen);
    }
    if (field.since > 1) item += " since " + std::to_string(field.since);
    // Older rows read as the default, so another default would change what they mean.
    if (field.since > 1 && type.kind == Type::Kind::record) {
      Bytes bytes;
      type.with_new([&](const void* defaults) {
        Encoder{bytes, form, version}.object(*field.type, member(field, defaults));
      });
      item += " default " + util::hexadecimal(bytes);
    }
    add_item(items, item);
  }
  if (type.kind == Type::Kind::list) return std::string(type.name) + '<' + items + '>';
  if (type.kind == Type::Kind::tuple) return '(' + items + ')';
  return (type.kind == Type::Kind::enumeration ? "enum{" : "{") + items + '}';
}

void claim_name(std::string_view name, std::set<std::string_view>& taken) {
  const auto refuse = [&](const char* why) {
    return Failure({Errc::invalid_argument, "the stored name \"" + std::string(name) + why});
  };
  if (name.empty()) throw refuse("\" is empty; a command that is a template needs stored_as");
  for (const char letter : name) {
    if (static_cast<unsigned char>(letter) < '$' || letter == ':' || letter == ',') {
      throw refuse("\" is no identifier");
    }
  }
  if (!taken.insert(name).second) throw refuse("\" is used twice");
}

}  // namespace raft::typed
