"""Starts the servers and the load generators, and reads what the servers use."""

import contextlib
import json
import os
import signal
import subprocess
import tempfile
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from harness.errors import Failure
from harness.playground import Playground
from harness.ports import Ports
from harness.programs import Programs, environment
from harness.values import JsonObject

NODES = 3


@dataclass(frozen=True)
class Site:
    """The ports are those of the nodes, then the mail server's, then those of the API servers."""

    programs: Programs
    port: int

    @property
    def smtp_port(self) -> int:
        return self.port + NODES

    @contextlib.contextmanager
    def running(self, *flags: object) -> Iterator[Playground]:
        ports = Ports(http=self.smtp_port + 1, webhook=0, first_grpc=self.port)
        # /tmp may be in memory, where syncing costs nothing.
        with (
            tempfile.TemporaryDirectory(prefix="rowlock-bench.", dir=os.environ.get("TMPDIR", "/var/tmp")) as folder,
            Playground(self.programs, ports, Path(folder) / "data").running(*flags) as playground,
        ):
            yield playground


@contextlib.contextmanager
def restarted(
    playground: Playground, name: str, flags: Mapping[str, object], variables: dict[str, str]
) -> Iterator[None]:
    """Runs one of a playground's servers with flags that `rowctl playground` can't set, until the block ends."""
    old_pid = playground.pids()[name]
    program, *arguments = Path(f"/proc/{old_pid}/cmdline").read_text().removesuffix("\0").split("\0")
    for flag, value in flags.items():
        if flag in arguments:
            arguments[arguments.index(flag) + 1] = str(value)
        else:
            arguments += [flag, str(value)]

    # The playground sets some variables itself.
    entries = Path(f"/proc/{old_pid}/environ").read_text().removesuffix("\0").split("\0")
    variables = dict(entry.split("=", 1) for entry in entries) | variables

    playground.kill([name], signal.SIGTERM)
    log = playground.folder / f"{name}-restarted.log"
    with playground.programs.serving(Path(program).name, *arguments, log=log, variables=variables) as server:
        # Workloads find the servers in this file.
        state_file = playground.folder / "playground.json"
        state = json.loads(state_file.read_text())
        next(it for it in state["nodes"] + state["apis"] if it["pid"] == old_pid)["pid"] = server.pid
        state_file.write_text(json.dumps(state))
        yield


@dataclass(frozen=True)
class Load:
    """A rowctl command that runs in the background."""

    name: str
    process: subprocess.Popen[bytes]
    output: Path
    log: Path

    def is_running(self) -> bool:
        return self.process.poll() is None

    def result(self, seconds: float) -> JsonObject:
        """Waits for the command's figures. A command that has found a fault prints them too: see `is_clean`."""
        try:
            self.process.wait(seconds)
        except subprocess.TimeoutExpired as error:
            raise Failure(f"rowctl {self.name} did not end in time") from error

        if not (text := self.output.read_text().strip()):
            raise Failure(self.complaint())
        return dict(json.loads(text.splitlines()[0]))

    def is_clean(self) -> bool:
        return self.process.returncode == 0

    def complaint(self) -> str:
        return f"rowctl {self.name} exited with {self.process.returncode}: {self.log.read_text().strip()[-600:]}"


@contextlib.contextmanager
def load(playground: Playground, name: str, *arguments: object) -> Iterator[Load]:
    words = (playground.programs.folder / "rowctl", name, *arguments, "--data", playground.folder, "--output", "json")
    output, log = playground.folder.parent / f"{name}.json", playground.folder.parent / f"{name}.log"
    with output.open("wb") as stdout, log.open("wb") as stderr:
        # A crowd starts further processes. In a group of their own, they can all be ended.
        process = subprocess.Popen(
            [str(word) for word in words],
            stdin=subprocess.DEVNULL,
            stdout=stdout,
            stderr=stderr,
            env=environment(),
            process_group=0,
        )
    try:
        yield Load(name, process, output, log)
    finally:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()


def memory_mib(playground: Playground, kind: str) -> dict[str, float]:
    """Returns each server's resident memory: `VmRSS` is the present amount, and `VmHWM` the peak."""
    memory = {}
    for name, pid in playground.pids().items():
        if not playground.is_running(name):
            raise Failure(f"the server {name} has died")
        kib = Path(f"/proc/{pid}/status").read_text().split(f"{kind}:")[1].split()[0]
        memory[name] = round(int(kib) / 1024, 1)
    return memory


def peak_memory(playground: Playground) -> dict[str, float]:
    peaks = memory_mib(playground, "VmHWM")
    nodes = [mib for name, mib in peaks.items() if name.startswith("node")]
    apis = [mib for name, mib in peaks.items() if name.startswith("api")]
    return {"largest_node_mib": max(nodes), "largest_api_mib": max(apis), "all_apis_mib": round(sum(apis), 1)}


def open_files(playground: Playground) -> dict[str, int]:
    return {name: len(os.listdir(f"/proc/{pid}/fd")) for name, pid in playground.pids().items()}


def cpu_seconds(playground: Playground) -> float:
    """Returns the CPU time of all servers so far."""
    ticks = 0
    for pid in playground.pids().values():
        user, system = Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].split()[11:13]
        ticks += int(user) + int(system)
    return ticks / os.sysconf("SC_CLK_TCK")
