#include "replica/requests/results.hpp"

#include <iterator>
#include <utility>

namespace raft::replica {

void Results::reserve_one() {
  if (completions_.size() == completions_.capacity())
    completions_.reserve(2 * completions_.size() + 1);
}

void Results::add(AnyDone done, Result<Applied>&& result) {
  completions_.push_back({std::move(done), std::move(result)});
  bytes_ += completions_.back().bytes();
}

bool Results::deliver(std::size_t bytes_max) {
  std::vector<Completion> due = std::exchange(completions_, {});
  auto next = due.begin();
  for (std::size_t told = 0; next != due.end() && told <= bytes_max; ++next) {
    told += next->bytes();
    bytes_ -= next->bytes();
    if (auto* proposed = std::get_if<Proposal::Done>(&next->done)) {
      (*proposed)(std::move(next->result));
    } else {
      std::get<Done>(next->done)(next->result ? Result<void>() : next->result.error());
    }
  }
  completions_.insert(completions_.begin(), std::make_move_iterator(next),
                      std::make_move_iterator(due.end()));
  return next != due.end();
}

}  // namespace raft::replica
