#include "replica/requests/callers.hpp"

#include <algorithm>

namespace raft::replica {

bool is_write(const Request& request) {
  return std::holds_alternative<Proposal>(request) || std::holds_alternative<Change>(request);
}

bool only_waits(const Request& request) {
  return std::holds_alternative<Wait>(request) || std::holds_alternative<LogRead>(request);
}

Ticket Callers::add(Caller&& caller) {
  if (std::holds_alternative<Read>(caller.request)) ++reads_;
  if (is_write(caller.request)) ++writes_;
  if (only_waits(caller.request)) ++waits_;
  count_bytes(caller);
  const Ticket ticket = ++last_ticket_;
  // Hints of where most belong.
  Row& row = callers_.emplace_hint(callers_.end(), ticket, std::move(caller))->second;
  row.by_event = by_event_.emplace_hint(by_event_.begin(), row.caller.event, ticket);
  row.by_deadline = by_deadline_.emplace_hint(by_deadline_.end(), row.caller.deadline, ticket);
  if (std::holds_alternative<Change>(row.caller.request)) changes_.insert(ticket);
  return ticket;
}

Caller* Callers::find(Ticket ticket) {
  const auto found = callers_.find(ticket);
  return found == callers_.end() ? nullptr : &found->second.caller;
}

void Callers::remove(Ticket ticket) {
  const auto found = callers_.find(ticket);
  Row& row = found->second;
  leave_chain(row.caller);
  changes_.erase(ticket);
  by_event_.erase(row.by_event);
  by_deadline_.erase(row.by_deadline);
  if (std::holds_alternative<Read>(row.caller.request)) --reads_;
  if (is_write(row.caller.request)) --writes_;
  if (only_waits(row.caller.request)) --waits_;
  unlogged_bytes_ -= row.caller.bytes;
  logged_bytes_ -= row.caller.logged_bytes;
  callers_.erase(found);
}

void Callers::wait_for(Ticket ticket, Event event) {
  Row& row = callers_.at(ticket);
  auto place = by_event_.extract(row.by_event);
  place.value().first = row.caller.event = event;
  row.by_event = by_event_.insert(by_event_.end(), std::move(place));
  Caller& caller = row.caller;
  count_bytes(caller);
  if (caller.from || !std::holds_alternative<Proposal>(caller.request)) return;
  if (caller.chain == chain_) end_chain();
  leave_chain(caller);
  if (event.what == Awaited::leader) return;
  caller.chain = chain_;
  ++in_chain_;
}

void Callers::end_chain() {
  ++chain_;
  in_former_chains_ += std::exchange(in_chain_, 0);
}

void Callers::cut_chain(std::uint64_t question) {
  constexpr std::uint64_t cut_off = ~std::uint64_t{0};
  ++cuts_;
  for (auto behind = by_event_.lower_bound({Event{Awaited::answer, question + 1}, 0});
       behind != by_event_.end() && behind->first.what == Awaited::answer; ++behind) {
    Caller& caller = at(behind->second);
    if (caller.chain != chain_) continue;
    caller.chain = cut_off;
    --in_chain_;
    ++in_former_chains_;
  }
}

void Callers::leave_chain(Caller& caller) {
  const std::uint64_t chain = std::exchange(caller.chain, 0);
  if (chain != 0) --(chain == chain_ ? in_chain_ : in_former_chains_);
}

void Callers::release(Caller& caller) {
  leave_chain(caller);
  // An assignment of empty bytes could keep the buffer.
  if (auto* proposal = std::get_if<Proposal>(&caller.request))
    Bytes().swap(proposal->command.bytes);
  count_bytes(caller);
}

void Callers::count_bytes(Caller& caller) {
  const auto* proposal = std::get_if<Proposal>(&caller.request);
  unlogged_bytes_ -= caller.bytes;
  caller.bytes = proposal == nullptr ? 0 : proposal->command.bytes.size();
  unlogged_bytes_ += caller.bytes;
  logged_bytes_ -= caller.logged_bytes;
  caller.logged_bytes = proposal != nullptr && proposal->entry ? size_of(*proposal->entry) : 0;
  logged_bytes_ += caller.logged_bytes;
}

void Callers::hurry(Ticket ticket, Instant latest) {
  Row& row = callers_.at(ticket);
  by_deadline_.erase(row.by_deadline);
  row.caller.deadline = std::min(row.caller.deadline, latest);
  row.by_deadline = by_deadline_.emplace(row.caller.deadline, ticket).first;
}

std::optional<Ticket> Callers::first(Event from, Event to) const {
  const auto found = by_event_.lower_bound({from, 0});
  if (found == by_event_.end() || found->first > to) return std::nullopt;
  return found->second;
}

std::vector<Ticket> Callers::all(Awaited what) const {
  std::vector<Ticket> tickets;
  for (auto at = by_event_.lower_bound({Event{what}, 0});
       at != by_event_.end() && at->first.what == what; ++at) {
    tickets.push_back(at->second);
  }
  return tickets;
}

std::optional<Ticket> Callers::due(Instant now) const {
  if (by_deadline_.empty() || by_deadline_.begin()->first > now) return std::nullopt;
  return by_deadline_.begin()->second;
}

}  // namespace raft::replica
