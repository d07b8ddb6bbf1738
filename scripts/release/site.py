"""The folders of one check, and the environment of its commands."""

import os
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path

from harness.errors import Failure

from release.package import Package

# These would change what a server does, or which cases a test runs. ROWLOCK_TOOLS only says where the tools are.
IGNORED_VARIABLES = re.compile(r"ROWLOCK_(?!TOOLS$).*|ROCKSDB_.*|RUST_LOG|CELLS|SLICE|UPDATE")


@dataclass(frozen=True)
class Site:
    checkout: Path
    # This folder belongs to the package alone.
    folder: Path
    package: Package
    # The last commit that changed the package's programs, abbreviated.
    commit: str

    @property
    def programs(self) -> Path:
        """The package's programs. Test programs are copied here, because they start the servers beside them."""
        return programs_folder(self.folder)

    @property
    def target(self) -> Path:
        return self.checkout / (os.environ.get("CARGO_TARGET_DIR") or "target")

    @property
    def previous_release(self) -> Path:
        return self.target / "previous-release"

    def attempt(self, *words: object) -> subprocess.CompletedProcess[str]:
        """Runs a quick command in the checkout."""
        command = [str(word) for word in words]
        return subprocess.run(
            command, cwd=self.checkout, env=environment(), stdin=subprocess.DEVNULL, capture_output=True, text=True
        )

    def git(self, *arguments: str) -> str:
        done = self.attempt("git", *arguments)
        if done.returncode:
            raise Failure(f"git {arguments[0]} failed in {self.checkout}: {done.stderr.strip()}")
        return done.stdout.strip()

    def require_checkout(self) -> None:
        """Test programs are built from the checkout, so it must have the source of the package's programs."""
        last = self.attempt("scripts/build/last-change", "programs", "--format=%H").stdout.strip()
        if not last.startswith(self.commit):
            raise Failure(
                f"the package's programs are of commit {self.commit}, but the checkout's are of "
                f"{last[: len(self.commit)] or 'none'}: run `make package`, or `git switch --detach {self.commit}`"
            )

        untracked = self.git("ls-files", "--others", "--exclude-standard").splitlines()
        if changed := self.git("diff", "--name-only", "HEAD").splitlines() + untracked:
            raise Failure(f"the checkout has changes: commit or stash {', '.join(changed)}")


def programs_folder(folder: Path) -> Path:
    return folder / "programs"


def environment() -> dict[str, str]:
    return {name: value for name, value in os.environ.items() if not IGNORED_VARIABLES.fullmatch(name)}
