#include "tests/libraft/node/words.hpp"

#include <utility>

namespace test {

std::unique_ptr<raft::SnapshotReader> read_words(const std::vector<std::string>& words) {
  std::string all;
  for (const std::string& word : words) all += word + '\n';
  return raft::snapshot_of(std::move(all));
}

raft::Result<std::vector<std::string>> words_of(raft::SnapshotReader& snapshot) {
  const raft::Result<raft::Bytes> all = raft::read_all(snapshot);
  if (!all) return all.error();
  std::vector<std::string> words;
  for (std::size_t at = 0; at < all->size();) {
    const std::size_t end = all->find('\n', at);
    words.push_back(all->substr(at, end - at));
    at = end + 1;
  }
  return words;
}

raft::Bytes Words::apply(const raft::AppliedEntry& entry) {
  if (before_apply) before_apply();
  words_.emplace_back(entry.command);
  return std::to_string(words_.size());
}

std::unique_ptr<raft::SnapshotReader> Words::capture() {
  if (before_capture) before_capture();
  return read_words(words_);
}

raft::Result<void> Words::restore(raft::SnapshotReader& snapshot) {
  auto words = words_of(snapshot);
  if (!words) return words.error();
  words_ = *std::move(words);
  return {};
}

}  // namespace test
