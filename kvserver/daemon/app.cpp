#include "kvserver/daemon/app.hpp"

#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <libraft/node.hpp>
#include "kvserver/api/documents.hpp"
#include "kvserver/api/help.hpp"
#include "kvserver/api/service.hpp"
#include "kvserver/cache/group_backend.hpp"
#include "kvserver/cache/housekeeper.hpp"
#include "kvserver/config/exit_code.hpp"
#include "kvserver/daemon/advice.hpp"
#include "kvserver/daemon/caretaker.hpp"
#include "kvserver/daemon/cores.hpp"
#include "kvserver/daemon/data_folder.hpp"
#include "kvserver/daemon/find_cluster.hpp"
#include "kvserver/daemon/host_names.hpp"
#include "kvserver/daemon/joining.hpp"
#include "kvserver/daemon/next_start.hpp"
#include "kvserver/daemon/raft_options.hpp"
#include "kvserver/daemon/replacing.hpp"
#include "kvserver/daemon/secret_reloader.hpp"
#include "kvserver/daemon/secrets.hpp"
#include "kvserver/daemon/shutdown.hpp"
#include "kvserver/daemon/system.hpp"
#include "kvserver/http/http_server.hpp"
#include "kvserver/legacy/converter.hpp"
#include "kvserver/store/heap.hpp"

namespace kv {
namespace {

namespace asio = boost::asio;

// Bodies of membership requests, however small values are.
constexpr std::size_t document_bytes_max = std::size_t{4} << 10;

// Room for the largest value in base64.
constexpr std::size_t batch_bytes_max = std::size_t{6} << 20;

Failure failure_of(const raft::Error& error) {
  return {exit_code_of(error.code), error.detail, error.cause};
}

const char* allocator() {
  return uses_jemalloc() ? "the allocator is jemalloc" : "the allocator is the system's";
}

class App {
 public:
  App(const Configuration& configuration, const Launch& launch)
      : options_(configuration.options),
        launch_(launch),
        log_(options_.log.format, options_.log.levels),
        shutdown_(context_, log_),
        reloader_(context_, options_, log_,
                  {[this] { return node_->reload_tls(); }, [this] { use_reloaded_secrets(); }}) {
    if (!configuration.only_checks)
      log_.info(version_line() + " starts: " + security() + ", " + allocator());
    for (const std::string& line : configuration.warnings) log_.warning(line);
    for (const std::string& line : loopback_warnings(options_)) log_.warning(line);
  }

  int check() {
    std::vector<std::string> warnings;
    const Failure failure = check_files(options_, warnings);
    for (const std::string& warning : warnings) log_.warning(warning);
    if (failure) return end(failure);
    std::puts("the configuration is good");
    return exit_code::success;
  }

  int run(const Configuration& configuration) {
    reloader_.watch_hangups();
    reloader_.watch_secrets();
    if (Failure failure = open()) {
      failure.text += advice(failure.exit_code, failure.cause);
      return end(failure);
    }
    watch_next_start(configuration);
    start_serving();
    asio::co_spawn(node_->executor(), begin(), asio::detached);
    context_.run();
    if (launch_.exits_once_joined && !is_accepted_ && shutdown_.exit_code() == exit_code::success) {
      return end({exit_code::failure, "the replacement was interrupted; repeat the command"});
    }
    return shutdown_.exit_code();
  }

