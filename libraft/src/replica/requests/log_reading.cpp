// Reads applied commands from the log. The request waits for the machine, asks it which commands
// were not executed, and reads the entries on a worker.
#include <algorithm>
#include <utility>

#include "protocol/features.hpp"
#include "replica/requests/requests.hpp"

namespace raft::replica {
namespace {

/// Limits how many indexes of skipped commands one read copies on the state machine's thread.
constexpr std::uint64_t page_entries_max = 4096;

/// `version` is in force at the first entry.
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
      // The disk may have compacted more than the core has heard of.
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
  // The worker fills a separate page, because a cancelled caller may use its own page meanwhile.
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
