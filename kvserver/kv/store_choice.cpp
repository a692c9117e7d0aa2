#include "kvserver/kv/store_choice.hpp"

#include <filesystem>
#include <system_error>

namespace kv {

std::string_view to_string(StoreKind kind) {
  return kind == StoreKind::memory ? "memory" : "rocksdb";
}

std::optional<StoreKind> parse_store(std::string_view name) {
  for (const StoreKind kind : {StoreKind::memory, StoreKind::rocksdb}) {
    if (name == to_string(kind)) return kind;
  }
  return std::nullopt;
}

raft::Result<StoreKind> choose_store(const std::string& data, std::optional<StoreKind> asked,
                                     bool is_begun) {
  std::error_code ignored;
  // A crash may come between setting a damaged store aside and making the next one.
  const bool has_folder = std::filesystem::exists(data + "/kv", ignored) ||
                          std::filesystem::exists(data + "/kv.damaged", ignored);
  if (!has_folder && !is_begun) return asked.value_or(StoreKind::memory);
  const StoreKind present = has_folder ? StoreKind::rocksdb : StoreKind::memory;
  if (asked.value_or(present) == present) return present;
  // Only the folder tells the stores apart, so its loss looks like a store in memory.
  const std::string if_lost = has_folder
                                  ? ""
                                  : ". If it was begun with --store=rocksdb and has lost " + data +
                                        "/kv, create that directory empty instead, and the node "
                                        "heals from the other members";
  return raft::Error{
      raft::Errc::invalid_argument,
      "--store=" + std::string(to_string(*asked)) + ": " + data +
          " was begun with --store=" + std::string(to_string(present)) +
          "; leave --store out, or, to change it, remove this member from the cluster, "
          "empty the directory and join again" +
          if_lost};
}

}  // namespace kv
