"""Searches over HTTP in a large catalogue. wrk sends them, since it needs little of the cores that it shares."""

import json
import random
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.api import Api
from harness.errors import Failure
from harness.playground import Playground
from harness.timing import MINUTE, TIMEOUT, wait_for
from harness.values import JsonObject

from parts.loads import catalogue
from parts.loads.report import Report
from parts.loads.servers import Site, cpu_seconds, peak_memory

WRK = (Path(__file__).resolve().parents[4] / ".ci/tool", "wrk")
# Ten times the average of 50 million searches a day.
PEAK_PER_S = 5_800
# Small enough that a busy server answers each batch before the request times out.
BATCH, IMPORTERS = 50, 8
# A multiple of the batch. The output may be a log, which would keep a line for every batch.
PROGRESS_EVERY = 10_000
EVENTS_PER_VENUE_MIN = 100
SEARCHES, SAMPLE = 50_000, 200
INDEX_SECONDS_MAX = 30 * MINUTE
# The index merges its segments after an import. The servers have finished when they use less than this.
IDLE_CORES, IDLE_SECONDS, IDLE_WAITS_MAX = 0.2, 3, 100


def import_events(api: Api, count: int, venue_count: int) -> None:
    def create_venue(number: int) -> str:
        return str(api.post("/venues", "organiser", catalogue.venue(number))["id"])

    def import_batch(first: int) -> int:
        events = [catalogue.event(number, venues) for number in range(first, min(first + BATCH, count))]
        answer = api.post("/events/import", "organiser", {"events": events, "publish": True})
        if problems := [result["problem"] for result in answer["results"] if "problem" in result]:
            raise Failure(f"an event was not imported: {problems[0]}")
        return first + len(events)

    pool = ThreadPoolExecutor(IMPORTERS)
    try:
        venues = list(pool.map(create_venue, range(venue_count)))
        for done in pool.map(import_batch, range(0, count, BATCH)):
            if done % PROGRESS_EVERY == 0 or done == count:
                print(f"search: imported {done} of {count} events", file=sys.stderr)
    finally:
        pool.shutdown(cancel_futures=True)


def count_found(api: Api, query: str) -> int:
    return int(api.get(f"/events/search?{query}")["pagination"]["total"])


def wait_until_idle(playground: Playground) -> float:
    """Returns the cores that the servers use without a load. They may never fall idle, which is part of the result."""
    for _ in range(IDLE_WAITS_MAX):
        before = cpu_seconds(playground)
        time.sleep(IDLE_SECONDS)
        cores = (cpu_seconds(playground) - before) / IDLE_SECONDS
        if cores < IDLE_CORES:
            break
    return round(cores, 2)


def run_wrk(playground: Playground, queries: list[str], connections: int, seconds: int) -> JsonObject:
    paths = playground.folder.parent / "searches.txt"
    paths.write_text("".join(f"/api/v1/events/search?{query}\n" for query in queries))

    pace = ("--threads", 1, "--connections", connections, "--duration", seconds, "--timeout", 30)
    script = ("--script", Path(__file__).with_name("search.lua"))
    command = [str(word) for word in (*WRK, *pace, *script, f"http://127.0.0.1:{playground.ports.http}", "--", paths)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=seconds + TIMEOUT, check=False)
    if done.returncode:
        raise Failure(f"wrk exited with {done.returncode}: {done.stderr.strip()}")
    return dict(json.loads(done.stdout.splitlines()[-1]))


def measure(site: Site, report: Report, events: int, connections: int, seconds: int) -> None:
    # wrk has no option that succeeds without a server.
    if "Usage" not in subprocess.run(WRK, capture_output=True, text=True, check=False).stdout:
        raise Failure("wrk is missing. Run: .ci/tools/install bench")

    venues = min(catalogue.VENUES, max(1, events // EVENTS_PER_VENUE_MIN))
    dice = random.Random(0)
    queries = [catalogue.search(dice, venues) for _ in range(SEARCHES)]

    with site.running() as playground:
        api = Api(playground, {"organiser": {"role": "organiser", "subject": "organiser"}})
        api.bearer("organiser")

        began = time.monotonic()
        import_events(api, events, venues)
        report.figures = {"events": events, "import_s": round(time.monotonic() - began, 1)}
        wait_for("the index to have all events", lambda: count_found(api, "limit=1") >= events, INDEX_SECONDS_MAX)
        report.figures["searchable_s"] = round(time.monotonic() - began, 1)
        report.figures["idle_cores"] = wait_until_idle(playground)

        # wrk does not read the answers, and searches that find nothing would be cheap. These also warm up the server.
        with_results = sum(count_found(api, query) > 0 for query in queries[-SAMPLE:])

        before = cpu_seconds(playground)
        run = report.details["wrk"] = run_wrk(playground, queries, connections, seconds)
        used = cpu_seconds(playground) - before
        memory = peak_memory(playground)

    if not run["requests"]:
        raise Failure("no search was answered")
    per_second = run["requests"] / run["seconds"]
    report.figures |= {
        "searches_per_s": round(per_second),
        f"share_of_{PEAK_PER_S}": round(per_second / PEAK_PER_S, 2),
        "p50_ms": run["p50_ms"],
        "p99_ms": run["p99_ms"],
        "cpu_us_per_search": round(used * 1e6 / run["requests"]),
        "kb_per_search": round(run["bytes"] / 1000 / run["requests"], 1),
        "share_with_results": with_results / SAMPLE,
        **memory,
    }
    report.require(run["errors"] == 0, f"{run['errors']} searches failed or timed out")
    report.require(with_results > SAMPLE / 4, f"only {with_results} of {SAMPLE} searches found an event")
