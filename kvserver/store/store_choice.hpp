// With which store a data directory was begun. Only the one on RocksDB has a folder there.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include <libraft/error.hpp>

namespace kv {

enum class StoreKind { memory, rocksdb };

std::string_view to_string(StoreKind kind);
/// Absent: no store has that name.
std::optional<StoreKind> parse_store(std::string_view name);

/// The store that the files in the data directory `data` belong to.
StoreKind store_in(const std::string& data);
/// Lets store_in() know a store on disk even if its folder gets lost. Every start marks it anew, so
/// a full disk or a power cut that prevents the mark is no error.
void mark_store(const std::string& data, StoreKind kind);

/// The store of the data directory `data`. `asked` is --store; absent where it was not given: then
/// the one that the directory was begun with, and memory for a new one. `is_begun`: the directory
/// belongs to a member of a cluster already.
///
/// A log that was cut under one store says nothing to the other. So a directory keeps the store
/// that it began with, and asking for another one is an error: invalid_argument, with what to do.
raft::Result<StoreKind> choose_store(const std::string& data, std::optional<StoreKind> asked,
                                     bool is_begun);

}  // namespace kv
