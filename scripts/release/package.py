"""Finds a package's two files, and unpacks its programs."""

import hashlib
import re
import shutil
import subprocess
import tarfile
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path, PurePosixPath

from harness.errors import Failure
from harness.programs import NAMES, Programs

SUMS = "SHA256SUMS"


@dataclass(frozen=True)
class Package:
    archive: Path
    deb: Path
    # The archive's hash names the package.
    sha256: str
    deb_sha256: str

    def copy_to(self, folder: Path) -> "Package":
        """Returns a copy, which a later `make package` can't replace in the middle of a check."""
        folder.mkdir(parents=True, exist_ok=True)
        for file in (self.archive, self.deb):
            if not (folder / file.name).exists() or not file.samefile(folder / file.name):
                shutil.copyfile(file, folder / file.name)

        copy = of_files(folder / self.archive.name, folder / self.deb.name)
        if (copy.sha256, copy.deb_sha256) != (self.sha256, self.deb_sha256):
            raise Failure(f"the package in {self.archive.parent} changed while it was read")
        return copy


def sha256(file: Path) -> str:
    with file.open("rb") as content:
        return hashlib.file_digest(content, "sha256").hexdigest()


def of_files(archive: Path, deb: Path) -> Package:
    return Package(archive, deb, sha256(archive), sha256(deb))


def find(paths: Sequence[Path]) -> Package:
    """Takes the folder of a package, or its two files."""
    files: set[Path] = set()
    for path in paths:
        if not path.exists():
            raise Failure(f"{path} does not exist: run `make package`, or name a package with PACKAGE=")
        files.update(file.resolve() for file in (path.glob("rowlock[-_]*") if path.is_dir() else [path]))

    def only(ending: str) -> Path:
        found = sorted(file for file in files if file.name.endswith(ending))
        if len(found) != 1:
            raise Failure(f"expected one {ending} in {', '.join(map(str, paths))}, but found {len(found)}")
        return found[0]

    package = of_files(only(".tar.gz"), only(".deb"))
    require_listed_hash(package.archive, package.sha256)
    require_listed_hash(package.deb, package.deb_sha256)
    return package


def require_listed_hash(file: Path, actual: str) -> None:
    """The list of checksums is published with the package, so it must be right if there is one."""
    sums = file.with_name(SUMS)
    if sums.exists() and f"{actual}  {file.name}" not in sums.read_text().splitlines():
        raise Failure(f"{file.name} has the SHA-256 {actual}, which {sums} does not list for it")


def programs_in(archive: tarfile.TarFile, folder_pattern: str) -> Iterator[tuple[str, bytes]]:
    for member in archive:
        path = PurePosixPath(member.name)
        is_program = member.isfile() and path.name in NAMES and re.fullmatch(folder_pattern, str(path.parent))
        if is_program and (content := archive.extractfile(member)):
            yield path.name, content.read()


def unpack_programs(package: Package, folder: Path) -> None:
    """Replaces `folder` with one that has only the archive's three programs."""
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)

    try:
        with tarfile.open(package.archive) as archive:
            for name, content in programs_in(archive, r"rowlock-[^/]+"):
                (folder / name).write_bytes(content)
                (folder / name).chmod(0o755)
    except (tarfile.TarError, EOFError) as error:
        raise Failure(f"could not unpack {package.archive.name}: {error}") from None

    if missing := [name for name in NAMES if not (folder / name).exists()]:
        raise Failure(f"{package.archive.name} lacks {', '.join(missing)}")


def commit_of(folder: Path) -> str:
    """Returns the abbreviated commit that all three programs were built from."""
    commits = {}
    for name in NAMES:
        version = Programs(folder).run(name, "--version").strip()
        if not (match := re.search(r"\(([0-9a-f]{7,40})\b", version)):
            raise Failure(f"the package's {name} names no commit in its version: {version}. Run: make package")
        commits[name] = match[1]

    if len(set(commits.values())) > 1:
        listed = ", ".join(f"{name} of {commit}" for name, commit in commits.items())
        raise Failure(f"the package mixes commits: {listed}. Run: make package")
    return commits["rowctl"]


def differing_in_deb(package: Package, folder: Path) -> list[str]:
    """Returns the programs of `folder` that the .deb lacks, or has in another build."""
    command = ["dpkg-deb", "--fsys-tarfile", str(package.deb)]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as reader:
        try:
            with tarfile.open(fileobj=reader.stdout, mode="r|") as files:
                programs = programs_in(files, "usr/bin")
                same = {name for name, content in programs if content == (folder / name).read_bytes()}
        except tarfile.TarError as error:
            raise Failure(f"could not unpack {package.deb.name}: {error}") from None
    return [name for name in NAMES if name not in same]
