"""Steps that continue to work with the stored state. They change recorded answers."""

import datetime
import re
import time
from collections.abc import Iterator

from harness.api import at
from harness.timing import DAY, HOLD_SECONDS, MARGIN, rfc3339, wait_for

from compat.checks.session import Session
from compat.compare import Finding, expect, gone
from compat.webhooks import NOWHERE, is_signed, message_shapes, receiver, receiver_url


def old_codes_admit_once(session: Session) -> Iterator[Finding]:
    for code in session.known["goodCodes"]:
        statuses = [
            session.ask("POST", "/tickets/redeem", "door key", {"code": code, "door": "West"}).status for _ in range(2)
        ]
        yield from expect(f"scanning {code[:40]}… twice", statuses, [200, 409])


def tickets_are_sold(session: Session) -> Iterator[Finding]:
    """Sells on a stored event until its date, and always on a new event in its venue."""
    old = session.get(f"/events/{session.known['gala']}", "owner")
    if session.is_due({"until": datetime.datetime.fromisoformat(old["date"]).timestamp() - MARGIN}):
        yield from sell_and_admit(session, old["id"])

    new = {name: old[name] for name in ["name", "description", "category", "currency", "prices", "organisationId"]}
    new |= {"venueId": old["venue"]["id"], "date": rfc3339(time.time() + 30 * DAY)}
    event = session.post("/events", "owner", new | {"saleStartDate": rfc3339(time.time() - DAY)})["id"]
    session.post(f"/events/{event}/publish", "owner")
    yield from sell_and_admit(session, event)


def sell_and_admit(session: Session, event: str) -> Iterator[Finding]:
    held = session.post("/bookings", "anna", {"eventId": event, "bestAvailable": {"quantity": 2}})
    session.pay(held, "anna")
    sale = session.get(at(held), "anna")
    yield from expect("a new sale", [sale["status"], len(sale["tickets"])], ["CONFIRMED", 2])

    scan = {"code": sale["tickets"][0]["code"], "door": "West"}
    statuses = [session.ask("POST", "/tickets/redeem", "owner", scan).status for _ in range(2)]
    yield from expect("scanning a new ticket twice", statuses, [200, 409])


def old_secrets_work(session: Session) -> Iterator[Finding]:
    for who, caller in session.callers.items():
        if "password" in caller:
            yield from expect(f"the id of {who}", session.get("/users/me", who)["id"], caller["id"])
    if session.is_younger(30 * DAY):
        session.post("/auth/refresh", None, {"refreshToken": session.known["refreshToken"]})
    if session.is_younger(3 * DAY):
        session.post("/auth/verify-email", None, {"token": session.known["verification"]})
    if session.is_younger(7 * DAY):
        session.post("/invitations/accept", "ben", {"token": session.known["invitation"]})


def next_number(numbers: set[str], year: str) -> str:
    return f"{year}-{1 + sum(number.startswith(year) for number in numbers):05}"


def receipt_numbers_continue(session: Session) -> Iterator[Finding]:
    """A new sale gets the next number, and so does the credit note for an old payment. A restore begins a series."""
    lists = [it for it in session.record["answers"] if it["path"].endswith("/receipts") and it["who"] == "owner"]
    numbers = {receipt["number"] for it in lists for receipt in it["body"].get("receipts", [])}
    sale = session.pay(
        session.post("/bookings", "fan-6", session.known["keptSeat"] | {"accessCode": "unused"}), "fan-6"
    )
    booking = session.known["refundable"]
    session.post(booking + "/refund", "owner", {"places": [0], "reason": "after the update"})
    wait_for("the refund of an old payment", lambda: session.get(booking, "owner")["refunds"][0]["status"] == "PAID")
    for count, path in enumerate((at(sale), booking), 1):
        number = session.get(path + "/receipts", "owner")["receipts"][-1]["number"]
        if session.is_restored:
            yield from expect("a number in the new series", re.sub(r"^\d+-R\w+-", "", number), f"{count:05}")
            continue
        yield from expect("the number of a new receipt", number, next_number(numbers, number[:4]))
        numbers.add(number)


def holds_are_paid_or_lapse(session: Session) -> Iterator[Finding]:
    pending = session.known["pending"]
    if session.is_younger(HOLD_SECONDS):
        yield from expect("an old hold that is paid", session.pay(pending, "dawdler")["status"], "CONFIRMED")
    elif time.time() > session.record["began"] + HOLD_SECONDS + 2 * MARGIN:
        seats = {seat["id"] for seat in pending["seats"]}
        wait_for("the seats of a lapsed hold", lambda: seats <= set(session.free_seats(pending["eventId"], 1000)))
        wait_for("a hold to lapse", lambda: session.get(session.known["declined"], "dawdler")["status"] == "EXPIRED")


