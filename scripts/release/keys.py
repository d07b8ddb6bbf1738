"""Says what a part's result depends on, so that a change of anything else leaves it valid."""

import enum
import hashlib
from collections.abc import Sequence
from pathlib import Path

from harness import sources
from harness.programs import NAMES

from release import package
from release.package import Package
from release.results import Key

# These say what each part builds and runs, with which tools, and what counts as passed.
JUDGES = [
    ".ci/tool",
    ".ci/tools",
    "scripts/release/minimums.py",
    "scripts/release/needs.py",
    "scripts/release/parts.py",
    "scripts/release/verdicts.py",
]


class Subject(enum.Enum):
    # The archive and the .deb, with their manual.
    PACKAGE = enum.auto()
    # The three programs, to the byte.
    PROGRAMS = enum.auto()
    # The last commit that changed the programs. The part compiles their crates itself.
    SOURCE = enum.auto()


def subjects(packed: Package, programs: Path) -> dict[Subject, str]:
    checksums = " ".join(package.sha256(programs / name) for name in NAMES)
    return {
        Subject.PACKAGE: combined(packed.sha256, packed.deb_sha256),
        Subject.PROGRAMS: combined(checksums),
        Subject.SOURCE: package.commit_of(programs),
    }


def key_of(checkout: Path, subject: str, checker: Sequence[str]) -> Key:
    return Key(subject, combined(sources.digest(checkout, JUDGES), sources.digest(checkout, checker)))


def combined(*hashes: str) -> str:
    return hashlib.sha256(" ".join(hashes).encode()).hexdigest()
