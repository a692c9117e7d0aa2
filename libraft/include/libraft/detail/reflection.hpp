// Turns C++ types into constant descriptions, from which the compiled library encodes, decodes and
// prints their values. So a program instantiates no encoder.
#pragma once

#include <array>
#include <boost/describe/class.hpp>
#include <boost/describe/enum.hpp>
#include <boost/describe/enumerators.hpp>
#include <boost/describe/members.hpp>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <tuple>
#include <vector>

#include <libraft/types.hpp>

namespace raft {

/// A list of types, for `Commands` and `Changes`.
template <class... Types>
struct List {};

namespace detail {

/// Refers to a function that takes an object of a described type. It owns nothing.
class Visit {
 public:
  template <class Function>
  Visit(const Function& function)
      : function_(&function), call_([](const void* called, void* object) {
          (*static_cast<const Function*>(called))(object);
        }) {}
  void operator()(const void* object) const { call_(function_, const_cast<void*>(object)); }

 private:
  const void* function_;
  void (*call_)(const void*, void*);
};

struct Type;

/// A member of a struct or tuple, the element of a container, or an enumerator.
struct Field {
  std::string_view name{};  ///< As it is stored.
  std::uint32_t since = 1;
  const Type* type = nullptr;
  void* (*of)(void* object) = nullptr;
  std::int64_t value = 0;  ///< Of an enumerator.
  std::size_t sorted = 0;  ///< Which field would be in this place if they were sorted by name.
};

struct Type {
  enum class Kind : std::uint8_t { integer, floating, string, enumeration, list, tuple, record };

