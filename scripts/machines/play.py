"""Plays steps of one scenario. `check` runs this inside a lab, with the lab's folder and the names as arguments."""

import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from compat.errors import Failure

from machines.data_centre import DataCentre
from machines.lab import Lab
from machines.scenario import Scenario, name_of
from machines.scenarios import SCENARIOS
from machines.shop import Shop

# The lab's folder has a file of this name, which names the step that began last.
PROGRESS = "step"
SET_UP, AUDIT = "set-up", "audit"


@contextmanager
def reporting(lab: Lab, scenario: Scenario, step: str) -> Iterator[None]:
    (lab.folder / PROGRESS).write_text(step)
    began, verdict = time.monotonic(), "FAILED"
    try:
        yield
        verdict = "ok"
    finally:
        print(f"{verdict:6} {scenario.name}/{step}, {time.monotonic() - began:.0f} s", flush=True)


def play(centre: DataCentre, scenario: Scenario, chosen: list[str]) -> None:
    lab = centre.lab
    with reporting(lab, scenario, SET_UP):
        centre.build()
        shop = Shop(centre, "previous" if scenario.needs_previous(chosen) else "current", scenario.disks)

    sales = shop.sales
    try:
        for step in scenario.steps:
            if name_of(step) in chosen:
                with reporting(lab, scenario, name_of(step)):
                    step(shop)

        with reporting(lab, scenario, AUDIT):
            shop.close()
    finally:
        (lab.logs / "purchases.log").write_text("\n".join(sales.retried + sales.failures))

    slowest = max(order.seconds for order in sales.orders)
    print(f"{'':6} {len(sales.orders)} orders, {len(sales.retried)} retries; the slowest took {slowest:.1f} s")


def main(folder: str, scenario: str, *steps: str) -> None:
    centre = DataCentre(Lab(Path(folder)))
    try:
        play(centre, SCENARIOS[scenario], list(steps))
    except Exception:
        for machine in centre.machines():
            machine.save_journal()
        raise


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except Failure as failure:
        sys.exit(f"error: {failure}")
