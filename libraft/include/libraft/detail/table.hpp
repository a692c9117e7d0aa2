// The compiled part of <libraft/typed/tables.hpp>. Each pointer leads to an object of the table's
// key or value type.
#pragma once

#include <initializer_list>

#include <libraft/detail/reflection.hpp>
#include <libraft/state_machine.hpp>

namespace raft::typed {
class Store;
}

namespace raft::detail {

template <std::size_t Size>
struct Literal {
  constexpr Literal(const char (&given)[Size]) {
    for (std::size_t at = 0; at < Size; ++at) text[at] = given[at];
  }
  char text[Size]{};
};

template <class One, class Other>
constexpr bool is_same_member([[maybe_unused]] One one, [[maybe_unused]] Other other) {
  if constexpr (std::is_same_v<One, Other>) return one == other;
  return false;
}

class TableBase;

struct TableType {
  std::string_view name;
  std::uint32_t since;
  const Type* key;
  const Type* value;
  TableBase& (*of)(void* state);
  /// Null unless the table is a Timers.
  void (*on_timer)(void* state, const void* key, const AppliedEntry&);
};

class TableBase {
 public:
  TableBase() = default;
  TableBase(const TableBase&) = delete;
  TableBase& operator=(const TableBase&) = delete;

 protected:
  bool read(const void* key, void* value) const;
  [[noreturn]] void throw_absent(const void* key) const;
  void write(const void* key, const void* value);
  void remove(const void* key);
  LogTime time_after(Duration delay) const;
  bool set_timer(const void* key, std::optional<LogTime> due);

 private:
  friend class Cursor;
  friend class typed::Store;

  typed::Store& store() const;

  typed::Store* store_ = nullptr;
  const TableType* type_ = nullptr;
};

/// A position in a table. It reads ahead in growing pages, and drops a page that a write may have
/// outdated.
class Cursor {
 public:
  Cursor(const TableBase& table, std::initializer_list<const void*> leading);

  Cursor& seek(const void* key, bool is_included);
  /// Either pointer may be null.
  bool next(void* key, void* value);

 private:
  void drop_outdated_page();
  void read_page();

  const TableBase* table_;
  Bytes prefix_;
  Bytes position_;  ///< The key that was returned last, or that of seek().
  bool is_included_ = false;

  Bytes page_;
  std::size_t page_used_ = 0;
  std::size_t page_rows_ = 0;  ///< How many rows were asked for.
  bool is_last_page_ = false;
  std::uint64_t page_writes_ = 0;  ///< Records::writes() when the page was last known to be valid.
  std::uint64_t rows_returned_ = 0;
};

}  // namespace raft::detail
