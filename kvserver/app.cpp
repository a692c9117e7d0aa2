#include "kvserver/app.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/signal_set.hpp>
#include <boost/asio/thread_pool.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <libraft/node.hpp>
#include <libraft/offline.hpp>
#include "kvserver/api/group_backend.hpp"
#include "kvserver/api/help.hpp"
#include "kvserver/api/service.hpp"
#include "kvserver/http/http_server.hpp"
#include "kvserver/legacy/converter.hpp"
#include "kvserver/process/caretaker.hpp"
#include "kvserver/process/data_folder.hpp"
#include "kvserver/process/exit_code.hpp"
#include "kvserver/process/find_cluster.hpp"
#include "kvserver/process/system.hpp"

namespace kv {
namespace {

namespace asio = boost::asio;
using boost::system::error_code;

constexpr auto stop_grace = std::chrono::seconds(10);
constexpr auto last_replies_grace = std::chrono::seconds(1);
constexpr unsigned last_steps_seconds = 5;

// What a command has besides key and value, generously.
constexpr std::size_t command_overhead = key_bytes_max + 256;

// Bodies of membership requests, however small values are.
constexpr std::size_t document_bytes_max = std::size_t{4} << 10;

const std::string ways_to_begin =
    "To found a new cluster, add --bootstrap; to join one, add --join=HOST:PORT with the --http "
    "address of any of its nodes";

const std::string conflict_advice =
    "; to go on with that, start this node with --bootstrap instead of --join; to join, give it an "
    "empty directory with --data";

class App {
 public:
  explicit App(const Configuration& configuration)
      : options_(configuration.options),
        log_(options_.log_format, options_.log_levels),
        signals_(context_, SIGINT, SIGTERM),
        hangups_(context_, SIGHUP) {
    for (const std::string& line : configuration.warnings) log_.warning(line);
  }

  int check() {
    if (const Failure failure = read_secrets()) return end(failure);
    if (const Failure failure = verify_restore()) return end(failure);
    std::puts("the configuration is good");
    return exit_code::success;
  }

  int run() {
    watch_signals();
    if (Failure failure = open()) return end(failure);
    asio::co_spawn(node_->executor(), begin(), asio::detached);
    context_.run();
    return exit_code_;
  }

 private:
  using Condition = std::function<bool()>;

  // What may fail before anything runs, the cheapest first: nothing is written to a data directory
  // while a port is in use.
  Failure open() {
    if (Failure failure = refuse_to_guess()) return failure;
    auto listener = HttpListener::open(options_.http);
    if (!listener) {
      return {
          exit_code::failure,
          listener.error().detail + "; choose another address with --http, if that one is in use"};
    }
    listener_ = *std::move(listener);
    listening_ = listener_->address();
    if (Failure failure = read_secrets()) return failure;
    if (Failure failure = open_folder()) return failure;

    auto node = raft::Node::open(context_, node_options(), &legacy::converter());
    if (!node) return {exit_code_of(node.code()), node.error().detail};
    node_ = *std::move(node);
    return open_store();
  }

  // A start with nothing to go on from, and nothing to begin with, leaves nothing behind either.
  Failure refuse_to_guess() const {
    const bool begins = options_.bootstrap || options_.join_wait || !options_.join.empty();
    if (content_of(options_.data) == FolderContent::data) return {};
    if (!begins) return {exit_code::usage, options_.data + " holds no data. " + ways_to_begin};
    return verify_restore();
  }

  Failure verify_restore() const {
    if (options_.restore.empty() || content_of(options_.data) == FolderContent::data) return {};
    const auto backup = raft::verify_backup(options_.restore);
    if (backup) return {};
    return {exit_code::data_missing, "--restore: " + backup.error().detail};
  }

  Failure read_secrets() {
    if (const auto read = read_own_secrets(); !read) return {exit_code::usage, read.error().detail};
    contacts_.addresses = options_.join;
    if (options_.tls) {
      auto tls = read_client_tls(options_.tls->authority);
      if (!tls) return {exit_code::usage, tls.error().detail};
      contacts_.tls = *std::move(tls);
    }
    if (options_.join_token_file.empty()) return {};
    const auto token = read_token(options_.join_token_file, Right::admin);
    if (!token) return {exit_code::usage, token.error().detail};
    contacts_.token = *token;
    return {};
  }

