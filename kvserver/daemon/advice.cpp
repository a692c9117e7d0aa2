#include "kvserver/daemon/advice.hpp"

#include "kvserver/config/exit_code.hpp"
#include "kvserver/daemon/data_folder.hpp"

namespace kv {
namespace {

// A thin volume or a network file system may find only at a sync that it has no space.
const std::string failed_sync_advice =
    "; add space, check the file system with fsck, mount it again, and start this node";

}  // namespace

std::string failure_advice(const Options& options, int code, raft::Cause cause, FailedNode node,
                           const raft::Group* group) {
  if (code == exit_code::storage && cause == raft::Cause::no_space) return failed_sync_advice;
  const bool is_damaged = code == exit_code::storage || code == exit_code::data_missing;
  const bool has_files = !options.dev && node_files(options.data).has_data();
  if (!has_files || !(is_damaged || node.is_refused)) return {};
  if (group != nullptr) node.membership = group->status().membership.membership;
  return replacement_advice(options, node);
}

}  // namespace kv
