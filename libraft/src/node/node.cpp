#include <libraft/node.hpp>

#include <algorithm>
#include <cstdio>
#include <utility>

#include <libraft/node_files.hpp>
#include "node/node_impl.hpp"
#include "server/port.hpp"
#include "storage/posix.hpp"
#include "transport/addresses.hpp"
#include "util/threads.hpp"

namespace raft {
namespace {

util::Log log_of(const NodeOptions& options) {
  if (options.log) return {options.log, options.log_level};
  const auto to_stderr = [](LogLevel level, std::string_view, std::string_view line) {
    std::string text = level == LogLevel::error ? "libraft: error: " : "libraft: ";
    text.append(line).append("\n");
    std::fputs(text.c_str(), stderr);
  };
  return {to_stderr, std::max(options.log_level, LogLevel::warning)};
}

// Files are opened by name for as long as the node runs, and the program may change its directory.
void make_paths_absolute(NodeOptions& options) {
  options.data_dir = storage::absolute_path(options.data_dir);
  for (std::string& folder : options.store_dirs) folder = storage::absolute_path(folder);
  if (!options.tls) return;
  for (std::string* file :
       {&options.tls->certificate, &options.tls->key, &options.tls->authority}) {
    *file = storage::absolute_path(*file);
  }
}

// A refused stop would leave the program waiting for its threads. And a negative time may be a
// spent budget as well as the overflow of "no limit", so pending requests get what a Server gives.
Duration usable_grace(Duration grace) { return grace < Duration{0} ? detail::stop_grace : grace; }

// Asio registers a context's scheduler under its type if RTTI is on, and else under its id. If the
// program and the library differ in that, Asio's sockets and timers hang or crash.
using Scheduler = boost::asio::detail::scheduler;
struct SchedulerById : boost::asio::execution_context::service {
  static constexpr const boost::asio::execution_context::id& id = Scheduler::id;
};
constexpr const char* rtti_differs =
    "the program's Asio code and libraft differ in -fno-rtti; compile both alike";

}  // namespace

Result<std::unique_ptr<Node>> Node::open(boost::asio::io_context& context, NodeOptions options) {
  return open(context, std::move(options), nullptr);
}

Result<std::unique_ptr<Node>> Node::open(const Executor& executor, NodeOptions options) {
  if (!executor) return Error{Errc::invalid_argument, "there is no executor"};
  auto& context = boost::asio::query(executor, boost::asio::execution::context);
  if (has_service<SchedulerById>(context) && !has_service<Scheduler>(context)) {
    return Error{Errc::invalid_argument, rtti_differs};
  }
  return open_on(executor, std::move(options), nullptr);
}

Result<std::unique_ptr<Node>> Node::open(boost::asio::io_context& context, NodeOptions options,
                                         const legacy::Converter* converter) {
  if (!has_service<Scheduler>(context)) return Error{Errc::invalid_argument, rtti_differs};
  return open_on(context.get_executor(), std::move(options), converter);
}

Result<std::unique_ptr<Node>> Node::open_on(const Executor& executor, NodeOptions options,
                                            const legacy::Converter* converter) {
  if (!options.id) return Error{Errc::invalid_argument, "a node's id is 1 or more"};
  if (options.data_dir.empty()) return Error{Errc::invalid_argument, "data_dir is empty"};
  if (options.advertise.empty()) {
    const Result<Address> address = parse_address(options.listen);
    if (!address) return address.error();
    if (is_wildcard(*address)) {
      return Error{Errc::invalid_argument, "other nodes cannot dial " + options.listen +
                                               ": set advertise to an address that they can"};
    }
  }
  // An earlier release may have stored a wrong address. start_group() finds out.
  if (const auto checked = wire::check_advertised(options.advertise);
      !checked && !NodeFiles(options.data_dir).has_data()) {
    return checked.error();
  }
  make_paths_absolute(options);
  util::Log log = log_of(options);
  auto directory = node::DataDirectory::open(options, log.named("storage"), converter);
  if (!directory) return directory.error();
  auto impl = util::with_threads([&]() -> Result<std::unique_ptr<Impl>> {
    return std::make_unique<Impl>(executor, std::move(options), std::move(log),
                                  *std::move(directory));
  });
  if (!impl) return impl.error();
  if (const auto listening = (*impl)->listen(); !listening) return listening.error();
  return std::unique_ptr<Node>(new Node(*std::move(impl)));
}

Node::Node(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

Node::~Node() = default;

Result<Group*> Node::start_group(GroupOptions options, StateMachine& machine) {
  return impl_->start_group(std::move(options), {&machine, [](StateMachine*) {}});
}

Result<Group*> Node::start_group(GroupOptions options, std::unique_ptr<StateMachine> machine) {
  if (!machine) return Error{Errc::invalid_argument, "there is no state machine"};
  return impl_->start_group(std::move(options),
                            {machine.release(), [](StateMachine* own) { delete own; }});
}

Result<void> Node::erase_group(GroupId id) { return impl_->erase_group(id); }
Result<void> Node::delete_group(GroupId id) { return impl_->delete_group(id); }
Result<void> Node::recover_group(GroupId lost, GroupId fresh, StateMachine& machine) {
  return impl_->recover_group(lost, fresh, machine);
}
std::vector<GroupId> Node::groups() const { return impl_->running_groups(); }
Group* Node::group(GroupId id) const { return impl_->running_group(id); }
Result<std::vector<GroupId>> Node::stored_groups() const { return impl_->stored_groups(); }

void Node::start_stop_group(detail::Completion<> done, GroupId id, Duration grace) {
  const auto work = impl_->strand().work();
  node::Call<> call = impl_->make_call(std::move(done));
  if (impl_->alive().expired()) return call.complete_later(node::node_stopped());
  impl_->strand().post(
      [impl = impl_.get(), alive = impl_->alive(), id, grace, call = std::move(call)]() mutable {
        if (alive.expired()) return call.complete_later(node::node_stopped());
        impl->stop_group(id, usable_grace(grace), std::move(call));
      });
}

void Node::start_stop(detail::Completion<> done, Duration grace) {
  const auto work = impl_->strand().work();
  node::Call<> call = impl_->make_call(std::move(done));
  if (impl_->alive().expired()) return call.complete_later(node::node_stopped());
  auto stop = [impl = impl_.get(), alive = impl_->alive(), grace,
               call = std::move(call)]() mutable {
    if (alive.expired()) return call.complete_later(node::node_stopped());
    impl->stop(usable_grace(grace), std::move(call));
  };
  // Calls that were made before this one get their grace period.
  if (impl_->has_calls_in_transit()) return impl_->strand().post(std::move(stop));
  impl_->strand().dispatch(std::move(stop));
}

void Node::introduce_to(std::string address) {
  impl_->strand().dispatch(
      [impl = impl_.get(), alive = impl_->alive(), address = std::move(address)] {
        if (!alive.expired()) impl->introduce_to(address);
      });
}

void Node::identify(std::string address,
                    std::function<void(const Result<NodeIdentity>&)> on_answer) {
  auto answer = [alive = impl_->alive(),
                 on_answer = std::move(on_answer)](const Result<Introduction>& introduction) {
    if (alive.expired()) return;
    if (!introduction) return on_answer(introduction.error());
    const Hello& peer = introduction->peer;
    on_answer(NodeIdentity{peer.node, peer.instance, peer.cluster, peer.boot, false, peer.address});
  };
  impl_->strand().post([impl = impl_.get(), alive = impl_->alive(), address = std::move(address),
                        answer = std::move(answer)] {
    if (alive.expired()) return;
    if (const auto checked = wire::check_dialable(address); !checked)
      return answer(checked.error());
    impl->transport().introduce(address, GroupId{}, std::nullopt, answer);
  });
}

bool Node::recognizes(unsigned char first_byte) const { return impl_->recognizes(first_byte); }
Result<void> Node::adopt(int descriptor) { return impl_->adopt(descriptor); }

Node::Executor Node::executor() const { return impl_->strand().executor(); }
bool Node::is_worker_thread() const {
  return impl_->workers().pool().get_executor().running_in_this_thread();
}
NodeIdentity Node::identity() const { return impl_->identity(); }
std::string Node::address() const { return impl_->address(); }
Result<void> Node::reload_tls() { return impl_->reload_tls(); }

std::optional<std::uint64_t> Node::free_bytes() const {
  const std::uint64_t bytes = impl_->storage_thread().least_free_bytes();
  return bytes == storage::plenty_bytes ? std::nullopt : std::optional(bytes);
}

TransportStatus Node::transport_status() const { return impl_->transport_status(); }

}  // namespace raft
