// A copy of a running core, which is given inputs that the original does not get.
#pragma once

#include <cstdint>
#include <functional>
#include <stdexcept>
#include <string>
#include <variant>
#include <vector>

#include "core/core.hpp"

namespace raft::sim::what_if {

inline constexpr NodeId stranger{900};

/// Ends an examination.
struct Finding : std::runtime_error {
  Finding(const char* id, const std::string& what) : runtime_error(what), invariant(id) {}

  const char* invariant;
};

/// Its disk and its state machine finish their work at once, unless they hang. Each input is
/// checked for W1.
class Copy {
 public:
  using Input = std::function<void(core::Core&, Instant)>;

  /// The original has no work left, and does not wait for its disk.
  explicit Copy(const core::Core& original);
  Copy(const Copy&) = default;
  Copy& operator=(const Copy&) = default;

  // --- inputs: each is a turn ---
  Copy& take(const Input& input);
  Copy& receive(NodeId from, Term term, const MessageBody& body, bool is_proven = true);
  Copy& tick();
  /// Lets time pass before the next input.
  Copy& wait(Duration time);
  Copy& wait_until(Instant instant);

  /// From now on that part finishes nothing.
  enum class Part : std::uint8_t { none, disk, machine };
  Copy& hang(Part part);

  // --- the outputs of the last input ---
  const core::Ready& out() const { return out_; }
  /// The last such message to the node; null: none.
  template <class Body>
  const Body* sent(NodeId to) const {
    const Body* last = nullptr;
    for (const Message& message : out_.send) {
      const auto* const body = std::get_if<Body>(&message.body);
      if (message.to == to && body != nullptr) last = body;
    }
    return last;
  }
  bool noted(core::NoteKind kind) const;
  bool accuses(core::NoteKind kind) const;
  /// It has sent, written and accused nothing.
  bool is_silent() const;

  /// W2. `what` is the wrong behaviour, and follows "would". Throws a Finding.
  void expect(bool is_so, const char* what) const;

  const core::Core* operator->() const { return &core_; }
  const Membership& members() const { return *core_.membership().membership; }
  /// The members in force but this one.
  std::vector<NodeId> others() const;
  std::vector<NodeId> other_voters() const;
  /// Of the last input, on its own clock and on that of the sender.
  Instant at() const { return at_; }
  Duration timeout() const { return core_.options().timing.election_timeout; }
  Duration heartbeat() const { return core_.options().timing.heartbeat; }

 private:
  core::Ready step(const Input& input);
  [[noreturn]] void found(const char* invariant, const std::string& what) const;

  core::Core core_;
  core::Ready out_;
  Part hung_ = Part::none;
  Instant at_;
  Instant now_;
};

}  // namespace raft::sim::what_if
