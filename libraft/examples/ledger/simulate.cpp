// Runs the last two releases of the ledger in simulated clusters, under faults and upgrades.
#include <array>
#include <libraft/sim.hpp>

#include "ledger.hpp"
#include "ledger_v2.hpp"

namespace {

/// Uses few accounts and small amounts, so that commands often depend on earlier ones. Eve never
/// receives money, so her account stays empty and can be closed often.
Command some_command(const raft::sim::Draw& draw) {
  const std::array<std::string, 3> accounts{"ann", "bob", "eve"};
  const std::string& account = accounts.at(draw(0, accounts.size()));
  const std::string& payee = accounts.at(draw(0, 2));
  const auto cents = static_cast<Cents>(draw(0, 100));
  const std::uint64_t kind = draw(0, 21);
  if (kind < 4) return Open{account};
  if (kind < 8) return Deposit{payee, cents};
  if (kind < 15) return Transfer{account, payee, cents};
  if (kind < 18) return Close{account};
  if (kind < 19) return PayInterest{5};
  if (kind < 20) return Freeze{account, 1};
  return PlanInterest{5, 200 * static_cast<std::int64_t>(draw(0, 4))};
}

std::optional<std::string> check_books(const raft::StateMachine& machine) {
  const auto* earlier = dynamic_cast<const LedgerV2*>(&machine);
  const Books& books = earlier ? earlier->books() : dynamic_cast<const Ledger&>(machine).books();
  Cents sum = 0;
  for (const auto& [account, cents] : books.balances) {
    if (cents < 0) return account + " has " + std::to_string(cents) + " cents";
    sum += cents;
  }
  if (sum == books.total) return std::nullopt;
  return "the accounts hold " + std::to_string(sum) + " of " + std::to_string(books.total) +
         " cents";
}

}  // namespace

int main(int argc, char** argv) {
  raft::sim::Subject subject;
  subject.machine = [] { return std::make_unique<Ledger>(); };
  subject.command = [](const raft::sim::Draw& draw, std::uint64_t) {
    return encode(some_command(draw));
  };
  subject.check = check_books;
  subject.describe.reply = [](std::string_view, std::string_view bytes) -> std::string {
    const auto reply = from_json<Reply>(bytes);
    if (reply.outcome == Outcome::done) return "receipt " + std::to_string(reply.receipt);
    return boost::describe::enum_to_string(reply.outcome, "?");
  };

  subject.machine_version = Ledger::version;
  subject.earlier_machine = [] { return std::make_unique<LedgerV2>(); };

  raft::sim::Options options;
  options.nodes = 3;
  options.operations = 150;
  return raft::sim::simulate(subject, argc, argv, options);
}