  // The files that SIGHUP reads again. All of them are good, or none is used.
  raft::Result<void> read_own_secrets() {
    HttpTls tls;
    std::shared_ptr<const Tokens> tokens;
    if (options_.tls) {
      auto read =
          read_server_tls(options_.tls->certificate, options_.tls->key, options_.tls->authority);
      if (!read) return read.error();
      tls = *std::move(read);
    }
    if (!options_.token_file.empty()) {
      auto read = Tokens::read(options_.token_file);
      if (!read) return read.error();
      tokens = *std::move(read);
    }
    if (options_.tls && !options_.tls->authority.empty()) {
      const auto accepted = node_ ? node_->reload_tls() : raft::check(*options_.tls);
      if (!accepted) return accepted.error();
    }
    tls_ = std::move(tls);
    tokens_ = std::move(tokens);
    return {};
  }

  Failure open_folder() {
    data_ = options_.data;
    if (options_.dev) {
      auto folder = TemporaryFolder::make();
      if (!folder) return {exit_code::cannot_create, folder.error().detail};
      temporary_ = *std::move(folder);
      data_ = temporary_->path();
    }
    const Failure result = prepare_data_folder(data_);
    if (!result && !result.text.empty()) log_.warning(result.text);
    return result;
  }

  // The node is open by now, so the directory is this process's alone.
  Failure open_store() {
    const bool is_begun = bool{node_->identity().cluster};
    const auto kind = choose_store(data_, options_.store, is_begun);
    if (!kind) {
      const bool is_usage = kind.code() == raft::Errc::invalid_argument;
      return {is_usage ? exit_code::usage : exit_code::storage, kind.error().detail};
    }
    // A snapshot that is under way may hold as much again of what has been replaced.
    const std::uint64_t usual = *kind == StoreKind::memory ? usable_memory() / 2 : 0;
    data_bytes_max_ = options_.data_bytes_max.value_or(usual);
    if (*kind == StoreKind::memory) {
      store_ = Store::in_memory(options_.watch_history_bytes);
      return {};
    }
    raft::DiskMapOptions options;
    options.log = log_.sink();
    auto store = Store::on_disk(data_ + "/kv", options, options_.watch_history_bytes);
    if (!store) return {exit_code_of(store.code()), store.error().detail};
    store_ = *std::move(store);
    return {};
  }

  raft::NodeOptions node_options() {
    raft::NodeOptions options;
    options.id = options_.node;
    options.data_dir = data_;
    options.listen = to_string(options_.raft);
    options.advertise = options_.advertise_raft;
    if (options_.tls && !options_.tls->authority.empty()) options.tls = options_.tls;
    options.log_level = options_.log_levels.lowest();
    options.log = log_.sink();
    options.on_failure = [this](raft::GroupId, const raft::Error& error) { fail(error); };
    return options;
  }

  raft::GroupOptions group_options(raft::Founding founding) const {
    raft::GroupOptions options;
    options.founding = std::move(founding);
    options.attributes = http_address();
    options.thrifty = !options_.send_to_all;
    options.timing.heartbeat = options_.heartbeat;
    options.timing.election_timeout = options_.election_timeout;
    options.limits.command_bytes_max =
        std::max(options.limits.command_bytes_max, options_.value_bytes_max + command_overhead);
    options.limits.log_cache_bytes = options_.log_cache_bytes;
    options.retention.snapshot_log_bytes = options_.snapshot_log_bytes;
    return options;
  }

  // Clients are answered from the start on: to find a cluster may take long, and a node that says
  // nothing meanwhile looks dead to whoever watches it.
  asio::awaitable<void> begin() {
    start_serving();
    auto founding = co_await found();
    if (!founding || stopping_) co_return;
    if (!co_await start_group(*std::move(founding)) || stopping_) co_return;
    greet();
    notify("READY=1");
  }

  // How this node comes into a cluster. Absent: it does not, and fail() has said why.
  asio::awaitable<std::optional<raft::Founding>> found() {
    const raft::NodeIdentity identity = node_->identity();
    // Who was being taken in, which may have come to nothing, still asks whom it is told to ask.
    const bool asks_again = identity.joining && !options_.join.empty();
    if (identity.cluster && !asks_again) co_return go_on_in(identity);
    if (!options_.join.empty()) co_return co_await join();
    raft::Founding founding;
    founding.bootstrap = options_.bootstrap;
    founding.backup = options_.restore;
    founding.wait_to_be_added = options_.join_wait;
    // A node that waits to be added does so after a restart, too, without a word.
    if (options_.bootstrap || options_.join_wait || identity.joining) co_return founding;
    fail(exit_code::usage, data_ + " belongs to no cluster yet. " + ways_to_begin);
    co_return std::nullopt;
  }

