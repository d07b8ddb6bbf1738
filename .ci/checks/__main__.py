"""Runs the groups of checks in .ci/checks/table.toml that have no pass for this source.

SLICE=k/n gives every group that slice, and SLICE=1/1 all its cases. Otherwise each group takes its next slice.
Exits with 0 if nothing has failed, with 1 if something has, and with 2 if it refuses to run.
"""

import argparse
import os
import signal
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path

from harness import slices
from harness.errors import Failure

from checks import history, memory, schedule, table
from checks.memory import Memory
from checks.runner import SELECTING_VARIABLES, Runner
from checks.schedule import Plan, Scheduler
from checks.table import Group

ROOT = Path(__file__).resolve().parents[2]
# A run without a budget may take hours, but not days.
UNBUDGETED_SECONDS_MAX = 24 * 3600


def parse_options(arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog=".ci/check", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("names", nargs="*", metavar="GROUP", help="a group, or the tier test, lint or system")
    parser.add_argument("--without", action="append", default=[], metavar="GROUP", help="leave it out; repeatable")
    parser.add_argument("--again", action="store_true", help="also run groups that have passed")
    parser.add_argument("--changed", action="store_true", help="run only groups whose own folders differ from upstream")
    parser.add_argument("--budget", action="store_true", help="run what .ci/run would, within its time")
    parser.add_argument("--spent", type=int, default=0, metavar="SECONDS", help="time that the budget has used")
    parser.add_argument("--list", action="store_true", help="print what would run and why; run nothing")
    parser.add_argument("--record", metavar="COMMAND", help="run it, and count its pass for the one group named")

    options = parser.parse_args(arguments)
    if options.budget and (options.names or options.without or options.again or options.changed):
        parser.error("--budget chooses the groups itself")
    return options


def record(command: str, group: Group, known: Memory) -> int:
    """Runs a developer's own command unchanged. Its pass counts unless a variable has changed what it tests."""
    key = known.key(group)
    status = subprocess.run([command], cwd=known.root, check=False).returncode

    if not any(map(SELECTING_VARIABLES.fullmatch, os.environ)):
        known.remember(group, key, None, has_passed=status == 0)
    return status


def print_plan(plan: Plan) -> None:
    for job in plan.jobs:
        is_promised = job.latest_start > schedule.BUDGET_SECONDS
        print(f"{job!s:26}{job.group.seconds:5} s  {job.reason}{'' if is_promised else ', if the budget lasts'}")
    for groups, state in [(plan.passed_earlier, "passed on this source"), (plan.left_out, "left out")]:
        for group in groups:
            print(f"{group.name:26}{group.seconds:5} s  {state}")


def check(options: argparse.Namespace, root: Path) -> int:
    began = time.monotonic() - options.spent
    checks, known = table.read(root), Memory(root, memory.default_folder())
    chosen = checks.named(options.names) if options.names else checks.groups
    chosen = [group for group in chosen if group not in checks.named(options.without)]
    if options.record:
        if len(chosen) != 1:
            raise Failure("--record needs one group")
        return record(options.record, chosen[0], known)

    scheduler = Scheduler(checks.groups, known, history.read(root), slices.given())
    if options.changed:
        chosen = [group for group in chosen if group.own and scheduler.history.differs_from_upstream(group.own)]
        if not chosen:
            print("No group owns a file that you have changed. `make check` also runs those that concern all files.")
            return 0

    plan = scheduler.within_budget() if options.budget else scheduler.without_budget(chosen, options.again)
    if options.list:
        print_plan(plan)
        return 0

    timeout = schedule.TIMEOUT_SECONDS if options.budget else UNBUDGETED_SECONDS_MAX
    runner = Runner(root, known, checks.preparations, began, timeout)
    return 0 if runner.sum_up(plan, runner.run(plan)) else 1


def main(arguments: Sequence[str], root: Path = ROOT) -> int:
    options = parse_options(arguments)
    try:
        return check(options, root)
    except (Failure, OSError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        print("Interrupted. The groups that have passed are remembered.", file=sys.stderr)
        return 1


if __name__ == "__main__":
    # The default action would leave the groups running, since each has a session of its own.
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) is not signal.SIG_IGN:
            signal.signal(number, signal.default_int_handler)

    # It only found this package, and would otherwise reach the tests' own Python programs.
    os.environ.pop("PYTHONPATH", None)
    sys.exit(main(sys.argv[1:]))
