"""Measures the time from `kill -9` of a leader until each of three loaded shards has granted a hold again.

The load is the current `rowctl workload spread` at a fixed rate, whichever release the servers are of. The measured
holds are our own, over HTTP, on one event of each shard.

Their answers have the shard's revision and term, which prove that a kill measured what it should. Each hold of the load
adds one revision, so the revisions give the rate that a shard really had. A new term shows that it lost its leader.
"""

import contextlib
import json
import os
import random
import signal
import subprocess
import sys
import time
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from harness.api import Api, exchange
from harness.errors import Failure
from harness.playground import Playground
from harness.ports import Ports
from harness.programs import Programs
from harness.timing import DAY, HOUR, rfc3339, wait_for

from parts.failover import rounds

SHARDS = range(3)
# A spread load sells out after 250,000 holds, so further kills of a round get new servers and a new load.
KILLS_PER_LOAD_MAX = 4
RATE_MAX = 5_000
# At a lower rate, our own holds and the servers' background work could pass for the load.
RATE_MIN = 300
# The load's events fall on the shards at random, so a shard may get somewhat less than its third.
SHARE_MIN = 0.75
# The rate is counted over this time. It varies, so that a kill comes at any moment between two heartbeats.
WINDOW_S = (0.5, 0.7)
# A replica is up to date if it lags by no more than this much of the load.
LAG_S_MAX = 0.25
WAIT_S_MAX = 30.0
ROWS, SEATS_PER_ROW = 20, 50


@dataclass(frozen=True)
class Setup:
    servers: Programs
    generator: Programs
    port: int
    rate: int
    leaders_together: bool


@dataclass(frozen=True)
class Leader:
    node: int
    term: int


@dataclass(frozen=True)
class Granted:
    """The answer to a hold, with its time on the monotonic clock."""

    at: float
    term: int
    revision: int


class Buyer:
    """Holds seats of one event on each shard."""

    def __init__(self, playground: Playground) -> None:
        api = Api(playground, {"organiser": {"role": "organiser", "subject": "failover"}})
        self.port = playground.ports.http
        self.token = playground.token("customer", "buyer")
        self.events = create_events(api)
        self.seats = {shard: api.free_seats(event, ROWS * SEATS_PER_ROW) for shard, event in self.events.items()}

    def hold(self, shard: int) -> Granted:
        body = json.dumps({"eventId": self.events[shard], "seatIds": [self.seats[shard].pop()]}).encode()
        headers = {
            "Authorization": f"Bearer {self.token}",
            "Content-Type": "application/json",
            "Idempotency-Key": str(uuid.uuid4()),
        }

        # `Api.ask` pauses too long between its attempts for this measurement.
        deadline = time.monotonic() + WAIT_S_MAX
        while True:
            status, answer, position = exchange(self.port, "POST", "/api/v1/bookings", headers, body)
            if status == 201:
                return Granted(time.monotonic(), int(position["Rowlock-Term"]), int(position["Rowlock-Revision"]))
            if status not in (503, 504) or time.monotonic() > deadline:
                raise Failure(f"a hold on shard {shard} was answered with {status}: {answer[:300]!r}")
            time.sleep(0.005)

    def hold_on_all_shards(self) -> list[Granted]:
        with ThreadPoolExecutor(len(SHARDS)) as threads:
            return list(threads.map(self.hold, SHARDS))


def create_events(api: Api) -> dict[int, str]:
    """Returns an event on sale for each shard."""
    rows = [f"Stalls,{row + 1},1,{SEATS_PER_ROW},Standard" for row in range(ROWS)]
    place = {"name": "Hall", "address": "Am Markt 1", "city": "Kiel", "country": "DE", "timeZone": "Europe/Berlin"}
    seat_list = "\n".join(["section,row,seat,last-seat,category", *rows])
    venue = api.post("/venues", "organiser", place | {"seatList": seat_list})
    concert = {"name": "Concert", "description": "Live", "category": "music", "venueId": venue["id"], "currency": "EUR"}
    concert |= {"date": rfc3339(time.time() + 30 * DAY), "saleStartDate": rfc3339(time.time() - DAY)}
    concert |= {"prices": {"Standard": 20}, "maxSeatsPerUser": 0}

    # The server chooses an event's id, and with it the shard.
    events: dict[int, str] = {}
    while len(events) < len(SHARDS):
        event = api.post("/events", "organiser", concert)["id"]
        published = api.accepted("POST", f"/events/{event}/publish", "organiser")
        events[int(published.headers["Rowlock-Shard"])] = event
    return events


