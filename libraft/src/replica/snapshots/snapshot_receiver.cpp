#include "replica/snapshots/snapshot_receiver.hpp"

#include <algorithm>
#include <optional>
#include <utility>

namespace raft::replica {
namespace {

const Error no_longer_there{Errc::dropped, "the sender no longer holds the file"};
const Error no_progress{Errc::timed_out, "the sender is silent"};

}  // namespace

SnapshotReceiver::SnapshotReceiver(NodeId own, const TransferLimits& limits, Transport& transport,
                                   GroupId group, SerialQueue& files_queue, Driver& driver,
                                   storage::SnapshotFiles& files, Ended ended)
    : own_(own),
      limits_(limits),
      transport_(transport),
      group_(group),
      files_queue_(files_queue),
      driver_(driver),
      files_(files),
      ended_(std::move(ended)) {}

void SnapshotReceiver::start(const core::SnapshotWanted& wanted) {
  if (current_ && current_->finishing &&
      storage::is_same_file(current_->wanted.snapshot, wanted.snapshot)) {
    current_->wanted = wanted;  // The last sender gets the answer.
    return;
  }
  asked_.release();
  auto transfer = std::make_shared<Transfer>();
  transfer->wanted = wanted;
  transfer->last_progress = driver_.now();
  current_ = transfer;
  files_queue_.run(
      [this, transfer] {
        auto writer = files_.receive(transfer->wanted.snapshot);
        if (writer) {
          transfer->writer = *std::move(writer);
        } else {
          transfer->state = writer.error();
        }
      },
      [this, transfer] {
        if (transfer != current_) return;
        if (!transfer->state) return end(transfer, transfer->state);
        transfer->open = true;
        transfer->last_progress = driver_.now();
        transfer->written = transfer->queued = transfer->requested =
            transfer->writer->bytes_written();
        if (transfer->written >= transfer->wanted.snapshot.bytes) return finish(transfer);
        // The link may have changed since the last transfer.
        const NodeId peer = transfer->wanted.from;
        if (driver_.budgets().chunks[peer].claims() == 0) driver_.budgets().windows.erase(peer);
        ask(transfer);
      });
}

TransferId SnapshotReceiver::id_of(const Transfer& transfer) const {
  return {transfer.wanted.term, transfer.wanted.session, transfer.wanted.snapshot.meta.last.index};
}

void SnapshotReceiver::ask(const TransferPtr& transfer) {
  const std::uint64_t total = transfer->wanted.snapshot.bytes;
  Budget& of_all_groups = driver_.budgets().chunks[transfer->wanted.from];
  asked_.set(of_all_groups, transfer->requested - transfer->written);
  while (transfer->requested < total && may_ask(*transfer)) {
    const bool has_room = of_all_groups.bytes() + limits_.chunk_bytes <= peer_window_bytes;
    if (!has_room && asked_.bytes() > 0) break;
    const std::uint32_t bytes =
        has_room ? limits_.chunk_bytes : std::min(limits_.chunk_bytes, trickle_bytes);
    const ChunkRequest request{id_of(*transfer), transfer->requested, bytes};
    transport_.send_bulk(group_, ServiceMessage{own_, transfer->wanted.from, request});
    transfer->requested = std::min<std::uint64_t>(total, transfer->requested + bytes);
    asked_.set(of_all_groups, transfer->requested - transfer->written);
    transfer->last_asked = driver_.now();
    if (transfer->timed.empty() || transfer->requested > transfer->timed.back().end) {
      transfer->timed.push_back({transfer->requested, transfer->last_asked});
    }
  }
  driver_.wake(group_);
}

bool SnapshotReceiver::may_ask(const Transfer& transfer) const {
  if (asked_.bytes() < limits_.window.bytes_min) return true;
  Budgets& budgets = driver_.budgets();
  const NodeId peer = transfer.wanted.from;
  return asked_.bytes() < limits_.window.bytes_max &&
         budgets.chunks[peer].bytes() < budgets.windows[peer].bytes();
}

void SnapshotReceiver::adapt_window(Transfer& transfer, std::uint64_t written_bytes) {
  std::optional<Instant> sent;
  while (!transfer.timed.empty() && transfer.timed.front().end <= transfer.written) {
    sent = transfer.timed.front().sent;
    transfer.timed.pop_front();
  }
  const bool is_fixed = limits_.window.bytes_min == limits_.window.bytes_max;
  if (!sent || is_fixed) return;
  PeerWindow& window = driver_.budgets().windows[transfer.wanted.from];
  window.written(written_bytes, driver_.now() - *sent, limits_.window);
}

void SnapshotReceiver::received(NodeId from, Chunk chunk) {
  const TransferPtr transfer = current_;
  // Chunks of other transfers must not mix in; a writer that is not open yet asked for none.
  if (!transfer || !transfer->open || chunk.transfer != id_of(*transfer)) return;
  if (from != transfer->wanted.from) return;
  if (transfer->finishing) return;  // Nothing is missing any more.
  if (chunk.bytes.empty()) return end(transfer, no_longer_there);
  if (chunk.offset >= transfer->requested || chunk.bytes.size() > limits_.chunk_bytes) return;
  Bytes& known = transfer->early[chunk.offset];
  if (chunk.bytes.size() > known.size()) known = std::move(chunk.bytes);
  write_next(transfer);
}

// On a slow link the requests are not lost, but wait: to repeat them would send the bytes twice.
void SnapshotReceiver::bytes_arrived(NodeId from, Instant at) {
  if (!current_ || from != current_->wanted.from || current_->finishing) return;
  current_->last_progress = std::max(current_->last_progress, at);
}

// Chunks may overlap, because a request that is repeated may have another size.
void SnapshotReceiver::write_next(const TransferPtr& transfer) {
  const auto next = transfer->early.begin();
  if (next == transfer->early.end() || next->first > transfer->queued) return;
  auto bytes = std::make_shared<Bytes>(std::move(next->second));
  bytes->erase(0, transfer->queued - next->first);
  transfer->early.erase(next);
  if (bytes->empty()) return write_next(transfer);
  transfer->queued += bytes->size();
  transfer->requested = std::max(transfer->requested, transfer->queued);
  transfer->last_progress = driver_.now();
  files_queue_.run(
      [transfer, bytes] {
        if (transfer->state) transfer->state = transfer->writer->append(*bytes);
      },
      [this, transfer, bytes] {
        if (transfer != current_) return;
        if (!transfer->state) return end(transfer, transfer->state);
        transfer->written += bytes->size();
        adapt_window(*transfer, bytes->size());
        transfer->last_progress = driver_.now();
        if (transfer->written >= transfer->wanted.snapshot.bytes) return finish(transfer);
        ask(transfer);
      });
  write_next(transfer);
}

void SnapshotReceiver::finish(const TransferPtr& transfer) {
  transfer->finishing = true;
  asked_.release();
  files_queue_.run(
      [transfer] {
        if (const auto finished = transfer->writer->finish(); !finished) {
          transfer->state = finished.error();
        }
      },
      [this, transfer] {
        if (transfer == current_) end(transfer, transfer->state);
      });
}

void SnapshotReceiver::cancel() {
  current_.reset();
  asked_.release();
}

void SnapshotReceiver::end(const TransferPtr& transfer, Result<void> result) {
  cancel();
  ended_(transfer->wanted, std::move(result));
  driver_.wake(group_);
}

// Only a silent sender ends the transfer: the same bytes once more would not help a slow disk.
void SnapshotReceiver::tick() {
  const TransferPtr transfer = current_;
  if (!transfer || !transfer->open) return;
  if (transfer->finishing) return keep_sender(*transfer);
  const Instant now = driver_.now();
  const bool waits_for_chunks = transfer->queued == transfer->written;
  if (!waits_for_chunks) return;
  if (now - transfer->last_progress > limits_.patience) return end(transfer, no_progress);
  if (now - std::max(transfer->last_asked, transfer->last_progress) > limits_.retry) {
    transfer->requested = transfer->queued;
    transfer->early.clear();
    driver_.budgets().windows[transfer->wanted.from].stalled();
    ask(transfer);
  }
}

/// Asks for bytes behind the end of the file while it is being synced. A sender without requests
/// would take the transfer for dead and let the log be compacted.
void SnapshotReceiver::keep_sender(Transfer& transfer) {
  const Instant now = driver_.now();
  if (now - std::max(transfer.last_asked, transfer.last_progress) < limits_.patience / 3) return;
  transfer.last_asked = now;
  const ChunkRequest request{id_of(transfer), transfer.wanted.snapshot.bytes, limits_.chunk_bytes};
  transport_.send_bulk(group_, ServiceMessage{own_, transfer.wanted.from, request});
  driver_.wake(group_);
}

std::uint64_t SnapshotReceiver::bytes_received() const { return current_ ? current_->written : 0; }

std::uint64_t SnapshotReceiver::bytes_total() const {
  return current_ ? current_->wanted.snapshot.bytes : 0;
}

}  // namespace raft::replica
