"""Stores each group's passes and its last turn, in one file for each group.

The folder lies outside the clone, so a developer's passes count for all clones on the machine, and for its CI.
"""

import dataclasses
import hashlib
import json
import os
import platform
import subprocess
import time
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path

from harness import sources
from harness.slices import WHOLE, Slice

from checks.table import Group

# Enough for the branches that one person switches between.
PASSES_MAX = 200


@dataclass
class Record:
    # Each is the key of a source, a space, and the slice if there was one.
    passes: list[str] = field(default_factory=list)
    # The hash of the group's own folders at its last pass.
    own: str | None = None
    # The time of its last run, in seconds since 1970.
    ran: float = 0
    has_failed: bool = False
    # The slice to repeat after a failure.
    failed_slice: list[int] | None = None
    # The number of the slice for its next turn.
    next_slice: int | None = None


def default_folder() -> Path:
    cache = os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache"
    return Path(cache, "rowlock/checks")


@dataclass
class Memory:
    root: Path
    folder: Path

    @cached_property
    def compiler(self) -> str:
        """All other tools are pinned by files that are inputs."""
        version = subprocess.run(["rustc", "--version"], cwd=self.root, capture_output=True, text=True, check=True)
        return f"{version.stdout} {platform.machine()} {os.environ.get('RUSTFLAGS', '')}"

    def key(self, group: Group) -> str:
        """Returns a hash of all that the group's result depends on."""
        parts = [group.run, self.compiler, sources.digest(self.root, group.inputs)]
        if group.pages:
            parts.append(sources.digest(self.root, group.pages))
        return hashlib.sha256("\0".join(parts).encode()).hexdigest()

    def own_hash(self, group: Group) -> str | None:
        return sources.digest(self.root, group.own) if group.own else None

    def read(self, group: Group) -> Record:
        try:
            return Record(**json.loads((self.folder / f"{group.name}.json").read_text()))
        except (FileNotFoundError, ValueError, TypeError):
            # Forgetting costs only time.
            return Record()

    def has_passed(self, group: Group, wanted: Slice | None) -> bool:
        """Without a wanted slice, a pass of any slice counts."""
        key = self.key(group)
        passed = {it.removeprefix(f"{key} ") for it in self.read(group).passes if it.startswith(key)}
        return bool(passed & {str(wanted), str(WHOLE)} if wanted else passed)

    def remember(self, group: Group, key: str, chosen: Slice | None, has_passed: bool) -> None:
        """Takes the key from before the run."""
        record = self.read(group)
        record.ran = time.time()

        if not has_passed:
            record.passes = [it for it in record.passes if not it.startswith(key)]
            record.has_failed = True
            record.failed_slice = list(chosen) if chosen else None
        elif key == self.key(group) and settles(chosen, record.failed_slice):
            record.passes = [*record.passes, f"{key} {chosen or ''}"][-PASSES_MAX:]
            record.own, record.has_failed, record.failed_slice = self.own_hash(group), False, None

        if has_passed and chosen and chosen.total == group.slices:
            record.next_slice = chosen.number % chosen.total + 1

        self.folder.mkdir(parents=True, exist_ok=True)
        partial = self.folder / f"{group.name}.{os.getpid()}"
        partial.write_text(json.dumps(dataclasses.asdict(record), indent=2))
        partial.replace(self.folder / f"{group.name}.json")


def settles(passed: Slice | None, failed: list[int] | None) -> bool:
    """A pass of another slice says nothing about a failure. A group may also have lost its slices since."""
    return not failed or not passed or passed in (WHOLE, Slice(*failed))
