// Reads the log of release aa8bf2e as if it had the records of c412ef1.
#pragma once

#include <optional>
#include <set>

#include "storage/kv_engine.hpp"

namespace raft::legacy {

/// A read-only view of a log of any release. The last record of a group decides whether all records
/// of that group are old.
class OldLog final : public storage::KvEngine {
 public:
  /// A group whose last record cannot be read counts as not old: its recovery reports the damage.
  explicit OldLog(const storage::KvEngine& engine);

  /// Whether aa8bf2e wrote the log. Absent: it has no entry, and is the same in both releases.
  std::optional<bool> is_old() const;

  Result<std::optional<Bytes>> get(BytesView key) const override;
  Result<void> scan(const storage::KeyRange& range, const Visit& visit) const override;
  Result<void> write(const storage::KvBatch&, bool) override { return Errc::invalid_argument; }
  Result<void> resume() override { return Errc::invalid_argument; }

 private:
  std::optional<Bytes> converted(BytesView key, BytesView value) const;

  const storage::KvEngine& engine_;
  /// These need not be all groups, because c412ef1 opens a group without entries and continues it
  /// in its own format.
  std::set<GroupId> old_groups_;
  bool has_entries_ = false;
};

}  // namespace raft::legacy
