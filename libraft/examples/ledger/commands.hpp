// The ledger's command, reply and state types.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <variant>

#include "encoding.hpp"

using Cents = std::int64_t;

struct Open {
  static constexpr std::string_view name = "open";
  std::string account;
};
BOOST_DESCRIBE_STRUCT(Open, (), (account))

struct Deposit {
  static constexpr std::string_view name = "deposit";
  std::string account;
  Cents cents = 0;
};
BOOST_DESCRIBE_STRUCT(Deposit, (), (account, cents))

struct Transfer {
  static constexpr std::string_view name = "transfer";
  std::string from;
  std::string to;
  Cents cents = 0;
};
BOOST_DESCRIBE_STRUCT(Transfer, (), (from, to, cents))

/// Version 1 pays out what is left in the account. Version 2 closes only an empty account.
struct Close {
  static constexpr std::string_view name = "close";
  std::string account;
};
BOOST_DESCRIBE_STRUCT(Close, (), (account))

struct PayInterest {
  static constexpr std::string_view name = "interest";
  std::uint8_t percent = 0;
};
BOOST_DESCRIBE_STRUCT(PayInterest, (), (percent))

/// Blocks transfers out of the account for `seconds`. Needs version 2.
struct Freeze {
  static constexpr std::string_view name = "freeze";
  std::string account;
  std::uint32_t seconds = 0;
};
BOOST_DESCRIBE_STRUCT(Freeze, (), (account, seconds))

using Command = std::variant<Open, Deposit, Transfer, Close, PayInterest, Freeze>;

/// The version of the ledger that a command needs.
inline std::uint32_t version_of(const Command& command) {
  return std::holds_alternative<Freeze>(command) ? 2 : 1;
}

BOOST_DEFINE_ENUM_CLASS(Outcome, done, malformed, exists, no_account, bad_amount, no_funds,
                        not_empty, frozen)

struct Reply {
  Outcome outcome = Outcome::done;
  std::uint64_t receipt = 0;  ///< The serial number of a successful command; 0 if it was refused.
};
BOOST_DESCRIBE_STRUCT(Reply, (), (outcome, receipt))

/// The limit on the sum of all balances. It keeps the ledger's arithmetic from overflowing.
inline constexpr Cents total_max = 1'000'000'000'000'000;

/// The ledger's whole state in version 1. The map is ordered, so equal states give equal JSON.
struct Books {
  std::map<std::string, Cents> balances;
  Cents total = 0;  ///< The sum of the balances.
  std::uint64_t receipts = 0;
};
BOOST_DESCRIBE_STRUCT(Books, (), (balances, total, receipts))
