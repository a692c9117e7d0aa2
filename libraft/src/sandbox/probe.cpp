#include "sandbox/probe.hpp"

#include <atomic>
#include <chrono>
#include <fstream>
#include <string>
#include <thread>
#include <utility>

#include <unistd.h>

#include "sandbox/wait.hpp"

namespace raft::sandbox {
namespace {

/// How long ask() waits for a thread that neither returns nor sleeps, because it spins on a lock.
constexpr std::chrono::seconds answer_patience{1};

/// In the stat file, the thread's state comes after its name in parentheses: see proc(5).
bool is_asleep(pid_t thread) {
  std::string line;
  std::getline(std::ifstream("/proc/self/task/" + std::to_string(thread) + "/stat"), line);
  const std::size_t name_end = line.rfind(')');
  return name_end != std::string::npos && line.compare(name_end, 3, ") S") == 0;
}

}  // namespace

struct Probe::Asking {
  std::atomic<pid_t> id{0};
  std::optional<std::uint64_t> answer;
  std::atomic<bool> has_ended{false};
  /// Declared last, so that it is joined before the other fields are destroyed.
  std::jthread thread;
};

Probe::Probe(std::function<std::uint64_t()> question) : question_(std::move(question)) {}

Probe::~Probe() = default;

std::optional<std::uint64_t> Probe::ask() {
  Asking& asking = *asked_.emplace_back(std::make_unique<Asking>());
  asking.thread = std::jthread([this, &asking] {
    asking.id = ::gettid();
    try {
      asking.answer = question_();
    } catch (...) {
      asking.answer.reset();
    }
    asking.has_ended = true;
  });
  wait_until([&] { return asking.has_ended || (asking.id != 0 && is_asleep(asking.id)); },
             answer_patience);
  if (!asking.has_ended) return std::nullopt;
  // Join before reading the answer. If only the user's program is built with ThreadSanitizer, it
  // sees a join as synchronisation, but not our atomic.
  asking.thread.join();
  return asking.answer;
}

}  // namespace raft::sandbox