 private:
  // What may fail before anything runs, the cheapest first: nothing is written to a data directory
  // while a port is in use.
  Failure open() {
    if (Failure failure = launch_.replaces ? Failure{} : refuse_to_guess(options_)) return failure;
    auto listener = HttpListener::open(options_.http);
    if (!listener && launch_.replaces) {
      const std::string node = raft::to_string(options_.node);
      return {exit_code::failure, listener.error().detail + "; if node " + node +
                                      " is running, stop it first: systemctl stop kvserver@" +
                                      node};
    }
    if (!listener) {
      return {
          exit_code::failure,
          listener.error().detail + "; choose another address with --http, if that one is in use"};
    }
    listener_ = *std::move(listener);
    listening_ = listener_->address();
    if (Failure failure = read_secrets()) return failure;
    if (Failure failure = open_folder()) return failure;
    if (launch_.replaces) {
      if (Failure failure = refuse_token_without_tls(options_)) return failure;
      if (Failure failure = prepare_replacement(options_, contacts_, log_)) return failure;
    }
    if (Failure failure = open_node()) return failure;
    if (Failure failure = open_store()) return failure;
    secure_node_files(data_);
    return {};
  }

  Failure open_node() {
    raft::NodeOptions options = node_options(options_, data_, log_);
    options.on_failure = [this](raft::GroupId, const raft::Error& error) { fail(error); };
    auto node = raft::Node::open(context_, std::move(options), &legacy::converter());
    if (!node) return failure_of(node.error());
    node_ = *std::move(node);
    return {};
  }

  Failure read_secrets() {
    if (Failure failure = reloader_.read()) return failure;
    auto contacts = read_contacts(options_);
    if (!contacts) return {exit_code::usage, contacts.error().detail};
    contacts_ = *std::move(contacts);
    return {};
  }

  void use_reloaded_secrets() {
    serve_with_secrets();
    show_file_errors();
  }

  void serve_with_secrets() {
    const Secrets& secrets = reloader_.secrets();
    server_->set_tls(secrets.tls);
    counters_.certificate = secrets.expiry;
    service_->set_tokens(secrets.tokens);
    service_->set_certified_names(certified_names(secrets.tls));
  }

