"""Checks a build against a full record: its sources, then a playground for each part, on its data or a backup."""

import shutil
import time
from collections.abc import Collection, Iterator
from pathlib import Path

from harness import ports
from harness.errors import Failure
from harness.playground import Playground
from harness.programs import Programs
from harness.timing import rfc3339
from harness.values import JsonObject

from compat import frozen, interfaces, openapi, records, rowctl_tour
from compat.checks import format_2, format_3, format_4, moves, reads, repairs, routes, writes
from compat.checks.purchases import steps as purchases
from compat.checks.session import Session
from compat.checks.steps import Step, replicas_agree, reporting, run_steps, upgrade_is_finalised
from compat.compare import gone
from compat.report import Report

# Steps that only read come first: later ones change what was recorded. Here they write under the newest cluster
# version, and on the backup under the release's.
ON_THE_DATA: list[Step] = [
    reads.answers_are_the_same,
    reads.last_writes_are_there,
    replicas_agree,
    reads.audit_hashes_are_equal,
    reads.histories_are_the_same,
    reads.plan_is_the_same,
    reads.refusals_are_the_same,
    reads.repeats_get_first_answers,
    upgrade_is_finalised,
    moves.moved_orders_join_their_customers_list,
    reads.repeats_get_first_answers,
    reads.refusals_are_the_same,
    # This also shows that the repeats had no effect, under either version.
    reads.answers_are_the_same,
    reads.audit_hashes_are_equal,
    writes.webhooks_are_the_same,
    writes.old_codes_admit_once,
    writes.old_secrets_work,
    writes.receipt_numbers_continue,
    writes.holds_are_paid_or_lapse,
    writes.queues_advance,
    writes.open_shift_and_review_can_be_closed,
    writes.archive_continues,
    reads.no_route_is_gone,
    reads.no_flag_is_gone,
    reads.no_output_is_gone,
    reads.no_metric_is_gone,
]
ON_THE_BACKUP: list[Step] = [
    reads.backup_is_valid,
    reads.answers_are_the_same,
    reads.audit_hashes_are_restored,
    reads.refusals_are_the_same,
    reads.repeats_get_first_answers,
    writes.old_codes_admit_once,
    writes.old_secrets_work,
    writes.receipt_numbers_continue,
    upgrade_is_finalised,
]
ON_THE_DIVIDED_BACKUP: list[Step] = [
    reads.answers_are_the_same_on_more_shards,
    reads.audit_hashes_are_restored,
    reads.repeats_get_first_answers,
    writes.open_shift_and_review_can_be_closed,
]
# The encrypted backup is from the middle of the story. The rest is replayed from its log archive.
ON_THE_LOG_ARCHIVE: list[Step] = [
    reads.answers_are_the_same,
    reads.audit_hashes_are_restored,
    reads.refusals_are_the_same,
]
ON_THE_UPGRADED_DATA: list[Step] = [
    replicas_agree,
    upgrade_is_finalised,
    routes.changing_routes_accept_old_requests,
    repairs.repairs_hold,
]
# Each of these uses up the recorded purchases, so it has its own copy of the data.
ON_THE_PURCHASES = {
    "purchases": purchases.BEFORE_FINALISING,
    "purchases-finalised": purchases.AFTER_FINALISING,
    "purchases-across": purchases.ACROSS_FINALISING,
}
STEPS = {
    "data": ON_THE_DATA,
    "routes": ON_THE_UPGRADED_DATA,
    "backup": ON_THE_BACKUP,
    "divided": ON_THE_DIVIDED_BACKUP,
    "archived": ON_THE_LOG_ARCHIVE,
    **ON_THE_PURCHASES,
}
PARTS = ["sources", "rowctl", *STEPS]
# The parts that run without SLICE.
USUAL_PARTS = [part for part in PARTS if part != "purchases-across"]


def parts_of(record: JsonObject) -> list[str]:
    """Returns the parts for which the record has data. Those of format 1 have no frozen sources and no log archive."""
    version = record.get("clusterVersion", 1)
    lacking = [] if "rowctl" in record else ["rowctl"]
    lacking += ["sources", "archived"] if version == 1 else []
    lacking += ON_THE_PURCHASES if version < 3 else []
    return [part for part in PARTS if part not in lacking]


