// A small durable machine as a user might write it, with one planted bug.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>
#include <stdexcept>
#include <utility>

#include <libraft/bytes.hpp>
#include <libraft/sim.hpp>
#include "util/crc32c.hpp"

namespace raft::sim {

enum class Bug : std::uint8_t {
  none,
  two_writes,
  durable_too_early,
  restore_keeps_keys,
  restore_in_place,
  restore_without_folder_sync,
  restore_without_index,
  meta_not_erased,
  stores_the_date,
  does_not_reopen,
  salted_snapshots,
  cannot_remember,
  durable_before_sync,
  index_first,
  no_sync_on_open,
  no_checksum,
  ignores_full_disk,
  forgets_staged,
  leaves_half_a_batch,
  syncs_staged,
  hides_a_record,
  writes_in_apply,
  command_erases_records,
  never_syncs,
  opens_without_index,
  capture_not_frozen,
  restore_keeps_records,
};

inline Bytes year() {
  const std::time_t now = std::time(nullptr);
  std::tm date{};
  ::gmtime_r(&now, &date);
  return std::to_string(date.tm_year + 1900);
}

/// Keys and values in a file of batches. A start ignores the batches from the first torn one on.
class Journal : public DurableStateMachine {
 public:
  Journal(std::string folder, Bug bug) : folder_(std::move(folder)), bug_(bug) {
    if (bug_ == Bug::does_not_reopen && std::filesystem::exists(path())) {
      throw std::runtime_error("it is locked");
    }
    if (!load() || bug_ != Bug::no_sync_on_open) replace_file(true);
    if (rows_.contains("applied")) durable_ = applied_ = Index{std::stoull(rows_["applied"])};
    if (bug_ == Bug::opens_without_index) durable_ = Index{};
    if (std::uint64_t noted = 0; std::ifstream(folder_ + "/index") >> noted) {
      durable_ = std::max(durable_.load(), Index{noted});
    }
  }

  /// "+key" adds one to a counter, and "-key" erases it.
  Bytes apply(const AppliedEntry& entry) override {
    const Bytes key = "data/" + Bytes(entry.command.substr(1));
    Bytes value = entry.command[0] == '+' ? rows_[key] + "i" : "";
    if (bug_ == Bug::stores_the_date && !value.empty()) value = year();
    set(key, value, staged_);
    if (bug_ == Bug::command_erases_records && value.empty()) {
      const std::vector<MetaRecord> records = load_meta().value();
      for (const MetaRecord& record : records) stage("meta/" + record.key, "");
    }
    if (bug_ == Bug::writes_in_apply) write(path(), O_APPEND, std::exchange(staged_, {}));
    data_bytes_ = staged_.size();
    return {};
  }
  Result<void> commit(Index applied, std::span<const MetaRecord> meta) override {
    if (bug_ == Bug::two_writes) write(path(), O_APPEND, std::exchange(staged_, {}));
    if (bug_ == Bug::index_first) {
      std::ofstream(folder_ + "/index") << applied.value;
      sync(folder_ + "/index");
    }
    set_meta(applied, meta, staged_);
    if (Result<void> appended = append_staged(); !appended) return appended;
    applied_ = applied;
    if (bug_ == Bug::index_first) request_durable(applied);
    if (bug_ == Bug::durable_too_early) durable_ = applied;
    return {};
  }
  Result<std::vector<MetaRecord>> load_meta() override {
    std::vector<MetaRecord> records;
    for (const auto& [key, value] : rows_) {
      if (bug_ == Bug::hides_a_record && key == "meta/simulator") continue;
      if (key.starts_with("meta/")) records.push_back({key.substr(5), value});
    }
    return records;
  }
  Bytes reply_to_remember(const AppliedEntry&, BytesView reply) const override {
    if (bug_ == Bug::cannot_remember) throw std::runtime_error("nothing to remember");
    return Bytes(reply);
  }
  Index durable_index() const override { return durable_; }
  bool has_prior_state() const override { return false; }
  void request_durable(Index) override {
    if (bug_ == Bug::durable_before_sync) durable_ = applied_;
    if (bug_ == Bug::syncs_staged && !staged_.empty())
      write(path(), O_APPEND, staged_.substr(0, data_bytes_));
    if (bug_ != Bug::never_syncs) sync(path());
    durable_ = applied_;
  }
  std::unique_ptr<SnapshotReader> capture() override {
    if (bug_ == Bug::capture_not_frozen) return std::make_unique<LateReader>(*this);
    Bytes batch = batch_of("data/");
    if (bug_ == Bug::salted_snapshots) encode("folder", folder_, batch);
    return snapshot_of(batch);
  }
  Result<void> restore(SnapshotReader& snapshot, Index applied,
                       std::span<const MetaRecord> meta) override {
    const Bytes batch = read_all(snapshot).value();
    std::erase_if(rows_, [&](const auto& row) {
      if (bug_ == Bug::restore_keeps_records && row.first.starts_with("meta/")) return false;
      return bug_ != Bug::restore_keeps_keys || !row.first.starts_with("data/");
    });
    take(batch);
    Bytes unused;
    set_meta(applied, meta, unused);
    applied_ = applied;
    if (bug_ == Bug::restore_in_place) {
      write(path(), O_TRUNC, batch_of(""));
      sync(path());
    } else {
      replace_file(bug_ != Bug::restore_without_folder_sync);
    }
    if (bug_ != Bug::restore_without_index) durable_ = applied;
    return {};
  }

