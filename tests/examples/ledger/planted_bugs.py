#!/usr/bin/env -S python3 -B
"""Plants bugs in the ledger example, and checks what the simulator tells its author about each.

planted_bugs.py plant FILE     writes the simulation with all bugs as one C++ file
planted_bugs.py find PROGRAM   runs that program with one bug at a time
"""
import os
import re
import resource
import signal
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

from rig.checks import Wrong, expect

ROOT = Path(__file__).resolve().parents[3]
EXAMPLE = ROOT / "libraft/examples/ledger"

PRELUDE = """#include <cstdlib>
#include <libraft/types.hpp>
#include <random>
#include <unordered_map>
#include "commands.hpp"
bool bug(std::string_view name) {
  static const std::string_view chosen = std::getenv("LEDGER_BUG");
  return name == chosen;
}
struct HashedBooks {
  std::unordered_map<std::string, Cents> balances;
  Cents total = 0;
  std::uint64_t receipts = 0;

  HashedBooks& follow(const Books& books) {
    std::erase_if(balances, [&](const auto& one) { return !books.balances.contains(one.first); });
    for (const auto& [account, cents] : books.balances) balances[account] = cents;
    total = books.total;
    receipts = books.receipts;
    return *this;
  }
};
BOOST_DESCRIBE_STRUCT(HashedBooks, (), (balances, total, receipts))
struct HashedState {
  HashedBooks books;
  std::map<std::string, std::int64_t> frozen_until;
};
BOOST_DESCRIBE_STRUCT(HashedState, (), (books, frozen_until))
raft::LogTime wall_clock() { return {std::chrono::system_clock::now().time_since_epoch()}; }
"""


class Bug(NamedTuple):
    # Each key occurs once in ledger.hpp, and its value replaces it. There SAME stands for the key,
    # and BUG is true if this bug is chosen.
    edits: dict[str, str]
    commands: int  # The example may have so many.
    says: tuple[str, ...]


BUGS = {
    "lost_total": Bug(
        {"credit(deposit.account, deposit.cents);":
         "SAME if (BUG) state_.books.total -= deposit.cents;"}, 2,
        ("violates check", "The check fails: the accounts hold", "deposit {",
         "last command breaks")),
    "unbooked_interest": Bug(
        {"override { pay_due_interest(entry.time); }":
         "override { const Cents total = books().total; pay_due_interest(entry.time); "
         "if (BUG) state_.books.total = total; }"}, 5,
        ("violates check", "plan {", "  on_time()\n", "on_time() breaks your invariant")),
    # A later command hides this one, unless the books are checked after each.
    "overdraft": Bug(
        {"transfer.cents > *available": "SAME + (BUG && format_ == 3 ? 10 : 0)"}, 5,
        ("violates check", " has -", "transfer {", "on a fresh machine")),
    "unsaved_receipts": Bug(
        {"std::pair(state_, interest_)":
         "BUG ? std::pair(State{{books().balances, books().total}, state_.frozen_until}, interest_)"
         " : SAME"}, 2,
        ("violates D8", "A and B reply differently", "leaves out a field")),
    "unloaded_freezes": Bug(
        {"format_ = 3;": "SAME if (BUG) state_.frozen_until.clear();"}, 2,
        ("violates P3", "freeze {", '"frozen_until":{}', "load() does not restore all")),
    "load_keeps_accounts": Bug(
        {"std::tie(state_, interest_) = from_json<std::pair<State, Interest>>(saved.substr(2));":
         "auto old = books().balances; SAME if (BUG) state_.books.balances.merge(old);"}, 2,
        ("violates P3", "close {", "load() keeps something of the old state")),
    "random_rounding": Bug(
        {"return pay(interest.percent);":
         "for (const auto& [account, cents] : books().balances) "
         "if (BUG && cents > 0 && std::random_device()() % 4 == 0) credit(account, 1); SAME"}, 3,
        ("violates D8", "interest {", "fails only sometimes", "a random number")),
    "wall_clock": Bug(
        {"millis_of(entry.time) + 1000LL":
         "millis_of(BUG ? wall_clock() : entry.time) + 1000LL"}, 2,
        ("violates D8", "freeze {", "apply() reads the wall clock")),
    "hash_order": Bug(
        {"return to_json(Reply{outcome,": "if (BUG) hashed_.follow(books()); SAME",
         "std::string save() const override {":
         "mutable HashedBooks hashed_; SAME if (BUG && format_ == 3) return "
         '"3 " + to_json(std::pair(HashedState{hashed_.follow(books()), state_.frozen_until}, '
         "interest_));"}, 2,
        ("the same bytes in another order", "hash map")),
    "exception": Bug(
        {"!balance_of(transfer.to)": "(!(BUG && format_ == 3) && SAME)"}, 5,
        ("violates fail-stop", "-> throws", "apply() fails: map::at", "Refuse a command with")),
    "abort": Bug(
        {"state_.frozen_until.erase(close.account);":
         "if (BUG && state_.frozen_until.contains(close.account)) std::abort(); SAME"}, 0, ()),
    "new_rule_too_early": Bug(
        {"deposit.cents <= 0": "(SAME || (BUG && deposit.cents < 50))"}, 2,
        ("violates D8", "the earlier release (version 2)", "the new release (version 3)",
         "bad_amount", "changes what a command of version 2 does")),
    "new_format_too_early": Bug(
        {"format_ = entry.version.machine;": "SAME if (BUG) format_ = 3;"}, 1,
        ("violates D8", "the earlier release (version 2)", "saves a new format before")),
    "old_format_not_read": Bug(
        {"state_ = from_json<State>(saved.substr(2));":
         "SAME if (BUG && !books().balances.empty()) from_json<Interest>(saved.substr(2));"}, 1,
        ("load() fails on B", "cannot read what save() writes", "code for earlier versions")),
}