  // The directory belongs to a cluster, or is on its way into one: what was begun goes on, whatever
  // the flags say. Only a founding that was interrupted still heeds --bootstrap: libraft knows.
  raft::Founding go_on_in(const raft::NodeIdentity& identity) {
    raft::Founding founding;
    founding.bootstrap = options_.bootstrap;
    founding.join_timeout = options_.join_timeout;
    if (options_.join_wait) log_.info(ignored("--join", identity));
    if (!options_.restore.empty()) log_.info(ignored("--restore", identity));
    if (!options_.join.empty()) {
      asio::co_spawn(node_->executor(), look_for_members(identity), asio::detached);
    }
    return founding;
  }

  // Somebody may mean another cluster than the one whose data this is. The node serves meanwhile:
  // when all nodes start at once, the ones to ask are not up yet, and they wait for this one. When
  // all have moved, only these addresses lead the members to each other.
  asio::awaitable<void> look_for_members(raft::NodeIdentity identity) {
    constexpr auto patience = std::chrono::seconds(5);
    auto until = std::chrono::steady_clock::now() + patience;
    asio::steady_timer pause(node_->executor());
    for (bool was_told = false; !stopping_; was_told = true) {
      const auto target = co_await ask_for_cluster(contacts_);
      if (stopping_) co_return;
      if (group_ == nullptr) until = std::chrono::steady_clock::now() + patience;
      const bool is_alone = group_ != nullptr && is_only_member();
      const bool is_led = group_ != nullptr && group_->status().leader;
      if (target && target->cluster != identity.cluster) {
        const std::string where =
            data_ + " belongs to a node of cluster " + raft::to_string(identity.cluster) +
            ", but --join leads to cluster " + raft::to_string(target->cluster) + "; ";
        // The other cluster may be the error: one that a member has founded whose disk is lost.
        // That one ends as soon as this node calls it, and then the members here have a leader.
        if (is_alone || (!is_led && std::chrono::steady_clock::now() > until)) {
          co_return fail(exit_code::identity, where +
                                                  "start this node without --join, or give it an "
                                                  "empty directory with --data");
        }
        if (!was_told) log_.warning(where + "this node stays with the members that it knows");
      } else if (!was_told) {
        log_.info(ignored("--join", identity) + (target ? "" : " (" + target.error().detail + ")"));
      }
      if (is_led) co_return;
      if (target) {
        for (const std::string& address : target->raft) node_->introduce_to(address);
      }
      error_code ignored;
      pause.expires_after(std::chrono::seconds(1));
      co_await pause.async_wait(asio::redirect_error(asio::use_awaitable, ignored));
    }
  }

  bool is_only_member() const {
    return group_->status().membership.membership->members.size() <= 1;
  }

  std::string ignored(const std::string& flag, const raft::NodeIdentity& identity) const {
    return flag + " is ignored: " + data_ + " belongs to a node of cluster " +
           raft::to_string(identity.cluster) + " already";
  }

  asio::awaitable<std::optional<raft::Founding>> join() {
    const auto started = std::chrono::steady_clock::now();
    auto target = co_await find_cluster(contacts_, options_.join_timeout, log_);
    if (stopping_) co_return std::nullopt;
    if (!target) {
      fail(exit_code::unreachable, "nobody to join answers: " + target.error().detail);
      co_return std::nullopt;
    }
    raft::Founding founding;
    founding.cluster = target->cluster;
    founding.join = std::move(target->raft);
    // Some is left at least: 0 would mean for ever.
    founding.join_timeout = std::max<raft::Duration>(
        options_.join_timeout - (std::chrono::steady_clock::now() - started),
        std::chrono::milliseconds(100));
    log_.info("joining cluster " + raft::to_string(founding.cluster) + " through " +
              founding.join.front());
    co_return founding;
  }

  // To read the log and restore the store may take minutes, in which clients and signals are heard.
  asio::awaitable<bool> start_group(raft::Founding founding) {
    const raft::GroupOptions options = group_options(std::move(founding));
    raft::Result<raft::Group*> group = nullptr;
    const auto recover = [&]() -> asio::awaitable<void> {
      group = node_->start_group(options, store_->machine());
      co_return;
    };
    is_recovering_ = true;
    co_await asio::co_spawn(recovery_, recover, asio::use_awaitable);
    is_recovering_ = false;
    if (!group) {
      const bool is_usage = group.code() == raft::Errc::invalid_argument;
      std::string advice;
      if (group.code() == raft::Errc::conflict) advice = conflict_advice;
      fail(is_usage ? exit_code::usage : exit_code_of(group.code()), group.error().detail + advice);
      co_return false;
    }
    group_ = *group;
    backend_->attach(*group_);
    caretaker_ =
        std::make_unique<Caretaker>(*node_, *group_, *backend_, data_bytes_max_, counters_, log_);
    caretaker_->start();
    co_return true;
  }

