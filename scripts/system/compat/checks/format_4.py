"""Steps that continue the work that format 4 stores. Earlier records have none of it, and skip them."""

import copy
import json
import time
from collections.abc import Iterator

from harness.api import at
from harness.timing import MARGIN, TIMEOUT, read_until, wait_for

from compat.checks.session import Session
from compat.compare import Finding, expect
from compat.shop_provider import ShopPayment
from compat.story.checkouts import SHOP
from compat.story.linked_orders import RENEWAL
from compat.story.orchestra import DISCOUNT, MANAGER, PRICE
from compat.story.subscriptions import OWN_FULL, REDUCED


def orchestras_codes_and_cards_admit_once(session: Session) -> Iterator[Finding]:
    for scan in session.known["orchestraScans"]:
        first, second = (session.ask("POST", "/tickets/redeem", MANAGER, scan) for _ in range(2))
        yield from expect(f"scanning {scan['code'][:40]}… twice", [first.status, second.status], [200, 409])
        # A later step replaces a card, which needs an unused ticket.
        if first.status == 200:
            session.post(f"/tickets/{first.body['ticketId']}/unredeem", MANAGER)


def replaced_card_is_replaced_again(session: Session) -> Iterator[Finding]:
    old = session.known["followingCard"]
    if session.waits_for_upgrade("POST", old["booking"] + "/new-codes", "regular"):
        scans = [("the card that was not replaced", old, 200)]
    else:
        session.bearers["new link"] = session.post(old["booking"] + "/new-codes", "regular")["orderToken"]
        (new,) = session.get(old["booking"] + "/season", "new link")["cards"]
        scans = [("the old card", old, 409), ("the new card", new, 200)]

    for what, card, status in scans:
        scan = {"code": card["code"], "door": "Foyer", "eventId": old["event"]}
        found = session.ask("POST", "/tickets/redeem", MANAGER, scan).status
        yield from expect(f"the scan of {what} on the date of a move", found, status)


def concessions_and_shared_seats_are_sold(session: Session) -> Iterator[Finding]:
    for name in ["concessionSeason", "halfSeason"]:
        season = session.known[name]
        cart = {"seatIds": session.get(season + "/seats")["availableSeatIds"][:1], "ticketTypes": ["Reduced"]}
        held = session.post(season + "/bookings", "listener", cart)
        session.pay(held, "listener")

        (card,) = session.get(at(held, "/season"), "listener")["cards"]
        yield from expect(f"a ticket of {name}", [held["totalAmount"], card["ticketType"]], [REDUCED, "Reduced"])


def changed_renewal_is_paid_or_lapses(session: Session) -> Iterator[Finding]:
    renewal = session.known["changedRenewal"]
    if session.is_younger(RENEWAL):
        card = {"tender": "card", "amount": OWN_FULL + REDUCED, "reference": "terminal 1"}
        session.post(renewal["booking"] + "/confirm-direct", MANAGER, card)

        dates = [session.get(at(it), MANAGER) for it in session.get(renewal["booking"] + "/season", MANAGER)["dates"]]
        seats = [sorted(ticket["seat"]["seatNumber"] for ticket in date["tickets"]) for date in dates]
        yield from expect("the seats of a renewal with a substitute", seats, [["2", "3"], ["3", "6"], ["2", "3"]])
    elif time.time() > session.record["began"] + RENEWAL + MARGIN:
        page = renewal["season"] + "/seats"
        wait_for("the seat of a lapsed renewal", lambda: renewal["seat"] in session.get(page)["availableSeatIds"])


def provider_refunds(session: Session, charge: str, wanted: int) -> Iterator[Finding]:
    """Waits until the ledger of the playground's payment provider has refunds of this sum, in minor units."""

    def refunded() -> int:
        # The last line may be unfinished.
        lines = (session.playground.folder / "sandbox-ledger.jsonl").read_text().split("\n")[:-1]
        return sum(it["amount"] for it in map(json.loads, lines) if it["op"] == "refund" and it["intent"] == charge)

    found = read_until(lambda total: total >= wanted, refunded, time.monotonic() + TIMEOUT)
    yield from expect("the money returned", found, wanted)


def shifted_chargeback_is_reversed(session: Session) -> Iterator[Finding]:
    """The buyer then gets the part of the refund that the chargeback had taken."""
    order = session.known["shiftedChargeback"]
    session.post(order["lead"] + "/chargebacks/complaint/reverse", MANAGER)
    yield from provider_refunds(session, order["charge"], 100 * PRICE)


def reduced_move_is_refunded(session: Session) -> Iterator[Finding]:
    """With the amount that was refunded before the move, the buyer gets exactly what they have paid."""
    order = session.known["reducedMove"]
    session.post(order["booking"] + "/refund", MANAGER, {"reason": "after the update"})
    yield from provider_refunds(session, order["charge"], 100 * PRICE)


def divided_discount_is_refunded(session: Session) -> Iterator[Finding]:
    """The seat that stayed was free, so the moved one is worth all that the buyer has paid."""
    order = session.known["dividedDiscount"]
    session.post(order["booking"] + "/refund", MANAGER, {"reason": "after the update"})
    yield from provider_refunds(session, order["charge"], 100 * (2 * PRICE - DISCOUNT))


def pending_refunds_are_finished(session: Session) -> Iterator[Finding]:
    """The provider has paid them meanwhile, so none may be requested again."""
    for name, recorded in session.known["shopRefunds"].items():
        payment = ShopPayment(session, SHOP, recorded["path"], copy.deepcopy(recorded["stored"]))
        refunds = payment.stored["refunds"]
        refunds[-1]["status"] = "paid"

        payment.run("recover", **({"intent": payment.stored["id"]} if name == "late" else {}))
        paid = [refund["amountMinor"] for refund in refunds if refund["status"] == "paid"]
        yield from expect(f"the refunds of the order `{name}`", paid, [100 * PRICE])

    for page, field in [("owed-refunds", "refunds"), ("late-charges", "charges")]:
        yield from expect(f"the list {page}", session.get(f"/organisations/me/{page}", SHOP)[field], [])


STEPS = [
    orchestras_codes_and_cards_admit_once,
    replaced_card_is_replaced_again,
    concessions_and_shared_seats_are_sold,
    changed_renewal_is_paid_or_lapses,
    shifted_chargeback_is_reversed,
    reduced_move_is_refunded,
    divided_discount_is_refunded,
    pending_refunds_are_finished,
]
