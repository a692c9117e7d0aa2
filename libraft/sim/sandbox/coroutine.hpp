// A coroutine for blocking code. The code runs only while another thread waits in resume().
#pragma once

#include <functional>
#include <memory>

namespace raft::sandbox {

/// Runs a function that can yield and be resumed. The function runs on its own thread, so that
/// sanitizers and debuggers understand its stack. That thread and the caller of resume() never run
/// at the same time.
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
  /// Like resume(), for cancellation: the function is expected to throw, and so unwind its stack.
  /// If it had yielded inside a destructor, throwing calls std::terminate(). The coroutine is then
  /// suspended forever, and the program continues.
  void resume_to_unwind();
  bool has_begun() const;
  bool has_ended() const;

  // --- called by the function itself ---
  void yield();
  /// Marks the coroutine as ended without unwinding it. Its thread sleeps forever, and the objects
  /// on its stack are never destroyed.
  [[noreturn]] void abandon();

 private:
  struct State;
  std::shared_ptr<State> state_;
};

}  // namespace raft::sandbox
