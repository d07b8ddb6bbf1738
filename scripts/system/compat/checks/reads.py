"""Steps that compare stored state with the expected answers. None changes a recorded answer."""

import json
from collections.abc import Iterator

from harness.errors import Failure
from harness.timing import MINUTE
from harness.values import JsonObject

from compat.checks.session import Session
from compat.compare import Finding, differences


def answers_are_the_same(session: Session) -> Iterator[Finding]:
    yield from session.compare(session.expected["answers"], lag_seconds_max=MINUTE)


def answers_are_the_same_on_more_shards(session: Session) -> Iterator[Finding]:
    """The list of all organisations has pages for each shard, so its items may be on other pages."""
    answers = session.expected["answers"]
    yield from session.compare([it for it in answers if it["path"] != "/organisations"], lag_seconds_max=MINUTE)
    found = {it["id"]: it for it in all_organisations(session)}
    (recorded,) = [it["body"]["organisations"] for it in answers if it["path"] == "/organisations"]
    yield from differences({it["id"]: it for it in recorded}, found, "all organisations")


def all_organisations(session: Session) -> list[JsonObject]:
    pages = [session.get("/organisations", "admin")]
    while cursor := pages[-1].get("nextCursor"):
        pages.append(session.get(f"/organisations?cursor={cursor}", "admin"))
    return [it for page in pages for it in page["organisations"]]


def last_writes_are_there(session: Session) -> Iterator[Finding]:
    yield from session.compare(session.expected.get("last", []))


def refusals_are_the_same(session: Session) -> Iterator[Finding]:
    yield from session.compare(session.expected.get("refusals", []))


def repeats_get_first_answers(session: Session) -> Iterator[Finding]:
    yield from session.compare(session.expected.get("repeats", []))


def audit_since(session: Session, head: JsonObject) -> Iterator[Finding]:
    """Yields a finding unless `head`, with the changes after its revision, gives the cluster's head of today."""
    file = session.playground.folder.parent / "head.json"
    file.write_text(json.dumps(head))
    try:
        session.playground.rowctl("audit", "verify", head["event"], "--since", file)
    except Failure as error:
        yield f"{head['event']}: {error}"


def audit_hashes_are_equal(session: Session) -> Iterator[Finding]:
    for old in session.record.get("audits", []):
        yield from audit_since(session, old["head"])


def audit_hashes_are_restored(session: Session) -> Iterator[Finding]:
    """A restored cluster has no old changes. Its audits begin at the backup's heads, which are the recorded ones."""
    for old in session.record["audits"]:
        try:
            session.playground.rowctl("audit", "verify", old["head"]["event"])
        except Failure as error:
            yield f"{old['head']['event']}: {error}"
        if not old["lapses"]:
            yield from audit_since(session, old["head"])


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


def backup_is_valid(session: Session) -> Iterator[Finding]:
    session.playground.programs.run("rowctl", "backup", "verify", session.playground.folder.parent / "backup")
    yield from ()
