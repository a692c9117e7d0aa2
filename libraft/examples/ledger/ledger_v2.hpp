// The state machine of the ledger's second release. Only the tests still use it, to run two
// releases in one cluster.
#pragma once

#include <chrono>
#include <libraft/state_machine.hpp>

#include "commands.hpp"

class LedgerV2 final : public raft::MemoryMachine {
 public:
  using CommandV2 = std::variant<Open, Deposit, Transfer, Close, PayInterest, Freeze>;

  std::string apply(const raft::AppliedEntry& entry) override {
    std::optional<CommandV2> command;
    try {
      command = decode<CommandV2>(entry.command);
    } catch (const boost::system::system_error&) {
      return to_json(Reply{Outcome::malformed});
    }
    if (!command) throw raft::NewerFormat("this kind of command");
    format_ = entry.version.machine;
    const Outcome outcome = std::visit([&](const auto& one) { return run(one, entry); }, *command);
    return to_json(Reply{outcome, outcome == Outcome::done ? ++state_.books.receipts : 0});
  }

  raft::KnownCommands known_commands() const override { return version_of<CommandV2>; }

  std::string save() const override {
    return format_ == 1 ? "1 " + to_json(state_.books) : "2 " + to_json(state_);
  }

  void load(const std::string& saved) override {
    if (saved.starts_with("1 ")) {
      state_ = {from_json<Books>(saved.substr(2)), {}};
      format_ = 1;
    } else if (saved.starts_with("2 ")) {
      state_ = from_json<State>(saved.substr(2));
      format_ = 2;
    } else {
      throw raft::NewerFormat("this format of the books");
    }
  }

  const Books& books() const { return state_.books; }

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
    if (books().total * (100 + interest.percent) / 100 > total_max) return Outcome::bad_amount;
    for (const auto& [account, cents] : books().balances) {
      credit(account, cents * interest.percent / 100);
    }
    return Outcome::done;
  }

  Outcome run(const Freeze& freeze, const raft::AppliedEntry& entry) {
    if (!balance_of(freeze.account)) return Outcome::no_account;
    state_.frozen_until[freeze.account] = millis_of(entry.time) + 1000LL * freeze.seconds;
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
  std::uint32_t format_ = 1;  ///< The version of the last command. save() writes this format.
};