  void start_serving() {
    RouteLimits limits;
    limits.value_bytes_max = options_.value_bytes_max;
    limits.data_bytes_max = data_bytes_max_;
    limits.host_names = options_.host_names;
    HttpLimits http_limits = within({}, descriptors_max_);
    http_limits.idle = options_.idle_timeout;
    http_limits.read.body_bytes_max = std::max(options_.value_bytes_max, document_bytes_max);
    if (http_limits.connections_max < HttpLimits{}.connections_max) {
      log_.warning("at most " + std::to_string(http_limits.connections_max) +
                   " clients may connect: the limit of open files is low (ulimit -n, LimitNOFILE)");
    }
    backend_ = std::make_unique<GroupBackend>(*node_, *store_, log_folder());
    service_ = std::make_unique<Service>(*backend_, limits, counters_);
    // Connections are served where the group runs, so that no request crosses threads.
    server_ = std::make_unique<HttpServer>(
        listener_->take(node_->executor()), *service_, counters_, http_limits,
        [this](raft::LogLevel level, const std::string& line) { log_.write(level, "http", line); });
    server_->set_tls(tls_);
    service_->set_tokens(tokens_);
    server_->start();
  }

  void greet() const {
    const raft::Status status = group_->status();
    std::string role = "not yet a member";
    if (status.is_member) {
      const raft::Member* self = status.membership.membership->find(status.id);
      role = self != nullptr ? std::string(to_string(self->role)) : "member";
    }
    log_.info(version_line() + " node " + raft::to_string(options_.node) + ": http " + listening_ +
              ", raft " + node_->address() + ", data " + data_ + ", " + role + ", last index " +
              raft::to_string(status.last_index));
  }

  void watch_signals() {
    signals_.async_wait([this](error_code error, int signal) {
      if (error) return;
      log_.info(std::string(signal == SIGINT ? "SIGINT" : "SIGTERM") +
                ": handing over and finishing; a second one ends at once");
      // From now on these signals do what they do by default: they end the process.
      signals_.clear();
      stop();
    });
    watch_hangups();
  }

  void watch_hangups() {
    hangups_.async_wait([this](error_code error, int) {
      if (error) return;
      reload();
      watch_hangups();
    });
  }

  // Files are small, so this may be done where everything runs.
  void reload() {
    if (!options_.tls && options_.token_file.empty()) {
      return log_.info("SIGHUP: there is nothing to reload");
    }
    if (const auto read = read_own_secrets(); !read) {
      return log_.error("SIGHUP: the former files stay in use: " + read.error().detail);
    }
    if (server_) {
      server_->set_tls(tls_);
      service_->set_tokens(tokens_);
    }
    log_.info("SIGHUP: files of TLS and tokens reloaded");
  }

  void stop() {
    if (stopping_) return;
    stopping_ = true;
    notify("STOPPING=1");
    // A restore cannot be interrupted. What it has done until now, the next start does again.
    if (is_recovering_) {
      log_.flush();
      std::_Exit(exit_code_);
    }
    asio::co_spawn(node_->executor(), take_apart(), asio::detached);
  }

  // Requests under way are finished first, uploads included, then leadership is handed over. Those
  // that wait for a leader in vain were not applied: they end with the node.
  asio::awaitable<void> take_apart() {
    const auto until = std::chrono::steady_clock::now() + stop_grace;
    if (caretaker_) caretaker_->stop();
    if (server_) {
      service_->drain();
      server_->drain();
    }
    const auto has_leader = [this] { return group_ != nullptr && group_->status().leader; };
    const Condition is_answered = [&] { return !server_ || server_->has_ended() || !has_leader(); };
    const Condition is_empty = [this] { return counters_.connections_open == 0; };
    co_await wait(stop_grace, is_answered);
    const raft::Duration rest = until - std::chrono::steady_clock::now();
    const raft::Duration grace =
        has_leader() ? std::max<raft::Duration>(rest, last_replies_grace) : raft::Duration(0);
    error_code ignored;
    co_await node_->async_stop(grace, asio::redirect_error(asio::use_awaitable, ignored));
    co_await wait(last_replies_grace, is_empty);
    if (server_) server_->close();
    log_.info("stopped");
    context_.stop();
    // A snapshot that is being restored would hold the end up. The next start does that again.
    if (exit_code_ != exit_code::success) co_return;
    std::signal(SIGALRM, [](int) { std::_Exit(exit_code::success); });
    ::alarm(last_steps_seconds);
  }

