#include "node/node_impl.hpp"

#include <algorithm>
#include <system_error>
#include <utility>

#include <libraft/settings.hpp>
#include "node/clock.hpp"
#include "node/quick_hash.hpp"
#include "transport/addresses.hpp"
#include "transport/tcp/socket_options.hpp"
#include "util/assert.hpp"

namespace raft {
namespace {

/// Sets the flag while callers' handlers may run.
class Completing {
 public:
  explicit Completing(bool& flag) : flag_(flag), before_(std::exchange(flag, true)) {}
  ~Completing() { flag_ = before_; }
  Completing(const Completing&) = delete;

 private:
  bool& flag_;
  const bool before_;
};

}  // namespace

Result<void> check(const TlsFiles& files) {
  const auto credentials = net::TlsCredentials::read_checked(files, {});
  return credentials ? Result<void>{} : credentials.error();
}

Node::Impl::Impl(const Executor& executor, NodeOptions options, util::Log log,
                 std::unique_ptr<node::DataDirectory> directory)
    : strand_(executor),
      options_(std::move(options)),
      log_(log.named("raft")),
      directory_(std::move(directory)),
      workers_(std::max<std::size_t>(options_.worker_threads, 1)),
      stall_watch_(workers_.pool(), log_),
      folder_watch_(workers_.pool(), *directory_, options_.store_dirs),
      storage_thread_(directory_->engine(), directory_->log_folder().pinned(),
                      {.store_folders = options_.store_dirs}),
      host_(*this, *directory_, log_),
      transport_(strand_.executor(), options_.id, net::TcpOptions{}, host_, log.named("net")),
      timer_(strand_.executor()) {
  find_stored_groups();
  publish();
  folder_watch_.start([this](const Error& why) {
    const auto work = strand_.work();
    if (alive_.expired()) return false;
    strand_.post([this, alive = alive_, why] {
      if (!alive.expired()) lost_folder(why);
    });
    return true;
  });
}

// In this order: refuse new requests, complete pending ones, join the threads, and only then
// destroy what these have used.
Node::Impl::~Impl() {
  RAFT_ASSERT(!is_completing_, "a node is destroyed within a handler that it is just calling");
  if (auto call = std::exchange(stopping_, std::nullopt)) {
    finish_stopping();
    call->complete_elsewhere({});  // The strand may never run again.
  }
  finish_stopping();
  storage_thread_.wait_no_more();  // A worker may wait for a batch.
  workers_.join();
}

Result<net::KnownNames> Node::Impl::read_known_names() {
  const std::string file = "peer-names";
  storage::FileSystem& files = directory_->files();
  const Result<std::vector<std::string>> present = files.list();
  if (!present) return present.error();
  const bool is_first_start = std::ranges::count(*present, file) == 0;
  if (is_first_start) {
    const bool has_cluster = bool(directory_->identity()->cluster);
    const auto written =
        storage::replace_file(files, file, net::KnownNames::first_text(has_cluster));
    if (!written) return written.error();
  }
  const Result<Bytes> text = files.read(file, 0, Bytes().max_size());
  if (!text) return text.error();
  // A node that was away until its upgrade may not know the member that leads by now.
  const auto is_member = [this, is_first_start](const Hello& hello) {
    const bool may_be_newer = is_first_start && hello.cluster == directory_->identity()->cluster;
    return std::ranges::any_of(groups_, [&](const auto& group) {
      const replica::Replica* const replica = host_.replica(group.first);
      if (replica == nullptr) return false;
      return replica::is_member(replica->core(), hello.node, hello.instance) ||
             (may_be_newer && !replica->core().leader() && replica::may_be_member(hello, *replica));
    });
  };
  // This blocks the strand, but only once for each member.
  const auto store = [this, &files, file](const std::string& names) {
    const Result<void> written = storage::replace_file(files, file, names);
    if (!written) RAFT_LOG(log_, warning, written.error().detail);
  };
  return net::KnownNames(*text, is_member, store);
}

Result<void> Node::Impl::listen() {
  const Result<void> marked = copy_mark_.open(directory_->engine(), *directory_->identity());
  if (!marked) return marked.error();
  if (options_.tls) {
    auto credentials = net::TlsCredentials::read_checked(*options_.tls, log_);
    if (!credentials) return credentials.error();
    auto names = read_known_names();
    if (!names) return names.error();
    first_tls_ = *credentials;
    transport_.set_tls(*std::move(credentials));
    transport_.known_names() = *std::move(names);
  }
  const net::Reach reach = net::reach_of(options_);
  return options_.listen.empty() ? net::check_shared_port(reach, options_.advertise)
                                 : transport_.listen(options_.listen, reach);
}

bool Node::Impl::recognizes(unsigned char first_byte) const {
  constexpr unsigned char of_tls_handshake = 0x16;
  constexpr unsigned char of_frame = 0xb5;  // See transport/frame.cpp.
  return first_byte == (options_.tls ? of_tls_handshake : of_frame);
}

Result<void> Node::Impl::adopt(int descriptor) {
  auto socket = net::stream_of(strand_.executor(), descriptor, net::reach_of(options_));
  if (!socket) return socket.error();
  const auto work = strand_.work();
  if (alive_.expired()) return {};
  strand_.post([this, alive = alive_, socket = *std::move(socket)]() mutable {
    if (!alive.expired()) transport_.accepted(std::move(socket));
  });
  return {};
}

Result<void> Node::Impl::reload_tls() {
  if (!options_.tls) return {};
  auto credentials = net::TlsCredentials::read_checked(*options_.tls, log_);
  if (!credentials) return credentials.error();
  // The connections would stay, and so hide the mistake until they all end at once.
  if (const std::string name = credentials->name(); !first_tls_->accept_name(name)) {
    return Error{Errc::invalid_argument,
                 options_.tls->certificate + ": other nodes would not accept the new name '" +
                     name +
                     "'; first list the old and the new names in the setting tls-peer-names "
                     "(TlsFiles::peer_names) on each node"};
  }
  strand_.dispatch([this, alive = alive_, credentials = *std::move(credentials)] {
    if (!alive.expired()) transport_.set_tls(credentials);
  });
  return {};
}

// --- the turn ---

void Node::Impl::wake() {
  if (std::exchange(turn_scheduled_, true)) return;
  strand_.post([this, alive = alive_] {
    if (!alive.expired()) turn();
  });
}

// Messages are sent first. Then callers' handlers run, which may make new requests.
void Node::Impl::turn() {
  turn_scheduled_ = false;
  if (is_stopped_) return;
  const Completing completing(is_completing_);
  host_.turn();
  host_.run_completions();
}

void Node::Impl::schedule_tick() {
  timer_.expires_after(tick_every_);
  timer_.async_wait([this, alive = alive_](boost::system::error_code error) {
    if (error || alive.expired() || is_stopped_) return;
    tick();
    if (!is_stopped_) schedule_tick();
  });
}

void Node::Impl::tick() {
  const Completing completing(is_completing_);
  const Instant now = this->now();
  stall_watch_.tick(now);
  host_.tick();
  copy_mark_.tick();
  for (auto& [id, group] : groups_) group->tick(now);
  workers_.tick(now, groups_.size() + endings_.size());
  close_stopping_groups();
  publish();
  if (host_.may_close()) finish_stopping();
}

void Node::Impl::opened(GroupId group) {
  copy_mark_.opened(group);
  groups_.at(group)->opened();
}

void Node::Impl::report_failure(GroupId group, const Error& why) {
  if (!options_.on_failure) return;
  strand_.post([alive = alive_, call = options_.on_failure, group, why] {
    if (!alive.expired()) call(group, why);
  });
}

void Node::Impl::failed(GroupId group, const Error& why) {
  report_failure(group, why);
  groups_.at(group)->publish_status();
  groups_.at(group)->end_early(why);
}

void Node::Impl::leader_changed(GroupId group, NodeId leader, Term term) {
  groups_.at(group)->publish_status();
  if (!options_.on_leader_change) return;
  strand_.post([alive = alive_, call = options_.on_leader_change, group, leader, term] {
    if (!alive.expired()) call(group, leader, term);
  });
}

// The watch repeats its report, so a group that is just starting fails too.
void Node::Impl::lost_folder(const Error& why) {
  const bool is_news = !std::exchange(has_lost_folder_, true);
  if (is_news && groups_.empty()) {
    RAFT_LOG(log_, error, why.detail);
    report_failure(GroupId{}, why);
  }
  const Completing completing(is_completing_);
  for (const auto& [id, group] : groups_) host_.failed(id, why);
}

// --- stopping ---

void Node::Impl::stop(Duration grace, node::Call<> call) {
  if (is_stopped_ || stopping_) return call.complete_later(node::node_stopped());
  refuse_groups();
  take_in_groups();
  // The stores are about to close, which writes to their folders.
  if (const Result<void> checked = folder_watch_.check(); !checked) lost_folder(checked.error());
  stopping_ = std::move(call);
  host_.stop(replica::after(now(), grace));
  for (auto& [id, group] : groups_) group->end_early(node::node_stopped());
  // A tick finishes the stop, also if no group has ever run.
  if (!std::exchange(is_ticking_, true)) schedule_tick();
}

void Node::Impl::refuse_groups() {
  const util::MutexLock lock(slots_mutex_);
  takes_groups_ = false;
}

void Node::Impl::finish_stopping() {
  if (std::exchange(is_stopped_, true)) return;
  refuse_groups();
  take_in_groups();
  {
    const Completing completing(is_completing_);
    for (Group::Impl* group : all_groups()) group->close();
    host_.close();
    for (auto& [id, ending] : endings_) {
      for (node::Call<>& call : std::exchange(ending.calls, {}))
        call.complete(node::node_stopped());
    }
  }
  transport_.close();
  timer_.cancel();
  stall_watch_.stop();
  life_.reset();
  if (auto call = std::exchange(stopping_, std::nullopt)) call->complete_later({});
}

// --- identity ---

void Node::Impl::publish() {
  TransportStatus transport = transport_.status();
  const util::MutexLock lock(published_mutex_);
  published_transport_ = std::move(transport);
}

NodeIdentity Node::Impl::identity() const {
  const auto own = directory_->identity();
  return {own->node, own->instance, own->cluster, own->boot, !own->joining.empty(), address()};
}

TransportStatus Node::Impl::transport_status() const {
  const util::MutexLock lock(published_mutex_);
  return published_transport_;
}

std::string Node::Impl::address() const {
  return options_.advertise.empty() ? transport_.local_address() : options_.advertise;
}

Instant Node::Impl::now() { return node::boot_time_now(); }

Duration Node::Impl::date() { return std::chrono::system_clock::now().time_since_epoch(); }
std::unique_ptr<replica::Hash> Node::Impl::quick_hash() { return node::quick_hash(); }

std::uint64_t Node::Impl::clock_id() { return node::boot_clock_id(); }

replica::Home Node::Impl::home() const {
  // No peer can know a port that the system has just chosen.
  const Result<Address> listen = parse_address(options_.listen);
  const bool is_new = options_.advertise.empty() && listen && listen->port == 0;
  return {address(), options_.data_dir, is_new ? Duration{0} : replica::founding_quiet};
}

void Node::Impl::introduce_to(const std::string& address) {
  if (address == this->address()) return;
  if (const auto checked = wire::check_dialable(address); !checked) {
    RAFT_LOG(log_, warning, "introduce_to() does nothing: " + checked.error().detail);
    return;
  }
  transport_.introduce(address, GroupId{}, std::nullopt, [](const Result<Introduction>&) {});
}

}  // namespace raft
