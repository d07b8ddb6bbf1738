"""Routes that are new in 0.3.0: changes to renewals and subscriptions, a season's deletion, and lists of guests."""

import time

from harness.api import at
from harness.timing import DAY, rfc3339, wait_for

from compat.checks.routes.writer import Writer
from compat.story.subscriptions import place
from compat.story.venues import CITIES, seat_list, venue


def create_season(api: Writer, name: str) -> str:
    venue(api, name, "owner", CITIES[0], ["Stalls"], organisationId=api["organisation"], seatList=seat_list(2, 4))
    new = {"name": name, "eventIds": [api.event("Series", name) for _ in range(2)], "prices": {"Stalls": 100}}
    return f"/seasons/{api.post('/seasons', 'owner', new)['id']}"


def renewals_and_subscriptions(api: Writer) -> None:
    if not api.release_has("PATCH", "/bookings/{bookingId}/renewal"):
        return
    base, address = create_season(api, "Series"), api.address("renewing")
    subscriber = {"name": "Ann Ek", "email": address, "places": [place(1, 1)]}
    api.post(base + "/renewals", "owner", {"renewUntil": rfc3339(time.time() + DAY), "subscribers": [subscriber]})
    (booking,) = map(at, api.get(base + "/subscriptions", "owner")["subscriptions"])

    # Each later change causes an email too, so the reminder comes first.
    wait_for("the offer", lambda: api.playground.emails(address))
    api.write("POST", base + "/reminders", body={}).causes("an email", lambda: api.playground.emails(address)[1:])

    renewal, places = booking + "/renewal", {"places": [place(1, 2)]}
    api.write("PATCH", renewal, body=places).then(renewal, places)
    deadline = {"renewUntil": rfc3339(time.time() + 2 * DAY)}
    api.write("PATCH", base + "/renewals", body=deadline).then(renewal, deadline)

    api.post(booking + "/confirm-direct", "owner", {"tender": "card", "amount": 100, "reference": "terminal 1"})
    next_year = {"places": [place(2, 1)]}
    api.write("PUT", booking + "/subscription", body=next_year).then(
        base + "/subscribers", {"subscribers": [next_year]}
    )


def season_deletion(api: Writer) -> None:
    if api.release_has("DELETE", "/seasons/{seasonId}"):
        base = create_season(api, "Mistake")
        api.write("DELETE", base).then(base, 404)


def guest_list(api: Writer) -> None:
    if api.release_has("POST", "/events/{eventId}/read-guests"):
        table = {"table": "name,email,quantity\nAnn Ek,ann@people.example,2"}
        read = api.write("POST", f"/events/{api.event('Preview')}/read-guests", body=table)
        read.gives({"guests": [{"name": "Ann Ek", "email": "ann@people.example", "quantity": 2}]})


STEPS = [renewals_and_subscriptions, season_deletion, guest_list]