  Failure open_folder() {
    data_ = options_.data;
    if (options_.dev) {
      shutdown_.defer_signals();  // Only an orderly end removes the folder.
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
    store_kind_ = *kind;
    mark_store(data_, *kind);
    const std::uint64_t usual =
        *kind == StoreKind::memory ? default_data_limit(usable_memory()) : 0;
    data_bytes_max_ = options_.data_bytes_max.value_or(usual);
    if (*kind == StoreKind::memory) {
      start_heap_thread();
      store_ = Store::in_memory(options_.watch_history_bytes);
      return {};
    }
    raft::DiskMapOptions options = Store::disk_options();
    options.log = log_.sink();
    auto store = Store::on_disk(data_ + "/kv", options, options_.watch_history_bytes);
    if (!store &&
        (store.code() == raft::Errc::corrupt || store.code() == raft::Errc::data_missing)) {
      // Only the log tells whether there are peers, and it can be read only while no node has it
      // open.
      node_.reset();
      if (!can_heal(data_)) return failure_of(store.error());
      if (Failure failure = open_node()) return failure;
      log_.warning(store.error().detail + "; the store is set aside, and this node heals");
      const auto moved = raft::quarantine_disk_map(data_ + "/kv");
      if (!moved) return failure_of(moved.error());
      store = Store::on_disk(data_ + "/kv", options, options_.watch_history_bytes);
    }
    if (!store) return failure_of(store.error());
    store_ = *std::move(store);
    return {};
  }

  asio::awaitable<void> begin() {
    auto founding = co_await joining_->decide();
    if (!founding || shutdown_.has_begun()) co_return;
    if (!co_await start_group(*std::move(founding)) || shutdown_.has_begun()) co_return;
    caretaker_->start();
    housekeeper_->start();
    greet();
    if (options_.joins_as_learner) co_await joining_->ask_to_be_added(http_address());
    co_await joining_->wait_until_accepted();
    is_accepted_ = !shutdown_.has_begun();
    if (is_accepted_) notify("READY=1");
    if (launch_.exits_once_joined) shutdown_.begin();
    founding = co_await joining_->reconsider();
    if (founding) co_await start_group(*std::move(founding));
  }

  // To read the log and restore the store may take minutes, in which clients and signals are heard.
  asio::awaitable<bool> start_group(raft::Founding founding) {
    const raft::GroupOptions options = group_options(options_, std::move(founding), http_address());
    raft::Result<raft::Group*> group = nullptr;
    const auto recover = [&]() -> asio::awaitable<void> {
      group = node_->start_group(options, store_->machine());
      co_return;
    };
    shutdown_.set_recovering(true);
    co_await asio::co_spawn(recovery_, recover, asio::use_awaitable);
    shutdown_.set_recovering(false);
    if (!group) {
      const bool is_usage = group.code() == raft::Errc::invalid_argument;
      const int code = is_usage ? exit_code::usage : exit_code_of(group.code());
      const bool is_conflict = group.code() == raft::Errc::conflict;
      const raft::ClusterId target = options.founding.cluster;
      const bool joins_another = is_conflict && target && target != node_->identity().cluster;
      shutdown_.fail(code, group.error().detail +
                               (joins_another ? conflict_advice
                                              : advice(code, group.error().cause, is_conflict)));
      co_return false;
    }
    group_ = *group;
    backend_->attach(*group_);
    joining_->attach(*group_);
    if (!options_.dev) shutdown_.prepare_with(*group_, options_.stop_budget);
    co_return true;
  }

  // Clients are answered from the start on: to find a cluster may take long, and a node that says
  // nothing meanwhile looks dead to whoever watches it.
  void start_serving() {
    RouteLimits limits;
    limits.value_bytes_max = options_.value_bytes_max;
    limits.host_names = options_.host_names;
    HttpLimits http_limits = within({}, descriptors_max_);
    http_limits.idle = options_.idle_timeout;
    http_limits.read.body_bytes_max = std::max(options_.value_bytes_max, document_bytes_max);
    http_limits.read.body_advice = " (--max-value)";
    http_limits.read.bulk_path = "/v1/batch";
    http_limits.read.bulk_bytes_max = batch_bytes_max;
    if (http_limits.connections_max < HttpLimits{}.connections_max) {
      log_.warning("at most " + std::to_string(http_limits.connections_max) +
                   " clients may connect: the limit of open files is low (ulimit -n, LimitNOFILE)");
    }
    backend_ = std::make_unique<GroupBackend>(*node_, *store_);
    CacheLimits cache_limits;
    cache_limits.data_bytes_max = data_bytes_max_;
    const bool has_default_limit = !options_.data_bytes_max && data_bytes_max_ != 0;
    if (has_default_limit) cache_limits.former_bytes_max = usable_memory() / 2;
    cache_limits.default_ttl = options_.default_ttl;
    cache_ = std::make_unique<Cache>(*backend_, cache_limits);
    service_ = std::make_unique<Service>(*cache_, limits, counters_, &requests_);
    server_ = std::make_unique<HttpServer>(
        listener_->take(node_->executor()), *service_, counters_, http_limits,
        [this](raft::LogLevel level, const std::string& line) { log_.write(level, "http", line); },
        io_threads_);
    if (io_threads_ != 0) log_.info("I/O threads for clients: " + std::to_string(io_threads_));
    serve_with_secrets();
    server_->start();
    caretaker_ = std::make_unique<Caretaker>(*cache_, counters_, requests_, log_);
    housekeeper_ = std::make_unique<Housekeeper>(
        *cache_, bytes_below(data_ + "/kv") + bytes_below(node_files(data_).snapshots_path()),
        [this](const std::string& line) { log_.warning(line); });
    joining_ = std::make_unique<Joining>(options_, data_, contacts_, *node_, shutdown_, log_);
    shutdown_.watch({*node_, *cache_, *server_, counters_, *caretaker_, *housekeeper_});
  }

  std::string security() const {
    const char* tls = !options_.tls                     ? "off"
                      : options_.tls->authority.empty() ? "on for clients only"
                                                        : "on";
    return std::string("TLS is ") + tls + ", tokens are " +
           (options_.token_file.empty() ? "off" : "on");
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

  void watch_next_start(const Configuration& configuration) {
    const std::vector<std::string> arguments(launch_.words.begin() + 1, launch_.words.end());
    next_start_.emplace(configuration, arguments, *node_, [this](std::string found) {
      asio::post(context_, [this, error = std::move(found)] {
        if (std::exchange(start_error_, error) == error) return;
        show_file_errors();
        error.empty() ? log_.info("the files for the next start are usable again")
                      : log_.error("the next start would fail: " + error);
      });
    });
  }

  void show_file_errors() {
    counters_.has_unusable_files = reloader_.has_error() || !start_error_.empty();
  }

  // What libraft says when the group cannot go on.
  void fail(const raft::Error& error) {
    if (error.code == raft::Errc::stopped) {
      // The directory is no longer the one that was opened. Closing the stores could write into
      // files that were copied over theirs.
      log_.error(error.detail);
      log_.flush();
      std::_Exit(exit_code::failure);
    }
    if (joining_->joins_after(error)) return;
    const std::string why =
        error.detail.empty() ? std::string(raft::message(error.code)) : error.detail;
    const int code = joining_->exit_code_for(error.code);
    shutdown_.fail(
        code, why + advice(code, error.cause, /*is_refused=*/error.code == raft::Errc::id_taken) +
                  joining_->advice(error));
  }

  std::string advice(int code, raft::Cause cause, bool is_refused = false) const {
    FailedNode node{launch_.words, {}, joining_ && joining_->is_founding(), is_refused};
    return failure_advice(options_, code, cause, std::move(node), group_);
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

  Options options_;  // A replacement changes how the node begins.
  const Launch launch_;
  bool is_accepted_ = false;  // By its cluster, if the node has asked to join.
  StoreKind store_kind_ = StoreKind::memory;
  const std::size_t descriptors_max_ = raise_descriptor_limit();  // Before anything is opened.
  const std::size_t io_threads_ = options_.io_threads.value_or(default_io_threads(usable_cores()));
  const raft::LogWriter log_;
  RequestLog requests_{log_, options_.log.levels.of("http") == raft::LogLevel::debug};
  // Connections count here until the context has dropped the last of them.
  HttpCounters counters_;
  asio::io_context context_{1};
  Shutdown shutdown_;
  SecretReloader reloader_;
  std::string start_error_;  // Why the next start would fail; empty if it would not.

  // In the order in which they are made; each needs those above.
  std::unique_ptr<TemporaryFolder> temporary_;
  std::string data_;
  std::unique_ptr<HttpListener> listener_;
  std::string listening_;  // The listener's real address.
  Contacts contacts_;      // Of the cluster to join.
  std::unique_ptr<Store> store_;
  std::uint64_t data_bytes_max_ = 0;
  std::unique_ptr<raft::Node> node_;
  std::optional<NextStart> next_start_;
  raft::Group* group_ = nullptr;
  std::unique_ptr<GroupBackend> backend_;
  std::unique_ptr<Cache> cache_;
  std::unique_ptr<Service> service_;
  std::unique_ptr<HttpServer> server_;
  std::unique_ptr<Caretaker> caretaker_;
  std::unique_ptr<Housekeeper> housekeeper_;
  std::unique_ptr<Joining> joining_;
  ThreadPool recovery_{1};
};

}  // namespace

int run(const Configuration& configuration, const Launch& launch) {
  // A client or peer that goes away is an error of its connection, not the end of the process.
  std::signal(SIGPIPE, SIG_IGN);
  // What clients keep here is nobody else's business, and RocksDB leaves modes to the process.
  ::umask(S_IRWXG | S_IRWXO);
  App app(configuration, launch);
  return configuration.only_checks ? app.check() : app.run(configuration);
}

}  // namespace kv
