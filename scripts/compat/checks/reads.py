"""Steps that compare stored state and interfaces with the record. None changes a recorded answer."""

import json
import re
from collections.abc import Iterator

from compat import openapi, surface
from compat.checks.session import Session
from compat.compare import Finding, differences, gone
from compat.errors import Failure
from compat.timing import MINUTE
from compat.values import JsonObject

# Requests whose repeats a restored cluster may not know: it has no change feed from before the backup.
KNOWN_BY_THE_FEED = re.compile(r"^/venues$|^/events$|/transfer$")


def answers_are_the_same(session: Session) -> Iterator[Finding]:
    yield from session.compare(session.record["answers"], lag_seconds_max=MINUTE)


def last_writes_are_there(session: Session) -> Iterator[Finding]:
    yield from session.compare(session.record["last"])


def refusals_are_the_same(session: Session) -> Iterator[Finding]:
    yield from session.compare(session.record["refusals"])


def repeats_get_first_answers(session: Session) -> Iterator[Finding]:
    yield from session.compare(session.record["repeats"])


def repeats_are_restored(session: Session) -> Iterator[Finding]:
    yield from session.compare([it for it in session.record["repeats"] if not KNOWN_BY_THE_FEED.search(it["path"])])


def repeats_had_no_effect(session: Session) -> Iterator[Finding]:
    yield from session.compare(session.record["answers"])


def audit_since(session: Session, head: JsonObject) -> Iterator[Finding]:
    """Yields a finding unless `head`, with the changes after its revision, gives the cluster's head of today."""
    file = session.playground.folder.parent / "head.json"
    file.write_text(json.dumps(head))
    try:
        session.playground.rowctl("audit", "verify", head["event"], "--since", file)
    except Failure as error:
        yield f"{head['event']}: {error}"


def audit_hashes_are_equal(session: Session) -> Iterator[Finding]:
    for old in session.record["audits"]:
        yield from audit_since(session, old["head"])


def audit_hashes_are_restored(session: Session) -> Iterator[Finding]:
    """A restored cluster has no old changes to follow. So heads of events in which nothing lapses are given to it as
    those of its present revision."""
    for old in (it for it in session.record["audits"] if not it["lapses"]):
        answer = session.ask("GET", f"/events/{old['head']['event']}/terms", "admin")
        yield from audit_since(session, old["head"] | {"revision": int(answer.headers["Rowlock-Revision"])})


def histories_are_the_same(session: Session) -> Iterator[Finding]:
    for old in session.record["audits"]:
        event, revision = old["head"]["event"], old["head"]["revision"]
        trail = [it for it in session.playground.rowctl("audit", "show", event)["trail"] if it["revision"] <= revision]
        state = session.playground.rowctl("audit", "show", event, "--at-revision", revision)
        yield from session.report.shorten(
            list(differences(old, old | {"trail": trail, "state": state}, f"{event}: audit"))
        )


def plan_is_the_same(session: Session) -> Iterator[Finding]:
    yield from differences(
        session.record["plan"], session.playground.export_plan(session.known["hall"]["id"]), "seating plan: export"
    )


def no_route_is_gone(session: Session) -> Iterator[Finding]:
    old, new = session.record["openapi"], session.get("/openapi.json")
    yield from openapi.removals(old, new)
    yield from openapi.new_requirements(old, new)


def no_flag_is_gone(session: Session) -> Iterator[Finding]:
    yield from gone(session.record["flags"], surface.flags(session.playground.programs))


def no_output_is_gone(session: Session) -> Iterator[Finding]:
    yield from gone(session.record["outputs"], surface.output_fields(session.playground))


def no_metric_is_gone(session: Session) -> Iterator[Finding]:
    session.playground.rowctl("backup", "create", session.playground.folder.parent / "new-backup")
    yield from gone(session.record["metrics"], surface.metrics(session.playground))


def backup_is_valid(session: Session) -> Iterator[Finding]:
    session.playground.programs.run("rowctl", "backup", "verify", session.playground.folder.parent / "backup")
    yield from ()
