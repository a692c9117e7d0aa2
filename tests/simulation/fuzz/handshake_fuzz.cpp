// A connection from its first byte to its last. Whatever the other side says: who it is comes
// first, then the driver's verdict, then messages in that name and no other; behind the end there
// is nothing.
#include <cstddef>
#include <cstdint>
#include <variant>

#include "tests/simulation/fuzz/frames.hpp"
#include "transport/connection_machine.hpp"
#include "util/assert.hpp"

namespace raft::fuzz {
namespace {

using wire::ConnectionMachine;

constexpr NodeId own_id{1};

/// What is not up to the other side, drawn from the first byte of the input.
struct Plan {
  explicit Plan(std::uint8_t byte)
      : side(byte & 1 ? ConnectionMachine::Side::dialler : ConnectionMachine::Side::listener),
        accepts((byte & 2) == 0),
        purpose(static_cast<Purpose>(1 + (byte >> 2 & 3) % 3)),
        portion(std::size_t{1} << (byte >> 4)) {}

  ConnectionMachine::Side side;
  bool accepts;
  Purpose purpose;  ///< Of a dialler.
  std::size_t portion;
};

Hello own_hello(const Plan& plan) {
  Hello hello;
  hello.purpose = plan.purpose;
  hello.cluster = {1, 2};
  hello.node = own_id;
  hello.instance = {0, 1};
  hello.boot = {1};
  hello.address = "127.0.0.1:7001";
  return hello;
}

class Driver {
 public:
  explicit Driver(const Plan& plan)
      : plan_(plan), machine_(plan.side, own_hello(plan), ConnectionMachine::Limits{}) {}

  void received(BytesView bytes) {
    const bool was_closed = machine_.is_closed();
    machine_.received(bytes);
    for (auto events = machine_.take_events(); !events.empty(); events = machine_.take_events()) {
      RAFT_ASSERT(!was_closed);
      for (const wire::Event& event : events) {
        RAFT_ASSERT(!is_over_);
        std::visit([this](const auto& what) { on(what); }, event);
      }
    }
    RAFT_ASSERT(machine_.is_closed() == is_over_);
    if (is_over_) RAFT_ASSERT(machine_.reading().unfinished == 0);
    static_cast<void>(machine_.take_output());
  }

 private:
  void on(const wire::HelloReceived& event) {
    RAFT_ASSERT(!is_known_);
    is_known_ = true;
    peer_ = event.hello.node;
    if (plan_.accepts) {
      machine_.accept();
    } else {
      machine_.refuse({Refusal::too_many, {}, {}, "full"});
    }
  }
  void on(const wire::Established&) {
    RAFT_ASSERT(is_known_ && plan_.accepts && !is_established_);
    is_established_ = true;
  }
  void on(const wire::MessageReceived& event) {
    RAFT_ASSERT(machine_.purpose() == Purpose::control);
    check_names(event.message.from, event.message.to);
  }
  void on(const wire::ServiceReceived& event) { check_names(event.message.from, event.message.to); }
  void on(const wire::Closed&) { is_over_ = true; }

  void check_names(NodeId from, NodeId to) const {
    RAFT_ASSERT(is_established_ && from == peer_ && to == own_id);
  }

  const Plan plan_;
  ConnectionMachine machine_;
  NodeId peer_;
  bool is_known_ = false;
  bool is_established_ = false;
  bool is_over_ = false;
};

}  // namespace
}  // namespace raft::fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace raft::fuzz;
  if (size == 0) return 0;
  const Plan plan(data[0]);
  const raft::Bytes stream = mend_frames({reinterpret_cast<const char*>(data + 1), size - 1});
  Driver driver(plan);
  for (std::size_t at = 0; at < stream.size(); at += plan.portion) {
    driver.received(raft::BytesView(stream).substr(at, plan.portion));
  }
  return 0;
}
