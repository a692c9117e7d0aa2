#include "replica/host/copy_mark.hpp"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <memory>
#include <string_view>
#include <utility>

#include "replica/host/erasure.hpp"

namespace raft::replica {
namespace {

constexpr std::string_view line_begin = "group ";
constexpr std::string_view line_end = " has caught up\n";

// A power cut may have torn a line. Only whole ones count.
std::set<GroupId> groups_listed_in(std::string_view text) {
  std::set<GroupId> groups;
  for (auto at = text.find(line_begin); at != text.npos; at = text.find(line_begin)) {
    text.remove_prefix(at + line_begin.size());
    GroupId group;
    const auto [rest, error] = std::from_chars(text.begin(), text.end(), group.value);
    if (error == std::errc{} && std::string_view(rest, text.end()).starts_with(line_end)) {
      groups.insert(group);
    }
  }
  return groups;
}

}  // namespace

Result<void> CopyMark::set(storage::FileSystem& directory) {
  const auto file = directory.create(file_name);
  if (!file) return file.error();
  const Result<void> synced = (*file)->sync();
  return synced ? directory.sync_folder() : synced;
}

CopyMark::CopyMark(storage::FileSystem& directory, Worker& worker, Host& host, util::Log log)
    : directory_(directory), worker_(worker), host_(host), log_(std::move(log)) {}

Result<bool> CopyMark::is_on_disk() const {
  const Result<std::vector<std::string>> names = directory_.list();
  if (!names) return names.error();
  return std::ranges::count(*names, file_name) != 0;
}

Result<void> CopyMark::open(const storage::KvEngine& engine, const storage::Identity& identity) {
  const Result<bool> is_there = is_on_disk();
  if (!is_there) return is_there.error();
  if (!*is_there) return {};
  const Result<Bytes> text = directory_.read(file_name, 0, Bytes().max_size());
  if (!text) return text.error();
  const Result<std::vector<GroupId>> stored = stored_groups(engine, identity);
  if (!stored) return stored.error();
  is_set_ = true;
  caught_up_ = groups_listed_in(*text);
  std::ranges::set_difference(*stored, caught_up_, std::inserter(awaited_, awaited_.end()));
  RAFT_LOG(log_, info,
           "the data directory is a copy; until this node has caught up with a leader, its vote "
           "counts only if all voters agree");
  return {};
}

// A group that is not stored is a copy too: the original may have joined it.
void CopyMark::opened(GroupId group) {
  if (!is_set_ || caught_up_.contains(group)) return;
  awaited_.insert(group);
  host_.replica(group)->set_copied(true);
}

void CopyMark::tick() {
  if (!is_set_ || is_updating_ || host_.now() < update_at_) return;
  update_at_ = host_.now() + std::chrono::milliseconds(50);
  std::vector<GroupId> caught_up;
  for (const GroupId group : awaited_) {
    const Replica* const replica = host_.replica(group);
    if (replica != nullptr && !replica->core().is_copied()) caught_up.push_back(group);
  }
  const bool is_last =
      caught_up.size() == awaited_.size() && !(awaited_.empty() && caught_up_.empty());
  const auto is_still_set = std::make_shared<Result<bool>>(true);
  is_updating_ = true;
  worker_.run([=, this] { *is_still_set = update_file(caught_up, is_last); },
              [=, this] {
                is_updating_ = false;
                if (*is_still_set) file_updated(caught_up, **is_still_set);
              });
}

/// Returns whether the file is still there. An error is only tried again, and lines are not synced:
/// a lost update makes a group catch up once more.
Result<bool> CopyMark::update_file(const std::vector<GroupId>& caught_up, bool is_last) {
  if (is_last) {
    if (const Result<void> removed = directory_.remove(file_name); !removed) return removed.error();
    // Otherwise the mark could return with a power cut, when an election may lack a voter.
    static_cast<void>(directory_.sync_folder());
    return false;
  }
  Result<bool> is_there = is_on_disk();
  if (!is_there || !*is_there || caught_up.empty()) return is_there;
  Bytes lines;
  for (const GroupId group : caught_up) {
    lines.append(line_begin).append(to_string(group)).append(line_end);
  }
  const auto file = directory_.reopen(file_name);
  const Result<void> written = file ? (*file)->append(lines) : file.error();
  return written ? Result<bool>(true) : written.error();
}

void CopyMark::file_updated(const std::vector<GroupId>& caught_up, bool is_still_set) {
  for (const GroupId group : caught_up) {
    awaited_.erase(group);
    caught_up_.insert(group);
  }
  if (is_still_set) return;
  is_set_ = false;
  RAFT_LOG(log_, info,
           awaited_.empty() ? "the copied data directory has caught up, and its vote counts again"
                            : "the file " + file_name + " is gone, so this node's vote counts");
  for (const GroupId group : awaited_) {
    if (Replica* const replica = host_.replica(group)) replica->set_copied(false);
  }
}

}  // namespace raft::replica
