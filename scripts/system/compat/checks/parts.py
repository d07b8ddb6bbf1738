"""The parts of the check of a record. All but `sources` run their steps on a playground of their own.

A playground raises its cluster to the minimum version at its start. A part whose name ends in `-finalised` then
finalises the upgrade, and repeats the steps of its twin under the build's newest version.
"""

import time
from collections.abc import Collection
from pathlib import Path
from typing import NamedTuple

from harness import ports
from harness.errors import Failure
from harness.playground import Playground
from harness.programs import Programs
from harness.timing import rfc3339

from compat import records
from compat.checks import format_2, format_3, format_4, origins, reads, seasons, sources, writes
from compat.checks.origins import Origin
from compat.checks.purchases import steps as purchases
from compat.checks.repairs import stored_orders_are_repaired
from compat.checks.session import Session
from compat.checks.steps import Step, replicas_agree, reporting, run_steps, upgrade_is_finalised, version_is_right
from compat.records import Record
from compat.report import Report

SOURCES = "sources"
FINALISED = "-finalised"
# This part starts and kills its servers itself.
SEASONS = "seasons-finalised"


class Part(NamedTuple):
    origin: Origin
    # Steps for every record. They come first, since they compare what later steps change.
    comparisons: list[Step]
    # Steps for a record of the story, which has work left to continue.
    continuations: list[Step]


ON_THE_DATA = Part(
    Origin.DATA,
    [
        reads.last_writes_are_there,
        reads.refusals_are_the_same,
        reads.repeats_get_first_answers,
        # This also shows that the refusals and repeats had no effect.
        reads.answers_are_the_same,
        replicas_agree,
        reads.audit_hashes_are_equal,
    ],
    [
        reads.histories_are_the_same,
        reads.plan_is_the_same,
        writes.webhooks_are_the_same,
        writes.old_secrets_work,
        writes.receipt_numbers_continue,
        writes.holds_are_paid_or_lapse,
        writes.queues_advance,
        writes.open_shift_and_review_can_be_closed,
        writes.archive_continues,
    ],
)
ON_THE_BACKUP = Part(
    Origin.BACKUP,
    [
        reads.backup_is_valid,
        reads.refusals_are_the_same,
        reads.repeats_get_first_answers,
        reads.answers_are_the_same,
        reads.audit_hashes_are_restored,
    ],
    [writes.old_secrets_work, writes.receipt_numbers_continue],
)
ON_THE_DIVIDED_BACKUP = Part(
    Origin.DIVIDED_BACKUP,
    [reads.repeats_get_first_answers, reads.answers_are_the_same_on_more_shards, reads.audit_hashes_are_restored],
    [writes.open_shift_and_review_can_be_closed],
)
ON_THE_LOG_ARCHIVE = Part(
    Origin.LOG_ARCHIVE, [reads.refusals_are_the_same, reads.answers_are_the_same, reads.audit_hashes_are_restored], []
)
# These steps use up the recorded purchases, so they have their own copy of the data.
ON_THE_PURCHASES = Part(Origin.DATA, [], purchases.STEPS)

PARTS = {
    "data": ON_THE_DATA,
    "data-finalised": ON_THE_DATA,
    "backup": ON_THE_BACKUP,
    "backup-finalised": ON_THE_BACKUP,
    "divided": ON_THE_DIVIDED_BACKUP,
    "archived": ON_THE_LOG_ARCHIVE,
    "purchases": ON_THE_PURCHASES,
    "purchases-finalised": ON_THE_PURCHASES,
}
NAMES = [SOURCES, *PARTS, SEASONS]


def names_for(record: Record) -> list[str]:
    """Returns the parts for which the record has data."""
    has_backup = record.has("backup.tar.xz")
    is_possible = {
        SOURCES: record.has(records.GOLDENS),
        "data": True,
        "backup": has_backup,
        "divided": has_backup and record.is_of_the_story,
        "archived": record.has("encrypted.tar.xz"),
        "purchases": record.is_of_the_story and record.format >= 3,
        "seasons": record.format >= 3,
    }
    return [name for name in NAMES if is_possible[name.removesuffix(FINALISED)]]


def steps_of(name: str, record: Record) -> list[Step]:
    part = PARTS[name]
    steps: list[Step] = [version_is_right]
    if name.endswith(FINALISED):
        steps += [upgrade_is_finalised, seasons.seasons_are_migrated]
    steps += [stored_orders_are_repaired, *part.comparisons, *(part.continuations if record.is_of_the_story else [])]

    if part is not ON_THE_PURCHASES:
        steps += [writes.old_codes_admit_once, writes.tickets_are_sold]
        steps += steps_of_formats(part, record.format) if record.is_of_the_story else []
    return [*steps, replicas_agree]


def steps_of_formats(part: Part, newest: int) -> list[Step]:
    deliveries = format_3.DELIVERIES if part is ON_THE_DATA else []
    by_format = {2: format_2.STEPS, 3: [*format_3.STEPS, *deliveries], 4: format_4.STEPS}
    return [step for number, steps in by_format.items() if number <= newest for step in steps]


def check(programs: Programs, record: Record, scratch: Path, names: Collection[str], report: Report) -> None:
    if (good_until := record.stored.get("goodUntil")) and rfc3339(time.time()) > good_until:
        raise Failure(f"the record of {record.folder.name} was valid until {good_until}: its events are near or over")

    for name in (name for name in names_for(record) if name in names):
        began, earlier_failures = time.monotonic(), report.failures
        if name == SOURCES:
            for finding in sources.changes(record, report):
                report.add(name, finding)
        elif name == SEASONS:
            check_seasons(programs, record, scratch / name, report)
        else:
            check_on_playground(programs, record, scratch / name, name, report)

        verdict = "ok" if report.failures == earlier_failures else "FAILED"
        print(f"{report.release}: {name}: {verdict} ({time.monotonic() - began:.0f} s)", flush=True)


def check_seasons(programs: Programs, record: Record, scratch: Path, report: Report) -> None:
    with ports.reserve() as reserved, reporting(SEASONS, "migration", report) as where:
        session = Session(Playground(programs, reserved, scratch / "data"), record, report)
        for finding in seasons.migration_survives_kills_and_a_restore(session, record):
            report.add(where, finding)


def check_on_playground(programs: Programs, record: Record, scratch: Path, name: str, report: Report) -> None:
    origin = PARTS[name].origin
    with ports.reserve() as reserved:
        playground = Playground(programs, reserved, scratch / "data")
        session = Session(playground, record, report, is_restored=origin is not Origin.DATA)
        run_steps(name, origins.running(playground, record, origin), steps_of(name, record), session)
