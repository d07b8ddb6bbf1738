"""Measures the time from `kill -9` of an idle leader until the next write, for Rowlock, its previous release and etcd.

Rowlock's write is a hold over HTTP, sent once: the API server finds the new leader. etcd's is a put at a surviving
member, sent again every 50 ms, since a member drops what it has forwarded to a dead leader.
"""

import json
import os
import random
import signal
import subprocess
import sys
import time
import urllib.request
import uuid
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any, Protocol

from parts.failover import rounds

ROOT = Path(__file__).resolve().parents[4]
WAIT_S_MAX = 60.0
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def call(url: str, body: object = None, headers: dict[str, str] | None = None, timeout: float = 30.0) -> Any:  # noqa: ANN401
    """Returns the JSON of a successful answer. A request with a body is a POST."""
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"Content-Type": "application/json", **(headers or {})})
    with HTTP.open(request, timeout=timeout) as response:
        return json.load(response)


def until(attempt: Callable[[], object], pause_s: float) -> None:
    """Repeats an attempt until it neither fails nor returns False."""
    deadline = time.monotonic() + WAIT_S_MAX
    while True:
        try:
            if attempt() is not False:
                return
        except (OSError, subprocess.CalledProcessError):
            if time.monotonic() > deadline:
                raise
        if time.monotonic() > deadline:
            sys.exit(f"The servers have not recovered within {WAIT_S_MAX:.0f} s.")
        time.sleep(pause_s)


class Cluster(Protocol):
    def leader(self) -> tuple[int, int]:
        """Waits until all replicas are up to date. Returns the leader's number and its process id."""

    def write(self, killed: int) -> None: ...

    def restart(self, killed: int) -> None: ...


class Rowlock:
    def __init__(self, programs: Path, folder: Path, port: int, cleanup: ExitStack) -> None:
        self.program, self.data = programs / "rowctl", folder / "playground"
        self.api = f"http://127.0.0.1:{port + 3}/api/v1"
        cleanup.callback(self.rowctl, "playground", "stop")
        ports = [f"--grpc-port={port}", f"--http-port={port + 3}"]
        self.rowctl("playground", "--detach", "--sample", "--shards=1", *ports)
        search = f"{self.api}/events/search?q=philharmonic&limit=1"
        until(lambda: bool(call(search)["events"]), 0.1)
        self.event = call(search)["events"][0]["id"]
        self.seats = [seat["id"] for seat in call(f"{self.api}/events/{self.event}/seats?status=AVAILABLE")["seats"]]
        self.token = ""

    def rowctl(self, *args: str) -> str:
        command = [str(self.program), "--data", str(self.data), *args]
        return subprocess.run(command, check=True, capture_output=True, text=True, timeout=600).stdout

    def leader(self) -> tuple[int, int]:
        # A new buyer each time, since the event has a limit for each.
        self.token = self.rowctl("token", "--role=customer", f"--subject={uuid.uuid4()}").strip()
        until(lambda: self.rowctl("verify"), 0.1)
        node: int = json.loads(self.rowctl("--output=json", "status"))["shards"][0]["leader"]
        running = json.loads((self.data / "playground.json").read_text())
        return node, next(it["pid"] for it in running["nodes"] if it["id"] == node)

    def write(self, killed: int) -> None:
        hold = {"eventId": self.event, "seatIds": [self.seats.pop()]}
        headers = {"Authorization": f"Bearer {self.token}", "Idempotency-Key": str(uuid.uuid4())}
        until(lambda: call(f"{self.api}/bookings", hold, headers), 0.005)

    def restart(self, killed: int) -> None:
        until(lambda: self.rowctl("playground", "restart-node", f"--node={killed}"), 0.1)


class Etcd:
    def __init__(self, folder: Path, port: int, cleanup: ExitStack) -> None:
        self.folder = folder
        self.clients, self.peers = ([f"http://127.0.0.1:{first + n}" for n in range(3)] for first in (port, port + 3))
        self.members = [self.start(n) for n in range(3)]
        cleanup.callback(self.stop)

    def start(self, n: int) -> subprocess.Popen[bytes]:
        flags = {
            "name": n,
            "data-dir": self.folder / str(n),
            "listen-client-urls": self.clients[n],
            "advertise-client-urls": self.clients[n],
            "listen-peer-urls": self.peers[n],
            "initial-advertise-peer-urls": self.peers[n],
            "initial-cluster": ",".join(f"{name}={url}" for name, url in enumerate(self.peers)),
        }
        command = [str(ROOT / ".ci/tool"), "etcd", *(f"--{name}={value}" for name, value in flags.items())]
        return subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def stop(self) -> None:
        for member in self.members:
            member.kill()
            member.wait()

    def put(self, member: int, timeout: float) -> None:
        until(lambda: call(f"{self.clients[member]}/v3/kv/put", {"key": "aw==", "value": "dg=="}, None, timeout), 0.005)

    def leader(self) -> tuple[int, int]:
        for member in range(3):
            self.put(member, 1.0)
        statuses = [call(f"{url}/v3/maintenance/status", {}) for url in self.clients]
        number = next(n for n, it in enumerate(statuses) if it["leader"] == it["header"]["member_id"])
        return number, self.members[number].pid

    def write(self, killed: int) -> None:
        self.put((killed + 1) % 3, 0.05)

    def restart(self, killed: int) -> None:
        self.members[killed].wait()
        self.members[killed] = self.start(killed)


def failover_ms(cluster: Cluster) -> float:
    # The connections of a restarted replica settle, and the kill comes at any moment between two heartbeats.
    cluster.leader()
    time.sleep(random.uniform(1.0, 1.2))
    leader, pid = cluster.leader()
    began = time.monotonic()
    os.kill(pid, signal.SIGKILL)
    cluster.write(leader)
    took_ms = (time.monotonic() - began) * 1e3
    cluster.restart(leader)
    return took_ms


def measure(start: Callable[[Path, int, ExitStack], Cluster], port: int, kills: range) -> list[float]:
    with rounds.data_folder() as folder, ExitStack() as cleanup:
        cluster = start(folder, port, cleanup)
        return [failover_ms(cluster) for _ in kills]


def run(releases: dict[str, Path], port: int, kills: int) -> None:
    designs: dict[str, rounds.Design] = {
        name: partial(measure, partial(Rowlock, programs), port) for name, programs in releases.items()
    }
    etcd = subprocess.run([ROOT / ".ci/tool", "etcd", "--version"], capture_output=True, text=True, check=False)
    if etcd.returncode == 0:
        designs["etcd " + etcd.stdout.split()[2]] = partial(measure, Etcd, port)
    else:
        print("Left out: etcd. Run: .ci/tools/install bench")

    rounds.print_table("design", rounds.take_turns("Failover", designs, kills))
