// The ledger's state machine, in its third release.
#pragma once

#include <chrono>
#include <libraft/state_machine.hpp>
#include <tuple>

#include "commands.hpp"

class Ledger final : public raft::MemoryMachine {
 public:
  static constexpr std::uint32_t version = 3;

  std::string apply(const raft::AppliedEntry& entry) override {
    std::optional<Command> command;
    try {
      command = decode<Command>(entry.command);
    } catch (const boost::system::system_error&) {
      return to_json(Reply{Outcome::malformed});
    }
    if (!command) throw raft::NewerFormat("this kind of command");
    format_ = entry.version.machine;
    pay_due_interest(entry.time);
    const Outcome outcome = std::visit([&](const auto& one) { return run(one, entry); }, *command);
    return to_json(Reply{outcome, outcome == Outcome::done ? ++state_.books.receipts : 0});
  }

  raft::KnownCommands known_commands() const override { return version_of<Command>; }

  std::optional<raft::Deadline> next_deadline() const override {
    if (!interest_.due) return std::nullopt;
    return raft::Deadline({std::chrono::milliseconds(*interest_.due)}, /*since_version=*/3);
  }

  void on_time(const raft::AppliedEntry& entry) override { pay_due_interest(entry.time); }

  std::string save() const override {
    if (format_ == 1) return "1 " + to_json(state_.books);
    if (format_ == 2) return "2 " + to_json(state_);
    return "3 " + to_json(std::pair(state_, interest_));
  }

  void load(const std::string& saved) override {
    interest_ = {};
    if (saved.starts_with("1 ")) {
      state_ = {from_json<Books>(saved.substr(2)), {}};
      format_ = 1;
    } else if (saved.starts_with("2 ")) {
      state_ = from_json<State>(saved.substr(2));
      format_ = 2;
    } else if (saved.starts_with("3 ")) {
      std::tie(state_, interest_) = from_json<std::pair<State, Interest>>(saved.substr(2));
      format_ = 3;
    } else {
      throw raft::NewerFormat("this format of the books");
    }
  }

  const Books& books() const { return state_.books; }
  const Interest& interest() const { return interest_; }

  std::optional<Cents> balance_of(const std::string& account) const {
    const auto found = books().balances.find(account);
    return found == books().balances.end() ? std::nullopt : std::optional(found->second);
  }

 private:
  Outcome run(const Open& open, const raft::AppliedEntry&) {
    return state_.books.balances.emplace(open.account, 0).second ? Outcome::done : Outcome::exists;
  }

  Outcome run(const Deposit& deposit, const raft::AppliedEntry&) {
    if (!balance_of(deposit.account)) return Outcome::no_account;
    if (deposit.cents <= 0 || deposit.cents > total_max - books().total) return Outcome::bad_amount;
    credit(deposit.account, deposit.cents);
    return Outcome::done;
  }

  Outcome run(const Transfer& transfer, const raft::AppliedEntry& entry) {
    const std::optional<Cents> available = balance_of(transfer.from);
    if (!available || !balance_of(transfer.to)) return Outcome::no_account;
    if (transfer.cents <= 0) return Outcome::bad_amount;
    if (is_frozen(transfer.from, entry.time)) return Outcome::frozen;
    if (transfer.cents > *available) return Outcome::no_funds;
    credit(transfer.from, -transfer.cents);
    credit(transfer.to, transfer.cents);
    return Outcome::done;
  }

  Outcome run(const Close& close, const raft::AppliedEntry& entry) {
    const std::optional<Cents> left = balance_of(close.account);
    if (!left) return Outcome::no_account;
    if (entry.version.machine >= 2 && *left != 0) return Outcome::not_empty;
    credit(close.account, -*left);
    state_.books.balances.erase(close.account);
    state_.frozen_until.erase(close.account);
    return Outcome::done;
  }

  Outcome run(const PayInterest& interest, const raft::AppliedEntry&) {
    return pay(interest.percent);
  }

  Outcome run(const Freeze& freeze, const raft::AppliedEntry& entry) {
    if (!balance_of(freeze.account)) return Outcome::no_account;
    state_.frozen_until[freeze.account] = millis_of(entry.time) + 1000LL * freeze.seconds;
    return Outcome::done;
  }

  Outcome run(const PlanInterest& plan, const raft::AppliedEntry& entry) {
    if (plan.millis < 0 || plan.millis > period_millis_max) return Outcome::bad_amount;
    if (plan == interest_.plan) return Outcome::done;  // The next payment keeps its time.
    interest_ = {plan, std::nullopt};
    if (plan.percent > 0 && plan.millis > 0) interest_.due = millis_of(entry.time) + plan.millis;
    return Outcome::done;
  }

  /// Pays for each period that has ended, also during an outage. So the books at a command are the
  /// same whenever on_time() has run, and the feed's copy needs only the commands.
  void pay_due_interest(raft::LogTime time) {
    const std::int64_t now = millis_of(time);
    const std::int64_t period = interest_.plan.millis;
    while (period > 0 && interest_.due && *interest_.due <= now) {
      const Cents before = books().total;
      pay(interest_.plan.percent);
      // After a payment that has changed nothing, the remaining ones would change nothing either.
      const std::int64_t skipped = books().total == before ? (now - *interest_.due) / period : 0;
      *interest_.due += (skipped + 1) * period;
    }
  }

  Outcome pay(std::uint8_t percent) {
    if (books().total * (100 + percent) / 100 > total_max) return Outcome::bad_amount;
    for (const auto& [account, cents] : books().balances) credit(account, cents * percent / 100);
    return Outcome::done;
  }

  bool is_frozen(const std::string& account, raft::LogTime now) const {
    const auto until = state_.frozen_until.find(account);
    return until != state_.frozen_until.end() && millis_of(now) < until->second;
  }

  static std::int64_t millis_of(raft::LogTime time) {
    return std::chrono::floor<std::chrono::milliseconds>(time.since_founding).count();
  }

  void credit(const std::string& account, Cents cents) {
    state_.books.balances.at(account) += cents;
    state_.books.total += cents;
  }

  State state_;
  Interest interest_;
  std::uint32_t format_ = 1;  ///< The version of the last command. save() writes this format.
};
