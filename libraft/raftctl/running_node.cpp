// The commands for a running node. The node executes them; the tool prints the answer, or writes
// the backup, so that the node needs no access to that file.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <filesystem>
#include <thread>

#include <libraft/file_snapshot.hpp>
#include <libraft/offline.hpp>
#include <libraft/settings.hpp>
#include "answer.hpp"
#include "commands.hpp"
#include "delayed_signals.hpp"

namespace raft::ctl {
namespace {

namespace fs = std::filesystem;
using control::Exit;
using control::Outcome;
using control::Verb;

/// For `status` and `metrics`, which a monitoring job may run. Other commands take as long as their
/// work.
constexpr Duration query_patience = std::chrono::seconds(30);
/// A node whose executor hangs needs some seconds after a deadline to find that out.
constexpr Duration stall_report_patience = std::chrono::seconds(10);
constexpr Duration progress_interval = std::chrono::milliseconds(200);

/// The bytes of a backup. They end without an error only if the node has sent all of them.
class Download final : public SnapshotReader {
 public:
  explicit Download(Answer& answer) : answer_(answer) {}
  ~Download() override {
    if (is_on_terminal_) std::fputs("\r\x1b[K", stderr);
  }

  Result<Bytes> read(std::size_t max) override {
    do {
      if (DelayedSignals::is_pending()) return Error{Errc::stopped, "interrupted"};
      show_progress();
    } while (!answer_.await(progress_interval));
    Result<Bytes> slice = answer_.read(max);
    if (slice) bytes_ += slice->size();
    const std::optional<Outcome>& end = answer_.outcome();
    if (end && end->code != Exit::done) return Error{Errc::conflict, end->why};
    return slice;
  }

 private:
  void show_progress() {
    const auto now = std::chrono::steady_clock::now();
    if (!is_on_terminal_ || now < show_at_) return;
    show_at_ = now + progress_interval;
    std::fputs(("\rreceived " + std::to_string(bytes_ >> 20) + " MiB").c_str(), stderr);
  }

  Answer& answer_;
  const bool is_on_terminal_ = ::isatty(STDERR_FILENO) == 1;
  std::uint64_t bytes_ = 0;
  std::chrono::steady_clock::time_point show_at_{};
};

/// Whether libraft uses this path in the data directory, so that a backup must not replace it.
bool is_used_by_node(const fs::path& path, const std::string& directory) {
  constexpr std::array names{"identity",           "LOCK", "log", "snapshots", control::socket_name,
                             control::restore_name};
  return std::ranges::any_of(names, [&](const char* name) {
    std::error_code ignored;
    const fs::path used = fs::weakly_canonical(fs::absolute(directory) / name, ignored);
    return !used.empty() && (path == used || path.native().starts_with(used.native() + "/"));
  });
}

/// A node that is cut off may know less than the last backup does.
void check_is_not_older(const std::string& download, const std::string& target) {
  const Result<SnapshotFile> present = verify_backup(target);
  if (!present || present->last.index <= verify_backup(download).value().last.index) return;
  throw Failure({Errc::conflict, target + " is newer than this node's state; choose another file"});
}

Outcome save_backup(Answer& answer, const std::string& target, bool is_stale) {
  const DelayedSignals signals;
  // Each process has a file of its own, because two may write the same target at once.
  const std::string download = target + "." + std::to_string(::getpid()) + ".download";
  try {
    {
      Download bytes(answer);
      restore_file(bytes, download).value();
    }
    const std::string description = describe_backup(download);
    if (is_stale) check_is_not_older(download, target);
    replace_path(download, target).value();
    print(description);
    return {};
  } catch (const Failure& failure) {
    ::unlink(download.c_str());
    const bool is_misuse = answer.outcome() && answer.outcome()->code == Exit::usage;
    return {is_misuse ? Exit::usage : Exit::refused,
            std::string("no backup was written: ") + failure.what()};
  }
}

/// Sets `text` if the node finishes its answer. A query has a `patience`, and a change has none.
Outcome read_answer(Answer& answer, std::optional<Duration> patience, std::string& text) {
  std::string whole;
  while (!answer.outcome()) {
    for (Duration waited = progress_interval; !answer.await(progress_interval);
         waited += progress_interval) {
      if (patience && waited >= *patience) return {Exit::no_node, "the node has stopped answering"};
    }
    const Result<Bytes> slice = answer.read(std::size_t{1} << 20);
    if (!slice && patience) return {Exit::no_node, slice.error().detail};
    if (!slice) return control::outcome_of(Failure(slice.error()));
    whole += *slice;
  }
  text = std::move(whole);
  return *answer.outcome();
}

/// Waiting does not help against other errors of Answer::ask(), such as a denied permission.
bool may_be_starting(Errc error) { return error == Errc::stopped || error == Errc::timed_out; }

/// Asks until the node's answer is a success, and prints its last answer.
Outcome wait_for_node(const control::Request& request, Duration patience) {
  using namespace std::chrono_literals;
  const auto begun = std::chrono::steady_clock::now();
  const auto left = [&] { return patience - (std::chrono::steady_clock::now() - begun); };
  for (bool has_answered = false;; std::this_thread::sleep_for(progress_interval)) {
    // Even the last attempt needs time for a read.
    const Duration attempt =
        std::chrono::ceil<std::chrono::seconds>(std::clamp<Duration>(left(), 1s, 24h));
    std::vector<std::string> words{"status", request.directory,
                                   "--wait=" + format_duration(attempt)};
    if (request.needs_health) words.emplace_back("--healthy");
    if (request.group) words.push_back("--group=" + to_string(*request.group));
    Result<Answer> answer = Answer::ask(request.directory, words);
    std::string text;
    Outcome outcome = answer ? read_answer(*answer, attempt + stall_report_patience, text)
                             : Outcome{Exit::no_node, answer.error().detail};
    has_answered = has_answered || outcome.code != Exit::no_node;
    const bool may_change = answer ? outcome.code != Exit::done && !answer->is_too_old()
                                   : may_be_starting(answer.code());
    if (may_change && left() > 0s) continue;
    print(text);
    if (has_answered && outcome.code != Exit::done) outcome.code = Exit::refused;
    return outcome;
  }
}

}  // namespace

Outcome operate_running_node(const control::Request& request,
                             const std::vector<std::string>& words) {
  if (request.wait) return wait_for_node(request, *request.wait);
  fs::path target;
  if (request.verb == Verb::backup) {
    target = fs::weakly_canonical(fs::absolute(request.file));
    if (!target.has_filename() || (fs::exists(target) && !fs::is_regular_file(target))) {
      return {Exit::usage, request.file + " is not a regular file"};
    }
    if (is_used_by_node(target, request.directory)) {
      return {Exit::usage, request.file + " belongs to the node; choose another file"};
    }
  }
  Result<Answer> answer = Answer::ask(request.directory, words);
  if (!answer) return {Exit::no_node, answer.error().detail};
  if (request.verb == Verb::backup) return save_backup(*answer, target, request.is_stale);
  const bool is_query = request.verb == Verb::status || request.verb == Verb::metrics;
  std::string text;
  Outcome outcome =
      read_answer(*answer, is_query ? std::optional(query_patience) : std::nullopt, text);
  print(text);
  return outcome;
}

}  // namespace raft::ctl
