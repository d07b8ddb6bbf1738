"""The computer that runs the test: its folders, and commands that run outside the machines."""

import contextlib
import fcntl
import os
import shlex
import subprocess
from collections.abc import Iterator, Mapping
from pathlib import Path

from harness.errors import Failure

ROOT = Path(__file__).resolve().parents[3]
TARGET = ROOT / (os.environ.get("CARGO_TARGET_DIR") or "target")
TOOLS = ROOT / (os.environ.get("ROWLOCK_TOOLS") or ".tools")
# This folder has the base system, the packages, and the disks of the machines that are running.
FOLDER = ROOT / (os.environ.get("MACHINES_FOLDER") or TOOLS / "machines")

OUTPUT_SHOWN_MAX = 4000


def require_root() -> None:
    if os.geteuid() != 0:
        raise Failure("the machines are containers, and only root can make those: run this with sudo")


def require_machines() -> None:
    """Fails unless this computer has the rights and the tools to make machines."""
    require_root()
    if subprocess.run([ROOT / ".ci/tools/install", "--check", "machines"]).returncode:
        raise Failure("to install the tools, run: .ci/tools/install machines")

    # The machines' users must be able to read the files that are made for them.
    os.umask(0o022)


def run(*command: object, cwd: Path | None = None, variables: Mapping[str, str] | None = None) -> str:
    """Runs a command that must succeed, and returns its output."""
    words = [str(word) for word in command]
    env = {**os.environ, **(variables or {})}
    done = subprocess.run(words, cwd=cwd, env=env, stdin=subprocess.DEVNULL, capture_output=True, errors="replace")
    if done.returncode:
        raise Failure(describe_exit(shlex.join(words), done))
    return done.stdout


def describe_exit(command: str, done: subprocess.CompletedProcess[str]) -> str:
    return f"`{command}` exited with {done.returncode}:\n{(done.stdout + done.stderr).strip()[-OUTPUT_SHOWN_MAX:]}"


@contextlib.contextmanager
def lock(name: str) -> Iterator[None]:
    """Keeps two runs from changing the same files at once."""
    FOLDER.mkdir(parents=True, exist_ok=True)
    with (FOLDER / f"{name}.lock").open("w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield
