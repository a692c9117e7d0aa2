#include "scenarios/outsider.hpp"

#include <utility>
#include <vector>

#include "replica/host/erasure.hpp"
#include "replica/options_check.hpp"

namespace raft::sim {
namespace {

class EmptyMachine final : public MemoryMachine {
 public:
  EmptyMachine(Outsider::Watch* watch, GroupId group) : watch_(watch), group_(group) {}

  Bytes apply(const AppliedEntry& entry) override {
    if (watch_ != nullptr) watch_->applies(group_, entry.command);
    return {};
  }
  Bytes save() const override { return "nothing"; }
  void load(const Bytes&) override {}

 private:
  Outsider::Watch* const watch_;
  const GroupId group_;
};

class HollowMachine final : public DurableStateMachine {
 public:
  explicit HollowMachine(HollowStore& store) : store_(store) {}

  Bytes apply(const AppliedEntry&) override { return {}; }
  std::unique_ptr<SnapshotReader> capture() override { return snapshot_of("nothing"); }
  Result<void> commit(Index applied, std::span<const MetaRecord> meta) override {
    store_.applied = applied;
    for (const MetaRecord& record : meta) {
      store_.meta.erase(record.key);
      if (record.value) store_.meta.emplace(record.key, *record.value);
    }
    return {};
  }
  Result<std::vector<MetaRecord>> load_meta() override {
    std::vector<MetaRecord> records;
    records.reserve(store_.meta.size());
    for (const auto& [key, value] : store_.meta) records.push_back({key, value});
    return records;
  }
  Index durable_index() const override { return store_.applied; }
  void request_durable(Index) override {}
  bool has_prior_state() const override { return false; }
  Result<void> restore(SnapshotReader& snapshot, Index applied,
                       std::span<const MetaRecord> meta) override {
    if (const Result<Bytes> all = read_all(snapshot); !all) return all.error();
    store_ = {};
    return commit(applied, meta);
  }

 private:
  HollowStore& store_;
};

std::unique_ptr<StateMachine> machine_on(Outsider& node, GroupId group) {
  if (node.store) return std::make_unique<HollowMachine>(*node.store);
  return std::make_unique<EmptyMachine>(node.watch, group);
}

}  // namespace

class OutsiderHost final : public replica::Host {
 public:
  using Host::Host;
  using Host::received;

  void received(GroupId group, Message message) override {
    if (watch != nullptr) watch->receives(group, message);
    Host::received(group, std::move(message));
  }

  Outsider::Watch* watch = nullptr;
};

/// One group's replica in an Outsider process, with its state machine and other dependencies.
class OutsiderGroup {
 public:
  OutsiderGroup(Outsider& node, replica::Host& host, SimulatedStorageThread& thread,
                replica::Worker& worker, const GroupOptions& options, std::uint64_t seed)
      : machine_(machine_on(node, options.group)),
        store_(node.disk.engine(), options.group),
        files_(node.disk.files(), options.group),
        storage_(options.group, store_, thread),
        hosted_(host, options,
                {*machine_, storage_, worker, store_, node.disk.engine(), files_, seed,
                 [this](const std::string&, const std::vector<Member>& founders) {
                   return take_backup(founders);
                 }}) {}

  replica::HostedGroup& hosted() { return hosted_; }

 private:
  /// Simulates importing a backup, by writing a snapshot file with placeholder content.
  Result<SnapshotMeta> take_backup(const std::vector<Member>& founders) {
    SnapshotMeta meta;
    meta.last = {Term{3}, Index{40}};
    const std::unique_ptr<SnapshotReader> state = snapshot_of("nothing");
    const Bytes no_sessions(4, '\0');
    return files_.write(replica::with_founders(meta, founders), no_sessions,
                        [&](std::size_t max) { return state->read(max); });
  }

  const std::unique_ptr<StateMachine> machine_;
  storage::LogStore store_;
  storage::SnapshotFiles files_;
  SimulatedStorage storage_;
  replica::HostedGroup hosted_;
};

class Outsider::Keeper final : public replica::IdentityKeeper {
 public:
  explicit Keeper(storage::IdentityFile file) : file_(std::move(file)) {}

  std::shared_ptr<const storage::Identity> identity() const override { return file_.identity(); }
  Result<void> change_identity(const std::function<void(storage::Identity&)>& change) override {
    storage::Identity changed = *identity();
    change(changed);
    return file_.change(changed);
  }
  std::optional<Error> final_error() const override { return file_.final_error(); }

 private:
  storage::IdentityFile file_;
};

class Outsider::Life final : private Loop, private LogWatch, private replica::HostDriver {
 public:
  Life(Outsider& node, storage::IdentityFile identity)
      : node_(node),
        world_(node.world_),
        keeper_(std::move(identity)),
        host_(*this, keeper_, voice_.log()),
        transport_(world_.network(), *this, node.id, node.address, host_) {
    host_.watch = node.watch;
  }

  replica::Host& host() { return host_; }
  replica::HostedGroup* hosted(GroupId group) {
    const auto found = groups_.find(group);
    return found == groups_.end() ? nullptr : &found->second->hosted();
  }

  Result<void> start_group(const GroupOptions& options) {
    auto group = std::make_unique<OutsiderGroup>(node_, host_, thread_, worker_, options,
                                                 world_.jobs().random.next());
    if (Result<void> opened = group->hosted().open(); !opened) return opened;
    host_.take_in(group->hosted());
    groups_[options.group] = std::move(group);
    if (!std::exchange(ticks_, true)) tick(options.timing.tick);
    return {};
  }

