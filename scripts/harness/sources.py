"""Hashes parts of the working tree, so that a result can be kept for exactly the files that gave it.

Parts are named by git's pathspecs: `node` is a folder, `*.md` matches in all folders, and `:!docs` leaves one out.
"""

import hashlib
import os
import subprocess
import tempfile
from collections.abc import Sequence
from functools import cache
from pathlib import Path

from harness.errors import Failure


def git(root: Path, *arguments: str) -> str:
    done = subprocess.run(["git", *arguments], cwd=root, capture_output=True, text=True, errors="surrogateescape")
    if done.returncode:
        raise Failure(f"git failed in {root}: {done.stderr.strip()}")
    return done.stdout


def files(root: Path, pathspecs: Sequence[str]) -> list[str]:
    """Returns the files that exist and are not ignored, whether they are committed or not."""
    # Git 2.47 lists nothing for `a/b a/c :!*.md`, where only the exclusion lacks the common folder.
    excluded = [it.removeprefix(":!") for it in pathspecs if it.startswith(":!")]
    if excluded:
        included = [it for it in pathspecs if not it.startswith(":!")]
        return sorted(set(files(root, included)) - set(files(root, excluded)))

    listing = ["ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", *pathspecs]
    if (root / ".git").exists():
        names = git(root, *listing)
    else:
        # An unpacked archive has no repository. With an empty one, .gitignore still applies.
        with tempfile.TemporaryDirectory() as empty:
            git(root, "init", "--quiet", "--bare", empty)
            names = git(root, f"--git-dir={empty}", "--work-tree=.", *listing)

    return sorted({name for name in names.split("\0") if (root / name).is_file() or (root / name).is_symlink()})


def digest(root: Path, pathspecs: Sequence[str]) -> str:
    """Returns a hash of the files' names, contents and rights to be executed. Every clone gives the same."""
    total = hashlib.sha256()
    for name in files(root, pathspecs):
        status = (root / name).lstat()
        total.update(os.fsencode(name) + (b"\0x" if status.st_mode & 0o100 else b"\0-"))
        total.update(digest_of_file(root / name, status.st_ctime_ns, status.st_size))
    return total.hexdigest()


@cache
def digest_of_file(path: Path, _changed_ns: int, _size: int) -> bytes:
    """The unused arguments make the cache miss after an edit."""
    content = os.fsencode(path.readlink()) if path.is_symlink() else path.read_bytes()
    return hashlib.sha256(content).digest()
