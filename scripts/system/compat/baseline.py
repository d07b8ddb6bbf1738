"""Records what 0.3.0 answers for the data of an earlier release, once it has finalised the upgrade.

Users are promised their data as 0.3.0 shows it, so these answers take the place of the earlier release's own. Without
them, every result that a release up to 0.3.0 has corrected would need an exception.

The requests are sent twice: to the data, and to its restored backup. A field that differs between the two, such as the
id of a hold that a repair has added, is left out of the baseline and printed.
"""

import time
from collections.abc import Iterator
from pathlib import Path

from harness import ports
from harness.errors import Failure
from harness.playground import Playground
from harness.programs import Programs
from harness.values import Json, JsonObject, short

from compat import records
from compat.answers import TIME_DEPENDENT, label, send
from compat.checks import origins
from compat.checks.origins import Origin
from compat.checks.repairs import stored_orders_are_repaired
from compat.checks.session import Session
from compat.compare import is_equal, without
from compat.recording import settled_answers
from compat.records import Record
from compat.report import Report

RELEASE, CLUSTER_VERSION = "0.3.0", 4
# The lists of a record whose answers were cut down to the fields that never change.
PARTIAL_LISTS = ["refusals", "repeats", "last"]


def with_fields_of(model: Json, value: Json) -> Json:
    """Returns the value without the fields that the model lacks, at any depth."""
    if isinstance(model, dict) and isinstance(value, dict):
        return {name: with_fields_of(model[name], item) for name, item in value.items() if name in model}
    if isinstance(model, list) and isinstance(value, list) and len(model) == len(value):
        return [with_fields_of(*pair) for pair in zip(model, value, strict=True)]
    return value


def common_part(one: Json, other: Json, path: str, varying: list[str]) -> Json:
    """Returns the fields on which two answers agree, and describes the others in `varying`."""
    if isinstance(one, dict) and isinstance(other, dict):
        shared = [name for name in one if name in other and can_merge(one[name], other[name])]
        varying += [
            f"{path}.{name} is {short(one[name])} or {short(other.get(name))}" for name in one if name not in shared
        ]
        return {name: common_part(one[name], other[name], f"{path}.{name}", varying) for name in shared}
    if isinstance(one, list) and isinstance(other, list):
        pairs = enumerate(zip(one, other, strict=True))
        return [common_part(*pair, f"{path}[{index}]", varying) for index, pair in pairs]
    return one


def can_merge(one: Json, other: Json) -> bool:
    """Only an object can leave something out, so all other values must agree."""
    if isinstance(one, list) and isinstance(other, list):
        return len(one) == len(other) and all(map(can_merge, one, other))
    return (isinstance(one, dict) and isinstance(other, dict)) or is_equal(one, other)


def merged(first: list[JsonObject], second: list[JsonObject], varying: list[str]) -> Iterator[JsonObject]:
    for one, other in zip(first, second, strict=True):
        ignored = TIME_DEPENDENT | set(one.get("ignore", []))
        bodies = without(one["body"], ignored), without(other["body"], ignored)
        if one["status"] != other["status"] or not can_merge(*bodies):
            raise Failure(f"two runs disagree on {label(one)}")
        yield one | {"body": common_part(*bodies, f"{label(one)}: body", varying)}


def ask_again(session: Session) -> dict[str, list[JsonObject]]:
    """Returns today's answers to the requests of the record that have not expired."""

    def lasting(name: str) -> list[JsonObject]:
        return [it for it in session.record.get(name, []) if time.time() < (it.get("until") or float("inf"))]

    def cut_down(old: JsonObject, new: JsonObject) -> JsonObject:
        return new | {"body": with_fields_of(old["body"], new["body"])} if old["status"] == new["status"] else new

    questions = lasting("answers")
    found = {"answers": settled_answers(session, questions)}

    # The events of a record without `goodUntil` pass, and its fields were chosen as those that outlast them.
    if "goodUntil" not in session.record:
        found["answers"] = list(map(cut_down, questions, found["answers"]))
    return found | {name: [cut_down(it, it | send(session, it)) for it in lasting(name)] for name in PARTIAL_LISTS}


def read_copy(programs: Programs, old: Record, origin: Origin, scratch: Path) -> dict[str, list[JsonObject]]:
    with ports.reserve() as reserved:
        playground = Playground(programs, reserved, scratch / "data")
        with origins.running(playground, old, origin):
            playground.rowctl("upgrade", "finalize")

            session = Session(playground, old, Report(old.folder.name))
            stored_orders_are_repaired(session)
            return ask_again(session)


def record(programs: Programs, folder: Path, scratch: Path) -> None:
    version = programs.run("rowctl", "--version").strip()
    if RELEASE not in version.split():
        raise Failure(f"a baseline needs the programs of {RELEASE}, and these are {version}")

    old = records.read(folder)
    if old.format >= CLUSTER_VERSION:
        raise Failure(f"{folder.name} needs no baseline: it is a record of {RELEASE} or of a later release")
    if old.has(records.BASELINE):
        raise Failure(f"{folder / records.BASELINE} exists, and a baseline is recorded only once")

    first = read_copy(programs, old, Origin.DATA, scratch / "first")
    second = read_copy(programs, old, Origin.BACKUP if old.has("backup.tar.xz") else Origin.DATA, scratch / "second")
    # No backup has the last writes.
    second["last"] = first["last"]

    varying: list[str] = []
    baseline = {name: list(merged(first[name], second[name], varying)) for name in first}
    records.write_json(folder / records.BASELINE, baseline)

    for field in varying:
        print(f"left out, since it varies: {field}")
    print(f"compat: recorded the baseline of {folder.name}:", ", ".join(f"{len(it)} {n}" for n, it in baseline.items()))
