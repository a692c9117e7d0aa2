"""The method of the benches beside the peers: long rounds in turns, and medians with their range.

A machine's speed drifts within seconds, and a short round misses snapshots and compactions.
"""
import argparse
import statistics
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import TypeVar

T = TypeVar("T")


def count(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("a whole number from 1 is needed")
    return int(text)


def add_names(parser: argparse.ArgumentParser, flag: str, choices: Collection[str],
              default: Sequence[str] | None = None) -> None:
    """Adds a flag for some of the choices. Without a default, it stands for all of them."""
    def names(text: str) -> list[str]:
        if not set(text.split(",")) <= set(choices):
            raise argparse.ArgumentTypeError(f"the names are: {', '.join(choices)}")
        return text.split(",")

    parser.add_argument(flag, type=names, default=list(default or choices),
                        help=f"names with commas between them, of: {', '.join(choices)}")


def parser_for(description: str | None) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=count, default=3)
    parser.add_argument("--seconds", type=count, default=10,
                        help="of each system in each round; publish no figure of fewer than 10")
    return parser


def take(systems: Mapping[str, Callable[[], T]], rounds: int) -> dict[str, list[T]]:
    """Measures each system once in a round. The order alternates, so that a drift affects all."""
    runs: dict[str, list[T]] = {name: [] for name in systems}
    for number in range(rounds):
        for name in reversed(runs) if number % 2 else runs:
            runs[name].append(systems[name]())
    return runs


def spread(figures: Iterable[float], form: str = ",.0f") -> str:
    ordered = sorted(figures)
    return f"{statistics.median(ordered):{form}} ({ordered[0]:{form}} to {ordered[-1]:{form}})"


def report(title: str, runs: Mapping[str, Sequence[float]]) -> None:
    """Prints each system's figure, and its ratio to the first system's in the same round."""
    (first, divisors), *_ = runs.items()
    print(f"\n{title}")
    for name, figures in runs.items():
        line = f"  {name:16}{spread(figures):32}"
        if name != first and all(divisors):
            ratios = (figure / divisor for figure, divisor in zip(figures, divisors))
            line += f"{spread(ratios, '.2f')} of {first}"
        print(line.rstrip(), flush=True)
