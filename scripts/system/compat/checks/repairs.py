"""Waits until an API server has repaired, in the background, the orders that older formats store incompletely."""

from harness.timing import wait_for
from harness.values import JsonObject

from compat.checks.session import Session
from compat.compare import Finding
from compat.story.linked_orders import RENEWAL


def stored_orders_are_repaired(session: Session) -> list[Finding]:
    """The expected answers are those after the repairs, so this step comes before every comparison."""
    if session.format == 2:
        wait_for_owners_of_moved_orders(session)
    if session.format == 3 and session.is_younger(RENEWAL):
        wait_for_holds_of_open_renewal(session)
    return []


def wait_for_owners_of_moved_orders(session: Session) -> None:
    """Format 2 stores the new order of a move as the clerk's."""
    moved = {it["body"]["toBookingId"] for it in session.record["repeats"] if it["path"].endswith("/move")}

    def listed() -> set[str]:
        return {it["bookingId"] for it in session.get("/users/me/bookings?limit=100", "patron")["bookings"]}

    wait_for("the moved orders to join their customer's list", lambda: moved <= listed())


def wait_for_holds_of_open_renewal(session: Session) -> None:
    """Format 3 stores an open renewal with a hold on its first date only."""
    renewal = session.known["renewal"]
    first, *further = (date["eventId"] for date in session.get(renewal["season"], "director")["dates"])

    def seats_of(event: str) -> list[JsonObject]:
        return list(session.get(f"/events/{event}/seats?maxAge=0", "director")["seats"])

    # A seat has another id on each date, and the same position.
    position = [seat["id"] for seat in seats_of(first)].index(renewal["seat"])
    wait_for(
        "the open renewal to hold its further dates",
        lambda: all(seats_of(event)[position]["status"] == "RESERVED" for event in further),
    )
