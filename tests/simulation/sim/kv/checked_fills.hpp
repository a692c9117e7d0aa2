// The promise of a fill, as a check of the entries that one process applies.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <string>

#include "kvserver/store/command.hpp"

namespace kv::simulated {

/// A fill stores its value exactly if the key is absent, and no client has changed or deleted it
/// since the claim. It knows only the entries since the last restore.
class CheckedFills {
 public:
  std::uint64_t stored = 0;
  std::uint64_t outdated = 0;

  /// Returns what is wrong, if anything.
  std::optional<std::string> check(const Command& command, BytesView reply, Index index) {
    const auto replies = decode_replies(reply);
    if (!replies || replies->empty() || command.empty()) return {};
    std::optional<std::string> wrong;
    if (const auto* claimed = std::get_if<Claimed>(&command.front().condition)) {
      wrong = check_fill(Bytes(command.front().key), claimed->since, replies->front());
    }
    if (has_failed(replies->back().outcome)) return wrong;
    for (const Operation& operation : command) note(operation, index);
    return wrong;
  }

 private:
  struct History {
    Index changed;  // The last change or deletion.
    Index claimed;  // The first claim after that.
  };

  void note(const Operation& operation, Index index) {
    if (operation.kind == Kind::claim_fill) {
      History& history = keys_[Bytes(operation.key)];
      if (history.claimed == Index{}) history.claimed = index;
      return;
    }
    const KindTraits traits = traits_of(operation.kind);
    if (!traits.erases && operation.kind != Kind::put && operation.kind != Kind::increment) return;
    if (traits.needs_key) keys_[Bytes(operation.key)] = {index, {}};
    for (auto& [key, history] : keys_) {
      if (!traits.needs_key && key.starts_with(operation.key)) history = {index, {}};
    }
  }

  std::optional<std::string> check_fill(const Bytes& key, Index since, const Reply& reply) {
    const History history = keys_[key];
    const bool is_stored = !has_failed(reply.outcome);
    stored += is_stored ? 1 : 0;
    outdated += history.changed > since ? 1U : 0U;
    if (is_stored && history.changed > since) return "an outdated value of " + key + " is stored";
    const bool is_refused =
        reply.outcome == Outcome::precondition_failed && reply.change_index == Index{};
    if (is_refused && history.claimed != Index{} && history.claimed <= since) {
      return "a valid fill of " + key + " is refused";
    }
    return {};
  }

  std::map<Bytes, History> keys_;
};

}  // namespace kv::simulated
