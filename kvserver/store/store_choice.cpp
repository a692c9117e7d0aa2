#include "kvserver/store/store_choice.hpp"

#include <filesystem>
#include <fstream>
#include <system_error>

namespace kv {
namespace {

namespace fs = std::filesystem;

std::string mark_in(const std::string& data) { return data + "/kv.required"; }

// A crash may come between setting a damaged store aside and making the next one.
bool has_folder(const std::string& data) {
  std::error_code ignored;
  return fs::exists(data + "/kv", ignored) || fs::exists(data + "/kv.damaged", ignored);
}

}  // namespace

std::string_view to_string(StoreKind kind) {
  return kind == StoreKind::memory ? "memory" : "rocksdb";
}

std::optional<StoreKind> parse_store(std::string_view name) {
  for (const StoreKind kind : {StoreKind::memory, StoreKind::rocksdb}) {
    if (name == to_string(kind)) return kind;
  }
  return std::nullopt;
}

StoreKind store_in(const std::string& data) {
  std::error_code ignored;
  const bool is_on_disk = has_folder(data) || fs::exists(mark_in(data), ignored);
  return is_on_disk ? StoreKind::rocksdb : StoreKind::memory;
}

void mark_store(const std::string& data, StoreKind kind) {
  std::error_code ignored;
  if (kind == StoreKind::memory) {
    fs::remove(mark_in(data), ignored);
  } else {
    const std::ofstream mark(mark_in(data), std::ios::app);
  }
}

raft::Result<StoreKind> choose_store(const std::string& data, std::optional<StoreKind> asked,
                                     bool is_begun) {
  if (!is_begun && !has_folder(data)) return asked.value_or(StoreKind::memory);
  const StoreKind present = store_in(data);
  if (asked.value_or(present) == present) return present;
  // Release c412ef1 leaves no mark, so there the loss of the folder looks like a store in memory.
  const std::string if_lost = present == StoreKind::rocksdb
                                  ? ""
                                  : ". If it was begun with --store=rocksdb and has lost " + data +
                                        "/kv, create that directory empty instead, and the node "
                                        "heals from the other members";
  return raft::Error{
      raft::Errc::invalid_argument,
      "--store=" + std::string(to_string(*asked)) + ": " + data +
          " was begun with --store=" + std::string(to_string(present)) +
          "; leave --store out, or, to change it, remove this member from the cluster, "
          "move its data away and join again" +
          if_lost};
}

}  // namespace kv
