"""The programs of one build."""

import contextlib
import os
import re
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from harness.errors import Failure
from harness.timing import TIMEOUT

NAMES = ("rowctl", "rowlock-node", "rowlock-api")
RUN_TIMEOUT = 3 * TIMEOUT
STOP_TIMEOUT = 10


def environment() -> dict[str, str]:
    """Returns the environment without the caller's proxies and settings for Rowlock, which could name other hosts."""
    left_out = re.compile(r"ROWLOCK_(?!TOOLS$)|RUST_LOG|\w+_PROXY$")
    return {key: value for key, value in os.environ.items() if not left_out.match(key.upper())}


@dataclass(frozen=True)
class Programs:
    folder: Path

    def require(self) -> None:
        if missing := [name for name in NAMES if not os.access(self.folder / name, os.X_OK)]:
            raise Failure(
                f"{', '.join(missing)} not found in {self.folder}: "
                "run `make build`, or name another folder with --programs"
            )

    def attempt(self, name: str, *arguments: object, home: Path | None = None) -> subprocess.CompletedProcess[str]:
        """Runs a program that may fail. With `home`, it works in that folder and keeps its contexts there."""
        words = [str(argument) for argument in arguments]
        env = environment() | {"ROWLOCK_CONFIG": str(home / "contexts.toml") if home else ""}
        try:
            return subprocess.run(
                [self.folder / name, *words], capture_output=True, text=True, timeout=RUN_TIMEOUT, env=env, cwd=home
            )
        except subprocess.TimeoutExpired as error:
            raise Failure(f"{' '.join([name, *words[:2]])} timed out after {RUN_TIMEOUT} s") from error

    def run(self, name: str, *arguments: object) -> str:
        """Runs a program, and returns its output."""
        done = self.attempt(name, *arguments)
        if done.returncode:
            command = " ".join(map(str, [name, *arguments[:2]]))
            raise Failure(f"{command} exited with {done.returncode}: {(done.stderr + done.stdout).strip()[-600:]}")
        return done.stdout

    @contextlib.contextmanager
    def serving(
        self, name: str, *arguments: object, log: Path, variables: dict[str, str]
    ) -> Iterator[subprocess.Popen[bytes]]:
        """Runs a server until the block ends."""
        command = [str(word) for word in (self.folder / name, *arguments)]
        env = environment() | variables
        with log.open("wb") as file, subprocess.Popen(command, stdout=file, stderr=file, env=env) as server:
            try:
                yield server
            finally:
                # A server that stops in order gives up its leases, so the others need not wait for them to expire.
                server.terminate()
                with contextlib.suppress(subprocess.TimeoutExpired):
                    server.wait(STOP_TIMEOUT)
                server.kill()