  // Until the condition holds, for so long at most.
  asio::awaitable<void> wait(raft::Duration limit, const Condition& condition) {
    const auto until = std::chrono::steady_clock::now() + limit;
    asio::steady_timer pause(node_->executor());
    while (!condition() && std::chrono::steady_clock::now() < until) {
      error_code ignored;
      pause.expires_after(std::chrono::milliseconds(5));
      co_await pause.async_wait(asio::redirect_error(asio::use_awaitable, ignored));
    }
  }

  void fail(int code, const std::string& text) {
    log_.error(text);
    if (exit_code_ == exit_code::success) exit_code_ = code;
    stop();
  }

  // What libraft says when the group cannot go on.
  void fail(const raft::Error& error) {
    const std::string why =
        error.detail.empty() ? std::string(raft::message(error.code)) : error.detail;
    std::string advice;
    if (error.code == raft::Errc::id_taken) advice = removal_advice();
    if (error.code == raft::Errc::removed) advice = return_advice();
    if (error.code == raft::Errc::timed_out) {
      advice = "; others dial this node at " + node_->address() + ", which --advertise-raft sets";
    }
    fail(exit_code_of(error.code), why + advice);
  }

  int end(const Failure& failure) {
    log_.error(failure.text);
    return failure.exit_code;
  }

  // Where clients reach this node. An address that names all interfaces is no address to dial: then
  // the host is the one that other nodes dial.
  std::string http_address() const {
    if (!options_.advertise_http.empty()) return options_.advertise_http;
    raft::Address address = options_.http;
    // The real one, where port 0 asked for any.
    if (const auto listening = raft::parse_address(listening_)) address.port = listening->port;
    if (is_wildcard(address)) {
      if (const auto dialled = raft::parse_address(node_->address())) address.host = dialled->host;
    }
    return to_string(address);
  }

  std::string removal_advice() const {
    const std::string scheme = options_.tls ? "https://" : "http://";
    const std::string where =
        options_.join.empty() ? "HOST:PORT" : to_string(options_.join.front());
    return "; to give the id to this directory, remove that member first: curl -X DELETE " +
           scheme + where + "/v1/cluster/members/" + raft::to_string(options_.node);
  }

  // What a removed node knows is of a past that the cluster has left behind.
  std::string return_advice() const {
    return "; to come back as a new member, empty " + data_ +
           " and start this node with --join=HOST:PORT, the --http address of any member";
  }

  std::string log_folder() const { return data_ + "/log"; }

  const Options options_;
  const std::size_t descriptors_max_ = raise_descriptor_limit();  // Before anything is opened.
  const raft::LogWriter log_;
  // Connections count here until the context has dropped the last of them.
  HttpCounters counters_;
  asio::io_context context_{1};
  asio::signal_set signals_;
  asio::signal_set hangups_;
  int exit_code_ = exit_code::success;
  bool stopping_ = false;

  // In the order in which they are made; each needs those above.
  std::unique_ptr<TemporaryFolder> temporary_;
  std::string data_;
  std::unique_ptr<HttpListener> listener_;
  std::string listening_;                 // The listener's real address.
  HttpTls tls_;                           // With which the server begins.
  Contacts contacts_;                     // Of the cluster to join.
  std::shared_ptr<const Tokens> tokens_;  // As tls_.
  std::unique_ptr<Store> store_;
  std::uint64_t data_bytes_max_ = 0;
  std::unique_ptr<raft::Node> node_;
  raft::Group* group_ = nullptr;
  std::unique_ptr<GroupBackend> backend_;
  std::unique_ptr<Service> service_;
  std::unique_ptr<HttpServer> server_;
  std::unique_ptr<Caretaker> caretaker_;
  asio::thread_pool recovery_{1};
  bool is_recovering_ = false;
};

}  // namespace

int run(const Configuration& configuration) {
  // A client or peer that goes away is an error of its connection, not the end of the process.
  std::signal(SIGPIPE, SIG_IGN);
  // What clients keep here is nobody else's business, and RocksDB leaves modes to the process.
  ::umask(S_IRWXG | S_IRWXO);
  App app(configuration);
  return configuration.only_checks ? app.check() : app.run();
}

}  // namespace kv
