// The commands for a running node. The node executes them; the tool prints the answer, or writes
// the backup, so that the node needs no access to that file.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <filesystem>

#include <libraft/file_snapshot.hpp>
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

Outcome save_backup(Answer& answer, const std::string& target) {
  const DelayedSignals signals;
  // Each process has a file of its own, because two may write the same target at once.
  const std::string download = target + "." + std::to_string(::getpid()) + ".download";
  try {
    {
      Download bytes(answer);
      restore_file(bytes, download).value();
    }
    const std::string description = describe_backup(download);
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

Outcome print_answer(Answer& answer, bool is_query) {
  std::string text;
  while (!answer.outcome()) {
    while (!answer.await(query_patience)) {
      if (is_query) return {Exit::no_node, "the node has stopped answering"};
    }
    const Result<Bytes> slice = answer.read(std::size_t{1} << 20);
    if (!slice && is_query) return {Exit::no_node, slice.error().detail};
    if (!slice) return control::outcome_of(Failure(slice.error()));
    text += *slice;
  }
  print(text);
  return *answer.outcome();
}

}  // namespace

Outcome operate_running_node(const control::Request& request,
                             const std::vector<std::string>& words) {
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
  if (request.verb == Verb::backup) return save_backup(*answer, target);
  return print_answer(*answer, request.verb == Verb::status || request.verb == Verb::metrics);
}

}  // namespace raft::ctl
