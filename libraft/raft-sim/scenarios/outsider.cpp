#include "scenarios/outsider.hpp"

#include <utility>
#include <vector>

#include "replica/host/erasure.hpp"
#include "replica/host/options_check.hpp"

namespace raft::sim {
namespace {

class EmptyMachine final : public MemoryMachine {
 public:
  Bytes apply(const AppliedEntry&) override { return {}; }
  Bytes save() const override { return "nothing"; }
  void load(const Bytes&) override {}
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
    for (const auto& [key, value] : store_.meta) records.push_back({key, value});
    return records;
  }
  Index durable_index() const override { return store_.applied; }
  void request_durable(Index) override {}
  Result<void> restore(SnapshotReader& snapshot, Index applied,
                       std::span<const MetaRecord> meta) override {
    if (const Result<Bytes> all = read_all(snapshot); !all) return all.error();
    store_ = {};
    return commit(applied, meta);
  }

 private:
  HollowStore& store_;
};

std::unique_ptr<StateMachine> machine_on(std::optional<HollowStore>& store) {
  if (store) return std::make_unique<HollowMachine>(*store);
  return std::make_unique<EmptyMachine>();
}

}  // namespace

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
  Life(Outsider& node, storage::IdentityFile identity, const GroupOptions& options)
      : node_(node),
        world_(node.world_),
        keeper_(std::move(identity)),
        machine_(machine_on(node.store)),
        host(*this, keeper_, voice_.log()),
        transport_(world_.network(), *this, node.id, node.address, host),
        group(host, options,
              {*machine_, storage_, worker_, store_, node.disk.engine(), files_,
               world_.jobs().random.next(),
               [this](const std::string&, const std::vector<Member>& founders) {
                 return take_backup(founders);
               }}) {}

  Result<void> open() {
    if (Result<void> opened = group.open(); !opened) return opened;
    host.take_in(group);
    tick();
    return {};
  }

  void after(Duration delay, Events::Function function) override {
    world_.later(delay,
                 [this, alive = std::weak_ptr(life_), function = std::move(function)]() mutable {
                   if (alive.expired()) return;
                   function();
                   while (std::exchange(is_woken_, false)) {
                     host.turn();
                     host.run_completions();
                   }
                 });
  }

 private:
  /// Every backup is that of an empty state.
  Result<SnapshotMeta> take_backup(const std::vector<Member>& founders) {
    SnapshotMeta meta;
    meta.last = {Term{3}, Index{40}};
    const std::unique_ptr<SnapshotReader> state = snapshot_of("nothing");
    const Bytes no_sessions(4, '\0');
    return files_.write(replica::with_founders(meta, founders), no_sessions,
                        [&](std::size_t max) { return state->read(max); });
  }

  void tick() {
    after(group.options().timing.tick, [this] {
      host.tick();
      tick();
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
    const auto stored = replica::stored_groups(node_.disk.engine(), *keeper_.identity());
    return stored && std::ranges::binary_search(*stored, asked);
  }
  void opened(GroupId) override {}
  void leader_changed(GroupId, NodeId, Term) override {}
  void failed(GroupId, const Error&) override {}

  Outsider& node_;
  World& world_;
  const std::shared_ptr<const void> life_ = std::make_shared<int>();
  bool is_woken_ = false;
  Voice voice_{world_, node_.id};
  Keeper keeper_;
  const std::unique_ptr<StateMachine> machine_;
  const std::shared_ptr<DiskWeather> weather_ = std::make_shared<DiskWeather>();
  Ledger ledger_;
  SimulatedStorageThread thread_{{world_.events(), *this, node_.disk, weather_, ledger_,
                                  world_.disk_random(), world_.effects(), *this}};
  SimulatedWorker worker_{*this, world_.jobs()};
  storage::LogStore store_{node_.disk.engine(), GroupId{}};
  storage::SnapshotFiles files_{node_.disk.files(), GroupId{}};
  SimulatedStorage storage_{GroupId{}, store_, thread_};

 public:
  replica::Host host;

 private:
  SimulatedTransport transport_;

 public:
  replica::HostedGroup group;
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
  if (Result<void> checked = replica::check(options); !checked) return checked;
  Result<storage::IdentityFile> identity = disk.open_directory(id, instance_);
  if (!identity) return identity.error();
  life_ = std::make_unique<Life>(*this, *std::move(identity), options);
  Result<void> opened = life_->open();
  if (!opened) stop();
  return opened;
}

void Outsider::stop() {
  disk.faults().power_off();
  life_.reset();
  disk.power_on(world_.disk_random());
}

void Outsider::run(const std::function<void(replica::Host&, replica::HostedGroup&)>& function) {
  life_->after(Duration{0}, [&life = *life_, function] { function(life.host, life.group); });
}

Result<void> Outsider::erase() {
  Result<storage::IdentityFile> identity = disk.open_directory(id, instance_);
  if (!identity) return identity.error();
  Keeper keeper(*std::move(identity));
  return replica::erase_group(GroupId{}, disk.engine(), disk.files(), keeper);
}

Status Outsider::status() const { return life_ ? life_->group.status() : Status{}; }

bool Outsider::leads() const {
  const Status now = status();
  return now.role == RoleNow::leader && now.applied == now.last_index;
}

ClusterId Outsider::cluster() {
  const auto identity = storage::read_identity(disk.root());
  return identity && *identity ? (*identity)->cluster : ClusterId{};
}

}  // namespace raft::sim
