"""Venues, and events from their creation to their end."""

from harness.api import at
from harness.timing import DAY, rfc3339
from harness.values import JsonObject

from compat.checks.routes.patterns import has
from compat.checks.routes.writer import Writer
from compat.story.venues import hall_plan, seat_list

CSV = {"Content-Type": "text/csv"}


def venues(api: Writer) -> None:
    place = {"name": api.title("Annex"), "city": "Graz", "country": "AT", "organisationId": api["organisation"]}
    for seats, capacity in [({"seatList": seat_list(2, 5)}, 10), (hall_plan(api), bool)]:
        api.write("POST", "/venues", body=place | seats).then("/venues/{id}", place | {"capacity": capacity})
    hall, address = f"/venues/{api['hall']['id']}", {"address": "Mill Lane 100"}
    api.write("PATCH", hall, body=address).then(hall, address)


def creation(api: Writer) -> None:
    shown: JsonObject = {
        "name": api.title("Recital"),
        "description": "Two hours.\nOne interval.",
        "category": "music",
        "date": api.date(),
        "saleStartDate": rfc3339(api.began - DAY),
        "currency": "EUR",
        "prices": {"Stalls": 40, "Balcony": 25.5, "Floor": 0},
        "organisationId": api["organisation"],
    }
    new = shown | {"venueId": api["hall"]["id"]}
    api.write("POST", "/events", body=new).then("/events/{id}", shown | {"status": "DRAFT"})
    imported = api.write("POST", "/events/import", body={"events": [new], "publish": True})
    imported.then("/events/{results[0][id]}", shown | {"status": "ON_SALE"})
    table = f"date,time,name,price\n{api.year}-10-01,19:30,Tosca,21.50\n".encode()
    imported = api.write("POST", import_path(api, "hall"), "owner", table, CSV)
    imported.then("/events/{results[0][id]}", {"name": "Tosca", "prices": {"Stalls": 21.5}})


def import_path(api: Writer, venue: str) -> str:
    return f"/events/import?venueId={api[venue]['id']}&organisationId={api['organisation']}&currency=EUR&category=opera"


def lifecycle(api: Writer) -> None:
    event = api.event("Ballet", publish=False)
    base = f"/events/{event}"
    api.write("POST", base + "/publish").then(base, {"status": "ON_SALE"})
    sale = api.buy(event, "anna")
    api.write("POST", base + "/pause", body={"reason": "A new date"}).then(base, {"pauseReason": "A new date"})
    moved = {"date": api.date(150), "name": "Ballet, moved"}
    api.write("PATCH", base, body=moved).then(base, moved)
    api.write("POST", base + "/resume").then(base, {"status": "ON_SALE"})
    times, end = {"doorsDate": api.date(150, 17), "endDate": api.date(150, 22)}, {"saleEndDate": api.date(150, 19)}
    api.write("PUT", base + "/times", body=times).then(base, times)
    api.write("PUT", base + "/sale-end", body=end).then(base, end)
    sent = api.write("POST", base + "/messages", body={"subject": "Entrance", "text": "Use the east entrance."})
    sent.causes("an email", lambda: api.playground.mailed(api.callers["anna"]["email"], "(the east entrance)"))
    api.write("POST", base + "/cancel", body={"graceSeconds": 900}).then(base, {"pendingCancellation": bool})
    api.write("POST", base + "/uncancel").then(base, {"status": "ON_SALE", "pendingCancellation": None})
    api.write("POST", base + "/end").then(base, {"status": "ENDED"})
    api.write("POST", base + "/cancel").causes("a refund", lambda: api.get(at(sale), "anna")["status"] == "REFUNDED")


def runs(api: Writer) -> None:
    first, date = api.event("Comedy"), {"date": api.date(211)}
    base, fees = f"/events/{first}", {"fees": [{"name": "Cloakroom", "perPlace": 2}]}
    added = api.write("POST", base + "/dates", body={"dates": [date["date"]]})
    second = added.then(base + "/dates", {"dates": has(date)})["dates"][0]["eventId"]
    api.put(base + "/fees", "owner", fees)
    api.write("POST", base + "/dates/apply", body={"parts": ["fees"]}).then(f"/events/{second}/terms", fees)
    api.write("POST", base + "/copy", body={"date": api.date(220)}).then("/events/{id}/terms", fees)
    sale = api.buy(first, "anna")
    held = api.post(f"/events/{second}/bookings", "owner", {"seatIds": api.free_seats(second, 2)})
    moved = api.write("POST", at(sale, "/move"), body={"toBookingId": held["bookingId"]})
    moved.then(at(held), {"status": "CONFIRMED"})


STEPS = [venues, creation, lifecycle, runs]
