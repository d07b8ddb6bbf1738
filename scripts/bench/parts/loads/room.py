"""A crowd in a waiting room. `rowctl crowd` plays the people and checks the order of their admission."""

import math
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from harness.api import Api
from harness.errors import Failure
from harness.playground import Playground
from harness.timing import TIMEOUT, wait_for

from parts.loads.report import Report, percentile
from parts.loads.servers import Load, Site, load, peak_memory

PEOPLE_PER_API = 8_000
POLL_INTERVAL_SECONDS, POLLS_IN_FLIGHT_MAX = 0.05, 100
# The pages of the crowd take most of an API server's connections.
HOLD_CLIENTS = 512
# An on-sale's event has 20,000 seats, and each hold takes two.
HOLDS_PER_EVENT = 10_000
# The crowd waits for the room to open, and later for the draw.
CROWD_WAITS_SECONDS = 10


def wait_until_measuring(buyers: Load) -> None:
    def is_measuring() -> bool:
        if not buyers.is_running():
            raise Failure(buyers.complaint())
        return "measuring" in buyers.log.read_text()

    wait_for("the other buyers to begin", is_measuring)


def find_room(playground: Playground, api: Api, crowd: Load) -> str:
    """Returns the path of the crowd's room once people arrive. No search shows its event, but that is a busy one."""

    def busy_room() -> str | None:
        if not crowd.is_running():
            raise Failure(crowd.complaint())
        paths = [f"/events/{event['id']}/queue" for event in playground.rowctl("top", "--once")["events"]]
        return next((path for path in paths if api.ask("GET", path, None).status == 200), None)

    return wait_for("the crowd's waiting room", busy_room)


def time_polls(api: Api, room: str, seconds: float) -> list[float]:
    """Joins the room, and asks for that place at a fixed rate. Returns the milliseconds since each poll was due."""
    wait_for("the waiting room to open", lambda: api.ask("POST", f"{room}/place", "poller").status < 300)

    def poll(due: float) -> float:
        api.get(f"{room}/place", "poller")
        return (time.monotonic() - due) * 1000

    # A slow answer must not delay the next poll.
    with ThreadPoolExecutor(POLLS_IN_FLIGHT_MAX) as pool:
        began, polls = time.monotonic(), []
        for number in range(int(seconds / POLL_INTERVAL_SECONDS)):
            due = began + number * POLL_INTERVAL_SECONDS
            time.sleep(max(0.0, due - time.monotonic()))
            polls.append(pool.submit(poll, due))
    return [it.result() for it in polls]


def measure(site: Site, report: Report, people: int, within: int, seconds: int, holds_per_s: int) -> None:
    apis = math.ceil(people / PEOPLE_PER_API)
    print(f"room: {people} people on {apis} API servers", file=sys.stderr)

    with site.running("--apis", apis) as playground:
        api = Api(playground, {"poller": {"role": "customer", "subject": "poller"}})
        api.bearer("poller")

        duration = within + seconds + CROWD_WAITS_SECONDS
        events = math.ceil(holds_per_s * duration / HOLDS_PER_EVENT) + 1
        pace = ("--rate", holds_per_s, "--seconds", duration, "--clients", HOLD_CLIENTS, "--events", events)
        with load(playground, "workload", "onsale", "--via", "http", *pace) as buyers:
            # Creating their events is no part of the load.
            wait_until_measuring(buyers)
            with load(playground, "crowd", "--people", people, "--within", within, "--seconds", seconds) as crowd:
                room = find_room(playground, api, crowd)
                polls = time_polls(api, room, within + seconds)
                seen = report.details["crowd"] = crowd.result(TIMEOUT)
            holds = report.details["holds"] = buyers.result(TIMEOUT)

        # Entries are numbered, and those below this number were in time. The poller's is one of them.
        in_draw = api.get(room)["draw"]["entries"]
        memory = peak_memory(playground)

        report.require(crowd.is_clean(), crowd.complaint())
        report.require(buyers.is_clean(), buyers.complaint())

    undecided = holds["not_sent"] + holds["unknown"] + holds["unavailable"]
    report.figures = {
        "people": seen["entered"],
        "api_servers": apis,
        "joins_per_s": round(min(in_draw, people) / within),
        "join_p50_ms": seen["enter_p50_ms"],
        "join_p99_ms": seen["enter_p99_ms"],
        "poll_p50_ms": percentile(polls, 50),
        "poll_p99_ms": percentile(polls, 99),
        "admitted": seen["admitted"],
        "admission_shown_p99_ms": seen["heard_p99_ms"],
        "admitted_out_of_order": seen["out_of_order"],
        "bought_without_turn": seen["without_turn"],
        "other_holds_per_s": holds["holds_per_s"],
        "other_hold_p99_ms": holds["p99_ms"],
        "other_holds_undecided": undecided,
        "kib_per_person": seen["page_kib"],
        **memory,
    }
    report.require(in_draw >= people, f"only {in_draw} of {people} people joined before the draw: raise --within")
    report.require(seen["admitted"] > 0, "nobody was admitted")
    report.require(seen["failed"] == 0, f"{seen['failed']} people could not join or buy")
    # They have no latency. With more than one in a hundred, the true p99 would be one of them.
    report.require(undecided * 100 <= holds_per_s * duration, f"{undecided} other holds got no decision")
