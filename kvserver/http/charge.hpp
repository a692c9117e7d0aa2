// One connection's or request's contribution to a server-wide counter.
#pragma once

#include <atomic>
#include <cstdint>
#include <utility>

namespace kv {

/// A scoped increment: adds `amount` to the counter `total`, and subtracts it on destruction. Not
/// thread-safe. `total` must outlive the Charge.
class Charge {
 public:
  explicit Charge(std::atomic<std::uint64_t>& total, std::uint64_t amount = 0) : total_(total) {
    set(amount);
  }
  ~Charge() { set(0); }
  Charge(const Charge&) = delete;
  Charge& operator=(const Charge&) = delete;

  std::uint64_t amount() const { return amount_; }
  void set(std::uint64_t amount) {
    if (amount != amount_) total_ += amount - std::exchange(amount_, amount);
  }

 private:
  std::atomic<std::uint64_t>& total_;
  std::uint64_t amount_ = 0;
};

}  // namespace kv
