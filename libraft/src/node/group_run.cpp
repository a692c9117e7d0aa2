#include "node/group_run.hpp"

#include <utility>

#include "node/index_skip.hpp"
#include "node/node_impl.hpp"
#include "replica/host/options_check.hpp"

namespace raft::node {
namespace {

// A group needs a new seed each time it starts. Request ids derive from the seed, and a late reply
// to a request from before the restart must not match a new request.
std::uint64_t seed_of(const storage::Identity& identity, GroupId group,
                      std::uint64_t earlier_runs) {
  return identity.instance.low ^ (identity.boot.value << 32) ^ group.value ^ (earlier_runs << 48);
}

}  // namespace

GroupRun::GroupRun(Node::Impl& node, const GroupOptions& options, MachinePtr machine,
                   std::uint64_t earlier_runs)
    : node_(node),
      machine_(std::move(machine)),
      store_(node.directory().engine(), options.group),
      files_(node.directory().snapshots(), options.group),
      storage_(node.confirmations(), store_, node.storage_thread()),
      worker_(node.strand(), node.alive(), node.workers()),
      engine_(node.directory().engine(), node.storage_thread()),
      hosted_(node.host(), options,
              {*machine_, storage_, worker_, store_, engine_, files_,
               seed_of(*node.directory().identity(), options.group, earlier_runs),
               [this](const std::string& path, const std::vector<Member>& founders) {
                 return node::import_backup(path, founders, files_, hosted_.progress());
               },
               node::entry_after_skip}) {}

Result<void> GroupRun::open() {
  if (const auto checked = replica::check(hosted_.options()); !checked) return checked.error();
  return hosted_.open();
}

}  // namespace raft::node
