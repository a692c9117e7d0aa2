#include "node/strand.hpp"

#include <boost/asio/execution/context.hpp>
#include <boost/asio/execution/outstanding_work.hpp>
#include <boost/asio/prefer.hpp>
#include <boost/asio/query.hpp>
#include <boost/asio/thread_pool.hpp>

namespace raft::node {
namespace {

namespace asio = boost::asio;

/// Owns a helper thread that fails the calls made after a node has stopped. There is one instance
/// per execution context.
class LateCalls final : public asio::execution_context::service {
 public:
  static inline asio::execution_context::id id;

  explicit LateCalls(asio::execution_context& owner) : service(owner) {}

  asio::any_io_executor executor() { return thread_->get_executor(); }

 private:
  // Destroys the pool, and with it the pending handlers. Asio requires a service to destroy its
  // handlers here, while the context's other services still exist.
  void shutdown() override { thread_.reset(); }

  std::optional<asio::thread_pool> thread_{std::in_place, 1};
};

/// Whether `executor` runs its handlers on an io_context. Asio has no query for that, so this
/// unwraps the known types of strand and checks the type of the inner executor.
bool runs_on_io_context(asio::any_io_executor executor) {
  using Plain = asio::io_context::executor_type;
  while (const auto* const strand = executor.target<asio::strand<asio::any_io_executor>>()) {
    executor = strand->get_inner_executor();
  }
  return executor.target<Plain>() != nullptr || executor.target<asio::strand<Plain>>() != nullptr;
}

}  // namespace

Strand::Strand(const asio::any_io_executor& executor) {
  // Use an executor that does not count as outstanding work, so that a stopped node does not keep
  // its execution context running.
  const asio::any_io_executor idle =
      asio::prefer(executor, asio::execution::outstanding_work.untracked);
  if (const auto* const of_context = idle.target<asio::io_context::executor_type>()) {
    direct_.emplace(*of_context);
  } else {
    erased_ = std::make_shared<const Erased>(idle);
  }
}

asio::any_io_executor Strand::executor() const {
  if (direct_) return *direct_;
  return *erased_;
}

asio::any_completion_executor Strand::completion_executor() const {
  if (direct_) return *direct_;
  return *erased_;
}

asio::any_io_executor Strand::work() const {
  if (direct_) return {};
  return asio::prefer(*erased_, asio::execution::outstanding_work.tracked);
}

Strand Strand::for_late_calls(bool has_own_executor) const {
  if (direct_ || running_in_this_thread()) return *this;
  if (!has_own_executor && runs_on_io_context(erased_->get_inner_executor())) return *this;
  asio::execution_context& context = asio::query(*erased_, asio::execution::context);
  return Strand(asio::use_service<LateCalls>(context).executor());
}

void Strand::post_erased(util::UniqueFunction<void()> function) const {
  asio::post(*erased_, std::move(function));
}

void Strand::dispatch_erased(util::UniqueFunction<void()> function) const {
  asio::dispatch(*erased_, std::move(function));
}

}  // namespace raft::node
