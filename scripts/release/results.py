"""Stores the tries of one package, each in a folder `tries/NUMBER-PART-PIECE` with its `try.json` and its `log`."""

import contextlib
import dataclasses
import enum
import fcntl
import json
import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

from compat.errors import Failure

from release.package import Package

RECORD, LOG = "try.json", "log"


class Verdict(enum.StrEnum):
    """From the worst to the best."""

    # A checker has found a broken promise.
    VIOLATED = "violated"
    FAILED = "failed"
    RUNNING = "running"
    INTERRUPTED = "interrupted"
    NOT_RUN = "not run"
    PASSED = "passed"


@dataclass(frozen=True)
class Try:
    number: int
    part: str
    piece: str
    # The SHA-256 of the package's archive.
    package: str
    seed: int | None
    began: str
    verdict: Verdict = Verdict.RUNNING
    # Unknown if the check was killed.
    seconds: float | None = None
    # What it has shown, or why it has not passed.
    remark: str = ""

    @property
    def name(self) -> str:
        return f"{self.number:03}-{self.part}-{self.piece}"


@dataclass(frozen=True)
class Results:
    # The folder with the results of all packages.
    root: Path
    package: Package

    @property
    def folder(self) -> Path:
        return self.root / self.package.sha256

    def folder_of(self, attempt: Try) -> Path:
        return self.folder / "tries" / attempt.name

    def require_same_deb(self) -> None:
        """The folder's name covers only the archive."""
        pinned = self.folder / "deb.sha256"
        if pinned.exists() and pinned.read_text().strip() != self.package.deb_sha256:
            raise Failure(
                f"the results in {self.folder} are of this archive with another .deb: "
                "name the package in its folder `package`, or another folder with --results"
            )

    def create(self) -> None:
        self.folder.mkdir(parents=True, exist_ok=True)
        write_durably(self.folder / "deb.sha256", self.package.deb_sha256)

    def tries(self) -> list[Try]:
        """Returns all tries, the oldest first."""
        tries = [read(file) for file in self.folder.glob(f"tries/*/{RECORD}")]
        if foreign := [it for it in tries if it.package != self.package.sha256]:
            raise Failure(f"{self.folder_of(foreign[0])} is the result of another package, {foreign[0].package}")
        return sorted(tries, key=lambda it: it.number)

    def begin(self, part: str, piece: str, seed: int | None) -> Try:
        number = max((it.number for it in self.tries()), default=0) + 1
        began = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        attempt = Try(number, part, piece, self.package.sha256, seed, began)

        self.folder_of(attempt).mkdir(parents=True, exist_ok=True)
        self.save(attempt)
        return attempt

    def save(self, attempt: Try) -> None:
        write_durably(self.folder_of(attempt) / RECORD, json.dumps(dataclasses.asdict(attempt), indent=2))

    def close_abandoned(self) -> None:
        """Marks the try of a check that was killed. The caller must hold the lock."""
        for attempt in self.tries():
            if attempt.verdict is Verdict.RUNNING:
                self.save(dataclasses.replace(attempt, verdict=Verdict.INTERRUPTED, remark="the check was killed"))

    @contextlib.contextmanager
    def lock(self) -> Iterator[bool]:
        """Yields false if another check runs, of whichever package: the two would share ports and cores."""
        self.root.mkdir(parents=True, exist_ok=True)
        with (self.root / "lock").open("w") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                is_held = True
            except BlockingIOError:
                is_held = False
            yield is_held


def read(file: Path) -> Try:
    try:
        fields = json.loads(file.read_text())
        return Try(**fields | {"verdict": Verdict(fields["verdict"])})
    except (ValueError, TypeError, KeyError) as error:
        raise Failure(f"{file} is damaged: {error}") from None


def write_durably(file: Path, text: str) -> None:
    """Leaves either the old content or the new, even if the machine loses its power."""
    partial = file.with_suffix(".partial")
    with partial.open("w") as output:
        print(text, file=output, flush=True)
        os.fsync(output.fileno())
    partial.replace(file)


def of_piece(tries: Sequence[Try], part: str, piece: str) -> list[Try]:
    return [it for it in tries if (it.part, it.piece) == (part, piece)]


def verdict_of(tries: Sequence[Try]) -> Verdict:
    """Returns the verdict of one piece. Faults depend on timing, so a later pass does not disprove a broken promise."""
    if any(it.verdict is Verdict.VIOLATED for it in tries):
        return Verdict.VIOLATED
    return tries[-1].verdict if tries else Verdict.NOT_RUN


def worst(verdicts: Sequence[Verdict]) -> Verdict:
    return min(verdicts, key=list(Verdict).index)
