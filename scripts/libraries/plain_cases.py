"""Crashes and outages, with an adapter that has no `describe_payment` and a provider that sends no webhooks (P6).

A case yields where the cluster changes or time passes, so that all languages share one fault and one wait.
"""

import time
from collections.abc import Iterator
from dataclasses import replace

from harness.timing import wait_for

from libraries.harness import Case, expect

OUTAGE_TIMEOUT_SECONDS = 8
# Some libraries give a call to the provider up after this time.
PROVIDER_TIMEOUT_SECONDS = 30
# Each step in the cluster lies between two calls to the provider. For each call: the bank's decision, and the seats
# that `recover` alone ends with if the shop stops before the call, or after it.
STOPS = {
    "create": ("charged", 0, 0),
    "charge": ("charged", 0, 1),
    "capture": ("authorized", 1, 1),
    "cancel": ("declined", 0, 0),
    "refund": ("charged", 0, 0),
}


def recover(case: Case, sold: list[str]) -> None:
    """Recovers until no seat is held, and checks the money. `sold` has the orders that must have their seat then."""

    def is_settled() -> bool:
        case.do("recover").expect("ok")
        return "RESERVED" not in case.states()

    wait_for("the recovery", is_settled)
    case.expect_money({case.read(order)["payment"]: 1 for order in sold})


def stop(case: Case, order: str, call: str, when: str) -> None:
    case.bank.decision = STOPS[call][0]
    if call == "refund":
        case.do("pay", order).expect("sold")
    case.shop.send("refund" if call == "refund" else "pay", order)
    case.kill_at(case.shop, case.shop.until(call), when)


def stopped_shop_is_recovered(case: Case, call: str, when: str) -> Iterator[None]:
    order = case.hold()
    stop(case, order, call, when)
    yield

    _, before, after = STOPS[call]
    recover(case, [order] * (after if when == "after" else before))


def stopped_shop_repeats_its_call(case: Case, call: str, when: str) -> None:
    order = case.hold()
    stop(case, order, call, when)

    case.bank.decision = "charged"
    if call == "cancel":
        case.do("pay", order).expect("declined")
    for _ in range(2):
        if call == "refund":
            case.do("refund", order).expect("ok", owed="")
        else:
            case.do("pay", order).expect("sold")
    recover(case, [] if call == "refund" else [order])


def hold_that_ends_during_the_charge_is_sold(case: Case) -> Iterator[None]:
    order, payer = case.hold(), case.join()
    began = time.monotonic()
    payer.send("pay", order)
    charge = payer.until("charge")
    # The bank has the money, and its answer is slow.
    case.bank.answer(charge.name, *charge.arguments)
    case.hold("bob", (2,))
    yield

    wait_for("the later hold to expire", lambda: case.states()[1] == "AVAILABLE")
    case.do("hold", case.customer("cy"), case.row().label, 1).expect("seat-taken")
    payer.answer(charge)
    paid = payer.result()
    # On a very slow machine the payer has stopped waiting, and recovery sells the seat.
    paid.expect("sold", *(["open"] if time.monotonic() - began > PROVIDER_TIMEOUT_SECONDS else []))
    recover(case, [order])


def payment_survives_a_killed_leader(case: Case) -> Iterator[None]:
    order = case.hold()
    case.shop.send("pay", order)
    charge = case.shop.until("charge")
    yield
    case.shop.answer(charge)
    yield
    case.shop.result().expect("sold")
    recover(case, [order])


def doubts_last_until_the_majority_is_back(case: Case) -> Iterator[None]:
    order = case.hold()
    payer, holder = case.join(OUTAGE_TIMEOUT_SECONDS), case.join(OUTAGE_TIMEOUT_SECONDS)
    hold_for_bob = "hold", case.customer("bob"), case.row().label, 2
    holder.do("event", case.row().event).expect("ok")
    payer.send("pay", order)
    charge = payer.until("charge")
    yield

    holder.send(*hold_for_bob)
    payer.answer(charge)
    yield
    payer.result().expect("open")
    first = holder.result().kind
    holder.send(*hold_for_bob)
    yield
    second = holder.result().kind
    expect((first, second), ("in-doubt", "in-doubt"), ("not-done", "in-doubt"), ("not-done", "not-done"))
    yield

    if second == "in-doubt":
        resolved = holder.do("resolve").expect("ok")["id"]
        bobs_order = case.hold("bob", (2,))
        expect(bobs_order, resolved)
    else:
        expect(case.states()[1], "AVAILABLE")
        bobs_order = case.hold("bob", (2,))
    case.do("pay", bobs_order).expect("sold")
    recover(case, [order, bobs_order])


def key_of_another_organisation_changes_nothing(case: Case, key: str) -> None:
    order = case.hold()
    stop(case, order, "charge", "after")
    own_shop = case.join()

    variables = case.language.variables | {"ROWLOCK_API_KEY": key}
    other = case.add_shop(replace(case.language, name=f"{case.language.name}-other", variables=variables))
    other.do("order", case.orders[order], order).expect("booking-not-found")
    found = other.do("event", case.row().event)
    if found.kind == "ok":
        found = other.do("hold", case.customer("bob"), case.row().label, 2)
    found.expect("event-not-found")
    other.do("recover").expect("ok")
    expect(case.states(), ["RESERVED", "AVAILABLE"])

    own_shop.do("recover").expect("ok", sold=order)
    recover(case, [order])


def abandon_keeps_a_payment_that_cannot_be_cancelled(case: Case) -> None:
    """Nothing would find a late charge of this adapter, so the attempt must stay open."""
    order = case.hold()
    case.bank.decision, case.bank.can_cancel = "action", False
    case.do("pay", order).expect("action")

    case.do("abandon", order).expect("action")

    case.bank.decide("p1", "charged")
    recover(case, [order])
