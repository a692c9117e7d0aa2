// Reads applied commands from the log, omitting those that were skipped as duplicates or because
// their session had expired. A request first gets the skipped indexes from the state machine, and
// then reads the entries on a worker thread.
#include <algorithm>
#include <utility>

#include "protocol/features.hpp"
#include "replica/requests/requests.hpp"

namespace raft::replica {
namespace {

/// The most log entries that one read covers. This bounds the work on the state machine's thread,
/// which must list the skipped commands in that range (duplicates and those of expired sessions).
constexpr std::uint64_t page_entries_max = 4096;

/// Reads the requested commands into `page`. `version` is the cluster version at `read.from`.
Result<void> fill_page(const LogRead& read, ClusterVersion version, const Storage& storage,
                       LogPage& page) {
  const LogRead::Known& known = *read.known;
  const Result<std::vector<EntryPtr>> entries =
      storage.read(read.from, known.applied, read.bytes_max);
  if (!entries) return entries.error();
  if (entries->empty() || entries->front()->index != read.from) return Errc::compacted;
  for (const EntryPtr& entry : *entries) {
    if (const MembershipPtr* const members = entry->membership()) version = (*members)->version;
    const Command* const command = entry->command();
    if (command == nullptr || std::ranges::binary_search(known.skipped, entry->index)) continue;
    page.commands.push_back({entry->id(), entry->time, command->bytes, version});
  }
  page.next = entries->back()->index.next();
  return {};
}

}  // namespace

Ticket Requests::read_log(Index from, std::size_t bytes_max, std::shared_ptr<LogPage> page,
                          Done done) {
  from = std::max(from, Index{1});
  page->next = from;
  Caller caller{LogRead{from, bytes_max, std::move(page)}, std::move(done)};
  caller.event = {Awaited::applied, from.value};
  const Ticket ticket = start(std::move(caller));
  if (callers_.find(ticket) != nullptr && from <= context_.applied) serve(ticket);
  return ticket;
}

util::UniqueFunction<void(const Machine&)> Requests::find_skipped(const LogRead& read) {
  return [from = read.from, known = read.known](const Machine& machine) {
    known->is_recorded =
        has(machine.applied().membership.membership->version, Feature::log_reading);
    known->after = machine.skipped().known_after();
    known->applied = std::min(machine.applied().last.index, Index{from.value + page_entries_max});
    const std::set<Index>& skipped = machine.skipped().indexes();
    for (auto at = skipped.lower_bound(from); at != skipped.end() && *at <= known->applied; ++at) {
      known->skipped.push_back(*at);
    }
  };
}

void Requests::read_entries(Ticket ticket) {
  const LogRead& read = std::get<LogRead>(callers_.at(ticket).request);
  const auto end = [this, ticket, read](const Result<void>& result) {
    if (!result && result.code() == Errc::compacted) {
      // Tell the caller where to resume. Always resume after `read.from`: that entry has been
      // compacted, even if the core's log base does not show it yet.
      read.page->next =
          std::max({read.known->after, core_.log().base().last.index, read.from}).next();
      return answer(ticket, Error{Errc::compacted, "entry " + to_string(read.from) +
                                                       " is gone, and the log goes on at " +
                                                       to_string(read.page->next)});
    }
    answer(ticket, result ? Result<Applied>(Applied{}) : result.error());
  };
  if (!read.known->is_recorded) return end(Errc::version_too_old);
  if (read.from <= std::max(read.known->after, core_.log().base().last.index)) {
    return end(Errc::compacted);
  }
  // The worker fills a temporary page instead of `read.page`. If the request is cancelled, the
  // caller may reuse `read.page` while the worker is still running.
  auto filled = std::make_shared<std::pair<Result<void>, LogPage>>();
  const ClusterVersion version = core_.log().membership_at(read.from).membership->version;
  context_.ports.worker.run(
      [this, read, version, filled] {
        filled->first = fill_page(read, version, context_.ports.storage, filled->second);
      },
      [this, ticket, page = read.page, filled, end] {
        if (callers_.find(ticket) == nullptr) return;
        if (filled->first) *page = std::move(filled->second);
        end(filled->first);
      });
}

}  // namespace raft::replica