  Kind kind{};
  std::string_view name{};  ///< Of a container, or the unit of an integer.
  bool is_signed = false;
  std::span<const Field> fields{};
  void (*for_each)(const void* list, Visit) = nullptr;
  void (*append)(void* list, void* element) = nullptr;
  std::size_t size = 0;
  std::uint32_t newest = 1;  ///< The highest Field::since at any depth.
  bool fits_key = true;      ///< It has no floating-point number and no added field.
  void (*with_new)(Visit) = nullptr;
  void (*reset)(void* object) = nullptr;
};

/// Each change has since() and stored_name(), which return their second argument unless the change
/// is about that member or enumerator.
template <class... Change, class Member>
constexpr Field named(List<Change...>, [[maybe_unused]] Member member, std::string_view name) {
  Field field{name};
  ((field.since = Change::since(member, field.since)), ...);
  ((field.name = Change::stored_name(member, field.name)), ...);
  return field;
}

template <class... Fields>
constexpr auto with_order(Fields... given) {
  std::array<Field, sizeof...(given)> fields{given...};
  for (std::size_t at = 0; at < fields.size(); ++at) {
    std::size_t rank = 0;
    for (const Field& other : fields) rank += other.name < fields[at].name ? 1U : 0U;
    fields[rank].sorted = at;
  }
  return fields;
}

template <class Changes, class T>
constexpr Type describe();
template <class Changes, class T>
inline constexpr Type type_of = describe<Changes, T>();

template <class T>
using Members = boost::describe::describe_members<T, boost::describe::mod_any_access>;
template <class T, class Member>
using MemberType = std::remove_reference_t<decltype(std::declval<T&>().*Member::pointer)>;

template <class>
struct Anything {
  template <class T>
  operator T() const;
};

/// Checks that BOOST_DESCRIBE_STRUCT names every member, since any other would not be stored.
template <class T, template <class...> class L, class... Member>
constexpr void require_all_members(L<Member...>) {
  static_assert(std::is_aggregate_v<T>, "use a struct without constructors and private data");
  static_assert(
      !requires {
        T{Anything<Member>{}..., Anything<void>{}};
      },
      "BOOST_DESCRIBE_STRUCT must name every member of this struct, which must have no base class");
}

template <class Changes, class T, class Member>
constexpr Field member_field() {
  Field field = named(Changes{}, Member::pointer, Member::name);
  field.type = &type_of<Changes, MemberType<T, Member>>;
  field.of = [](void* object) -> void* { return &(static_cast<T*>(object)->*Member::pointer); };
  return field;
}

template <class Changes, class Enumerator>
constexpr Field enumerator_field() {
  Field field = named(Changes{}, Enumerator::value, Enumerator::name);
  field.value = static_cast<std::int64_t>(Enumerator::value);
  return field;
}

template <class Changes, class T, template <class...> class L, class... Descriptor>
constexpr auto make_fields(L<Descriptor...>) {
  if constexpr (std::is_enum_v<T>) {
    return with_order(enumerator_field<Changes, Descriptor>()...);
  } else {
    return with_order(member_field<Changes, T, Descriptor>()...);
  }
}

template <class T, std::size_t At>
void* element_of(void* tuple) {
  return &std::get<At>(*static_cast<T*>(tuple));
}

template <class Changes, class T, std::size_t... At>
constexpr std::array<Field, sizeof...(At)> make_fields(std::index_sequence<At...>) {
  return {
      Field{{}, 1, &type_of<Changes, std::tuple_element_t<At, T>>, element_of<T, At>, 0, At}...};
}

template <class Changes, class T, class Descriptors>
inline constexpr auto fields_of = make_fields<Changes, T>(Descriptors{});
template <class Changes, class Element>
inline constexpr std::array<Field, 1> element_field{Field{.type = &type_of<Changes, Element>}};

template <class T>
inline constexpr bool is_tuple = false;
template <class... T>
inline constexpr bool is_tuple<std::tuple<T...>> = true;
template <class First, class Second>
inline constexpr bool is_tuple<std::pair<First, Second>> = true;

template <class T>
inline constexpr bool is_duration = false;
template <class Count, class Period>
inline constexpr bool is_duration<std::chrono::duration<Count, Period>> = true;

/// The stored name of each container, and of each type that wraps one integer.
template <class T>
inline constexpr std::string_view container_name{};
template <class T>
inline constexpr std::string_view container_name<std::optional<T>> = "optional";
template <class T>
inline constexpr std::string_view container_name<std::vector<T>> = "list";
template <class T>
inline constexpr std::string_view container_name<std::set<T>> = "set";
template <class Key, class Value>
inline constexpr std::string_view container_name<std::map<Key, Value>> = "map";

template <class T>
inline constexpr std::string_view unit_name = std::is_same_v<T, bool>       ? "bool"
                                              : std::is_same_v<T, Index>    ? "index"
                                              : std::is_same_v<T, Term>     ? "term"
                                              : std::is_same_v<T, NodeId>   ? "node"
                                              : std::is_same_v<T, LogTime>  ? "time"
                                              : std::is_same_v<T, Duration> ? "ns"
                                              : std::is_same_v<T, std::chrono::microseconds> ? "us"
                                              : std::is_same_v<T, std::chrono::milliseconds> ? "ms"
                                              : std::is_same_v<T, std::chrono::seconds>      ? "s"
                                                                                             : "";

template <class Changes, class T, class Element>
constexpr Type describe_container() {
  constexpr bool is_optional = container_name<T> == "optional";
  Type type{Type::Kind::list, container_name<T>, false, element_field<Changes, Element>};
  type.for_each = [](const void* object, Visit visit) {
    const auto one = [&](const Element& element) { visit(&element); };
    if constexpr (is_optional) {
      if (const T& list = *static_cast<const T*>(object)) one(*list);
    } else {
      for (const auto& element : *static_cast<const T*>(object)) one(element);
    }
  };
  type.append = [](void* object, void* element) {
    T& list = *static_cast<T*>(object);
    if constexpr (is_optional) {
      list.emplace(std::move(*static_cast<Element*>(element)));
    } else {
      list.insert(list.end(), std::move(*static_cast<Element*>(element)));
    }
  };
  return type;
}

template <class Changes, class T>
constexpr Type describe_kind() {
  using Kind = Type::Kind;
  if constexpr (!unit_name<T>.empty()) {
    return {Kind::integer, unit_name<T>, std::is_same_v<T, LogTime> || is_duration<T>};
  } else if constexpr (std::is_integral_v<T>) {
    static_assert(!std::is_same_v<T, char> && !std::is_same_v<T, wchar_t> && sizeof(T) <= 8,
                  "use an integer of at most 64 bits whose sign is the same on all processors");
    return {Kind::integer, {}, std::is_signed_v<T>};
  } else if constexpr (std::is_same_v<T, double>) {
    return {.kind = Kind::floating, .fits_key = false};
  } else if constexpr (std::is_same_v<T, std::string>) {
    return {Kind::string};
  } else if constexpr (container_name<T> == "map") {
    return describe_container<Changes, T,
                              std::pair<typename T::key_type, typename T::mapped_type>>();
  } else if constexpr (!container_name<T>.empty()) {
    return describe_container<Changes, T, typename T::value_type>();
  } else if constexpr (is_tuple<T>) {
    using Indexes = std::make_index_sequence<std::tuple_size_v<T>>;
    return {.kind = Kind::tuple, .fields = fields_of<Changes, T, Indexes>};
  } else if constexpr (boost::describe::has_describe_enumerators<T>::value) {
    return {Kind::enumeration,
            {},
            std::is_signed_v<std::underlying_type_t<T>>,
            fields_of<Changes, T, boost::describe::describe_enumerators<T>>};
  } else if constexpr (boost::describe::has_describe_members<T>::value) {
    require_all_members<T>(Members<T>{});
    return {.kind = Kind::record, .fields = fields_of<Changes, T, Members<T>>};
  } else {
    static_assert(sizeof(T) == 0,
                  "this type cannot be stored: a struct needs BOOST_DESCRIBE_STRUCT, an enum "
                  "BOOST_DESCRIBE_ENUM, and <libraft/typed/tables.hpp> lists the other types");
    return {};
  }
}

template <class Changes, class T>
constexpr Type describe() {
  Type type = describe_kind<Changes, T>();
  type.size = sizeof(T);
  type.with_new = [](Visit visit) {
    T object{};
    visit(&object);
  };
  type.reset = [](void* object) { *static_cast<T*>(object) = T{}; };
  for (const Field& field : type.fields) {
    if (field.since > type.newest) type.newest = field.since;
    if (type.kind == Type::Kind::enumeration) continue;
    if (field.type->newest > type.newest) type.newest = field.type->newest;
    type.fits_key = type.fits_key && field.since == 1 && field.type->fits_key;
  }
  return type;
}

}  // namespace detail
}  // namespace raft
