"""Checks that the seasons of a record get their typed records after finalising, whatever interrupts that."""

import base64
import hashlib
import json
import re
import shutil
import subprocess
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from harness.playground import Playground
from harness.timing import DAY, MINUTE, TIMEOUT, rfc3339, wait_for
from harness.values import JsonObject

from compat import records
from compat.api_server import api_server
from compat.checks.session import Session
from compat.checks.steps import replicas_agree, upgrade_is_finalised
from compat.commands import call, refusal_code, slot_of
from compat.compare import Finding, expect
from compat.records import Record
from compat.story.linked_orders import RENEWAL

# An API server logs this when it begins to write a season's records.
MIGRATING = "migrating a season"
KILLS = 2
# The numbers of `ErrorCode::EventStateConflict` and `ErrorCode::SeasonIndivisible`.
EVENT_STATE_CONFLICT, SEASON_INDIVISIBLE = 35, 49


def recorded_seasons(session: Session) -> list[str]:
    paths = [answer["path"] for answer in session.expected["answers"]]
    return sorted(set(re.findall(r"/seasons/(ssn-[0-9a-f]+)", json.dumps([paths, session.known]))))


def query(playground: Playground, holder: str, kind: JsonObject) -> JsonObject:
    """`holder` is the id of an event or a name, as protobuf's JSON writes it."""
    return dict(call(playground, slot_of(base64.b64decode(holder)), {"query": kind})["result"])


def records_of(playground: Playground, kind: str, holder: str) -> JsonObject:
    found = query(playground, holder, {"getAttributes": {"holder": {kind: holder}, "seasonRecords": True}})
    return dict(found["seasonRecords"])


def name_of(season: str) -> str:
    return base64.b64encode(hashlib.sha256(f"season\0{season}".encode()).digest()[:16]).decode()


def facts_of(playground: Playground, season: str) -> JsonObject | None:
    return records_of(playground, "name", name_of(season)).get("season")


def record_on(playground: Playground, date: str, season: str) -> JsonObject | None:
    found = records_of(playground, "event", date).get("dateSeasons", [])
    return next((record for record in found if record["season"] == season), None)


def seasons_are_migrated(session: Session) -> list[Finding]:
    """The later comparisons must read the typed records, so this step waits for the one that is written last."""
    for season in recorded_seasons(session):
        facts = wait_for(f"the record of {season}", partial(facts_of, session.playground, season))
        wait_for(f"the dates of {season}", partial(record_on, session.playground, facts["dates"][-1], season))
    return []


def records_are_complete(session: Session) -> Iterator[Finding]:
    playground, lead_count = session.playground, 0
    for season in recorded_seasons(session):
        facts = wait_for(f"the record of {season}", partial(facts_of, playground, season))
        name = name_of(season)
        attributes = query(playground, name, {"getAttributes": {"holder": {"name": name}}})["attributes"]
        kept = {attribute["key"]: attribute["value"] for attribute in attributes.get("attributes", [])}
        yield from expect(f"the name in the attributes of {season}", kept.get("name"), facts["name"])

        for date in facts["dates"]:
            record = wait_for(f"a date of {season}", partial(record_on, playground, date, season))
            yield from expect(f"the channel of {season}", record["channel"], facts["name"])

            holds = {"event": date, "seasonHolds": {"season": season, "onlyLeads": True}}
            leads = query(playground, date, {"listBookings": holds})["seasonHolds"].get("bookings", [])
            lead_count += len(leads)
            yield from expect(
                f"leads of {season} without a subscription", sum("subscription" not in it for it in leads), 0
            )

    yield from expect("having found any season ticket", lead_count > 0, True)


def seasons_answer_as_before(session: Session) -> Iterator[Finding]:
    answers = [answer for answer in session.expected["answers"] if "/season" in answer["path"]]
    yield from session.compare(answers, lag_seconds_max=MINUTE)


def core_protects_renewals(session: Session) -> Iterator[Finding]:
    """A program that calls the nodes can neither end a date's sale under a renewal, nor release the season's seats."""
    # The recorded renewals may have expired, so one season gets a new one.
    subscriber = {"name": "Late", "places": [{"section": "Stalls", "row": "1", "seatNumber": "2"}]}
    offer = {"renewUntil": rfc3339(time.time() + DAY), "subscribers": [subscriber]}
    paths = [session.known["keptSeason"]]
    yield from expect("new renewals", session.post(paths[0] + "/renewals", "director", offer)["kept"], 1)
    if "repeats" in session.record and session.is_younger(RENEWAL):
        paths.append(session.known["renewal"]["season"])

    for season in (path.removeprefix("/seasons/") for path in paths):
        facts = wait_for(f"the record of {season}", partial(facts_of, session.playground, season))
        date = facts["dates"][-1]
        refusal = partial(refusal_code, session.playground, slot_of(base64.b64decode(date)))

        release = {"terms": {"releaseChannel": {"event": date, "channel": facts["name"]}}}
        yield from expect(f"ending a sale of {season}", refusal({"endSales": {"event": date}}), EVENT_STATE_CONFLICT)
        yield from expect(f"releasing the channel of {season}", refusal(release), SEASON_INDIVISIBLE)


def kill_during_a_migration(server: subprocess.Popen[bytes], log: Path) -> None:
    """A migration takes tens of milliseconds, so the log is read more often than `wait_for` would."""
    deadline = time.monotonic() + TIMEOUT
    while MIGRATING not in log.read_text() and server.poll() is None and time.monotonic() < deadline:
        time.sleep(0.002)
    server.kill()


def interrupt_migrations(session: Session) -> Iterator[Finding]:
    playground = session.playground
    for number in range(KILLS):
        name = f"killed-{number}"
        with api_server(playground, name, {}) as server:
            if number == 0:
                yield from upgrade_is_finalised(session)
            kill_during_a_migration(server, playground.folder / f"{name}.log")
        was_migrating = MIGRATING in (playground.folder / f"{name}.log").read_text()
        yield from expect("a kill during a migration", was_migrating, True)


def finish_and_check(session: Session) -> Iterator[Finding]:
    with api_server(session.playground, "last", {}):
        yield from records_are_complete(session)
        yield from seasons_answer_as_before(session)
        yield from core_protects_renewals(session)
        yield from replicas_agree(session)


def migration_survives_kills_and_a_restore(session: Session, record: Record) -> Iterator[Finding]:
    """The backup is taken after the last kill, so some seasons are migrated, one is under way, and others wait."""
    playground = session.playground
    data, backup = playground.folder, playground.folder.parent / "backup"

    records.unpack(record.folder / "data.tar.xz", data)
    playground.adopt_ports()
    with playground.running("--apis", 0):
        yield from interrupt_migrations(session)
        playground.rowctl("backup", "create", backup)
        yield from finish_and_check(session)

    # No backup has the keys or the payment provider's ledger.
    for lost in (entry for entry in data.iterdir() if entry.name not in {"secrets", "sandbox-ledger.jsonl"}):
        if lost.is_dir():
            shutil.rmtree(lost)
        else:
            lost.unlink()

    session.bearers.clear()
    with playground.running("--restore", backup, "--shards", 4, "--allow-outbound", "--apis", 0):
        yield from finish_and_check(session)
