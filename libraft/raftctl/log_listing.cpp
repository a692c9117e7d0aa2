// `raftctl log`: the entries of a stopped node. The log is opened read-only, and read in slices.
#include <algorithm>
#include <filesystem>

#include "commands.hpp"
#include "legacy/old_log.hpp"
#include "node/data_directory.hpp"
#include "storage/log_store.hpp"
#include "storage/rocks/wal_tail.hpp"
#include "util/printable.hpp"

namespace raft::ctl {
namespace {

constexpr std::size_t slice_bytes = std::size_t{64} << 10;

std::string text_of(const Noop&) { return "no-op"; }
std::string text_of(const Compare&) { return "comparison"; }
std::string text_of(const MembershipPtr& members) { return "membership " + to_string(*members); }

std::string text_of(const Command& command) {
  std::string text;
  for (const char byte : command.bytes) {
    if (byte == '\\' || byte == '"') text += '\\';
    text += byte;
  }
  return "command \"" + util::printable(text, text.npos) + "\"";
}

void print_entries(const storage::LogStore& store, Index next, Index last) {
  while (next <= last) {
    Result<std::vector<EntryPtr>> slice = store.read(next, last, slice_bytes);
    if (!slice) slice = store.read(next, next, slice_bytes);  // The damage may come later.
    if (!slice || slice->empty()) {
      print("index " + to_string(next) + " cannot be read");
      next = next.next();
      continue;
    }
    for (const EntryPtr& entry : *slice) {
      print("index " + to_string(entry->index) + ", term " + to_string(entry->term) + ", " +
            std::visit([](const auto& body) { return text_of(body); }, entry->body));
    }
    next = slice->back()->index.next();
  }
}

void print_range(const storage::LogStore& store, const RecoveredLog& log,
                 const control::Request& request) {
  if (log.term_runs.empty())
    return print("The log has no entry after " + to_string(log.last) + ".");
  const Index first = log.term_runs.front().first;
  print("The log has the entries " + to_string(first) + " to " + to_string(log.last) +
        ".\nThis node had recorded those up to " + to_string(log.hard_state.commit) +
        " as committed. Later ones may be committed too.");
  const std::uint64_t further = request.count - 1;
  const Index tail{log.last.value - std::min(further, log.last.value)};
  const Index from = std::max(first, request.from.value_or(tail));
  if (from > log.last) return;
  print("Commands can hold secrets, so take care where you copy this output.", stderr);
  print_entries(store, from, {from.value + std::min(further, distance(from, log.last))});
}

}  // namespace

control::Outcome list_log(const control::Request& request) {
  using control::Exit;
  const storage::DirectoryLock lock = storage::DirectoryLock::share(request.directory).value();
  storage::RocksOptions options;
  options.folder = node::log_folder_in(request.directory);
  options.read_only = true;
  if (!std::filesystem::exists(options.folder + "/CURRENT")) {
    return {Exit::refused, "the log " + options.folder + " is missing"};
  }
  control::Outcome outcome;
  const auto name_damage = [&](const Error& error) {
    print(std::string("wrong: ") + Failure(error).what());
    outcome = {Exit::refused, "the log is damaged, so entries may be missing"};
    return true;
  };
  if (const auto end = storage::find_torn_batch(options.folder); !end) name_damage(end.error());
  const auto engine = storage::RocksEngine::open(options).value();
  const std::vector<GroupId> groups = storage::find_groups(*engine).value();
  if (groups.empty()) return {Exit::refused, request.directory + " holds no replica"};
  if (request.group ? std::ranges::count(groups, *request.group) == 0 : groups.size() > 1) {
    return {Exit::usage, "name one of this node's groups with --group; `inspect` lists them"};
  }
  const legacy::OldLog of_any_release(*engine);
  const storage::LogStore store(of_any_release, request.group.value_or(groups.front()));
  print_range(store, store.examine(name_damage), request);
  return outcome;
}

}  // namespace raft::ctl
