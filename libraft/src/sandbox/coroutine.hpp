// A blocking function that runs only while its caller waits for it.
#pragma once

#include <functional>
#include <memory>

namespace raft::sandbox {

/// The function has a thread of its own, so that sanitizers and debuggers understand its stack.
/// That thread and the caller of resume() take turns, and never run at the same time.
class Coroutine {
 public:
  /// The function begins with the first resume(), and must not throw.
  explicit Coroutine(std::function<void()> function);
  /// The function must have ended, or never have begun.
  ~Coroutine();
  Coroutine(const Coroutine&) = delete;
  Coroutine& operator=(const Coroutine&) = delete;

  /// Runs the function until it yields or ends.
  void resume();
  /// Like resume(), for a function that will now throw to unwind its stack. If it has yielded
  /// inside a destructor, unwinding would terminate the program, so the function is abandoned
  /// instead.
  void resume_to_unwind();
  bool has_begun() const;
  bool has_ended() const;

  // --- called by the function itself ---
  void yield();
  /// The function counts as ended. Its thread sleeps for ever, and its objects are never destroyed.
  [[noreturn]] void abandon();

 private:
  struct State;
  std::shared_ptr<State> state_;
};

}  // namespace raft::sandbox
