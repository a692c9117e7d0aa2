#include "replica/snapshots/snapshots.hpp"

#include <algorithm>
#include <utility>

#include "core/random.hpp"
#include "util/phrases.hpp"

namespace raft::replica {
namespace {

/// Slices written by one job. Between two jobs other groups get the worker, and a node that stops
/// need not wait for the whole file.
constexpr int slices_at_once = 16;

/// The part of a snapshot's size by which the limits of the log grow.
std::uint64_t counted_bytes(const Retention& retention, std::uint64_t snapshot_bytes) {
  return snapshot_bytes * retention.snapshot_log_percent / 100;
}

/// Small operations rewrite a state of large values once their log has this fraction of its size.
constexpr std::uint64_t large_state_divisor = 4;

/// 0: the limit on entries does not grow with the state.
std::size_t bytes_per_entry(const Retention& retention) {
  // The ratio of the two default limits, so that both grow alike.
  constexpr std::size_t usual = 128;
  return retention.snapshot_bytes_per_entry.value_or(retention.snapshot_log_entries ? 0 : usual);
}

/// The number of entries that a snapshot of this size allows. Absent: the limit does not grow.
std::optional<std::uint64_t> grown_entries(const Retention& retention,
                                           std::uint64_t snapshot_bytes) {
  if (bytes_per_entry(retention) == 0) return std::nullopt;
  return counted_bytes(retention, snapshot_bytes) / bytes_per_entry(retention);
}

}  // namespace

std::uint64_t log_bytes_max(const Retention& retention, std::uint64_t snapshot_bytes) {
  return std::max<std::uint64_t>(retention.snapshot_log_bytes,
                                 counted_bytes(retention, snapshot_bytes));
}

std::uint64_t log_entries_max(const Retention& retention, std::uint64_t snapshot_bytes) {
  return std::max(retention.snapshot_log_entries.value_or(500'000),
                  grown_entries(retention, snapshot_bytes).value_or(0));
}

/// A snapshot of this node's machine while its file is written.
struct Snapshots::OwnSnapshot {
  std::unique_ptr<Capture> capture;
  std::unique_ptr<storage::SnapshotFiles::Writer> writer;

  bool exceeds(std::uint64_t bytes) const { return writer && writer->bytes_written() > bytes; }

  /// The finished file; absent: there is more to write. Pauses once the file exceeds `bytes_max`.
  Result<std::optional<SnapshotInfo>> write_some(storage::SnapshotFiles& files,
                                                 std::size_t slice_bytes, std::uint64_t bytes_max,
                                                 bool is_paced) {
    if (!writer) {
      auto begun = files.begin(capture->meta, capture->records);
      if (!begun) return begun.error();
      writer = *std::move(begun);
    }
    writer->set_paced(is_paced);
    for (int slices = 0; slices < slices_at_once && !exceeds(bytes_max); ++slices) {
      const Result<Bytes> slice = capture->read(slice_bytes);
      if (!slice) return slice.error();
      if (slice->empty()) {
        Result<SnapshotInfo> finished = writer->finish();
        if (!finished) return finished.error();
        return std::optional(*std::move(finished));
      }
      if (const auto written = writer->append(*slice); !written) return written.error();
    }
    return std::optional<SnapshotInfo>{};
  }
};

Snapshots::Snapshots(Context& context, Requests& requests, const lifecycle::FirstState& first,
                     SnapshotReceiver::Ended received)
    : context_(context),
      requests_(requests),
      sender_(transfer_limits(context.options), context.core, context.ports.transport,
              context.options.group, context.ports.worker, context.ports.driver,
              context.ports.files),
      receiver_(context.self.id, transfer_limits(context.options), context.ports.transport,
                context.options.group, context.files_queue, context.ports.driver,
                context.ports.files, std::move(received)) {
  compaction_.recovered(first.log_bytes);
  if (first.newest) file_is_there(*first.newest);
}

// --- callers ---

Ticket Snapshots::take(Done done) {
  Caller caller{TakeSnapshot{}, std::move(done)};
  caller.event = {Awaited::snapshot, context_.applied.value};
  if (context_.machine.is_durable()) caller.event = {Awaited::durability, context_.applied.value};
  const Ticket ticket = requests_.start(std::move(caller));
  if (!requests_.callers().is_pending(ticket)) return ticket;
  if (context_.machine.is_durable()) {
    context_.machine.look();
    tell_durable_callers();
  } else {
    start();
  }
  return ticket;
}

void Snapshots::tell_callers(const Result<void>& result, Index upto) {
  while (const auto ticket = requests_.callers().waiting_up_to({Awaited::snapshot, upto.value})) {
    requests_.answer(*ticket, result ? Result<Applied>(Applied{}) : result.error());
  }
  context_.wake();
}

/// Completes calls of take_snapshot() on a durable machine, once what was applied at the call is on
/// disk. Requests the flush again, since one may have failed.
void Snapshots::tell_durable_callers() {
  const Event durable{Awaited::durability, context_.machine.durable_index().value};
  while (const auto ticket = requests_.callers().waiting_up_to(durable))
    requests_.answer(*ticket, Applied{});
  const auto next =
      requests_.callers().waiting_up_to({Awaited::durability, context_.applied.value});
  if (next) compaction_.request_durable(Index{requests_.callers().at(*next).event.number});
}

void Snapshots::tick(Instant now) {
  sender_.tick();
  receiver_.tick();
  if (context_.unfit_snapshot) look_for_room(now);
}

void Snapshots::maintain(bool keeps_log, Instant now) {
  if (context_.machine.is_durable()) tell_durable_callers();
  if (!is_taking() || is_overdue(now)) sender_.offer_newest();
  const lifecycle::Shortage* const lack = context_.machine.state().shortage();
  if (core_.is_restoring() && lack != nullptr) tell_callers(lack->error, context_.applied);
  const auto asking =
      requests_.callers().waiting_up_to({Awaited::snapshot, context_.applied.value});
  compaction_.maintain({asking.has_value(), context_.shortage().has_value(), keeps_log}, now);
}

bool Snapshots::is_idle() const {
  const bool has_spare_file = newest_ && context_.machine.is_durable();
  return !writing_ && !has_spare_file && compaction_.is_idle() && sender_.is_idle() &&
         receiver_.is_idle() && !context_.unfit_snapshot;
}

// --- taking ---

void Snapshots::applied(const Entry& entry) {
  compaction_.applied(entry);
  const Retention& retention = context_.options.retention;
  const Command* const command = entry.command();
  if (retention.count_operations == nullptr || command == nullptr) return;
  const std::size_t count = retention.count_operations(command->bytes);
  const std::size_t bytes = command->bytes.size();
  operations_ += count;
  if (count != 0 && bytes / count >= bytes_per_entry(retention) / large_state_divisor)
    large_bytes_ += bytes;
}

// The machine is captured between two applies, which is quick. The file is written beside later
// ones. During a restore no capture comes: peers and callers that wait get the restored snapshot.
void Snapshots::start(std::uint64_t bytes_max) {
  if (!is_taking()) started_at_ = context_.clock.peek();
  bytes_max_ = bytes_max;
  if (!writing_) context_.machine.handle(lifecycle::CaptureAsked{});
}

void Snapshots::captured(Capture capture, Duration took) {
  operations_ = 0;
  capture_took_ = took;
  captured_for_ = applied_for_;
  const EntryId last = capture.meta.last;
  if (last.index.value == 0) {
    bytes_max_.reset();
    sender_.have_none();
    return tell_callers(Error{Errc::conflict, "nothing is applied yet"}, Index{});
  }
  if (newest_ && newest_->meta.last == last) return snapshot_is_there(*newest_);
  captured_at_ = last.index;
  writing_ = std::make_shared<OwnSnapshot>(
      OwnSnapshot{std::make_unique<Capture>(std::move(capture)), nullptr});
  write_on();
}

void Snapshots::abandon() {
  stop_writing();
  newest_.reset();
  sender_.forget();
  sender_.have_none();
  compaction_.share().release();
  if (context_.has_failed()) receiver_.cancel();
}

void Snapshots::stop_writing() {
  bytes_max_.reset();
  // To remove the file may take long.
  if (writing_)
    context_.files_queue.run([own = std::exchange(writing_, nullptr)] { *own = {}; }, [] {});
}

void Snapshots::write_on() {
  if (writing_->writer)
    retries_.wrote(context_.ports.storage.time_to_write(writing_->writer->bytes_written()),
                   started_at_, context_.clock.peek());
  const std::uint64_t bytes_max = bytes_max_.value_or(storage::plenty_bytes);
  if (writing_->exceeds(bytes_max)) {
    RAFT_LOG(context_.ports.log, info,
             "gave up a snapshot that was to free space: it has more than " +
                 std::to_string(bytes_max) + " bytes");
    given_up_ = {writing_->capture->meta.last.index, writing_->writer->bytes_written()};
    return stop_writing();
  }
  // The log has given up its reserve, and this file may be taking that space. At a quota that the
  // disk does not show, nothing else would stop it, and the log could never write again. A
  // durable machine's file gives the space back after its transfer.
  if (!context_.machine.is_durable() && context_.ports.storage.waits_for_space() &&
      writing_->exceeds(newest_bytes())) {
    stop_writing();
    return no_snapshot({Errc::storage_full, "the log waits for the space that it would take"});
  }
  auto written = std::make_shared<Result<std::optional<SnapshotInfo>>>(Errc::stopped);
  context_.files_queue.run(
      [this, own = writing_, written, bytes_max, is_paced = context_.stop_preparations == 0] {
        *written = own->write_some(
            context_.ports.files, core_.options().tuning.snapshot_chunk_bytes, bytes_max, is_paced);
        if (!*written || **written) *own = {};
      },
      [this, own = writing_, written] {
        if (own != writing_) return;
        if (*written && !**written) return write_on();
        writing_.reset();
        if (!*written) return no_snapshot(written->error());
        const SnapshotInfo& file = ***written;
        ++context_.counters.snapshots_taken;
        last_took_ = context_.clock.peek() - started_at_;
        applied_for_ -= std::exchange(captured_for_, {});
        compaction_.share().wrote(file.bytes);
        retries_.wrote(context_.ports.storage.time_to_write(file.bytes), started_at_,
                       context_.clock.peek());
        RAFT_LOG(context_.ports.log, info,
                 "snapshot at " + to_string(file.meta.last) + ", " + std::to_string(file.bytes) +
                     " bytes");
        snapshot_is_there(file);
      });
}

/// take_if_due() starts another snapshot for callers that asked when more was applied.
void Snapshots::snapshot_is_there(const SnapshotInfo& file) {
  pause_ = {};
  failure_.reset();
  tell_callers({}, file.meta.last.index);
  file_is_there(file);
  remove_old_files();
}

/// A failed snapshot is not final: the log stays longer until one succeeds. The pause grows, since
/// each attempt may fill the disk before it fails.
void Snapshots::no_snapshot(const Error& error) {
  bytes_max_.reset();
  failure_ = error;
  pause_ = lifecycle::longer(pause_);
  no_start_before_ = context_.clock.peek() + pause_;
  RAFT_LOG(context_.ports.log, error, "cannot write a snapshot: " + error.detail);
  tell_callers(error, core_.applied_index());
  sender_.have_none();
}

// A durable machine tries again only for a peer, so without one no success could end the warning.
std::optional<Error> Snapshots::failure() const {
  if (failure_ && context_.machine.is_durable() && stuck_peers().empty()) return std::nullopt;
  return failure_;
}

// --- when ---

Index Snapshots::take_if_due(const LogSizes& sizes, bool is_asked_for) {
  if (context_.machine.is_durable()) {
    if (sender_.is_idle() && !writing_) remove_old_files();
    return context_.machine.durable_index();
  }
  if (is_asked_for || (may_start() && is_due(sizes))) start();
  return newest_ ? newest_->meta.last.index : Index{};
}

/// All logs reach their limit at the same entry. If all nodes wrote then, no majority would be
/// quick. So each one draws a limit of its own for each snapshot, up to half as high again.
bool Snapshots::is_due(const LogSizes& sizes) const {
  const Index last = newest_ ? newest_->meta.last.index : Index{};
  if (core_.applied_index() <= last) return false;
  const double share =
      1 +
      static_cast<double>(core::Random(core_.options().seed ^ last.value).between(0, 512)) / 1024;
  const auto exceeds = [&](std::uint64_t amount, std::uint64_t limit) {
    return static_cast<double>(amount) > share * static_cast<double>(limit);
  };
  const Retention& retention = context_.options.retention;
  const std::uint64_t bytes = sizes.bytes_since(last);
  const std::optional<std::uint64_t> operations_max = grown_entries(retention, newest_bytes());
  // A state of small values needs a short log to start quickly. Large ones are dear to rewrite.
  const std::uint64_t of_large_values =
      counted_bytes(retention, std::min(large_bytes_, newest_bytes()));
  const std::uint64_t bytes_min =
      std::max<std::uint64_t>(retention.snapshot_log_bytes, of_large_values / large_state_divisor);
  return exceeds(bytes, log_bytes_max(retention, newest_bytes())) ||
         exceeds(distance(last, core_.applied_index()),
                 log_entries_max(retention, newest_bytes())) ||
         (operations_max && exceeds(operations_, *operations_max) && exceeds(bytes, bytes_min));
}

std::uint64_t Snapshots::log_bytes() const {
  return compaction_.bytes_since(newest_ ? newest_->meta.last.index : Index{});
}

Duration Snapshots::time_to_replay() const {
  // A start reads the log twice, and decodes it.
  constexpr std::uint64_t bytes_per_second = std::uint64_t{256} << 20;
  if (log_bytes() == 0) return {};
  return applied_for_ + std::chrono::microseconds(log_bytes() * 1'000'000 / bytes_per_second);
}

/// Assumes a disk of twice the usual pace, unless the last snapshot fell far behind that pace.
Duration Snapshots::time_to_take() const {
  const Duration paced = context_.ports.storage.time_to_write(newest_bytes());
  return last_took_ > 2 * paced ? last_took_ : paced / 2;
}

std::optional<Index> Snapshots::index_being_written() const {
  return writing_ ? std::optional(captured_at_) : std::nullopt;
}

// --- for peers ---

void Snapshots::send(const core::SnapshotSend& request) {
  if (is_outdated_for(request) && may_refresh()) {
    RAFT_LOG(context_.ports.log, info,
             "node " + to_string(request.to) + phrase::waits_for_fresh_snapshot + ": " +
                 std::to_string(compaction_.bytes_since(newest_->meta.last.index)) +
                 " bytes of log follow the newest one");
    sender_.send_next(request);
    start();
  } else if (!sender_.send(request)) {
    if (is_taking() || may_write_for(request.to)) return start();
    sender_.stop(request.to);
    context_.core.snapshot_failed(request.to, context_.clock.peek());
  }
}

bool Snapshots::may_write_for(NodeId peer) {
  const core::Leader* const leader = core_.leader_state();
  return leader != nullptr && leader->peers.contains(peer) &&
         retries_.admit(core_, peer, leader->peers.at(peer), context_.ports.storage.space().free,
                        context_.clock.peek());
}

std::string Snapshots::stuck_peers() const {
  std::string text;
  if (!core_.is_leader()) return text;
  for (const auto& [id, peer] : core_.leader_state()->peers) {
    if (peer.snapshot_failures == 0 || peer.is_lost) continue;
    text += (text.empty() ? "node " : "; node ") + to_string(id) + " needs a snapshot, but " +
            (peer.is_full ? "has no room for it" : "the last attempt to send one failed");
  }
  return text;
}

/// Whether the newest file would do, but so much log follows it that a fresh one saves the peer
/// many bytes. Only at the first attempt: a later one resumes the file of which the peer has a
/// part, and a peer that keeps failing must not cause snapshot after snapshot.
bool Snapshots::is_outdated_for(const core::SnapshotSend& request) const {
  const core::Leader* const leader = core_.leader_state();
  if (leader == nullptr || !newest_ || newest_->meta.last.index < request.minimum) return false;
  const auto peer = leader->peers.find(request.to);
  if (peer == leader->peers.end()) return false;
  if (peer->second.was_offered || peer->second.snapshot_failures > 0) return false;
  const std::uint64_t little = std::max<std::uint64_t>(
      newest_->bytes / 8, context_.options.retention.snapshot_log_bytes / 64);
  return compaction_.bytes_since(newest_->meta.last.index) > little;
}

/// Whether the snapshot that is being taken is so late that peers get the newest finished file.
/// A large state gets more time, unless writes are waiting for one of these peers.
bool Snapshots::is_overdue(Instant now) const {
  constexpr std::uint64_t slowest_bytes_per_second = std::uint64_t{16} << 20;
  const auto is_needed = [](const auto& item) {
    return item.second.state == core::Progress::State::snapshot && item.second.is_needed;
  };
  const bool is_urgent =
      core_.is_leader() && std::ranges::any_of(core_.leader_state()->peers, is_needed);
  const std::chrono::seconds extra(is_urgent ? 0 : newest_bytes() / slowest_bytes_per_second);
  return now >= started_at_ + context_.options.tuning.snapshot_patience + extra;
}

/// Admits a snapshot that no peer strictly needs: one that is under way, or a new one that neither
/// holds up the leader's commands nor crowds its disk or its memory.
bool Snapshots::may_refresh() {
  // The capture of each group may be a copy of its state.
  constexpr std::uint64_t groups_max = 4;
  const Timing& timing = context_.options.timing;
  const Instant now = context_.clock.peek();
  if (is_taking()) return bytes_max_ == storage::plenty_bytes && !is_overdue(now);
  if (!capture_took_ || context_.ports.driver.budgets().early_writes.claims() >= groups_max) {
    return false;
  }
  const Duration delay = std::max(*capture_took_, core_.health().apply_delay);
  DiskShare& share = compaction_.share();
  if (delay >= timing.election_timeout / 2 || !may_start() || context_.shortage() ||
      share.is_disk_short()) {
    return false;
  }
  const std::uint64_t most = newest_->bytes + compaction_.bytes_since(newest_->meta.last.index);
  return share.begin_write(most - 1, most, now).has_value();  // Only with room for all of it.
}

// --- the files ---

SnapshotInfo Snapshots::take_received(Index last) {
  // A newer snapshot may have been received since; it is installed next.
  SnapshotInfo file = received_.at(last);
  applied_for_ = captured_for_ = {};
  received_.erase(received_.begin(), received_.upper_bound(last));
  return file;
}

void Snapshots::declined(const SnapshotInfo& file, const Error& why) {
  if (why.code == Errc::storage_full) context_.unfit_snapshot = UnfitSnapshot{file, why};
}

/// The shortage also ends if a smaller file fits, or if another leader has sent the entries.
void Snapshots::look_for_room(Instant now) {
  const SnapshotInfo& file = context_.unfit_snapshot->file;
  if (receiver_.bytes_received() > 0 || core_.commit() >= file.meta.last.index) {
    return context_.unfit_snapshot.reset();
  }
  if (now < look_for_room_at_) return;
  look_for_room_at_ = never;
  auto fits = std::make_shared<bool>();
  context_.files_queue.run([this, fits, file] { *fits = context_.ports.files.has_room_for(file); },
                           [this, fits] {
                             look_for_room_at_ = context_.clock.peek() + std::chrono::seconds(1);
                             if (*fits) context_.unfit_snapshot.reset();
                           });
}

void Snapshots::file_is_there(const SnapshotInfo& file) {
  if (!writing_) bytes_max_.reset();
  if (newest_ && newest_->meta.last.index > file.meta.last.index) return;
  newest_ = file;
  // A waiting peer may need a newer snapshot than this one.
  if (!sender_.have(file)) start();
}

// If this node's file is the cause, every further transfer would fail too, and so might this node's
// next start. The extra checks read no more than the transfers do.
void Snapshots::transfer_failed() {
  if (!newest_) return;
  const bool was_read_whole = sender_.bytes_read() - read_when_verified_ >= newest_->bytes;
  if (was_read_whole) no_verifying_before_ = {};
  verify_newest();
}

void Snapshots::verify_newest() {
  const Instant now = context_.clock.peek();
  if (!newest_ || now < no_verifying_before_) return;
  read_when_verified_ = sender_.bytes_read();
  no_verifying_before_ = now + verify_pause;
  auto result = std::make_shared<Result<void>>();
  context_.files_queue.run(
      [this, result, file = *newest_] { *result = context_.ports.files.verify(file); },
      [this, result, last = newest_->meta.last] {
        if (*result || result->code() == Errc::storage_full) return;
        if (!newest_ || newest_->meta.last != last) return;
        RAFT_LOG(context_.ports.log, error,
                 "writing a new snapshot in place of " + result->error().detail);
        newest_.reset();
        sender_.forget();
        start();
      });
}

// A volatile machine keeps the newest file and those being sent. A durable one keeps files only for
// transfers and for a restore that may have to be repeated.
void Snapshots::remove_old_files() {
  if (!newest_) return;
  Index keep = newest_->meta.last.index;
  if (const auto needed = sender_.oldest_needed()) keep = std::min(keep, *needed);
  if (context_.machine.is_durable()) {
    const Index base = core_.log().base().last.index;
    if (context_.machine.durable_index() >= base && sender_.is_idle()) {
      // Snapshots that are being received are newer and stay.
      keep = newest_->meta.last.index.next();
      newest_.reset();
      sender_.forget();
    } else {
      keep = std::min(keep, base);
    }
  }
  auto result = std::make_shared<Result<void>>();
  context_.files_queue.run(
      [this, keep, result] { *result = context_.ports.files.remove_below(keep); },
      [this, result] {
        if (!*result) {
          RAFT_LOG(context_.ports.log, warning,
                   "cannot remove old snapshots: " + result->error().detail);
        }
      });
}

}  // namespace raft::replica
