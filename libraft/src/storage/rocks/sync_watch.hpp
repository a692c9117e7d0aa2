// Observes the syncs of the log's database. It brings RocksDB with it.
#pragma once

#include <atomic>
#include <memory>

#include <rocksdb/env.h>
#include <rocksdb/listener.h>

#include "storage/rocks/synced_ends.hpp"

namespace raft::storage {

// The arguments must outlive the database that uses the result.

/// Returns a listener that sets `sync_failed` when a sync fails.
std::shared_ptr<rocksdb::EventListener> make_error_watch(std::atomic<bool>& sync_failed);
/// Returns a listener that tells `ends` of each append and sync.
std::shared_ptr<rocksdb::EventListener> make_sync_watch(SyncedEndsWriter& ends);
/// Returns an environment over `env` that tells `ends` when the manifest has changed.
std::unique_ptr<rocksdb::Env> make_current_watch(rocksdb::Env* env, SyncedEndsWriter& ends);

}  // namespace raft::storage
