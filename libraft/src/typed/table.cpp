#include <libraft/detail/table.hpp>

#include <stdexcept>
#include <utility>

#include <libraft/bytes.hpp>
#include "typed/store.hpp"

namespace raft::detail {
namespace {

constexpr std::size_t page_rows_max = 256;
constexpr std::size_t page_bytes_max = std::size_t{256} << 10;

}  // namespace

typed::Store& TableBase::store() const {
  if (store_ != nullptr) return *store_;
  throw std::logic_error("a table works only in the state of a raft::InMemory or raft::OnDisk");
}

bool TableBase::read(const void* key, void* value) const {
  const BytesView row = store().key_of(*type_, key);
  const std::optional<BytesView> stored = store_->records.find(row);
  if (stored) store_->decode_row(*type_, row, nullptr, *stored, value);
  return stored.has_value();
}

void TableBase::throw_absent(const void* key) const {
  throw std::out_of_range("the table " + std::string(type_->name) + " has no key " +
                          typed::text_of(*type_->key, key));
}

void TableBase::write(const void* key, const void* value) { store().write(*type_, key, value); }
void TableBase::remove(const void* key) { store().write(*type_, key, nullptr); }

LogTime TableBase::time_after(Duration delay) const {
  // A client may have chosen the delay, so the sum must not overflow.
  const Duration now = store().now().since_founding;
  return {now + std::min(delay, Duration::max() - now)};
}

bool TableBase::set_timer(const void* key, std::optional<LogTime> due) {
  return store().set_timer(*type_, key, due);
}

Cursor::Cursor(const TableBase& table, std::initializer_list<const void*> leading)
    : table_(&table), is_included_(true) {
  typed::Store& store = table.store();
  prefix_.append(table.type_->name).push_back(0);
  typed::Encoder encoder{prefix_, typed::Form::key, store.schema().version};
  auto field = table.type_->key->fields.begin();
  for (const void* element : leading) encoder.object(*(field++)->type, element);
  position_ = prefix_;
  if (store.records.watcher) store.records.watches.add(prefix_, *store.records.watcher);
}

Cursor& Cursor::seek(const void* key, bool is_included) {
  const BytesView wanted = table_->store_->key_of(*table_->type_, key);
  if (wanted < position_ || (wanted == position_ && is_included)) return *this;
  position_ = wanted;
  is_included_ = is_included;
  page_rows_ = 0;
  return *this;
}

bool Cursor::next(void* key, void* value) {
  if (page_writes_ != table_->store_->records.writes()) drop_outdated_page();
  if (page_rows_ == 0 || (page_used_ == page_.size() && !is_last_page_)) read_page();
  if (page_used_ == page_.size()) return false;
  util::Reader in(BytesView(page_).substr(page_used_));
  position_ = in.bytes();
  is_included_ = false;
  table_->store_->decode_row(*table_->type_, position_, key, in.bytes(), value);
  page_used_ = page_.size() - in.remaining();
  ++rows_returned_;
  return true;
}

// A short loop that writes seeks each row. The map on disk remembers the erased keys that a seek
// has passed, while a page would read them again, and a small table may have very many.
void Cursor::drop_outdated_page() {
  const typed::Records& records = table_->store_->records;
  const std::uint64_t since = std::exchange(page_writes_, records.writes());
  if (rows_returned_ < page_rows_max ||
      records.may_have_changed(since, prefix_, position_, is_included_)) {
    page_rows_ = 0;
  }
}

void Cursor::read_page() {
  typed::Records& records = table_->store_->records;
  page_.clear();
  page_used_ = 0;
  page_rows_ = page_rows_ == 0 ? 1 : std::min(4 * page_rows_, page_rows_max);
  is_last_page_ = true;
  if (!position_.starts_with(prefix_)) return;
  std::size_t rows = 0;
  records.scan(prefix_, position_, is_included_, [this, &rows](BytesView key, BytesView value) {
    util::Writer(page_).bytes(key);
    util::Writer(page_).bytes(value);
    is_last_page_ = ++rows < page_rows_ && page_.size() < page_bytes_max;
    return is_last_page_;
  });
}

}  // namespace raft::detail
