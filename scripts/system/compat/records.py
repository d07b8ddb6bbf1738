"""The files of recorded releases, and their checksums.

A record is a folder in `releases/`. Its keys, certificates and passwords were made for it and protect nothing.

    data.tar.xz       a playground that was killed, with a feed archive and an export for analytics
    backup.tar.xz     a backup from just before the last writes
    encrypted.tar.xz  from format 2 on: an earlier, encrypted backup, its log archive up to that moment, and their key
    record.json.xz    who can sign in, what was answered, and audit heads
    baseline.json.xz  before 0.3.0: what 0.3.0 answers to the same requests; see `baseline.py`
    openapi.json.xz   from 0.3.0 on: the release's OpenAPI document
    goldens.json.xz   from 0.3.0 on: its golden files and commands; see `goldens.py`

A folder OLD-to-NEW has the first four files; see `upgraded.py`. The folder of 8b5baa8 is older than the story. It has
no backup, and `expected.json.xz` in the place of `record.json.xz`.
"""

import hashlib
import json
import lzma
import tarfile
from dataclasses import dataclass
from pathlib import Path

from harness.errors import Failure
from harness.values import Json, JsonObject

RELEASES = Path(__file__).with_name("releases")
REPOSITORY = Path(__file__).resolve().parents[3]
CHECKSUMS = "SHA256SUMS"
RECORD, BASELINE, OPENAPI, GOLDENS = "record.json.xz", "baseline.json.xz", "openapi.json.xz", "goldens.json.xz"


@dataclass(frozen=True)
class Record:
    folder: Path
    # The release's own answers, with the codes, links and passwords that it handed out.
    stored: JsonObject
    # The lists of requests that a build is compared with: `answers`, `refusals`, `repeats` and `last`.
    expected: JsonObject

    @property
    def format(self) -> int:
        """Returns the cluster version of the stored data."""
        return int(self.stored.get("clusterVersion", 1))

    @property
    def is_of_the_story(self) -> bool:
        """Returns true if the data is as the story left it, with all its unfinished work."""
        return "repeats" in self.stored

    def has(self, file: str) -> bool:
        return (self.folder / file).exists()


def read(folder: Path) -> Record:
    stored = read_json(folder / RECORD) if (folder / RECORD).exists() else read_before_the_story(folder)
    return Record(folder, stored, read_json(folder / BASELINE) if (folder / BASELINE).exists() else stored)


def read_before_the_story(folder: Path) -> JsonObject:
    """Gives the callers, tickets and event of 8b5baa8 the names that they have in the story."""
    found = read_json(folder / "expected.json.xz")
    admin, buyer = found["callers"]["admin"], found["callers"]["buyer"]

    tickets = [answer["body"] for answer in found["answers"] if answer["path"].startswith("/tickets/")]
    codes = [ticket["code"] for ticket in tickets if ticket["status"] == "VALID"]
    return {
        "answers": found["answers"],
        "callers": found["callers"] | {"owner": admin, "door key": admin, "anna": buyer},
        "known": {"gala": found["known"]["lastEvent"], "goodCodes": codes},
        "hasLiveWebhook": True,
    }


def checksums(root: Path, pattern: str = "*/*") -> dict[str, str]:
    """Returns the SHA-256 of files by their path below `root`."""
    return {
        file.relative_to(root).as_posix(): hashlib.sha256(file.read_bytes()).hexdigest()
        for file in sorted(root.glob(pattern))
    }


def verified_releases(root: Path = RELEASES) -> list[str]:
    """Returns the names of the releases. Fails if a file of a record was edited, removed or added."""
    pinned = {name: digest for digest, name in map(str.split, (root / CHECKSUMS).read_text().splitlines())}
    found = checksums(root)
    for name in sorted(pinned.keys() | found.keys()):
        if name not in found:
            raise Failure(f"{root / name} is missing")
        if name not in pinned:
            raise Failure(f"{root / name} is not listed in {CHECKSUMS}")
        if found[name] != pinned[name]:
            raise Failure(f"{root / name} was edited: restore it, and list corrected results in exceptions.toml")
    return sorted({name.partition("/")[0] for name in pinned})


def newest_release() -> str:
    """Checksums are appended, and only the record of a single release from 0.3.0 on has an OpenAPI document."""
    documents = [name for name in (RELEASES / CHECKSUMS).read_text().split() if name.endswith(f"/{OPENAPI}")]
    return documents[-1].partition("/")[0]


def pin(release: str, root: Path = RELEASES, files: str = "*") -> None:
    with (root / CHECKSUMS).open("a") as file:
        file.writelines(f"{digest}  {name}\n" for name, digest in checksums(root, f"{release}/{files}").items())


def read_json(file: Path) -> Json:
    return json.loads(lzma.decompress(file.read_bytes()))


def write_json(file: Path, document: JsonObject) -> None:
    """Writes one line for each item of a top-level list, so that `xzgrep` finds single answers."""

    def line(value: Json) -> str:
        return json.dumps(value, ensure_ascii=False, separators=(",", ":"))

    def part(value: Json) -> str:
        return "[\n" + ",\n".join(map(line, value)) + "\n]" if isinstance(value, list) else line(value)

    text = "{\n" + ",\n".join(f"{line(name)}: {part(value)}" for name, value in document.items()) + "\n}\n"
    file.write_bytes(lzma.compress(text.encode()))


def pack(folder: Path, to: Path) -> None:
    def without_owner(member: tarfile.TarInfo) -> tarfile.TarInfo:
        member.uid, member.gid, member.uname, member.gname = 0, 0, "", ""
        return member

    with tarfile.open(to, "w:xz") as archive:
        archive.add(folder, ".", filter=without_owner)


def unpack(file: Path, to: Path) -> Path:
    with tarfile.open(file) as archive:
        # Python has extraction filters from 3.11.4 on.
        archive.extraction_filter = getattr(tarfile, "data_filter", None)
        archive.extractall(to)
    return to
