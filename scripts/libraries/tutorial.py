"""Runs the code of the manual's tutorial as it is printed."""

import re
import subprocess
import tempfile
from pathlib import Path

from compat.errors import Failure
from compat.playground import Playground
from compat.ports import Ports
from compat.programs import environment
from compat.timing import TIMEOUT

PAGE = Path(__file__).resolve().parents[2] / "docs/build/tutorial.md"
RUNS = '"$@" 1; "$@" 1; CRASH=1 "$@" 2 >/dev/null || echo crashed; "$@" 3'
EXPECTED = r"(recovered 0\nsold \S+\n)\1crashed\nrecovered 1\nsold \S+\n"


def code(language: str, ports: Ports) -> str:
    blocks = "\n".join(re.findall(rf"(?ms)^```{language}\n(.*?)^```", PAGE.read_text()))
    return blocks.replace(":8080", f":{ports.http}").replace(":7001", f":{ports.first_grpc}")


def run(playground: Playground, *command: str | Path) -> None:
    with tempfile.TemporaryDirectory(prefix="rowlock-tutorial-") as clone:
        for name, real in {"data/playground": playground.folder, "target/debug": playground.programs.folder}.items():
            Path(clone, name).parent.mkdir()
            Path(clone, name).symlink_to(real)
        done = subprocess.run(
            ["bash", "-ec", code("sh", playground.ports) + RUNS, "tutorial", *command],
            cwd=clone,
            env=environment() | {"CLONE": clone, "PYTHONPATH": ""},
            capture_output=True,
            text=True,
            timeout=TIMEOUT,
        )
    if not re.fullmatch(EXPECTED, done.stdout):
        raise Failure(f"the tutorial's {command[-1]} printed:\n{done.stdout}{done.stderr}")
    print(f"ok: the tutorial's {Path(command[-1]).name}")
