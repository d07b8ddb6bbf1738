"""Steps that continue the work that format 3 stores. Earlier records have none of it, and skip them."""

import time
from collections.abc import Iterator

from harness.api import at
from harness.timing import DAY, MARGIN, wait_for

from compat.checks.session import Session
from compat.compare import Finding, differences, expect, gone
from compat.story import own_shop
from compat.story.linked_orders import RENEWAL
from compat.story.own_shop import SHOP
from compat.story.recovery import postpone
from compat.webhooks import NOWHERE, is_signed, message_shapes, receiver, receiver_url


def dates_of(session: Session, booking: str) -> list[str]:
    return [date["status"] for date in session.get(booking + "/season", "director")["dates"]]


def renewal_is_paid_or_lapses(session: Session) -> Iterator[Finding]:
    renewal = session.known["renewal"]
    if session.is_younger(RENEWAL):
        card = {"tender": "card", "amount": 100, "reference": "terminal 1"}
        session.post(renewal["booking"] + "/confirm-direct", "director", card)
        yield from expect("the dates of a renewal", dates_of(session, renewal["booking"]), ["CONFIRMED"] * 3)
    elif time.time() > session.record["began"] + RENEWAL + MARGIN:
        seats = renewal["season"] + "/seats"
        wait_for("the seat of a lapsed renewal", lambda: renewal["seat"] in session.get(seats)["availableSeatIds"])


def season_is_sold(session: Session) -> Iterator[Finding]:
    season = session.known["keptSeason"]
    seat = session.get(season + "/seats")["availableSeatIds"][0]
    held = session.post(season + "/bookings", "subscriber", {"seatIds": [seat]})
    session.pay(held, "subscriber")

    yield from expect("the price of a season ticket", held["totalMinor"], 7000)
    yield from expect("its dates", dates_of(session, at(held)), ["CONFIRMED"] * 2)


def share_is_refunded(session: Session) -> Iterator[Finding]:
    lead, part = session.known["combined"]
    refunds = session.post(part + "/refund", "director", {"reason": "after the update"})["refunds"]
    wait_for("the refund of a share", lambda: session.get(part, "director")["refunds"][0]["status"] == "PAID")

    yield from expect("the refunds of one date", [refund["amount"] for refund in refunds], [40])
    yield from expect("the other date", session.get(lead, "director")["status"], "CONFIRMED")


def shop_finishes_its_orders(session: Session) -> Iterator[Finding]:
    shop = session.known["shop"]
    attempt = session.post(shop["open"] + "/attempts/1/confirm", SHOP, {"intent": "pay-open"})
    yield from expect("an old attempt that is confirmed", attempt["state"], "SOLD")

    (owed,) = session.get("/organisations/me/owed-refunds", SHOP)["refunds"]
    session.post(f"{shop['owed']}/refunds/{owed['number']}/settle", SHOP, {"reference": "refund-1"})
    yield from expect("what the shop owes", session.get("/organisations/me/owed-refunds", SHOP)["refunds"], [])

    edited = session.patch(f"/events/{shop['event']}", "editor's key", {"name": "Fair"})
    yield from expect("an event that a narrow key renamed", edited["name"], "Fair")


def lost_sales_are_listed(session: Session) -> Iterator[Finding]:
    """A restore appends the sales that followed its backup."""
    recorded = session.known["lostSales"]
    listed = session.playground.lost_sales()

    # The recorded sale is of a released hold. Its places are unknown once that has been collected.
    ignored = frozenset() if session.is_younger(DAY) else frozenset({"places"})
    yield from differences(recorded, listed[: len(recorded)], "lost sales", ignored)


def shop_webhooks_are_the_same(session: Session) -> Iterator[Finding]:
    shop = session.known["shop"]
    with receiver(session.playground.ports) as messages:
        session.patch(shop["webhook"], "promoter", {"url": receiver_url(session.playground.ports)})
        own_shop.cause_messages(session, shop, "later")
        wait_for("the messages for shops", lambda: shop["messages"].keys() <= message_shapes(messages).keys())
        session.patch(shop["webhook"], "promoter", {"url": NOWHERE})

    yield from expect("all being signed", all(is_signed(message, shop["secret"]) for message in messages), True)
    for kind, fields in message_shapes(messages).items():
        yield from gone((kind + field for field in shop["messages"][kind]), (kind + field for field in fields))


def deferred_emails_are_sent(session: Session) -> Iterator[Finding]:
    deferred = session.known["deferred"]
    for email in deferred["emails"]:
        postpone(session.playground, email, time.time(), email["token"] + 1)

    session.playground.link_token(deferred["account"], "verify-email")
    session.playground.mailed(deferred["buyer"], f"({deferred['reference']})")
    yield from ()


STEPS = [renewal_is_paid_or_lapses, season_is_sold, share_is_refunded, shop_finishes_its_orders, lost_sales_are_listed]
# These wait for background work, so they run on one playground only.
DELIVERIES = [shop_webhooks_are_the_same, deferred_emails_are_sent]
