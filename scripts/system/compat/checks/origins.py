"""Starts a playground on a record's data, or on one of its backups."""

import contextlib
import enum
import shutil
from collections.abc import Iterator

from harness.playground import Playground

from compat import records
from compat.api_server import api_server
from compat.records import Record


class Origin(enum.Enum):
    DATA = enum.auto()
    BACKUP = enum.auto()
    # The backup, restored onto more shards.
    DIVIDED_BACKUP = enum.auto()
    # The encrypted backup is from the middle of the record. The rest is replayed from its log archive.
    LOG_ARCHIVE = enum.auto()


@contextlib.contextmanager
def running(playground: Playground, record: Record, origin: Origin) -> Iterator[None]:
    records.unpack(record.folder / "data.tar.xz", playground.folder)
    if origin is Origin.DATA:
        playground.adopt_ports()
        flags = []
    else:
        # Without this flag, a restored playground signs with keys of its own and calls no webhooks. The recorded
        # webhooks lead nowhere, or to a step's receiver.
        flags = [*prepare_restore(playground, record, origin), "--allow-outbound"]

    if record.stored.get("hasLiveWebhook"):
        # A playground's own API server would call whatever listens on the webhook's port. This one lacks the key.
        with playground.running(*flags, "--apis", 0), api_server(playground, "api", {}):
            yield
    else:
        with playground.running(*flags):
            yield


def prepare_restore(playground: Playground, record: Record, origin: Origin) -> list[object]:
    """Removes all that the backup has to bring back, unpacks the backup, and returns the flags that restore it."""
    data, scratch = playground.folder, playground.folder.parent

    # No backup has the payment provider's ledger. From format 3 on they have pictures, and encrypted ones the keys.
    has_keys = origin is Origin.LOG_ARCHIVE and record.format >= 3
    saved_separately = ["sandbox-ledger.jsonl", *([] if has_keys else ["secrets", "pictures"])]
    lost = data.rename(scratch / "lost")
    data.mkdir()
    for name in saved_separately:
        if (lost / name).exists():
            (lost / name).rename(data / name)

    # rowctl would find the cluster's old folder, and take the keys from there.
    shutil.rmtree(lost)

    if origin is Origin.LOG_ARCHIVE:
        vault = records.unpack(record.folder / "encrypted.tar.xz", scratch / "encrypted")
        return ["--restore", vault / "location", "--identity", vault / "backup.key"]

    backup = records.unpack(record.folder / "backup.tar.xz", scratch / "backup")
    # Each of four shards gets slots from all three of the backup.
    return ["--restore", backup, *(["--shards", 4] if origin is Origin.DIVIDED_BACKUP else [])]
