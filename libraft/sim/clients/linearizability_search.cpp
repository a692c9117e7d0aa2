#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "sim/clients/linearizability.hpp"
#include "sim/clients/register_search.hpp"

namespace raft::sim {
namespace {

/// The operations that the order of one key has to explain, in the order of their calls.
using Claims = std::vector<const Operation*>;

bool writes(const Operation& operation) { return operation.kind != OperationKind::read; }

// Whether the operation restricts the order. A failed one never took effect, an unanswered read saw
// nothing known, and a write of unknown outcome whose value no read saw may be left out.
bool matters(const Operation& operation, const std::set<Value>& seen) {
  switch (operation.outcome) {
    case Outcome::ok:
      return true;
    case Outcome::failed:
      return false;
    case Outcome::unknown:
      return writes(operation) && seen.count(operation.written) > 0;
  }
  return true;
}

class Numbers {
 public:
  std::uint32_t of(const Value& value) {
    return numbers_.emplace(value, static_cast<std::uint32_t>(numbers_.size())).first->second;
  }

 private:
  std::map<Value, std::uint32_t> numbers_{{std::nullopt, 0}};
};

OrderFound find_order(const Claims& claims, std::size_t steps_max) {
  std::set<Value> seen;
  for (const Operation* operation : claims) {
    if (!writes(*operation)) seen.insert(operation->seen);
  }
  Numbers numbers;
  std::vector<RegisterOperation> searched;
  for (const Operation* operation : claims) {
    if (!matters(*operation, seen)) continue;
    RegisterOperation& next = searched.emplace_back();
    if (!writes(*operation)) next.sees = numbers.of(operation->seen);
    if (writes(*operation)) next.writes = numbers.of(operation->written);
    next.is_required = operation->outcome == Outcome::ok;
    next.called = operation->called;
    next.returned = operation->returned;
  }
  return find_order(searched, steps_max);
}

// Without claims [first, last) and the operations that saw their values: if the rest has no order,
// then neither has the whole.
Claims without(const Claims& claims, std::size_t first, std::size_t last) {
  std::set<Value> gone;
  for (std::size_t i = first; i < last; ++i) {
    if (writes(*claims[i])) gone.insert(claims[i]->written);
  }
  Claims rest;
  for (std::size_t i = 0; i < claims.size(); ++i) {
    const bool is_chosen = first <= i && i < last;
    const bool sees_gone = !writes(*claims[i]) && gone.count(claims[i]->seen) > 0;
    if (!is_chosen && !sees_gone) rest.push_back(claims[i]);
  }
  return rest;
}

// Removes claims that the violation does not need: large parts first, single claims last.
Claims smallest_violation(Claims claims, std::size_t steps_max) {
  const auto is_violation = [steps_max](const Claims& fewer) {
    return find_order(fewer, steps_max) == OrderFound::no;
  };
  for (std::size_t part = claims.size() / 2; part > 0; part /= 2) {
    for (std::size_t first = 0; first < claims.size();) {
      const std::size_t last = std::min(first + part, claims.size());
      if (Claims rest = without(claims, first, last); is_violation(rest)) {
        claims = std::move(rest);
      } else {
        first = last;
      }
    }
  }
  return claims;
}

// A value may come from an operation that was said to have failed.
bool is_seen_failure(const Operation& operation, const Claims& violation) {
  return operation.outcome == Outcome::failed && writes(operation) &&
         std::any_of(violation.begin(), violation.end(), [&](const Operation* claim) {
           return !writes(*claim) && claim->seen == operation.written;
         });
}

std::string explain(const Bytes& key, const Claims& claims, std::size_t steps_max) {
  std::string why = "no order of these operations on " + key + " explains what they saw:";
  const Claims violation = smallest_violation(claims, steps_max);
  for (const Operation* claim : claims) {
    const bool is_part = std::ranges::count(violation, claim) > 0;
    if (is_part || is_seen_failure(*claim, violation)) why += "\n  " + describe(*claim);
  }
  return why;
}

}  // namespace

HistoryVerdict check_by_search(const History& history, std::size_t steps_max) {
  std::map<Bytes, Claims> keys;
  for (const Operation& operation : history.operations()) {
    keys[operation.key].push_back(&operation);
  }
  HistoryVerdict verdict;
  for (const auto& [key, claims] : keys) {
    switch (find_order(claims, steps_max)) {
      case OrderFound::yes:
        break;
      case OrderFound::no:
        return {HistoryVerdict::violated, explain(key, claims, steps_max)};
      case OrderFound::unknown:
        // A violation of another key is worth more.
        if (!verdict.why.empty()) verdict.why += "\n";
        verdict.kind = HistoryVerdict::unknown;
        verdict.why += "no order of the " + std::to_string(claims.size()) + " operations on " +
                       key + " found in " + std::to_string(steps_max) + " steps";
        break;
    }
  }
  return verdict;
}

}  // namespace raft::sim
