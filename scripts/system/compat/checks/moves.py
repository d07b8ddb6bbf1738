"""Finalising the upgrade gives the orders of recorded moves to their customer."""

from harness.timing import wait_for
from harness.values import JsonObject

from compat.checks.session import Session
from compat.compare import Finding

CUSTOMER, LIST = "patron", "/users/me/bookings?limit=100"


def moved_orders_join_their_customers_list(session: Session) -> list[Finding]:
    """Later steps expect them among the recorded orders. An exception would have to repeat the whole lists."""
    moved = {it["body"]["toBookingId"] for it in session.record["repeats"] if it["path"].endswith("/move")}
    # From version 3 on, a move keeps its owner, so the record lists these orders already.
    if not moved or session.record["clusterVersion"] >= 3:
        return []

    def listed(path: str) -> list[tuple[int, JsonObject]]:
        return [(at, it) for at, it in enumerate(session.get(path, CUSTOMER)["bookings"]) if it["bookingId"] in moved]

    def with_moved(answer: JsonObject) -> JsonObject:
        if answer["who"] != CUSTOMER or not answer["path"].startswith(LIST):
            return answer
        bookings = list(answer["body"]["bookings"])
        for at, booking in listed(answer["path"]):
            bookings.insert(at, {"bookingId": booking["bookingId"], "status": "CONFIRMED"})
        return answer | {"body": answer["body"] | {"bookings": bookings}}

    wait_for("the owners of moved orders", lambda: len(listed(LIST)) == len(moved))
    session.record = session.record | {"answers": [with_moved(it) for it in session.record["answers"]]}
    return []
