#include <libraft/server.hpp>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/use_future.hpp>
#include <chrono>
#include <exception>
#include <future>
#include <set>
#include <string>
#include <thread>
#include <tuple>
#include <utility>

#include <libraft/node.hpp>
#include <libraft/session_pool.hpp>
#include "util/mutex.hpp"

namespace raft {
namespace {

namespace asio = boost::asio;

constexpr Duration patience_max = std::chrono::minutes(30);  // A session is remembered for longer.
constexpr Duration stop_grace = std::chrono::seconds(5);

Failure invalid(const std::string& why) { return Failure({Errc::invalid_argument, why}); }

std::string names_of(const std::map<std::uint64_t, std::string>& members) {
  std::string names;
  for (const auto& [id, address] : members) {
    names += (names.empty() ? "" : ", ") + std::to_string(id);
  }
  return names;
}

/// Starts an asynchronous operation and blocks until its handler gets the result.
template <class... Results, class Start>
std::tuple<boost::system::error_code, Results...> result_of(Start start) {
  std::promise<std::tuple<boost::system::error_code, Results...>> promise;
  auto future = promise.get_future();
  start(
      [promise = std::move(promise)](boost::system::error_code error, Results... results) mutable {
        promise.set_value({error, std::move(results)...});
      });
  return future.get();
}

ServerOptions completed(ServerOptions options) {
  if (options.patience <= Duration{0} || options.patience > patience_max) {
    throw invalid("patience must be above 0 and at most half an hour");
  }
  options.node.id = {options.id};
  options.node.data_dir = options.data_dir;
  if (options.members.empty() && options.node.listen.empty()) {
    throw invalid(
        "members is empty: name all nodes, or say in node.listen and group.founding how "
        "this one begins");
  }
  if (options.members.empty()) return options;
  const auto own = options.members.find(options.id);
  if (own == options.members.end()) {
    throw invalid("node " + std::to_string(options.id) + " is not among the members " +
                  names_of(options.members));
  }
  options.node.advertise = own->second;
  if (options.node.listen.empty()) options.node.listen = own->second;
  std::set<std::string> addresses;
  for (const auto& [id, address] : options.members) {
    if (!addresses.insert(address).second) throw invalid("two members have the address " + address);
    options.group.founding.initial_members.push_back({{id}, address});
  }
  return options;
}

}  // namespace

class Server::Impl {
 public:
  Impl(ServerOptions options, StateMachine& machine);
  ~Impl();

  Bytes execute(const Bytes& command, std::uint32_t machine_version);
  void read(const std::function<void()>& function);
  Group& group() { return *group_; }
  Node& node() { return *node_; }

 private:
  void check_thread() const;
  Failure why(boost::system::error_code error);

  const Duration patience_;
  asio::io_context context_{1};
  asio::executor_work_guard<asio::io_context::executor_type> work_{context_.get_executor()};
  std::unique_ptr<Node> node_;
  Group* group_ = nullptr;

  util::Mutex mutex_;
  SessionPool sessions_ RAFT_GUARDED_BY(mutex_);

  std::thread thread_;
};

Server::Impl::Impl(ServerOptions options, StateMachine& machine) : patience_(options.patience) {
  node_ = Node::open(context_, std::move(options.node)).value();
  group_ = node_->start_group(std::move(options.group), machine).value();
  thread_ = std::thread([this] { context_.run(); });
}

Server::Impl::~Impl() {
  result_of([&](auto handler) { node_->async_stop(stop_grace, std::move(handler)); });
  work_.reset();
  thread_.join();
}

void Server::Impl::check_thread() const {
  const bool is_own = std::this_thread::get_id() == thread_.get_id() || node_->is_worker_thread();
  if (is_own) throw invalid("a call that blocks was made by a thread that answers it");
}

Bytes Server::Impl::execute(const Bytes& command, std::uint32_t machine_version) {
  constexpr auto pause = std::chrono::milliseconds(10);
  check_thread();
  const auto until = std::chrono::steady_clock::now() + patience_;
  while (true) {
    Session session;
    {
      const util::MutexLock lock(mutex_);
      session = sessions_.take();
    }
    ProposeOptions options(session, until - std::chrono::steady_clock::now());
    options.machine_version = machine_version;
    auto [error, applied] = result_of<Applied>(
        [&](auto handler) { group_->async_propose(command, options, std::move(handler)); });
    // Nothing was executed, and what is in the way may pass: other commands, a full disk.
    const bool may_pass =
        error == Errc::session_expired || may_retry(static_cast<Errc>(error.value()));
    if (error && may_pass && until - std::chrono::steady_clock::now() > 2 * pause) {
      std::this_thread::sleep_for(pause);
      continue;
    }
    if (error) throw why(error);
    const util::MutexLock lock(mutex_);
    sessions_.give_back(std::move(session));
    return std::move(applied.reply);
  }
}

void Server::Impl::read(const std::function<void()>& function) {
  check_thread();
  std::exception_ptr thrown;
  const auto guarded = [&] {
    try {
      function();
    } catch (...) {
      thrown = std::current_exception();
    }
    return true;
  };
  const auto [error, has_run] = result_of<bool>([&](auto handler) {
    group_->async_read(ReadLevel::linearizable, patience_, guarded, std::move(handler));
  });
  if (error) throw why(error);
  if (thrown) std::rethrow_exception(thrown);
}

/// The code says whether the request was carried out; the text adds why it failed, for example
/// which nodes cannot be reached.
Failure Server::Impl::why(boost::system::error_code error) {
  const auto code = static_cast<Errc>(error.value());
  const Status status =
      asio::post(node_->executor(), asio::use_future([this] { return group_->status(); })).get();
  if (const auto& failure = status.failure) {
    const bool is_open = code == Errc::unknown_outcome;
    return Failure({code, failure->detail + (is_open ? "; this command may be executed" : "")});
  }
  std::string text = message(code);
  if (code == Errc::version_too_old) {
    text += "; the cluster has version " + to_string(status.version);
    if (!status.version_waits_for.empty()) text += ", and " + status.version_waits_for;
  } else if (!status.waiting_for.empty()) {
    text += "; " + status.waiting_for;
  } else if (status.voters_reached < status.voters_needed) {
    text += "; of " + std::to_string(status.voters_needed) + " voters that it takes " +
            std::to_string(status.voters_reached) + " are reached";
    for (const TransportStatus::Peer& peer : node_->transport_status().peers) {
      if (peer.connected) continue;
      text += ", node " + to_string(peer.id) + " at " + peer.address + ": " + peer.last_error;
    }
  }
  return Failure({code, text});
}

Server::Server(ServerOptions options, StateMachine& machine)
    : impl_(std::make_unique<Impl>(completed(std::move(options)), machine)) {}
Server::~Server() = default;
Bytes Server::execute(const Bytes& command) { return impl_->execute(command, 1); }
Bytes Server::execute_at_version(std::uint32_t machine_version, const Bytes& command) {
  return impl_->execute(command, machine_version);
}
void Server::run_read(const std::function<void()>& function) { impl_->read(function); }
Group& Server::group() { return impl_->group(); }
Node& Server::node() { return impl_->node(); }

}  // namespace raft
