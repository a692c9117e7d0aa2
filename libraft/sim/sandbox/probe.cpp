#include "sim/sandbox/probe.hpp"

#include <atomic>
#include <chrono>
#include <fstream>
#include <string>
#include <thread>
#include <utility>

#include <unistd.h>

#include "sim/sandbox/wait.hpp"

namespace raft::sandbox {
namespace {

/// The timeout of ask(). Without it, ask() would wait forever for a thread that spins on a lock,
/// since such a thread neither returns nor sleeps.
constexpr std::chrono::seconds answer_patience{1};

/// Whether the thread is sleeping. In /proc's stat file, the state letter follows the parenthesised
/// thread name; see proc(5).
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
  // Join before reading the answer, to avoid a false ThreadSanitizer report. If libraft is not
  // instrumented, the sanitizer does not see our atomic as synchronisation, but it does see a join.
  asking.thread.join();
  return asking.answer;
}

}  // namespace raft::sandbox
