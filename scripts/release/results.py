"""Stores tries, each in a folder `tries/NUMBER-PART-PIECE` with its `try.json` and its `log`."""

import contextlib
import dataclasses
import enum
import fcntl
import json
import os
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple

from harness.errors import Failure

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


class Key(NamedTuple):
    """A try counts wherever both of these are the same."""

    # A hash of the tested programs, source or package.
    subject: str
    # A hash of the files that test and judge it.
    checker: str


@dataclass(frozen=True)
class Try:
    number: int
    part: str
    piece: str
    subject: str
    checker: str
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
    # The key of each part, for this package and this checkout.
    keys: Mapping[str, Key]

    def folder_of(self, attempt: Try) -> Path:
        return self.root / "tries" / attempt.name

    def all_tries(self) -> list[Try]:
        """Returns the tries of all packages, the oldest first."""
        return sorted(map(read, self.root.glob(f"tries/*/{RECORD}")), key=lambda it: it.number)

    def tries(self) -> list[Try]:
        """Returns the tries that count for this package, the oldest first."""
        return [it for it in self.all_tries() if self.keys.get(it.part) == (it.subject, it.checker)]

    def superseded_violations(self) -> list[Try]:
        """Returns the tries in which another version of a checker found a broken promise in the same subject."""
        violated = [it for it in self.all_tries() if it.verdict is Verdict.VIOLATED and it.part in self.keys]
        same_subject = [it for it in violated if it.subject == self.keys[it.part].subject]
        return [it for it in same_subject if it.checker != self.keys[it.part].checker]

    def begin(self, part: str, piece: str, seed: int | None) -> Try:
        number = max((it.number for it in self.all_tries()), default=0) + 1
        began = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        attempt = Try(number, part, piece, *self.keys[part], seed, began)

        self.folder_of(attempt).mkdir(parents=True, exist_ok=True)
        self.save(attempt)
        return attempt

    def save(self, attempt: Try) -> None:
        write_durably(self.folder_of(attempt) / RECORD, json.dumps(dataclasses.asdict(attempt), indent=2))

    def close_abandoned(self) -> None:
        """Marks the try of a check that was killed. The caller must hold the lock."""
        for attempt in self.all_tries():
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
