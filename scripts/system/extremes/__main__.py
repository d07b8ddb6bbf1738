"""Runs the probes on a playground, and reports those that fail."""

import argparse
import http.client
import os
import re
import signal
import sys
import tempfile
import time
from collections import deque
from dataclasses import dataclass
from pathlib import Path

from harness import ports, slices
from harness.errors import Failure
from harness.playground import Playground
from harness.programs import Programs

from extremes import api_probes, grpc_probes, memory, shop_probes
from extremes.probes import Probe
from extremes.world import ROOT, World

GROWTH_MB_MAX = 200
FAILURES_MAX = 200


@dataclass(frozen=True)
class Result:
    name: str
    answer: str
    growth_mb: int = 0
    seconds: float = 0
    is_answered: bool = True

    @property
    def has_failed(self) -> bool:
        return not self.is_answered or self.growth_mb > GROWTH_MB_MAX

    def __str__(self) -> str:
        return f"{self.name}: {self.growth_mb} MB, {self.seconds:.2f} s, {self.answer}"


def measure(probe: Probe, world: World, pids: list[int]) -> Result:
    try:
        send = probe.prepare(world)
        before = {pid: memory.reset_peak(pid) for pid in pids}
        started = time.monotonic()
        answer = send()
        growth = max(memory.peak(pid) - before[pid] for pid in pids)
    except (Failure, OSError, http.client.HTTPException) as error:
        return Result(probe.name, f"{type(error).__name__}: {error}", is_answered=False)
    return Result(probe.name, answer, growth // 10**6, time.monotonic() - started)


def run_until_unanswered(playground: Playground, waiting: deque[Probe], is_verbose: bool) -> list[Result]:
    """Stops after a probe without a proper answer, since a server may have died or halted its shard."""
    pids = list(playground.pids().values())
    for pid in pids:
        memory.cap(pid)

    world = World(playground)
    results = []
    while waiting:
        result = measure(waiting.popleft(), world, pids)
        results.append(result)
        if result.has_failed or is_verbose:
            print("FAILED" if result.has_failed else "ok", result, flush=True)
        if not result.is_answered:
            break

    # A background task can panic on a stored value without failing any request.
    for log in playground.folder.glob("*.log"):
        if panic := re.search(r".*panicked.*\n?.*", log.read_text()):
            results.append(Result(log.name, panic[0][:500], is_answered=False))
            print("FAILED", results[-1], flush=True)
    return results


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    built = ROOT / (os.environ.get("CARGO_TARGET_DIR") or "target") / "debug"
    parser.add_argument("--programs", type=Path, default=built, help="the built programs (default: %(default)s)")
    parser.add_argument("--only", default="", help="a regular expression for the names of the probes to run")
    parser.add_argument("--verbose", action="store_true", help="print each probe")
    options = parser.parse_args()
    programs = Programs(options.programs.resolve())
    programs.require()

    # Unwinds, so that the playground is stopped.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("error: terminated"))
    # Memory that the allocator has kept from one request would hide the growth in the next.
    os.environ.setdefault("MIMALLOC_PURGE_DELAY", "0")

    probes = [*api_probes.probes(), *shop_probes.probes(), *grpc_probes.probes()]
    long_probes = slices.or_usual((probe.name for probe in probes if not probe.is_quick), [])
    in_tier = [probe for probe in probes if probe.is_quick or probe.name in long_probes]
    waiting = deque(probe for probe in in_tier if re.search(options.only, probe.name))
    if not waiting:
        raise Failure(f"no probe matches {options.only}")

    results: list[Result] = []
    failures = 0
    while waiting and failures < FAILURES_MAX:
        with tempfile.TemporaryDirectory(prefix="rowlock-extremes-") as folder, ports.reserve() as reserved:
            playground = Playground(programs, reserved, Path(folder) / "data")
            with playground.running("--nodes", 1, "--shards", 1, "--without-tls"):
                results += run_until_unanswered(playground, waiting, options.verbose)
        failures = sum(result.has_failed for result in results)

    print("most memory:", max(results, key=lambda result: result.growth_mb))
    print("slowest:", max(results, key=lambda result: result.seconds))
    if failures:
        raise Failure(f"{failures} of {len(results)} probes failed")
    print(f"ok: {len(results)} of {len(probes)} probes")


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"error: {failure}")