def check(programs: Programs, source: Path, scratch: Path, parts: Collection[str], report: Report) -> None:
    record = records.read_json(source / "record.json.xz")
    if rfc3339(time.time()) > record["goodUntil"]:
        raise Failure(f"the record of {source.name} was valid until {record['goodUntil']}: its events are near or over")
    record["openapi"] = records.read_json(source / "openapi.json.xz")
    version = record.get("clusterVersion", 1)
    parts = [part for part in parts_of(record) if part in parts]

    if "sources" in parts:
        for finding in changed_sources(source, version, report):
            report.add("sources", finding)

    if "rowctl" in parts:
        report.compared += len(record["rowctl"])
        with reporting("rowctl", "exit codes and fields", report) as where:
            for finding in gone(record["rowctl"], rowctl_tour.facts(programs, scratch / "rowctl")):
                report.add(where, finding)

    for part, steps in STEPS.items():
        if part not in parts:
            continue
        all_steps = [*steps, *steps_of_formats(part, version), replicas_agree]
        check_part(programs, source, scratch, part, all_steps, record, report)


def check_part(
    programs: Programs, source: Path, scratch: Path, part: str, steps: list[Step], record: JsonObject, report: Report
) -> None:
    """Runs the steps on a playground of their own, which starts from the record's data or one of its backups."""
    with ports.reserve() as reserved:
        playground = Playground(programs, reserved, scratch / part / "data")
        flags = prepare(playground, source, part, record.get("clusterVersion", 1))
        # Corrected: a restored copy called real webhooks. These checks have a receiver of their own.
        if "--restore" in flags and "--allow-outbound" in programs.run("rowctl", "playground", "--help"):
            flags.append("--allow-outbound")
        session = Session(playground, record, report, is_restored="--restore" in flags)
        run_steps(part, playground.running(*flags), steps, session)


def changed_sources(source: Path, version: int, report: Report) -> Iterator[str]:
    released = records.read_json(source / frozen.FILE)
    report.compared += sum(map(len, released.values()))
    yield from frozen.changes(released, frozen.read(records.REPOSITORY, version), version)

    if version >= 3:
        released = records.read_json(source / interfaces.FILE)
        report.compared += len(released["facts"])
        yield from gone(released["facts"], interfaces.facts())
        yield from openapi.removals(released["engine"], interfaces.engine_document())
        yield from openapi.new_requirements(released["engine"], interfaces.engine_document())


def steps_of_formats(part: str, version: int) -> list[Step]:
    if version == 1 or part in ("routes", *ON_THE_PURCHASES):
        return []
    if version == 2:
        return [*format_2.STEPS]
    deliveries = format_3.DELIVERIES if part == "data" else []
    return [*format_2.STEPS, *format_3.STEPS, *deliveries, *(format_4.STEPS if version >= 4 else [])]


def prepare(playground: Playground, source: Path, part: str, version: int) -> list[object]:
    """Unpacks what a part starts from, and returns the flags of its playground."""
    data, scratch = records.unpack(source / "data.tar.xz", playground.folder), playground.folder.parent
    if part in ("data", "routes", *ON_THE_PURCHASES):
        playground.adopt_ports()
        return []
    # No backup has the payment provider's ledger. From format 3 on they have pictures, and encrypted ones the keys.
    saved_separately = [] if part == "archived" and version >= 3 else ["secrets", "pictures"]
    lost = data.rename(scratch / "lost")
    data.mkdir()
    for name in [*saved_separately, "sandbox-ledger.jsonl"]:
        if (lost / name).exists():
            (lost / name).rename(data / name)
    # rowctl would find the cluster's old folder, and take the keys from there.
    shutil.rmtree(lost)
    if part == "archived":
        vault = records.unpack(source / "encrypted.tar.xz", scratch / "encrypted")
        return ["--restore", vault / "location", "--identity", vault / "backup.key"]
    backup = records.unpack(source / "backup.tar.xz", scratch / "backup")
    # Each of four shards gets slots from all three of the backup.
    return ["--restore", backup, *(["--shards", 4] if part == "divided" else [])]
