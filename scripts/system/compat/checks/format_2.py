"""Steps for what format 2 stores. Records of format 1 have none of it, and skip them."""

import datetime
import time
from collections.abc import Iterator

from harness.api import at, exchange, payment
from harness.timing import MARGIN, wait_for

from compat.checks.session import Session
from compat.compare import Finding, expect


def brand_pages_are_served(session: Session) -> Iterator[Finding]:
    for path in session.known["brandPages"]:
        yield from expect(f"the status of {path}", exchange(session.playground.ports.http, "GET", path)[0], 200)


def theatre_codes_admit_once(session: Session) -> Iterator[Finding]:
    """Imported barcodes, and the codes of moved, sent, renewed and checked-out tickets."""
    for scan in session.known["theatreScans"]:
        statuses = [session.ask("POST", "/tickets/redeem", "director", scan).status for _ in range(2)]
        yield from expect(f"scanning {scan['code'][:40]}… twice", statuses, [200, 409])


def limits_by_address_hold(session: Session) -> Iterator[Finding]:
    """The hold may be refused, or its payment."""
    order = {"eventId": session.known["limited"]["event"], "bestAvailable": {"quantity": 1}}
    for address in session.known["limited"]["addresses"]:
        buyer = {"name": "Again", "email": address.replace("@", "+again@")}
        answer = session.ask("POST", "/bookings", None, order | {"buyer": buyer})
        if answer.status < 300:
            session.bearers["again"] = answer.body["orderToken"]
            answer = session.ask("POST", at(answer.body, "/payment"), "again", payment(answer.body))
        yield from expect(f"one more place for {address}", answer.body.get("code"), "limit-exceeded")


def theatre_goes_on(session: Session) -> Iterator[Finding]:
    known = session.known
    again = session.post(known["orderImport"]["path"], "director", known["orderImport"]["request"])
    yield from expect("orders imported anew and before", [again["imported"], again["alreadyImported"]], [0, 2])
    taken = session.post(known["sentTicket"] + "/take-back", "patron")
    yield from expect("a ticket that is taken back", taken["status"], "VALID")
    rest = session.post(known["reduced"] + "/refund", "director", {"reason": "after the update"})
    yield from expect("all refunds", round(sum(it["amount"] for it in rest["refunds"]), 2), rest["paidAmount"])
    to_all_dates, change = f"/events/{known['runDate']}/dates/apply", {"parts": ["prices"]}
    if not session.waits_for_upgrade("POST", to_all_dates, "director", change):
        applied = session.post(to_all_dates, "director", change)
        yield from expect("a change of the run", [it["result"] for it in applied["dates"]], ["APPLIED"] * 2)
    session.put(f"/events/{known['endedByTheClock']}/sale-end", "director", {"saleEndDate": None})
    yield from expect("a reopened sale", session.buy(known["endedByTheClock"], "friend", 1)["status"], "CONFIRMED")


def grace_period_goes_on_or_ends(session: Session) -> Iterator[Finding]:
    """A restore begins it anew."""
    pending = session.known["inGrace"]
    base = f"/events/{pending['event']}"
    left = datetime.datetime.fromisoformat(pending["cancelsAt"]).timestamp() - time.time()
    if session.is_restored or left > MARGIN:
        shown = wait_for("the manager's view", lambda: session.get(base, "rival").get("pendingCancellation"))
        if not session.is_restored:
            yield from expect("the end of the grace period", shown["cancelsAt"], pending["cancelsAt"])
        yield from expect("an event that is spared", session.post(base + "/uncancel", "rival")["status"], "ON_SALE")
    elif left < 0:
        wait_for("a refund", lambda: session.get(pending["booking"], "rival")["status"] == "REFUNDED")
        yield from expect("an event after its grace period", session.get(base, "rival")["status"], "CANCELLED")


STEPS = [
    brand_pages_are_served,
    theatre_codes_admit_once,
    limits_by_address_hold,
    theatre_goes_on,
    grace_period_goes_on_or_ends,
]
