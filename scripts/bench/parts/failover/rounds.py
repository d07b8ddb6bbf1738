"""Lets designs take turns, and prints a table of their times."""

import contextlib
import os
import statistics
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

ROUNDS = 5
CURRENT, PREVIOUS = "Rowlock", "previous release"

# A design starts new servers, makes the kills with these numbers, and returns the milliseconds of each failover.
Design = Callable[[range], list[float]]


@contextlib.contextmanager
def data_folder() -> Iterator[Path]:
    # /tmp may be in memory, where syncing costs nothing.
    with tempfile.TemporaryDirectory(dir=os.environ.get("TMPDIR", "/var/tmp")) as folder:
        yield Path(folder).resolve()


def take_turns(title: str, designs: dict[str, Design], kills: int) -> dict[str, list[float]]:
    times: dict[str, list[float]] = {name: [] for name in designs}
    kills_per_round = kills // ROUNDS
    for number in range(ROUNDS):
        for name, measure in designs.items():
            print(f"{title}, round {number + 1} of {ROUNDS}: {name}", file=sys.stderr)
            times[name] += measure(range(number * kills_per_round, (number + 1) * kills_per_round))
    return times


def print_table(heading: str, times: dict[str, list[float]], *, with_ratio: bool = False) -> None:
    """Prints Markdown. The column of ratios is left out if the previous release was not measured."""
    previous = times.get(PREVIOUS) if with_ratio else None
    columns = ["kills", "median ms", "shortest", "longest"] + (["median ÷ previous release's"] if previous else [])
    print(f"\n| {heading} | {' | '.join(columns)} |\n|---|{'--:|' * len(columns)}")

    for name, took in times.items():
        median = statistics.median(took)
        ratio = f" {median / statistics.median(previous):.2f} |" if previous else ""
        print(f"| {name} | {len(took)} | {median:.0f} | {min(took):.0f} | {max(took):.0f} |{ratio}", flush=True)