  void stop_group(GroupId group) {
    hosted(group)->stop(now());
    host_.let_go(group);
    draining_.insert(groups_.extract(group));
  }

  Result<void> remove(GroupId group, Removal removal) {
    std::erase_if(draining_, [](const auto& item) {
      return item.second->hosted().phase() == replica::HostedGroup::Phase::closed;
    });
    if (draining_.contains(group)) return Errc::busy;
    return removal(group, node_.disk.engine(), node_.disk.files(), keeper_);
  }

  void after(Duration delay, Events::Function function) override {
    world_.later(delay,
                 [this, alive = std::weak_ptr(life_), function = std::move(function)]() mutable {
                   if (alive.expired()) return;
                   function();
                   while (std::exchange(is_woken_, false)) {
                     host_.turn();
                     host_.run_completions();
                     if (node_.watch != nullptr) node_.watch->turn_ended();
                   }
                 });
  }

 private:
  using Groups = std::map<GroupId, std::unique_ptr<OutsiderGroup>>;

  void tick(Duration period) {
    after(period, [this, period] {
      host_.tick();
      tick(period);
    });
  }

  void log_synced() override {}
  void log_failed(GroupId) override {}
  void log_unread(GroupId, Index) override {}

  Instant now() override { return Instant(world_.now()); }
  replica::Home home() const override { return {node_.address, "its disk", node_.quiet}; }
  Transport& transport() override { return transport_; }
  void wake() override { is_woken_ = true; }
  bool stores(GroupId asked) override {
    const Result<bool> stored = replica::is_stored(asked, node_.disk.engine(), *keeper_.identity());
    return stored && *stored;
  }
  void opened(GroupId) override {}
  void leader_changed(GroupId, NodeId, Term) override {}
  void failed(GroupId, const Error&) override {}

  Outsider& node_;
  World& world_;
  const std::shared_ptr<const void> life_ = std::make_shared<int>();
  bool is_woken_ = false;
  bool ticks_ = false;
  Voice voice_{world_, node_.id};
  Keeper keeper_;
  const std::shared_ptr<DiskWeather> weather_ = std::make_shared<DiskWeather>();
  Ledger ledger_;
  SimulatedStorageThread thread_{{world_.events(), *this, node_.disk, weather_, ledger_,
                                  world_.disk_random(), world_.effects(), *this}};
  SimulatedWorker worker_{*this, world_.jobs()};
  OutsiderHost host_;
  SimulatedTransport transport_;
  Groups groups_;
  Groups draining_;
};

Outsider::Outsider(World& world, NodeId node)
    : id(node),
      address("outsider" + to_string(node) + ":7000"),
      world_(world),
      instance_{~world.profile().seed, world.jobs().random.next()} {}

Outsider::~Outsider() { stop(); }

Result<void> Outsider::start(const Founding& founding) {
  GroupOptions options;
  options.founding = founding;
  return start(options);
}

Result<void> Outsider::start(const GroupOptions& options) {
  if (life_) stop();
  return start_group(options);
}

Result<void> Outsider::start_group(const GroupOptions& options) {
  if (Result<void> checked = replica::check(options); !checked) return checked;
  if (life_) return life_->start_group(options);
  Result<storage::IdentityFile> identity = disk.open_directory(id, instance_);
  if (!identity) return identity.error();
  life_ = std::make_unique<Life>(*this, *std::move(identity));
  Result<void> opened = life_->start_group(options);
  if (!opened) stop();
  return opened;
}

void Outsider::stop_group(GroupId group) {
  if (hosted(group) != nullptr) life_->stop_group(group);
}

void Outsider::stop() {
  disk.faults().power_off();
  life_.reset();
  disk.power_on(world_.disk_random());
}

void Outsider::run(const std::function<void(replica::Host&, replica::HostedGroup&)>& function,
                   GroupId group) {
  life_->after(Duration{0}, [&life = *life_, function, group] {
    if (replica::HostedGroup* const running = life.hosted(group)) function(life.host(), *running);
  });
}

Result<void> Outsider::erase(GroupId group) { return remove(group, replica::erase_group); }

Result<void> Outsider::delete_group(GroupId group) { return remove(group, replica::delete_group); }

Result<void> Outsider::remove(GroupId group, Removal removal) {
  if (life_) return life_->remove(group, removal);
  Result<storage::IdentityFile> identity = disk.open_directory(id, instance_);
  if (!identity) return identity.error();
  Keeper keeper(*std::move(identity));
  return removal(group, disk.engine(), disk.files(), keeper);
}

bool Outsider::stores(GroupId group) {
  const auto identity = storage::read_identity(disk.root());
  if (!identity || !*identity) return false;
  const auto stored = replica::stored_groups(disk.engine(), **identity);
  return stored && std::ranges::binary_search(*stored, group);
}

replica::Host& Outsider::host() { return life_->host(); }

replica::HostedGroup* Outsider::hosted(GroupId group) {
  return life_ ? life_->hosted(group) : nullptr;
}

Status Outsider::status() const {
  const replica::HostedGroup* const group = life_ ? life_->hosted({}) : nullptr;
  return group != nullptr ? group->status() : Status{};
}

bool Outsider::leads() const {
  const Status now = status();
  return now.role == RoleNow::leader && now.applied == now.last_index;
}

ClusterId Outsider::cluster() {
  const auto identity = storage::read_identity(disk.root());
  return identity && *identity ? (*identity)->cluster : ClusterId{};
}

}  // namespace raft::sim
