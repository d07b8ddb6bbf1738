"""Runs long commands, and ends them when the check is interrupted."""

import contextlib
import os
import shlex
import signal
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from release.site import environment

# Scripts stop their servers in this time, and the fault suite prints what it has found so far.
STOP_SECONDS = 120


@dataclass(frozen=True)
class Command:
    words: Sequence[object]
    variables: Mapping[str, str] = field(default_factory=dict)
    # This file gets the standard output, instead of the log.
    output: Path | None = None

    def __str__(self) -> str:
        settings = [f"{name}={shlex.quote(value)}" for name, value in self.variables.items()]
        return " ".join([*settings, shlex.join(map(str, self.words))])


def run_all(commands: Sequence[Command], folder: Path, log: Path) -> int:
    """Runs commands in `folder` until one fails, and returns the last exit code."""
    for command in commands:
        if status := run(command, folder, log):
            return status
    return 0


def run(command: Command, folder: Path, log: Path) -> int:
    # If the check is killed, the command must not go on beside the next check.
    words = ["setpriv", "--pdeathsig", "TERM", "--", *map(str, command.words)]

    with log.open("a") as errors, (command.output or log).open("a") as output:
        print(f"$ {command}", file=errors, flush=True)
        # In a session of its own, it gets one signal from `stop`, and no second one from the terminal.
        child = subprocess.Popen(
            words,
            cwd=folder,
            env=environment() | dict(command.variables),
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=errors,
            start_new_session=True,
        )

    try:
        return child.wait()
    except KeyboardInterrupt:
        stop(child)
        raise


def stop(child: subprocess.Popen[bytes]) -> None:
    """Ends a command and its children. A second Ctrl-C ends the wait."""
    with contextlib.suppress(ProcessLookupError, subprocess.TimeoutExpired, KeyboardInterrupt):
        os.killpg(child.pid, signal.SIGTERM)
        child.wait(STOP_SECONDS)

    with contextlib.suppress(ProcessLookupError):
        os.killpg(child.pid, signal.SIGKILL)
    child.wait()
