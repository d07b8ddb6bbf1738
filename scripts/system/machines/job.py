"""A command that runs on a machine without a terminal. It is logged with its output once it has ended."""

import contextlib
import os
import signal
import subprocess
import time
from pathlib import Path

from harness.errors import Failure
from harness.timing import MINUTE

from machines import host

TIMEOUT = 6 * MINUTE


class Job:
    def __init__(self, words: list[str], command: str, place: str, log: Path) -> None:
        """`words` are run on the host. The log shows them as `command`, at `place`."""
        self.command, self.place, self.log = command, place, log
        self.began = time.time()

        pipe = subprocess.PIPE
        self.process = subprocess.Popen(
            words, stdin=pipe, stdout=pipe, stderr=pipe, errors="replace", start_new_session=True
        )

    def is_running(self) -> bool:
        return self.process.poll() is None

    def wait(self, stdin: str = "") -> subprocess.CompletedProcess[str]:
        try:
            return self.record(*self.process.communicate(stdin, TIMEOUT))
        except subprocess.TimeoutExpired:
            raise Failure(f"after {TIMEOUT} s, {host.describe_exit(self.command, self.kill())}") from None

    def kill(self) -> subprocess.CompletedProcess[str]:
        """Ends the command with its children, and gives them no time to clean up."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        return self.record(*self.process.communicate())

    def record(self, stdout: str, stderr: str) -> subprocess.CompletedProcess[str]:
        status, seconds = self.process.returncode, time.time() - self.began
        with self.log.open("a") as log:
            log.write(f"{time.strftime('%T', time.gmtime(self.began))} {self.place}$ {self.command}\n")
            log.write(f"{stdout}{stderr}[exit {status} after {seconds:.1f} s]\n\n")
        return subprocess.CompletedProcess(self.command, status, stdout, stderr)
