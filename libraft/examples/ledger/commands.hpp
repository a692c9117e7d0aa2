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

/// Pays interest every `millis` from now on. A zero in either field ends the payments. Needs
/// version 3.
struct PlanInterest {
  static constexpr std::string_view name = "plan";
  std::uint8_t percent = 0;
  std::int64_t millis = 0;

  bool operator==(const PlanInterest&) const = default;
};
BOOST_DESCRIBE_STRUCT(PlanInterest, (), (percent, millis))

using Command = std::variant<Open, Deposit, Transfer, Close, PayInterest, Freeze, PlanInterest>;

/// The version of the ledger that a command needs. Absent: it is none of `Commands`. Throws if its
/// fields are wrong, which refuses the command too.
template <class Commands>
std::optional<std::uint32_t> version_of(std::string_view command) {
  if (!decode<Commands>(command)) return std::nullopt;
  if (command.starts_with(PlanInterest::name)) return 3;
  return command.starts_with(Freeze::name) ? 2 : 1;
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
/// The longest period of interest, ten years. It keeps the time of a payment from overflowing.
inline constexpr std::int64_t period_millis_max = 3650LL * 24 * 3600 * 1000;

/// The ledger's whole state in version 1. The map is ordered, so equal states give equal JSON.
struct Books {
  std::map<std::string, Cents> balances;
  Cents total = 0;  ///< The sum of the balances.
  std::uint64_t receipts = 0;
};
BOOST_DESCRIBE_STRUCT(Books, (), (balances, total, receipts))

/// The whole state of version 2.
struct State {
  Books books;
  std::map<std::string, std::int64_t> frozen_until;  ///< In milliseconds of the log's clock.
};
BOOST_DESCRIBE_STRUCT(State, (), (books, frozen_until))

/// What version 3 adds to the state.
struct Interest {
  PlanInterest plan;
  std::optional<std::int64_t> due;  ///< The next payment, in milliseconds of the log's clock.
};
BOOST_DESCRIBE_STRUCT(Interest, (), (plan, due))