def plant(target: Path) -> None:
    text = (EXAMPLE / "ledger.hpp").read_text().replace("#pragma once\n", "")
    for name, bug in BUGS.items():
        for old, new in bug.edits.items():
            expect(text.count(old) == 1, f"ledger.hpp has not exactly one {old}")
            text = text.replace(old, new.replace("BUG", f'bug("{name}")').replace("SAME", old))
    simulation = (EXAMPLE / "simulate.cpp").read_text()
    target.write_text(PRELUDE + simulation.replace('#include "ledger.hpp"\n', text))


def simulate(program: Path, bug: str, *words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([f"./{program.name}", *words], cwd=program.parent, text=True,
                          capture_output=True, env={**os.environ, "LEDGER_BUG": bug})


def commands_in(report: str) -> set[str]:
    """Returns the indexes in the table of the example."""
    return set(re.findall(r"^ +(\d+) +\d+\.\d{3} s ", report, re.M))


def check_report(program: Path, name: str, bug: Bug) -> str:
    # Most bugs show within ten seeds, but few runs load a snapshot into a machine that has state.
    done = simulate(program, name, "1..1000")
    report, lines = done.stdout, done.stdout.splitlines()
    print(f"--- {name}\n{report}")
    expect(done.returncode == 1, f"{name}: the exit code is {done.returncode}")
    expect(len(lines) <= 30, f"{name}: the report has {len(lines)} lines")
    expect(lines[-1] == f"./{program.name} {lines[0].split()[1]}", f"{name}: no replay at the end")
    expect(0 < len(commands_in(report)) <= bug.commands, f"{name}: the example is too large")
    expect(re.search(r"node \d", report), f"{name}: the report names no node")
    for words in bug.says:
        expect(words in report, f"{name}: the report lacks '{words}'")
    expect(("only sometimes" in report) == (name == "random_rounding"), f"{name}: is it certain?")
    return report


def check_abort(program: Path) -> None:
    done = simulate(program, "abort")
    expect(done.returncode == -signal.SIGABRT, f"abort: the exit code is {done.returncode}")
    named = re.search(rf"running seed (\d+) \(replay: \./{program.name} \1\)\n\Z", done.stderr)
    expect(named, f"abort: no seed is named in {done.stderr}")
    replay = simulate(program, "abort", named[1])
    expect(replay.returncode == -signal.SIGABRT, "abort: the replay goes on")
    expect(re.search(r"applies \d+: close \{.*\n\Z", replay.stdout),
           f"abort: the replay does not end with the command: {replay.stdout[-500:]}")


def check_options(program: Path, report: str) -> None:
    """Packets and counters appear only on request, and commands in every view of a run."""
    seed = report.split()[1]
    replay = simulate(program, "overdraft", seed).stdout
    expect(replay.endswith(report), "the replay ends with another report")
    expect("replies receipt 1\n" in replay and " says " not in replay, "the replay is not plain")
    expect("situations reached" not in replay, "the replay has counters")
    expect(" says " in simulate(program, "overdraft", seed, "--packets").stdout, "no packets")
    longer = simulate(program, "overdraft", "--packets", "--counters").stdout
    expect("the last events of" in longer and "situations reached" in longer, "no details")
    expect(longer.endswith(f"./{program.name} {seed}\n"), "details follow the replay's command")
    drawn = simulate(program, "overdraft", seed, "--timeline", "overdraft.svg")
    expect(drawn.stdout == report, "a timeline changes the report")
    expect(": transfer {" in (program.parent / "overdraft.svg").read_text(), "no command is drawn")
    expect(simulate(program, "overdraft", "--packet").returncode == 64, "a wrong flag is taken")


def check_manual(report: str) -> None:
    def masked(text: str) -> str:
        """A change of libraft may move the bug to other seeds, nodes, accounts and amounts."""
        lines = [line for line in text.splitlines() if not re.match(r" +nodes? [\d ]+ run", line)]
        chance = r"group \d+: |\d+|\b(ann|bob|eve|planted_ledger|simulate_ledger)\b"
        return " ".join(re.sub(chance, "", "\n".join(lines)).split())

    page = (ROOT / "docs/library/simulator.md").read_text()
    quoted = re.findall(r"^```\n(seed \d+ violates.*?)^```$", page, re.M | re.S)
    expect([masked(text) for text in quoted] == [masked(report)],
           "simulator.md does not quote the report of lost_total")


def find(program: Path) -> None:
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    reports = {name: check_report(program, name, bug) for name, bug in BUGS.items() if bug.says}
    check_abort(program)
    check_options(program, reports["overdraft"])
    check_manual(reports["lost_total"])
    expect(simulate(program, "none", "1..3").returncode == 0, "the copy fails without a bug")


if __name__ == "__main__":
    try:
        {"plant": plant, "find": find}[sys.argv[1]](Path(sys.argv[2]).resolve())
    except Wrong as wrong:
        sys.exit(str(wrong))