@dataclass(frozen=True)
class Cluster:
    """A playground under load."""

    setup: Setup
    playground: Playground
    buyer: Buyer
    load: subprocess.Popen[bytes]
    load_log: Path

    def require_load(self) -> None:
        if self.load.poll() is not None:
            raise Failure(f"the load has ended: {self.load_log.read_text().strip()[-600:]}")

    def has_load_begun(self) -> bool:
        self.require_load()
        return "measuring" in self.load_log.read_text()

    def settled_leaders(self) -> list[Leader] | None:
        """Returns each shard's leader, if all are placed as the design says and all replicas are up to date."""
        self.require_load()
        answer = self.setup.generator.attempt("rowctl", "status", "--data", self.playground.folder, "--output=json")
        if answer.returncode:
            return None

        lag_max = self.setup.rate / len(SHARDS) * LAG_S_MAX
        leaders = []
        for shard in json.loads(answer.stdout)["shards"]:
            if any(replica["lag"] is None or replica["lag"] > lag_max for replica in shard["replicas"]):
                return None
            leaders += [Leader(it["node"], it["term"]) for it in shard["replicas"] if it["node"] == shard["leader"]]

        leading_nodes = 1 if self.setup.leaders_together else len(SHARDS)
        return leaders if len({leader.node for leader in leaders}) == leading_nodes else None

    def holds_under_load(self) -> list[Granted] | None:
        """Watches the load for a moment. Returns a hold that was just granted on each shard, if all had their share."""
        self.require_load()
        first = self.buyer.hold_on_all_shards()
        time.sleep(random.uniform(*WINDOW_S))
        last = self.buyer.hold_on_all_shards()

        rates = [(end.revision - start.revision) / (end.at - start.at) for start, end in zip(first, last, strict=True)]
        return last if min(rates) >= self.setup.rate / len(SHARDS) * SHARE_MIN else None

    def leaders_under_load(self) -> list[Leader] | None:
        """Returns each shard's leader, if it has led under the full load until this moment."""
        leaders = wait_for("the leaders and replicas to settle", self.settled_leaders, WAIT_S_MAX)
        holds = self.holds_under_load()
        return leaders if holds and [it.term for it in holds] == [it.term for it in leaders] else None

    def fail_over(self, shard: int) -> tuple[int, float]:
        """Kills the leader of `shard`. Returns that node, and the milliseconds until all shards have granted a hold."""
        full_load = f"all shards to take their share of {self.setup.rate} holds a second (see --rate)"
        leaders = wait_for(full_load, self.leaders_under_load, WAIT_S_MAX)
        node = leaders[shard].node
        pid = self.playground.pids()[f"node-{node}"]

        killed_at = time.monotonic()
        os.kill(pid, signal.SIGKILL)
        holds = self.buyer.hold_on_all_shards()
        took_ms = (max(hold.at for hold in holds) - killed_at) * 1e3

        for number, (leader, hold) in enumerate(zip(leaders, holds, strict=True)):
            if leader.node == node and hold.term <= leader.term:
                raise Failure(f"shard {number} elected no new leader, so the killed process did not lead it")
        # A load that ended just before the kill would have passed the check above.
        wait_for(f"{full_load} after the kill", self.holds_under_load, WAIT_S_MAX)
        return node, took_ms


@contextlib.contextmanager
def under_load(setup: Setup) -> Iterator[Cluster]:
    ports = Ports(first_grpc=setup.port, http=setup.port + 3, webhook=setup.port + 4)
    flags = [f"--shards={len(SHARDS)}"] + (["--leaders-together"] if setup.leaders_together else [])

    # Each release starts its servers with its own rowctl, which knows their flags.
    with (
        rounds.data_folder() as folder,
        Playground(setup.servers, ports, folder / "data").running(*flags) as playground,
    ):
        buyer = Buyer(playground)
        log = folder / "load.log"
        workload = ["workload", "spread", f"--rate={setup.rate}", f"--seconds={HOUR}", "--keep"]
        with setup.generator.serving("rowctl", *workload, "--data", playground.folder, log=log, variables={}) as load:
            cluster = Cluster(setup, playground, buyer, load, log)
            wait_for("the load to begin", cluster.has_load_begun)
            yield cluster

        # An orderly stop with one node down takes seconds, and the data is deleted anyway.
        playground.kill([name for name in playground.pids() if playground.is_running(name)])


def measure(setup: Setup, kills: range) -> list[float]:
    times = []
    for first in range(0, len(kills), KILLS_PER_LOAD_MAX):
        numbers = kills[first : first + KILLS_PER_LOAD_MAX]
        with under_load(setup) as cluster:
            for number in numbers:
                # The shards lose their leader in turn, since each has another order of successors.
                node, took_ms = cluster.fail_over(number % len(SHARDS))
                print(f"  node {node}: {took_ms:.0f} ms", file=sys.stderr)
                times.append(took_ms)
                if number != numbers[-1]:
                    cluster.playground.rowctl_text("playground", "restart-node", f"--node={node}")
    return times


def run(releases: dict[str, Path], port: int, kills: int, rate: int) -> None:
    if rounds.CURRENT not in releases:
        print("Left out: the failover under load, since it needs Rowlock's rowctl.")
        return

    current = Programs(releases[rounds.CURRENT])
    setups = {name: Setup(Programs(it), current, port, rate, leaders_together=False) for name, it in releases.items()}
    setups["Rowlock, leaders together"] = Setup(current, current, port, rate, leaders_together=True)

    designs: dict[str, rounds.Design] = {name: partial(measure, setup) for name, setup in setups.items()}
    times = rounds.take_turns("Failover under load", designs, kills)
    rounds.print_table(f"design, with {rate:,} holds a second on three shards", times, with_ratio=True)
