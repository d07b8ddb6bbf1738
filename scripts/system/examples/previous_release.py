"""Unpacks the README and the manual of the previous release, and edits them as its users must when they upgrade."""

import io
import subprocess
import tarfile
import tomllib
from dataclasses import dataclass
from pathlib import Path

from .page import Failure

CHANGES = Path(__file__).with_suffix(".toml")


@dataclass(frozen=True)
class Change:
    """The header of `previous_release.toml` explains the fields."""

    page: str
    changelog: str
    replace: list[list[str]] | None = None


def read_changes() -> list[Change]:
    return [Change(**row) for row in tomllib.loads(CHANGES.read_text(encoding="utf-8")).get("change", [])]


def unpack(repository: Path, commit: str, paths: list[str], to: Path) -> None:
    done = subprocess.run(["git", "archive", commit, *paths], cwd=repository, capture_output=True)
    if done.returncode:
        raise Failure(f"{commit} is not in this clone. In a shallow one, run: git fetch --unshallow")

    with tarfile.open(fileobj=io.BytesIO(done.stdout)) as archive:
        # Python has extraction filters from 3.11.4 on.
        archive.extraction_filter = getattr(tarfile, "data_filter", None)
        archive.extractall(to)


def apply(change: Change, tree: Path, changelog: str) -> None:
    # Only the newest section has the steps from the previous release.
    newest_section = " ".join(changelog.split("\n## ")[1].split())
    if change.changelog not in newest_section:
        raise Failure(f"{CHANGES.name}: {change.page}: the changelog's newest section lacks: {change.changelog}")

    page = tree / change.page
    if not page.is_file():
        raise Failure(f"{CHANGES.name}: the release has no page {change.page}")
    if change.replace is None:
        page.unlink()
        return

    text = page.read_text(encoding="utf-8")
    for old, new in change.replace:
        if old not in text:
            raise Failure(f"{CHANGES.name}: {change.page} lacks: {old}")
        text = text.replace(old, new)
    page.write_text(text, encoding="utf-8")