  Bytes listing() const {
    Bytes text;
    for (const auto& [key, value] : rows_) {
      if (key.starts_with("data/")) text.append(key.substr(5)).append("=").append(value) += ' ';
    }
    return text;
  }

 protected:
  Bytes row(const Bytes& key) const { return rows_.contains(key) ? rows_.at(key) : Bytes(); }
  void stage(const Bytes& key, const Bytes& value) { set(key, value, staged_); }
  static void encode(BytesView key, BytesView value, Bytes& batch) {
    util::Writer(batch).bytes(key);
    util::Writer(batch).bytes(value);
  }

 private:
  /// Shows the data of the moment at which it is first read.
  struct LateReader final : SnapshotReader {
    explicit LateReader(const Journal& live) : journal(live) {}
    Result<Bytes> read(std::size_t max) override {
      if (!bytes) bytes = snapshot_of(journal.batch_of("data/"));
      return bytes->read(max);
    }
    const Journal& journal;
    std::unique_ptr<SnapshotReader> bytes;
  };

  std::string path() const { return folder_ + "/journal"; }

  /// An empty value erases.
  void set(const Bytes& key, const Bytes& value, Bytes& batch) {
    rows_[key] = value;
    if (value.empty()) rows_.erase(key);
    encode(key, value, batch);
  }
  void set_meta(Index applied, std::span<const MetaRecord> meta, Bytes& batch) {
    for (const MetaRecord& record : meta) {
      if (!record.value && bug_ == Bug::meta_not_erased) continue;
      set("meta/" + record.key, record.value.value_or(""), batch);
    }
    set("applied", to_string(applied), batch);
  }
  void take(BytesView batch) {
    Bytes unused;
    for (util::Reader in(batch); in.ok() && in.remaining() > 0;) {
      const Bytes key(in.bytes());
      set(key, Bytes(in.bytes()), unused);
    }
  }
  Bytes batch_of(const std::string& prefix) const {
    Bytes batch;
    for (const auto& [key, value] : rows_) {
      if (key.starts_with(prefix)) encode(key, value, batch);
    }
    return batch;
  }

  /// False: the file is missing or has a torn end.
  bool load() {
    std::ostringstream file;
    file << std::ifstream(path()).rdbuf();
    const Bytes all = file.str();
    rows_.clear();
    for (util::Reader batches(all); batches.remaining() > 0;) {
      const BytesView batch = batches.bytes();
      if (!is_whole(batch, batches)) return false;
      take(batch);
    }
    return !all.empty();
  }
  /// Zeros are no valid checksum of an empty batch.
  static std::uint32_t checksum_of(BytesView batch) { return ~util::crc32c(batch); }
  bool is_whole(BytesView batch, util::Reader& rest) const {
    const bool is_valid = rest.u32() == checksum_of(batch);
    return rest.ok() && (is_valid || bug_ == Bug::no_checksum);
  }
  Result<void> append_staged() {
    const std::uintmax_t size = std::filesystem::file_size(path());
    if (try_to_write(path(), O_APPEND, staged_) || bug_ == Bug::ignores_full_disk) {
      staged_.clear();
      return {};
    }
    if (bug_ != Bug::leaves_half_a_batch) std::filesystem::resize_file(path(), size);
    if (bug_ == Bug::forgets_staged) load();
    return Errc::storage_full;
  }
  static void write(const std::string& file, int mode, const Bytes& batch) {
    if (!try_to_write(file, mode, batch)) throw std::runtime_error("cannot write " + file);
  }
  static bool try_to_write(const std::string& file, int mode, const Bytes& batch) {
    Bytes framed;
    util::Writer(framed).bytes(batch);
    util::Writer(framed).u32(checksum_of(batch));
    const int descriptor = ::open(file.c_str(), O_WRONLY | O_CREAT | mode, 0600);
    const ssize_t written = ::write(descriptor, framed.data(), framed.size());
    ::close(descriptor);
    return written == std::ssize(framed);
  }
  static void sync(const std::string& file) {
    const int descriptor = ::open(file.c_str(), O_RDONLY);
    if (descriptor < 0) return;
    ::fsync(descriptor);
    ::close(descriptor);
  }
  void replace_file(bool syncs_folder) {
    write(path() + ".new", O_TRUNC, batch_of(""));
    sync(path() + ".new");
    std::filesystem::rename(path() + ".new", path());
    if (syncs_folder) sync(folder_);
  }

  const std::string folder_;
  const Bug bug_;
  std::map<Bytes, Bytes> rows_;
  Bytes staged_;
  std::size_t data_bytes_ = 0;  ///< The staged meta records follow them.
  Index applied_;
  std::atomic<Index> durable_;
};

inline Bytes some_command(const Draw& draw, std::uint64_t) {
  const Bytes sign = draw(0, 3) == 0 ? "-" : "+";
  return sign + "key" + std::to_string(draw(0, 8));
}

inline Subject journal(Bug bug, bool has_digest = true) {
  Subject subject;
  subject.durable_machine = [bug](const std::string& folder) {
    return std::make_unique<Journal>(folder, bug);
  };
  subject.command = some_command;
  if (has_digest) {
    subject.digest = [](const StateMachine& machine) {
      return dynamic_cast<const Journal&>(machine).listing();
    };
  }
  return subject;
}

}  // namespace raft::sim
