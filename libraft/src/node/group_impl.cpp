#include "node/group_impl.hpp"

#include <utility>

#include "node/clock.hpp"
#include "node/index_skip.hpp"
#include "node/node_impl.hpp"
#include "replica/options_check.hpp"

namespace raft {
namespace {

// See Group::status(). A copy costs a microsecond, and a process may run thousands of groups.
constexpr Duration status_age_max = std::chrono::milliseconds(100);

std::uint64_t seed_of(const storage::Identity& identity, GroupId group) {
  return identity.instance.low ^ (identity.boot.value << 32) ^ group.value;
}

}  // namespace

Group::Impl::Impl(Node::Impl& node, const GroupOptions& options, node::MachinePtr machine)
    : node_(node),
      machine_(std::move(machine)),
      handle_(*this),
      store_(node.directory().engine(), options.group),
      files_(node.directory().snapshots(), options.group),
      storage_(node.strand(), alive_, store_, node.storage_thread()),
      worker_(node.strand(), alive_, node.workers()),
      engine_(node.directory().engine(), node.storage_thread()),
      hosted_(node.host(), options,
              {*machine_, storage_, worker_, store_, engine_, files_,
               seed_of(*node.directory().identity(), options.group),
               [this](const std::string& path) { return take_backup(path); }}) {
  publish_status();
}

Group::Impl::~Impl() = default;

Result<void> Group::Impl::open() {
  if (const auto checked = replica::check(hosted_.options()); !checked) return checked;
  if (const auto opened = hosted_.open(); !opened) return opened;
  publish_status();
  return {};
}

Result<SnapshotMeta> Group::Impl::take_backup(const std::string& path) {
  return node::import_backup(path, files_);
}

void Group::Impl::opened() {
  for (auto& [ticket, early] : std::exchange(early_, {})) early.go_on(std::nullopt);
}

void Group::Impl::tick(Instant now) {
  if (!early_.empty()) end_early(Errc::no_leader, now);
  if (now < publish_again_) return;
  publish_again_ = now + status_age_max;
  publish_status();
}

void Group::Impl::end_early(Errc error, Instant due) {
  std::vector<Early> ended;
  for (auto at = early_.begin(); at != early_.end();) {
    if (at->second.deadline > due) {
      ++at;
      continue;
    }
    ended.push_back(std::move(at->second));
    at = early_.erase(at);
  }
  for (Early& early : ended) early.go_on(error);
}

const node::Strand& Group::Impl::strand() const { return node_.strand(); }

void Group::Impl::publish_status() {
  Status status = hosted_.status();
  const util::MutexLock lock(status_mutex_);
  published_ = std::move(status);
}

Status Group::Impl::status() const {
  if (node_.strand().running_in_this_thread()) return hosted_.status();
  const util::MutexLock lock(status_mutex_);
  return published_;
}

void Group::Impl::wind_down() {
  is_winding_down_ = true;
  end_early(Errc::stopped);
}

// `life_` goes first: a handler that makes a new request must find the group stopped.
void Group::Impl::close() {
  life_.reset();
  for (auto& [number, asking] : std::exchange(introductions_, {})) {
    asking.call.complete(Errc::stopped);
  }
  end_early(Errc::stopped);
}

}  // namespace raft
