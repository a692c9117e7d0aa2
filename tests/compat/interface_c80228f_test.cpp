// The names that release c80228f added to the interface.

#include <catch2/catch.hpp>
#include <libraft/state_machine.hpp>

#include "compat/examples/c28e5aa/tutorial/counter.hpp"

namespace release_c80228f {

TEST_CASE("a program of c80228f asks a machine for its base class", "[compat]") {
  Counter counter;
  raft::StateMachine& machine = counter;
  CHECK(machine.as_memory_machine() == &counter);
  CHECK(machine.as_durable_machine() == nullptr);
}

}  // namespace release_c80228f