def queues_advance(session: Session) -> Iterator[Finding]:
    """The first person on the waitlist gets the next offer, and the first in the draw gets the next pass."""
    session.post(session.known["soldOutBooking"] + "/refund", "owner", {"places": [0], "reason": "after the update"})
    wait_for("an offer", lambda: session.get(f"/events/{session.known['soldOut']}/waitlist", "fan-2").get("offer"))
    base = f"/events/{session.known['drawn']}/queue"
    places = {it["who"]: it["body"] for it in session.record["answers"] if it["path"] == base + "/place"}
    session.put(base + "/admission", "owner", {"maxShopping": 1})
    admitted = wait_for(
        "a pass",
        lambda: [who for who in session.known["fans"] if session.get(base + "/place", who)["status"] == "ADMITTED"],
    )
    yield from expect("who is let in", admitted, [min(session.known["fans"], key=lambda who: places[who]["position"])])


def open_shift_and_review_can_be_closed(session: Session) -> Iterator[Finding]:
    (shifts,) = [
        it["body"]["shifts"]
        for it in session.record["answers"]
        if it["path"] == session.known["shifts"] + "&format=json"
    ]
    (cash,) = [shift["expected"] for shift in shifts if "closedAt" not in shift]
    closed = session.post("/shifts/close", "clerk", session.known["till"] | {"counted": cash})
    yield from expect("the difference in the old drawer", closed["difference"], 0)
    session.post(session.known["underReview"] + "/judgement", "owner", {"fine": True})
    yield from expect(
        "a reviewed ticket", session.get(session.known["underReview"], "anna")["tickets"][0]["status"], "VALID"
    )


def webhooks_are_the_same(session: Session) -> Iterator[Finding]:
    """Messages are signed with the old secret, and have the old fields."""
    with receiver(session.playground.ports) as messages:
        session.patch(session.known["webhook"], "owner", {"url": receiver_url(session.playground.ports)})
        session.post(session.known["webhook"] + "/test", "owner")
        # A change of a webhook takes effect within a few seconds.
        time.sleep(4)
        cause_messages(session)
        wait_for("messages of all types", lambda: session.record["messages"].keys() <= message_shapes(messages).keys())
        session.patch(session.known["webhook"], "owner", {"url": NOWHERE})
    yield from expect(
        "all messages being signed", all(is_signed(it, session.known["webhookSecret"]) for it in messages), True
    )
    for kind, fields in message_shapes(messages).items():
        yield from gone((kind + it for it in session.record["messages"].get(kind, [])), (kind + it for it in fields))


def cause_messages(session: Session) -> None:
    """Causes at least one webhook message of each type."""
    gala = session.known["gala"]
    sale = session.buy(gala, "anna", 4)
    used, passed, void, _ = (f"/tickets/{ticket['ticketId']}" for ticket in sale["tickets"])
    session.post("/tickets/redeem", "usher", {"code": sale["tickets"][0]["code"], "door": "West"})
    session.post(used + "/unredeem", "owner")
    session.post(passed + "/transfer", "anna", {"email": session.callers["ben"]["email"]})
    session.post(void + "/void", "owner", {"reason": "lost"})
    session.post(at(sale, "/exchange"), "owner", {"givePlaces": [3], "seatIds": session.free_seats(gala, 1)})
    session.post(at(sale, "/refund"), "owner", {"places": [0], "reason": "ill"})
    session.post(f"/events/{gala}/pause", "owner", {"reason": "A new date"})
    session.patch(
        f"/events/{gala}", "owner", {"date": session.get(f"/events/{gala}", "owner")["date"].replace(":30:", ":45:")}
    )
    session.post(f"/events/{gala}/resume", "owner")
    for verb in ["publish", "cancel"]:
        session.post(f"/events/{session.known['draft']}/{verb}", "owner")


def archive_continues(session: Session) -> Iterator[Finding]:
    session.playground.follow_feeds()
    archive = session.playground.folder / "archive"
    verified = session.playground.rowctl("audit", "verify", session.known["gala"], "--from", archive)
    yield from expect("the audit from the old archive matching", verified["matches"], True)
