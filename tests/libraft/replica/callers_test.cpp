// The table of everyone who waits: each is found by ticket, deadline and event, and only there.
#include <catch2/catch.hpp>
#include <optional>
#include <string>

#include "core/random.hpp"
#include "replica/requests/callers.hpp"

namespace raft::replica::callers_cases {
namespace {

Instant at(std::int64_t seconds) { return Instant(std::chrono::seconds(seconds)); }

Caller proposal(std::size_t bytes, Instant deadline = never) {
  return {Proposal{{{}, 0, Bytes(bytes, 'x')}}, Done(), deadline};
}

Caller read(Instant deadline = never) { return {Read{}, Done(), deadline}; }

constexpr Event for_leader{Awaited::leader};

}  // namespace

// A deadline of Duration::max() must not wrap around into the past.
TEST_CASE("what is due after all time is never due", "[replica][callers]") {
  CHECK(after(at(5), Duration{7}) == at(5) + Duration{7});
  CHECK(after(at(5), Duration::max()) == never);
  CHECK(after(at(5), never - at(5)) == never);
  CHECK(after(at(5), never - at(5) - Duration{1}) == never - Duration{1});
}

TEST_CASE("a caller is found by what it waits for", "[replica][callers]") {
  Callers callers;
  const Ticket first = callers.add(read());
  const Ticket second = callers.add(read());
  CHECK(callers.all(Awaited::leader) == std::vector<Ticket>{first, second});
  callers.wait_for(first, {Awaited::entry, 7});
  CHECK(callers.waiting_for(for_leader) == second);
  CHECK(callers.waiting_for({Awaited::entry, 7}) == first);
  CHECK_FALSE(callers.waiting_for({Awaited::entry, 8}));
  CHECK(callers.waiting_up_to({Awaited::entry, 8}) == first);
  CHECK_FALSE(callers.waiting_up_to({Awaited::entry, 6}));
  // The numbers of one kind of event say nothing about another's.
  CHECK_FALSE(callers.waiting_up_to({Awaited::machine, 8}));
  callers.remove(first);
  CHECK(callers.find(first) == nullptr);
  CHECK_FALSE(callers.waiting_up_to({Awaited::entry, 8}));
}

TEST_CASE("callers are due in the order of their deadlines", "[replica][callers]") {
  Callers callers;
  const Ticket late = callers.add(read(at(20)));
  const Ticket early = callers.add(read(at(10)));
  const Ticket patient = callers.add(read());
  CHECK_FALSE(callers.due(at(9)));
  CHECK(callers.due(at(10)) == early);
  callers.hurry(patient, at(5));
  CHECK(callers.due(at(9)) == patient);
  callers.hurry(patient, at(30));  // Never later.
  CHECK(callers.due(at(9)) == patient);
  callers.remove(patient);
  callers.remove(early);
  CHECK_FALSE(callers.due(at(10)));
  CHECK(callers.due(never) == late);
}

// Would overflow the connection to the leader, which closes then, or fill the memory while there is
// no leader.
TEST_CASE("commands outside of the log take a bounded room", "[replica][callers]") {
  Callers callers;
  CHECK(callers.has_room(2 * unlogged_bytes_max));  // Alone it has to get through.
  const Ticket first = callers.add(proposal(unlogged_bytes_max - 10));
  CHECK(callers.has_room(10));
  CHECK_FALSE(callers.has_room(11));
  callers.wait_for(first, {Awaited::answer, 1});
  CHECK_FALSE(callers.has_room(11));
  std::get<Proposal>(callers.at(first).request).command = {};  // The log has it.
  callers.wait_for(first, {Awaited::entry, 1});
  CHECK(callers.has_room(unlogged_bytes_max + 1));
  const Ticket second = callers.add(proposal(10));
  CHECK_FALSE(callers.has_room(unlogged_bytes_max));
  callers.remove(second);
  CHECK(callers.has_room(unlogged_bytes_max));
}

// One that is left behind in an index would be answered twice, or never.
TEST_CASE("whatever happens to callers, all indexes know the same ones", "[replica][callers]") {
  core::Random random(7);
  Callers callers;
  std::vector<Ticket> present;
  for (int step = 0; step < 5000; ++step) {
    const std::uint64_t drawn = random.between(0, 4);
    if (drawn == 0 || present.empty()) {
      const Instant deadline = at(static_cast<std::int64_t>(random.between(0, 50)));
      present.push_back(callers.add(random.between(0, 2) == 0 ? read(deadline) : proposal(1)));
      continue;
    }
    const std::size_t index = random.between(0, present.size());
    const Ticket ticket = present[index];
    if (drawn == 1) {
      callers.remove(ticket);
      present.erase(present.begin() + static_cast<std::ptrdiff_t>(index));
    } else if (drawn == 2) {
      callers.hurry(ticket, at(static_cast<std::int64_t>(random.between(0, 50))));
    } else {
      callers.wait_for(ticket, {static_cast<Awaited>(random.between(0, 10)), random.between(0, 9)});
    }
    std::size_t found = 0;
    for (int kind = 0; kind < 10; ++kind) found += callers.all(static_cast<Awaited>(kind)).size();
    REQUIRE(found == present.size());
    REQUIRE(callers.reads() + callers.writes() == present.size());
  }
  while (const auto ticket = callers.due(never)) callers.remove(*ticket);
  CHECK(callers.empty());
  CHECK(callers.has_room(unlogged_bytes_max));
}

}  // namespace raft::replica::callers_cases
