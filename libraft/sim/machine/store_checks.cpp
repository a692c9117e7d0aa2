#include "sim/machine/store_checks.hpp"

#include <algorithm>

#include <libraft/bytes.hpp>
#include "replica/machine/guarded.hpp"
#include "sim/machine/stored_machine.hpp"
#include "sim/sandbox/folder.hpp"
#include "util/phrases.hpp"
#include "util/printable.hpp"

namespace raft::sim {
namespace {

/// The key of a meta record that the simulator adds to every commit to the store. The record's
/// value is the last applied index.
const Bytes commit_key = "simulator";

std::string commit_at(Index applied) {
  return applied == Index{} ? "a new store" : "the commit at " + to_string(applied);
}

/// Returns the first key that is missing from one map, or has different values in the two.
Bytes differing_key(const Store::Meta& one, const Store::Meta& other) {
  const auto [in_one, in_other] = std::ranges::mismatch(one, other);
  if (in_one == one.end()) return in_other->first;
  return in_other == other.end() ? in_one->first : std::min(in_one->first, in_other->first);
}

std::string lines_of_losses(const std::vector<std::string>& losses) {
  constexpr std::size_t shown_max = 10;
  std::string lines;
  for (std::size_t at = 0; at < std::min(losses.size(), shown_max); ++at) {
    lines += "  the file " + util::printable(losses[at], 200) + '\n';
  }
  return losses.size() > shown_max ? lines + "  and more files have changed\n" : lines;
}

/// Describes the lost writes for the report on a store that has returned wrong data.
std::string lines_of_damage(const std::vector<std::string>& losses) {
  std::string lines = lines_of_losses(losses);
  if (lines.find(phrase::has_zeros) == std::string::npos) return lines;
  return lines + "  (unsynced writes reach the disk in any order, so a log needs checksums)\n";
}

std::string start_of_loading(const Crash& crash) {
  return lines_of_damage(crash.losses) + "  after " + crash.when + ", load_meta() returns ";
}

/// Returns a line for each likely reason why the store has lost the commits after `applied`.
std::string advice_on_loss(const Crash& crash, Index applied) {
  std::string lines;
  const auto add = [&](const char* remedy) {
    lines.append(lines.empty() ? "  so " : "  or ").append(remedy) += '\n';
  };
  if (crash.is_disk_full) add("check every write, and leave no part of a failed one in the way");
  if (crash.is_in_restore) {
    add("let restore() keep the old state until the new one is synced, and replace it in one step");
  }
  if (crash.is_disk_full) return lines;
  if (crash.losses.empty()) {
    add("write everything to the files before durable_index() rises, and read it all at the start");
    return lines;
  }
  if (applied < crash.inherited) {
    add("sync what the store finds when it opens: the last process may have left it unsynced");
  }
  add("raise durable_index() only after the files are synced, and the folder whose names have "
      "changed");
  add("keep what is synced until its replacement is synced too");
  return lines;
}

Breach loss_of(Index applied, const Crash& crash) {
  const std::string promised = to_string(crash.promised);
  return {"S2", "has lost what it called durable",
          "  durable_index() has returned " + promised + '\n' + lines_of_losses(crash.losses) +
              "  after " + crash.when + ", load_meta() returns the records of " +
              commit_at(applied) + "\n  libraft may have erased its log up to " + promised + '\n' +
              advice_on_loss(crash, applied)};
}

/// Builds the violation for a store whose load_meta() returned wrong records. `records` describes
/// what it returned.
Breach wrong_records(const std::string& records, const Crash& crash) {
  return {"S1", "has other meta records than it was given",
          start_of_loading(crash) + records +
              "\n  so commit() must write all records at once and erase those without a value,"
              "\n  restore() must replace all records, also those in the snapshot,"
              "\n  and load_meta() must return all of them, byte for byte\n"};
}

std::optional<Breach> check_records(const Store& store, Index applied, const Store::Meta& meta,
                                    const Crash& crash) {
  if (!meta.empty() && !meta.contains(commit_key)) {
    return wrong_records("no record \"" + commit_key + "\", although each commit has one", crash);
  }
  if (applied < crash.promised) return loss_of(applied, crash);
  const auto commit = store.commits.find(applied);
  if (commit == store.commits.end()) {
    return Breach{"S1", "has meta records that it was never given",
                  start_of_loading(crash) + "a damaged record: there was no commit at " +
                      to_string(applied) + '\n'};
  }
  if (commit->second.meta == meta) return std::nullopt;
  return wrong_records("the records of " + commit_at(applied) + ", except for \"" +
                           util::printable(differing_key(commit->second.meta, meta), 100) + '"',
                       crash);
}

std::optional<Breach> check_durable_index(Index durable, Index applied, const Crash& crash) {
  if (durable < crash.promised) {
    return Breach{"S3", "opens with a durable_index() that has fallen",
                  "  after " + crash.when + ", durable_index() returns " + to_string(durable) +
                      ", but it has returned " + to_string(crash.promised) + " before" +
                      "\n  so sync the store when it opens, and return its last index\n"};
  }
  if (durable <= applied) return std::nullopt;
  return Breach{"S3", "opens with a durable_index() that is ahead of its data",
                "  after " + crash.when + ", durable_index() returns " + to_string(durable) +
                    "\n  but load_meta() returns the records of " + commit_at(applied) +
                    "\n  so write the index in the same atomic write as the records,"
                    "\n  and let durable_index() return that index after a start\n"};
}

}  // namespace

std::vector<MetaRecord> with_index(std::span<const MetaRecord> meta, Index applied) {
  std::vector<MetaRecord> records(meta.begin(), meta.end());
  Bytes value;
  util::Writer(value).u64(applied.value);
  records.push_back({commit_key, std::move(value)});
  return records;
}

bool is_index_record(BytesView key) { return key == commit_key; }

std::optional<Breach> StoreChecks::check_image(const sandbox::Image& image, Crash crash) const {
  crash.losses = image.losses;
  const sandbox::Folder folder(image, false, 0);
  const auto opened = replica::guarded(Errc::machine_failed, "it", [&]() -> Result<Opened> {
    const auto machine = open_(folder.path());
    if (!machine) return machine.error();
    return check_opened(*(*machine)->as_durable_machine(), crash);
  });
  if (opened) return opened->breach;
  return Breach{"recovery", "does not open after " + crash.when + ": " + opened.error().detail,
                lines_of_damage(image.losses)};
}

Result<StoreChecks::Opened> StoreChecks::check_opened(DurableStateMachine& machine,
                                                      const Crash& crash) const {
  const Result<std::vector<MetaRecord>> records = machine.load_meta();
  if (!records) return records.error();
  Store::Meta meta;
  for (const MetaRecord& record : *records) meta[record.key] = record.value.value_or(Bytes{});
  const auto own = meta.find(commit_key);
  const Index applied{own == meta.end() ? 0 : util::Reader(own->second).u64()};
  std::optional<Breach> breach = check_records(store_, applied, meta, crash);
  if (!breach) breach = check_state(applied, observed_.state_of(machine), crash);
  if (!breach) breach = check_durable_index(machine.durable_index(), applied, crash);
  return Opened{applied, std::move(breach)};
}

std::optional<Breach> StoreChecks::check_state(Index applied, const Bytes& state,
                                               const Crash& crash) const {
  const Bytes& committed = store_.commits.at(applied).state;
  if (committed == state) return std::nullopt;
  const auto same = std::find_if(store_.commits.rbegin(), store_.commits.rend(),
                                 [&](const auto& other) { return other.second.state == state; });
  const bool is_known = same != store_.commits.rend();
  return Breach{
      "S1",
      is_known ? "has data and meta records of different commits"
               : "has other data than it has committed",
      start_of_loading(crash) + "the records of " + commit_at(applied) +
          "\n  but the data is that of " + (is_known ? commit_at(same->first) : "no commit") +
          '\n' + difference_of("committed", committed, "found", state) +
          "  so commit() or restore() does not write data and records in one atomic write,"
          "\n  or a part of the state is only in memory, or the constructor changes the state\n" +
          (is_known || observed_.has_digest() ? "" : digest_advice)};
}

}  // namespace raft::sim
