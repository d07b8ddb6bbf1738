"""Plays steps of one scenario. `check` runs this inside a lab."""

import argparse
import functools
import sys
import time
from collections.abc import Callable
from pathlib import Path

from harness.errors import Failure

from machines import recovery, report
from machines.data_centre import DataCentre
from machines.lab import Lab
from machines.scenario import Scenario, name_of
from machines.scenarios import SCENARIOS
from machines.shop import Shop

# The lab's folder has files of these names. The first names the step that began last, and the second all that failed.
PROGRESS, FAILURES = "step", "failed-steps"
SET_UP, AUDIT = "set-up", "audit"


class Player:
    # The set-up creates it.
    shop: Shop

    def __init__(self, centre: DataCentre, scenario: Scenario, chosen: list[str]) -> None:
        self.centre, self.scenario, self.chosen = centre, scenario, chosen
        self.is_selling = False

    def play(self, is_reused: bool, keeps_going: bool) -> bool:
        """Returns true if the shop has lasted until its audit, and has passed it."""
        if not self.attempt(SET_UP, lambda: self.set_up(is_reused)):
            return False

        for step in self.scenario.steps:
            if name_of(step) not in self.chosen:
                continue
            recovery.remember(self.shop)
            has_passed = self.attempt(name_of(step), functools.partial(step, self.shop))

            # Half an upgrade is no base for the other steps.
            if not has_passed and not (keeps_going and step != self.scenario.upgrade and self.recover()):
                return False

        return self.attempt(AUDIT, self.audit)

    def set_up(self, is_reused: bool) -> None:
        needs_previous = self.scenario.needs_previous(self.chosen)
        if is_reused:
            for name, path in self.scenario.disks.items():
                if self.centre.machine(name).disk_path != path:
                    raise Failure(f"this scenario needs new machines, with a disk at {path} of {name}")
            self.shop = recovery.resume(self.centre, is_upgrade_left=needs_previous)
        else:
            self.centre.build()
            self.shop = Shop.install(self.centre, "previous" if needs_previous else "current", self.scenario.disks)
            recovery.remember(self.shop)

        self.shop.open()
        self.is_selling = True

    def audit(self) -> None:
        self.shop.close()

        sales = self.shop.sales
        slowest = max(order.seconds for order in sales.orders)
        print(f"{'':6} {len(sales.orders)} orders, {len(sales.retried)} retries; the slowest took {slowest:.1f} s")

    def attempt(self, step: str, action: Callable[[], None]) -> bool:
        """Carries out a step, and prints its verdict. Returns true if it has passed."""
        lab, title = self.centre.lab, f"{self.scenario.name}/{step}"
        (lab.folder / PROGRESS).write_text(step)
        with lab.command_log.open("a") as log:
            log.write(f"==== {title}\n\n")

        began = time.monotonic()
        try:
            action()
        except Exception as error:
            print(f"FAILED {title}, {time.monotonic() - began:.0f} s", flush=True)
            self.report(step, error)
            return False

        print(f"{'ok':6} {title}, {time.monotonic() - began:.0f} s", flush=True)
        return True

    def report(self, step: str, error: Exception) -> None:
        with (self.centre.lab.folder / FAILURES).open("a") as failures:
            print(step, file=failures)
        print(f"error: {error if isinstance(error, Failure) else repr(error)}", flush=True)

        purchases = self.shop.sales.retried + self.shop.sales.failures if self.is_selling else []
        summary = report.save(self.centre, report.folder_of(self.scenario.name, step), error, purchases)
        print(f"See {summary}, and the logs beside it.", flush=True)

    def recover(self) -> bool:
        began = time.monotonic()
        try:
            recovery.recover(self.shop)
        except Failure as failure:
            print(f"{'':6} These machines can't go on: {str(failure).splitlines()[0]}", flush=True)
            return False

        print(f"{'':6} The shop works again, {time.monotonic() - began:.0f} s", flush=True)
        return True


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--reuse", action="store_true")
    parser.add_argument("--keep-going", action="store_true")
    parser.add_argument("folder", type=Path)
    parser.add_argument("scenario", choices=SCENARIOS)
    parser.add_argument("steps", nargs="+")
    options = parser.parse_args()

    player = Player(DataCentre(Lab(options.folder)), SCENARIOS[options.scenario], options.steps)
    sys.exit(0 if player.play(options.reuse, options.keep_going) else 1)


if __name__ == "__main__":
    main()
