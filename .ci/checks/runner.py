"""Runs the jobs of a plan, and sums them up.

Jobs run in their order. One that is marked `beside` goes to a second thread, and the next job does not wait for it.
"""

import contextlib
import os
import re
import signal
import subprocess
import sys
import threading
import time
from collections import defaultdict
from concurrent.futures import Future, ThreadPoolExecutor, wait
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from checks.memory import Memory
from checks.schedule import Job, Plan

# These narrow a test, change a server, or make a test accept its own answer. A pass with them would prove less.
SELECTING_VARIABLES = re.compile(
    r"SLICE|CELLS|HISTORIES|FIRST_SEED|DIVISION_CASES|UPDATE|NEXTEST_.*|PROPTEST_.*"
    r"|ROWLOCK_(?!(TOOLS|COMMIT|TEST_HOOKS)$).*"
)
POLL_SECONDS = 0.2
STOP_SECONDS_MAX = 20
REPEATED_LINES = 30
PASSING_LINE = re.compile(r"ok[: ]| *PASS |test .* \.\.\. ok$")


@dataclass(frozen=True)
class Outcome:
    job: Job
    verdict: Literal["passed", "FAILED", "left out"]
    seconds: float = 0
    remark: str = ""


class Runner:
    def __init__(self, root: Path, memory: Memory, preparations: dict[str, str], began: float, timeout: float) -> None:
        """`began` is the start of the whole run on the monotonic clock, and `timeout` counts from there."""
        self.root, self.memory, self.preparations = root, memory, preparations
        self.began, self.timeout = began, timeout
        self.logs = root / (os.environ.get("CARGO_TARGET_DIR") or "target") / "checks"
        self.variables = {name: value for name, value in os.environ.items() if not SELECTING_VARIABLES.fullmatch(name)}

        self.is_prepared: dict[str, bool] = {}
        self.preparing: dict[str, threading.Lock] = defaultdict(threading.Lock)
        self.interrupted = threading.Event()

    @property
    def age(self) -> float:
        return time.monotonic() - self.began

    def run(self, plan: Plan) -> list[Outcome]:
        self.logs.mkdir(parents=True, exist_ok=True)
        started: list[Future[Outcome]] = []

        with ThreadPoolExecutor(1) as main, ThreadPoolExecutor(1) as beside:
            try:
                for job in plan.jobs:
                    if job.group.cores == "beside":
                        started.append(beside.submit(self.run_job, job))
                        continue

                    if job.group.cores == "alone":
                        finish(started)
                    started.append(main.submit(self.run_job, job))
                    finish(started[-1:])
                return finish(started)
            finally:
                # After Ctrl-C, this ends the commands that still run.
                self.interrupted.set()

    def run_job(self, job: Job) -> Outcome:
        is_late = self.age > job.latest_start
        if is_late and self.memory.read(job.group).has_failed:
            return Outcome(job, "FAILED", remark="it failed last time, and there was no time to repeat it")
        if is_late or self.interrupted.is_set():
            return Outcome(job, "left out")
        if unmet := [name for name in job.group.needs if not self.prepare(name)]:
            return Outcome(job, "FAILED", remark=f"could not run without {', '.join(unmet)}")

        say(f"{job}: running ({job.reason})")
        key, began = self.memory.key(job.group), time.monotonic()
        variables = {"SLICE": str(job.slice)} if job.slice else {}
        status = self.execute(job.group.name, job.group.run, variables, shows_output=job.group.cores != "beside")
        if self.interrupted.is_set():
            return Outcome(job, "left out")

        self.memory.remember(job.group, key, job.slice, has_passed=status == 0)
        remark = "the run's time was up" if status is None else ""
        outcome = Outcome(job, "passed" if status == 0 else "FAILED", time.monotonic() - began, remark)
        if status != 0 and job.group.cores == "beside":
            self.repeat_log(job.group.name)
        say(f"{job}: {outcome.verdict} after {outcome.seconds:.0f} s, {self.age:.0f} s in all")
        return outcome

    def prepare(self, name: str) -> bool:
        """Runs a preparation at most once. It keeps the terminal, on which the installer may ask a question."""
        with self.preparing[name]:
            if name not in self.is_prepared:
                say(f"preparing {name}")
                began = time.monotonic()
                command = ["bash", "-ec", self.preparations[name]]
                try:
                    seconds = self.timeout - self.age
                    subprocess.run(command, cwd=self.root, env=self.variables, timeout=seconds, check=True)
                    self.is_prepared[name] = True
                except (subprocess.CalledProcessError, subprocess.TimeoutExpired):
                    self.is_prepared[name] = False
                say(f"{name}: {'ready' if self.is_prepared[name] else 'FAILED'} after {time.monotonic() - began:.0f} s")
            return self.is_prepared[name]

    def execute(self, name: str, command: str, variables: dict[str, str], shows_output: bool) -> int | None:
        """Returns the exit status, or `None` if the command had to be ended."""
        # Output goes through a file, because a pipe would stay open for any server that a failed test leaves running.
        with self.log_of(name).open("wb") as log, self.log_of(name).open("rb") as written:
            process = subprocess.Popen(
                ["bash", "-ec", command],
                cwd=self.root,
                env=self.variables | variables,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )

            while True:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.wait(POLL_SECONDS)
                if shows_output:
                    sys.stdout.buffer.write(written.read())
                    sys.stdout.buffer.flush()

                if process.returncode is not None:
                    return process.returncode
                if self.interrupted.is_set() or self.age > self.timeout:
                    stop(process)
                    return None

    def log_of(self, name: str) -> Path:
        return self.logs / f"{name}.log"

    def repeat_log(self, name: str) -> None:
        lines = self.log_of(name).read_text(errors="replace").splitlines()
        say(f"{name}: the end of {self.log_of(name)}, without what passed:")
        print(*[line for line in lines if not PASSING_LINE.match(line)][-REPEATED_LINES:], sep="\n", flush=True)

    def sum_up(self, plan: Plan, outcomes: list[Outcome]) -> bool:
        """Returns true if nothing has failed. CI may show only the end of the output, so failures are repeated."""
        failed = [it for it in outcomes if it.verdict == "FAILED"]
        for outcome in failed:
            if outcome.seconds:
                self.repeat_log(outcome.job.group.name)

        print()
        for it in outcomes:
            if it.verdict != "left out":
                times = f"{it.seconds:5.0f} s, listed with {it.job.group.seconds:4} s"
                print(f"{it.verdict:8}{it.job!s:26}{times}  {it.remark}".rstrip())

        left_out = [it.job.group for it in outcomes if it.verdict == "left out"] + list(plan.left_out)
        if plan.passed_earlier:
            print(f"Passed earlier on this source: {', '.join(group.name for group in plan.passed_earlier)}")
        if left_out:
            print(f"Left out, which `make check` would run: {', '.join(group.name for group in left_out)}")
        for outcome in failed:
            variable = f"SLICE={outcome.job.slice} " if outcome.job.slice else ""
            print(f"To repeat a failed group: {variable}.ci/check {outcome.job.group.name}")

        passed = sum(it.verdict == "passed" for it in outcomes)
        counts = f"{passed} passed, {len(failed)} failed, {len(plan.passed_earlier)} earlier, {len(left_out)} left out"
        print(f"Checks: {'FAILED' if failed else 'ok'} after {self.age:.0f} s. Groups: {counts}.")
        return not failed


def finish(started: list[Future[Outcome]]) -> list[Outcome]:
    # A wait without a timeout can miss a signal that arrives just before it.
    while wait(started, POLL_SECONDS).not_done:
        pass
    return [it.result() for it in started]


def stop(process: subprocess.Popen[bytes]) -> None:
    """Asks first, since tests then stop their servers."""
    with contextlib.suppress(ProcessLookupError, subprocess.TimeoutExpired):
        os.killpg(process.pid, signal.SIGTERM)
        process.wait(STOP_SECONDS_MAX)
    if process.poll() is None:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def say(text: str) -> None:
    # One write, so that the lines of two threads stay apart.
    print(f"== {text}\n", end="", flush=True)
