// Opens backups, and limits how many are open at once.
#include "kvserver/cache/cache.hpp"

namespace kv {
namespace {

constexpr long backups_max = 4;

}  // namespace

Cache::Awaitable<Backup> Cache::back_up(Access& access) {
  refuse_if_draining();
  // An in-memory store allows only one backup at a time, because the store must retain overwritten
  // values for each open backup.
  const long places = store_.machine().may_block() ? backups_max : 1;
  if (backup_places_.use_count() > places) {
    throw Refusal(Refusal::Cause::crowded, "no more backups can be read at once");
  }
  Backup backup;
  backup.place = backup_places_;
  backup.bytes = co_await backend_.back_up(access.level, access.time_left());
  co_return backup;
}

}  // namespace kv
