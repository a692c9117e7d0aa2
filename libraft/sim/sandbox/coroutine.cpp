#include "sim/sandbox/coroutine.hpp"

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <cstdlib>
#include <exception>
#include <mutex>
#include <thread>
#include <utility>

#include <unistd.h>

#include "util/assert.hpp"

namespace raft::sandbox {
namespace {

thread_local Coroutine* own = nullptr;
std::atomic<Coroutine*> unwinding{nullptr};
std::atomic<std::terminate_handler> programs_handler{nullptr};

[[noreturn]] void on_terminate() {
  if (own != nullptr && own == unwinding) own->abandon();
  if (const std::terminate_handler handler = programs_handler) handler();
  std::abort();
}

}  // namespace

struct Coroutine::State {
  enum class Phase : std::uint8_t { fresh, running, suspended, returned, abandoned };

  void enter(Phase next) {
    const std::lock_guard lock(mutex);
    phase = next;
    changed.notify_one();
  }
  void wait_while(Phase present) {
    std::unique_lock lock(mutex);
    changed.wait(lock, [&] { return phase != present; });
  }

  std::function<void()> function;
  std::mutex mutex;
  std::condition_variable changed;
  /// Changed only by the running thread: the coroutine's, or the caller of resume().
  Phase phase = Phase::fresh;
  std::thread thread;
};

Coroutine::Coroutine(std::function<void()> function) : state_(std::make_shared<State>()) {
  state_->function = std::move(function);
}

Coroutine::~Coroutine() {
  if (!has_begun()) return;
  RAFT_ASSERT(has_ended());
  state_->phase == State::Phase::abandoned ? state_->thread.detach() : state_->thread.join();
}

void Coroutine::resume() {
  const bool is_first = !has_begun();
  state_->enter(State::Phase::running);
  if (is_first) {
    state_->thread = std::thread([this, state = state_] {
      // Keep resume() waiting until this thread's thread_local objects are destroyed. `ending` is
      // the first of them to be constructed, so its destructor, which wakes resume(), runs last.
      struct Ending {
        std::shared_ptr<State> state;
        ~Ending() { state->enter(State::Phase::returned); }
      };
      thread_local const Ending ending{state};
      own = this;
      ending.state->function();
    });
  }
  state_->wait_while(State::Phase::running);
}

// Unwinding the coroutine through a noexcept function calls std::terminate(). Install a terminate
// handler that suspends the coroutine forever instead of aborting. The handler is process-wide, so
// a mutex keeps simulations on other threads from replacing it meanwhile.
void Coroutine::resume_to_unwind() {
  static std::mutex one_at_a_time;
  const std::lock_guard lock(one_at_a_time);
  unwinding = this;
  programs_handler = std::set_terminate(on_terminate);
  resume();
  std::set_terminate(programs_handler);
  unwinding = nullptr;
}

bool Coroutine::has_begun() const { return state_->thread.joinable(); }

bool Coroutine::has_ended() const { return state_->phase >= State::Phase::returned; }

void Coroutine::yield() {
  state_->enter(State::Phase::suspended);
  state_->wait_while(State::Phase::suspended);
}

void Coroutine::abandon() {
  state_->enter(State::Phase::abandoned);
  while (true) ::pause();
}

}  // namespace raft::sandbox
