// The state machine of the ledger's first release. Only the simulation still uses it, to run both
// releases in one cluster.
#pragma once

#include <libraft/state_machine.hpp>

#include "commands.hpp"

class LedgerV1 final : public raft::MemoryMachine {
 public:
  std::string apply(const raft::AppliedEntry& entry) override {
    std::optional<std::variant<Open, Deposit, Transfer, Close, PayInterest>> command;
    try {
      command = decode<decltype(command)::value_type>(entry.command);
    } catch (const boost::system::system_error&) {
      return to_json(Reply{Outcome::malformed});
    }
    if (!command) throw raft::NewerFormat("this kind of command");
    const Outcome outcome = std::visit([&](const auto& one) { return run(one); }, *command);
    return to_json(Reply{outcome, outcome == Outcome::done ? ++books_.receipts : 0});
  }

  std::string save() const override { return "1 " + to_json(books_); }

  void load(const std::string& saved) override {
    if (!saved.starts_with("1 ")) throw raft::NewerFormat("this format of the books");
    books_ = from_json<Books>(saved.substr(2));
  }

  const Books& books() const { return books_; }

 private:
  Outcome run(const Open& open) {
    return books_.balances.emplace(open.account, 0).second ? Outcome::done : Outcome::exists;
  }

  Outcome run(const Deposit& deposit) {
    if (!has(deposit.account)) return Outcome::no_account;
    if (deposit.cents <= 0 || deposit.cents > total_max - books_.total) return Outcome::bad_amount;
    credit(deposit.account, deposit.cents);
    return Outcome::done;
  }

  Outcome run(const Transfer& transfer) {
    if (!has(transfer.from) || !has(transfer.to)) return Outcome::no_account;
    if (transfer.cents <= 0) return Outcome::bad_amount;
    if (transfer.cents > books_.balances.at(transfer.from)) return Outcome::no_funds;
    credit(transfer.from, -transfer.cents);
    credit(transfer.to, transfer.cents);
    return Outcome::done;
  }

  Outcome run(const Close& close) {
    if (!has(close.account)) return Outcome::no_account;
    credit(close.account, -books_.balances.at(close.account));
    books_.balances.erase(close.account);
    return Outcome::done;
  }

  Outcome run(const PayInterest& interest) {
    if (books_.total * (100 + interest.percent) / 100 > total_max) return Outcome::bad_amount;
    for (const auto& [account, cents] : books_.balances) {
      credit(account, cents * interest.percent / 100);
    }
    return Outcome::done;
  }

  bool has(const std::string& account) const { return books_.balances.contains(account); }

  void credit(const std::string& account, Cents cents) {
    books_.balances.at(account) += cents;
    books_.total += cents;
  }

  Books books_;
};
