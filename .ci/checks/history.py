"""Asks git which folders have changed, and how recently. A run without a cache knows nothing else."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from harness import sources
from harness.errors import Failure

# A run without a cache does not know the last commit that was checked. It takes this long before HEAD for new work.
WINDOW_SECONDS = 12 * 3600


@dataclass(frozen=True)
class History:
    root: Path
    # The commits of the window, the newest first. It is empty without a repository.
    recent: Sequence[str]
    # A number that moves on with each commit.
    position: int

    def age(self, pathspecs: Sequence[str]) -> int | None:
        """Returns 0 for a change that is not committed, 1 for one in HEAD, and so on, or `None` before the window."""
        if not self.recent:
            return None
        if sources.git(self.root, "status", "--porcelain", "--untracked-files=all", "--", *pathspecs):
            return 0

        # The oldest commit of a shallow clone seems to add every file, so a commit counts only if it has a parent.
        last = sources.git(self.root, "rev-list", "--max-count=1", "--min-parents=1", "HEAD", "--", *pathspecs).strip()
        return self.recent.index(last) + 1 if last in self.recent else None


def read(root: Path) -> History:
    if not (root / ".git").exists():
        return History(root, [], 0)
    try:
        committed = int(sources.git(root, "log", "-1", "--format=%ct"))
    except Failure:
        # Nothing is committed yet.
        return History(root, [], 0)

    recent = sources.git(root, "rev-list", f"--max-age={committed - WINDOW_SECONDS}", "HEAD").split()
    # A shallow clone always has the same number of commits.
    is_shallow = sources.git(root, "rev-parse", "--is-shallow-repository").strip() == "true"
    position = committed if is_shallow else int(sources.git(root, "rev-list", "--count", "HEAD"))
    return History(root, recent, position)
