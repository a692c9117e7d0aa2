// Presents a log of release 0.1.0-preview (aa8bf2e) in the record format of release 0.1.0.
#pragma once

#include <optional>
#include <set>

#include "storage/kv_engine.hpp"

namespace raft::legacy {

/// A read-only view of a log of any release. If a group's last record has the old format, the view
/// converts all records of that group.
class OldLog final : public storage::KvEngine {
 public:
  /// Detects each group's format from its last record. If that record is unreadable, the group is
  /// left unconverted, and log recovery later reports the corruption.
  explicit OldLog(const storage::KvEngine& engine);

  /// Whether release 0.1.0-preview wrote the log. Returns nullopt for a log without entries, which
  /// looks the same in both releases.
  std::optional<bool> is_old() const;

  Result<std::optional<Bytes>> get(BytesView key) const override;
  Result<void> scan(const storage::KeyRange& range, const Visit& visit) const override;
  Result<void> write(const storage::KvBatch&, bool) override { return Errc::invalid_argument; }
  Result<void> resume() override { return Errc::invalid_argument; }

 private:
  std::optional<Bytes> converted(BytesView key, BytesView value) const;

  const storage::KvEngine& engine_;
  /// The groups whose records have the old format. A log can mix both formats, because release
  /// 0.1.0 can open an old group that has no entries, and then appends in the new format.
  std::set<GroupId> old_groups_;
  bool has_entries_ = false;
};

}  // namespace raft::legacy
