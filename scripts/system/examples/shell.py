"""A reader's terminal: one Bash that keeps its variables from example to example."""

import os
import select
import shlex
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from .page import Failure

SECONDS_MAX = 180
# With its own network, a page can use the manual's ports and can't reach another cluster. With its own process ids, all
# that it has started ends with the shell.
ISOLATE = ["unshare", "--map-root-user", "--net", "--pid", "--mount-proc", "--kill-child"]
# For each file that it is given, prints the status of the first command that failed, or 0.
DRIVER = """
set -uo pipefail
ip link set lo up || exit
while read -r example_file; do
    example_status=
    trap 'example_status=${example_status:-$?}' ERR
    source "$example_file" </dev/null >"$example_file.output" 2>&1
    echo "${example_status:-0}"
done
"""


@dataclass
class Result:
    exit_status: int
    output: str


@dataclass
class Shell:
    process: subprocess.Popen[str]
    scratch: Path
    count: int = 0

    def run(self, commands: str) -> Result:
        # Each has its own file, because a background job keeps writing to the one that it began with.
        self.count += 1
        script = self.scratch / f"example-{self.count}"
        script.write_text(commands, encoding="utf-8")
        output_file = script.with_suffix(".output")
        output_file.touch()

        assert self.process.stdin and self.process.stdout
        with suppress(BrokenPipeError):
            os.write(self.process.stdin.fileno(), f"{script}\n".encode())
        answered, _, _ = select.select([self.process.stdout], [], [], SECONDS_MAX)
        status = self.process.stdout.readline() if answered else ""

        output = output_file.read_text(encoding="utf-8", errors="replace")
        if not answered:
            raise Failure(f"these commands took more than {SECONDS_MAX} s:\n{commands}\n{output}")
        if not status:
            raise Failure(f"the shell, in `{shlex.join(ISOLATE)}`, ended during these commands:\n{commands}\n{output}")
        return Result(int(status), output)


@contextmanager
def start(folder: Path, scratch: Path, programs: Path) -> Iterator[Shell]:
    # The caller's own settings of Rowlock would change what the examples do.
    environment = {
        "PATH": f"{programs}:{os.environ['PATH']}",
        "HOME": str(scratch),
        "TMPDIR": str(scratch),
        "LANG": "C.UTF-8",
        "TZ": "UTC",
    }
    with subprocess.Popen(
        [*ISOLATE, "bash", "-c", DRIVER],
        cwd=folder,
        env=environment,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as process:
        try:
            yield Shell(process, scratch)
        finally:
            assert process.stdin
            # The end of its input ends an idle shell, and `unshare` then waits for every process in it.
            process.stdin.close()
            with suppress(subprocess.TimeoutExpired):
                process.wait(5)
            process.send_signal(signal.SIGKILL)
