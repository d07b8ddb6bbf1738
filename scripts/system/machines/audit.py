"""Compares the orders that guests were given with the shop's bookings and the payment provider's ledger."""

import json
from collections import Counter, defaultdict

from harness.errors import Failure
from harness.values import JsonObject

from machines.organiser import Organiser
from machines.proxy import Proxy, require_success
from machines.sales import Order

FAULTS_SHOWN_MAX = 20


def check(orders: list[Order], organiser: Organiser, ledger: str, earlier_ledger: str) -> None:
    """`earlier_ledger` has the payments of an earlier run on the same machines, whose orders are not known."""
    earlier = charges_in(earlier_ledger)
    charges = {booking: amounts for booking, amounts in charges_in(ledger).items() if booking not in earlier}

    faults = compare(orders, organiser.confirmed_bookings(), charges)
    if faults:
        raise Failure("\n".join([f"the audit found {len(faults)} faults:", *faults[:FAULTS_SHOWN_MAX]]))

    for order in orders:
        check_guests_view(organiser.proxy, order, order.token)


def compare(orders: list[Order], confirmed: list[JsonObject], charges: dict[str, list[int]]) -> list[str]:
    faults = []
    seats_of = {booking["bookingId"]: {seat["id"] for seat in booking["seats"]} for booking in confirmed}
    for order in orders:
        if order.booking not in seats_of:
            faults.append(f"{order.booking} was acknowledged, but is not confirmed")
        elif seats_of[order.booking] != order.seats:
            faults.append(f"{order.booking} has other seats than its guest was given")

        if (amounts := charges.get(order.booking, [])) != [order.total_minor]:
            faults.append(f"{order.booking} costs {order.total_minor}, but the provider has {amounts}")

    owners = Counter((booking["eventId"], seat["id"]) for booking in confirmed for seat in booking["seats"])
    faults += [f"{seat} of {event} is sold {count} times" for (event, seat), count in owners.items() if count > 1]

    acknowledged = {order.booking for order in orders}
    faults += [f"{booking} is confirmed, but no guest was told so" for booking in seats_of.keys() - acknowledged]
    faults += [f"{booking} was charged, but has no order" for booking in charges.keys() - acknowledged]
    return faults


def charges_in(ledger: str) -> dict[str, list[int]]:
    """Returns the amounts in the sandbox's ledger by booking. A refund is negative."""
    booking_of: dict[str, str] = {}
    amounts: dict[str, list[int]] = defaultdict(list)
    for line in ledger.splitlines():
        try:
            entry = json.loads(line)
        except ValueError:
            # A server died while it wrote this line, so the call had no effect.
            continue

        if entry["op"] == "create":
            booking_of[entry["intent"]] = entry["booking"]
        elif entry["op"] == "succeed":
            amounts[booking_of[entry["intent"]]].append(entry["amount"])
        elif entry["op"] == "refund":
            amounts[booking_of[entry["intent"]]].append(-entry["amount"])
    return dict(amounts)


def check_guests_view(proxy: Proxy, order: Order, token: str, server: str | None = None) -> None:
    """Checks that the token opens the order, with a valid ticket for each seat."""
    answer = proxy.send("GET", f"/api/v1/bookings/{order.booking}", token, client=order.client, server=server)
    booking = require_success(f"the guest's order {order.booking}", answer).json()

    states = [ticket["status"] for ticket in booking["tickets"]]
    if booking["status"] != "CONFIRMED" or len(states) != len(order.seats) or set(states) - {"VALID", "REDEEMED"}:
        raise Failure(f"{order.booking} is {booking['status']}, and its tickets are {states}")
