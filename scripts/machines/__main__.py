"""Runs Rowlock's package under real systemd and sshd, and changes the cluster while it sells. Needs root."""

import argparse
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

from compat.errors import Failure

from machines import base_system, host, lab, packages
from machines.packages import Package
from machines.play import PROGRESS, SET_UP
from machines.scenario import Scenario, name_of
from machines.scenarios import SCENARIOS

LOGS = host.FOLDER / "logs"


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/machines/check", description=__doc__)
    packages.add_options(parser)
    parser.add_argument("--only", default="", metavar="PATTERN", help="a regular expression for the steps to run")
    parser.add_argument("--list", action="store_true", help="only print the names of the steps")

    after_failure = parser.add_mutually_exclusive_group()
    after_failure.add_argument(
        "--keep-going", action="store_true", help="after a step has failed, run the remaining ones on new machines"
    )
    after_failure.add_argument(
        "--keep", action="store_true", help="after a step has failed, leave its machines to scripts/machines/lab"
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


def play(scenario: Scenario, steps: list[str], system: Path, debs: dict[str, Package], keep: bool) -> str | None:
    """Plays the steps on new machines. Returns the name of the step that failed, if any."""
    with lab.running(system, debs, is_kept=keep) as running:
        progress = running.folder / PROGRESS
        progress.write_text(SET_UP)

        # In a session of its own, the scenario gets no signal from the terminal, and ends with its lab.
        command = running.inside("play", str(running.folder), scenario.name, *steps)
        player = subprocess.Popen(command, stdin=subprocess.DEVNULL, start_new_session=True)
        if player.wait() == 0:
            lab.stop_undisturbed(running)
            return None

        failed = progress.read_text()
        logs = LOGS / f"{scenario.name}-{failed}"
        shutil.rmtree(logs, ignore_errors=True)
        shutil.copytree(running.logs, logs)
        print(f"The commands and the machines' journals are in {logs}.", flush=True)
        return failed


def main() -> None:
    options = parse_options()
    chosen = choose(options.only)
    if options.list:
        print(*(f"{name}/{step}" for name, steps in chosen.items() for step in steps), sep="\n")
        return

    host.require_machines()
    lab.exit_on_signals()
    debs = {"current": packages.current(options)}
    if any(SCENARIOS[name].needs_previous(steps) for name, steps in chosen.items()):
        debs["previous"] = packages.previous(options.previous_programs)
    system = base_system.prepare()

    failures = []
    for name, steps in chosen.items():
        began = time.monotonic()
        while steps and (failed := play(SCENARIOS[name], steps, system, debs, options.keep)):
            failures.append(f"{name}/{failed}")
            if options.keep:
                raise Failure(f"{failures[0]} failed. Its machines still run: see scripts/machines/lab --help")
            steps = steps[steps.index(failed) + 1 :] if options.keep_going and failed in steps else []
        print(f"== {name} took {time.monotonic() - began:.0f} s", flush=True)

    if failures:
        raise Failure(f"failed: {', '.join(failures)}")


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"error: {failure}")
