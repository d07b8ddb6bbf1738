"""Runs Rowlock's package under real systemd and sshd, and changes the cluster while it sells. Needs root."""

import argparse
import contextlib
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import NamedTuple

from harness.errors import Failure

from machines import base_system, host, lab, packages
from machines.lab import Lab
from machines.packages import Package
from machines.play import AUDIT, FAILURES, PROGRESS, SET_UP
from machines.scenario import name_of
from machines.scenarios import SCENARIOS


class Outcome(NamedTuple):
    failed: list[str]
    # These steps have not begun.
    left: list[str]


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/system/machines/check", description=__doc__)
    packages.add_options(parser)
    parser.add_argument("--only", default="", metavar="PATTERN", help="a regular expression for the steps to run")
    parser.add_argument("--list", action="store_true", help="only print the names of the steps")
    parser.add_argument(
        "--reuse", action="store_true", help="give the programs to the machines that --keep has left, and use those"
    )

    after_failure = parser.add_mutually_exclusive_group()
    after_failure.add_argument(
        "--keep-going", action="store_true", help="after a step has failed, mend the shop or make a new one, and go on"
    )
    after_failure.add_argument(
        "--keep", action="store_true", help="after a step has failed, leave its machines to scripts/system/machines/lab"
    )
    return parser.parse_args()


def choose(pattern: str) -> dict[str, list[str]]:
    """Returns the names of the matching steps by scenario."""
    chosen: dict[str, list[str]] = {}
    for scenario in SCENARIOS.values():
        for step in map(name_of, scenario.steps):
            if re.search(pattern, f"{scenario.name}/{step}"):
                chosen.setdefault(scenario.name, []).append(step)

    if not chosen:
        raise Failure(f"no step matches {pattern}: --list shows them")
    return chosen


def play(running: Lab, scenario: str, steps: list[str], options: argparse.Namespace) -> Outcome:
    progress, failures = running.folder / PROGRESS, running.folder / FAILURES
    progress.write_text(SET_UP)
    failures.write_text("")

    flags = [flag for flag, is_set in [("--reuse", options.reuse), ("--keep-going", options.keep_going)] if is_set]
    command = running.inside("play", *flags, str(running.folder), scenario, *steps)
    # In a session of its own, the scenario gets no signal from the terminal.
    player = subprocess.Popen(command, stdin=subprocess.DEVNULL, start_new_session=True)
    try:
        status = player.wait()
    finally:
        # A lab that is reused does not end with this process, and so would not end the scenario.
        if player.poll() is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(player.pid, signal.SIGKILL)

    last, failed = progress.read_text(), failures.read_text().split()
    if status and last not in failed:
        failed.append(last)
    done = {SET_UP: 0, AUDIT: len(steps)} | {step: count for count, step in enumerate(steps, 1)}
    return Outcome(failed, steps[done[last] :])


def play_on_new_machines(
    scenario: str, steps: list[str], options: argparse.Namespace, system: Path, debs: dict[str, Package]
) -> Outcome:
    failed: list[str] = []
    while True:
        with lab.running(system, debs, is_kept=options.keep) as running:
            outcome = play(running, scenario, steps, options)
            if not outcome.failed:
                lab.stop_undisturbed(running)

        failed, steps = failed + outcome.failed, outcome.left
        if not options.keep_going or not steps or SET_UP in outcome.failed:
            return Outcome(failed, steps)


def advise_on_kept_machines(scenario: str, left: list[str]) -> None:
    print("The machines still run: see scripts/system/machines/lab --help")
    if left:
        print(f"To go on there: scripts/system/machines/check --reuse --only '{scenario}/({'|'.join(left)})$'")


def main() -> None:
    options = parse_options()
    chosen = choose(options.only)
    if options.list:
        print(*(f"{name}/{step}" for name, steps in chosen.items() for step in steps), sep="\n")
        return
    if options.reuse and len(chosen) > 1:
        raise Failure("--reuse plays one scenario: choose its steps with --only")

    host.require_machines()
    lab.exit_on_signals()
    debs = {"current": packages.current(options)}
    if not options.reuse and any(SCENARIOS[name].needs_previous(steps) for name, steps in chosen.items()):
        debs["previous"] = packages.previous(options.previous_programs)
    system = base_system.prepare()

    failures = []
    for name, steps in chosen.items():
        began = time.monotonic()
        if options.reuse:
            outcome = play(lab.kept_with(debs["current"]), name, steps, options)
        else:
            outcome = play_on_new_machines(name, steps, options, system, debs)
        print(f"== {name} took {time.monotonic() - began:.0f} s", flush=True)

        failures += [f"{name}/{step}" for step in outcome.failed]
        if options.reuse or (options.keep and failures):
            advise_on_kept_machines(name, outcome.left)
            break

    if failures:
        raise Failure(f"failed: {', '.join(failures)}")


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"error: {failure}")
