#include "node/group_run.hpp"

#include <utility>

#include "node/index_skip.hpp"
#include "node/node_impl.hpp"
#include "replica/options_check.hpp"

namespace raft::node {
// Request ids derive from the seed, and a late reply to an earlier run must not match them. So the
// seed cannot come from the boot number, which an older copy of the directory uses a second time.
GroupRun::GroupRun(Node::Impl& node, const GroupOptions& options, MachinePtr machine)
    : node_(node),
      machine_(std::move(machine)),
      store_(node.directory().engine(), options.group),
      files_(node.directory().snapshots(), options.group),
      storage_(node.confirmations(), store_, node.storage_thread()),
      worker_(node.strand(), node.alive(), node.workers()),
      engine_(node.directory().engine(), node.storage_thread()),
      hosted_(node.host(), options,
              {*machine_, storage_, worker_, store_, engine_, files_, random_number(),
               [this](const std::string& path, const std::vector<Member>& founders) {
                 return node::import_backup(path, founders, files_, hosted_.progress());
               },
               node::entry_after_skip}) {}

Result<void> GroupRun::open() {
  if (const auto checked = replica::check(hosted_.options()); !checked) return checked.error();
  return hosted_.open();
}

}  // namespace raft::node
