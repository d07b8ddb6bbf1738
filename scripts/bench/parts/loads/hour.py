"""Paid bookings at a fixed rate. Each period is one run of `rowctl workload purchase`, on the same servers."""

import contextlib
import statistics
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass

from harness.errors import Failure
from harness.playground import Playground
from harness.timing import TIMEOUT, wait_for
from harness.values import JsonObject

from parts.loads import provider
from parts.loads.report import Report
from parts.loads.servers import NODES, Site, load, memory_mib, open_files, restarted

PERIODS_MIN = 3
PERIODS = 60
# RocksDB's largest cache is full after 500,000 bookings, which must fit into the first third of the run.
RATE = 450
SAMPLE_INTERVAL_SECONDS = 1
# A period that is slower than this did not sell at the rate.
RATE_SHARE_MIN = 0.95
# The default caches would still be filling after an hour, which can't be told from a leak.
SMALL_CACHES = {"--event-cache-mib": 32, "--user-cache-mib": 16}
# At times of its own choosing, the kernel joins a server's pages into huge ones. That can add 100 MiB in minutes.
NO_HUGE_PAGES = {"MIMALLOC_ALLOW_THP": "0"}


@dataclass(frozen=True)
class Tolerance:
    """The growth that still counts as level: a share of the earlier value, or an amount if that is more."""

    share: float
    amount: float


# By the last word of a figure's name. The amounts keep the noise of small figures from counting as growth.
TOLERANCES = {"mib": Tolerance(0.05, 8), "files": Tolerance(0.10, 16), "ms": Tolerance(0.25, 10)}


def trend(name: str, values: list[float]) -> JsonObject:
    """Compares the last third of a series with the third before it. In the first third, caches fill."""
    third = len(values) // 3
    middle, last = statistics.median(values[-2 * third : -third]), statistics.median(values[-third:])

    tolerance = TOLERANCES[name.rpartition("_")[2]]
    limit = middle + max(middle * tolerance.share, tolerance.amount)
    figures = {"middle_third": middle, "last_third": last, "limit": limit, "highest": max(values)}
    return {"figure": name, **{key: round(value, 1) for key, value in figures.items()}, "levels_off": last <= limit}


def sell(site: Site, playground: Playground, report: Report, seconds: int, rate: int) -> JsonObject:
    """Sells for one period. Returns its figures, with the medians of what each server used."""
    pace = ("--rate", rate, "--seconds", seconds, "--last-step", "payment")
    # As files, the emails of an hour would take tens of gigabytes.
    mail = ("--smtp-port", site.smtp_port, "--smtp-delay-ms", 0)

    began, samples = time.monotonic(), list[dict[str, float]]()
    with load(playground, "workload", "purchase", *pace, *mail) as buyers:
        while not samples or (buyers.is_running() and time.monotonic() < began + seconds + TIMEOUT):
            memory = {f"{name}_mib": mib for name, mib in memory_mib(playground, "VmRSS").items()}
            samples.append(memory | {f"{name}_files": count for name, count in open_files(playground).items()})
            time.sleep(SAMPLE_INTERVAL_SECONDS)
        sold = buyers.result(0)

    report.details["purchases"].append(sold)
    if not buyers.is_clean():
        raise Failure(buyers.complaint())
    return {
        "bookings_per_s": sold["purchases_per_s"],
        "pause_s": round(time.monotonic() - began - seconds, 1),
        "hold_p99_ms": sold["hold_p99_ms"],
        "payment_p99_ms": sold["payment_p99_ms"],
        **{name: statistics.median_low(sample[name] for sample in samples) for name in samples[0]},
    }


@contextlib.contextmanager
def shop(site: Site) -> Iterator[Playground]:
    """Runs servers in which nothing is meant to grow once the caches are full."""
    with site.running("--smtp-port", site.smtp_port) as playground, contextlib.ExitStack() as servers:

        def is_healthy() -> bool:
            return site.programs.attempt("rowctl", "status", "--data", playground.folder).returncode == 0

        for node in range(1, NODES + 1):
            servers.enter_context(restarted(playground, f"node-{node}", SMALL_CACHES, NO_HUGE_PAGES))
            wait_for(f"node {node}", is_healthy)
        servers.enter_context(provider.used_by(playground, NO_HUGE_PAGES))
        yield playground


def measure(site: Site, report: Report, periods: int, seconds: int, rate: int) -> None:
    rows = report.tables["periods"] = []
    report.details["purchases"] = []

    with shop(site) as playground:
        for number in range(1, periods + 1):
            rows.append({"period": number, **sell(site, playground, report, seconds, rate)})
            print("hour:", ", ".join(f"{name} {value}" for name, value in rows[-1].items()), file=sys.stderr)

    series = [name for name in rows[0] if name.rpartition("_")[2] in TOLERANCES]
    trends = report.tables["trends"] = [trend(name, [row[name] for row in rows]) for name in series]
    growing = [it["figure"] for it in trends if not it["levels_off"]]
    slow = [str(row["period"]) for row in rows if row["bookings_per_s"] < RATE_SHARE_MIN * rate]

    report.figures = {
        "bookings": sum(sold["purchases"] for sold in report.details["purchases"]),
        "selling_s": periods * seconds,
        "pauses_s": round(sum(row["pause_s"] for row in rows)),
        "levels_off": not growing,
    }
    report.require(not slow, f"these periods fell short of {rate} bookings a second: {', '.join(slow)}")
    report.require(not growing, f"these figures do not level off: {', '.join(growing)}")
