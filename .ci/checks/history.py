"""Asks git which folders have changed, and how recently. A run without a cache knows nothing else."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from harness import sources
from harness.errors import Failure

# A run without a cache does not know the last commit that was checked. It takes this long before HEAD for new work.
WINDOW_SECONDS = 12 * 3600
# A merge then stands for all that it brings in, however old its commits are.
MAIN_LINE = "--first-parent"


class Change(NamedTuple):
    # 0 if it is not committed, 1 if it is in HEAD, and so on.
    age: float
    # False if it changed only Markdown.
    is_code: bool


@dataclass(frozen=True)
class History:
    root: Path
    # The commits of the window, the newest first. It is empty without a repository.
    recent: Sequence[str]
    # A number that moves on with each commit.
    position: int

    def changes(self, pathspecs: Sequence[str]) -> Iterator[Change]:
        """Yields the changes of these paths within the window."""
        if not self.recent:
            return
        if edited := self.differing("HEAD", pathspecs):
            yield Change(0, has_code(edited))

        # The oldest commit of a shallow clone seems to add every file, so a commit counts only if it has a parent.
        options = [MAIN_LINE, "--min-parents=1", "--no-walk", "--no-renames", "--name-only", "--format=%x00%H"]
        for entry in sources.git(self.root, "log", *options, *self.recent, "--", *pathspecs).split("\0")[1:]:
            commit, *names = filter(None, entry.splitlines())
            if names:
                yield Change(self.recent.index(commit) + 1, has_code(names))

    def differs_from_upstream(self, pathspecs: Sequence[str]) -> bool:
        """A new branch is compared with the remote's main one. Without a remote, only uncommitted edits count."""
        base = "HEAD"
        for upstream in ("@{upstream}", "origin/HEAD"):
            with contextlib.suppress(Failure):
                base = sources.git(self.root, "merge-base", "HEAD", upstream).strip()
                break
        return bool(self.differing(base, pathspecs))

    def differing(self, commit: str, pathspecs: Sequence[str]) -> list[str]:
        """Returns the files of the working tree that differ from the commit."""
        tracked = sources.git(self.root, "diff", "--no-renames", "--name-only", commit, "--", *pathspecs).splitlines()
        untracked = sources.git(self.root, "ls-files", "-z", "--others", "--exclude-standard").split("\0")
        return [*tracked, *set(untracked).intersection(sources.files(self.root, pathspecs))]


def has_code(names: Sequence[str]) -> bool:
    return not all(name.endswith(".md") for name in names)


def read(root: Path) -> History:
    if not (root / ".git").exists():
        return History(root, [], 0)
    try:
        committed = int(sources.git(root, "log", "-1", "--format=%ct"))
    except Failure:
        # Nothing is committed yet.
        return History(root, [], 0)

    recent = sources.git(root, "rev-list", MAIN_LINE, f"--max-age={committed - WINDOW_SECONDS}", "HEAD").split()
    # A shallow clone always has the same number of commits.
    is_shallow = sources.git(root, "rev-parse", "--is-shallow-repository").strip() == "true"
    position = committed if is_shallow else int(sources.git(root, "rev-list", MAIN_LINE, "--count", "HEAD"))
    return History(root, recent, position)
