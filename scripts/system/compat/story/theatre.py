"""What format 2 adds to organisations and events: brands, quotas, runs, sale ends and grace periods.

The theatre is an organisation of its own, so that it changes no receipt numbers, shifts or webhooks of the others.
"""

import json
import struct
import time
import zlib
from urllib.parse import urlsplit

from harness.api import at, exchange
from harness.errors import Failure
from harness.timing import DAY, rfc3339, wait_for
from harness.values import Json, JsonObject

from compat.story.client import Story
from compat.story.organisations import create_organisation
from compat.story.venues import seat_list, venue

PNG = {"Content-Type": "image/png"}


def play(story: Story, kind: str, **more: Json) -> str:
    return story.event(kind, "stage", "director", currency="CHF", **more)


def scan(story: Story, event: str, code: str, admits: bool) -> None:
    """Notes a code that must admit once at the theatre's door, or must be refused there."""
    request = {"code": code, "door": "Foyer", "eventId": event}
    if admits:
        story.known.setdefault("theatreScans", []).append(request)
    else:
        story.refused("POST", "/tickets/redeem", "director", request)


def desk_hold(story: Story, event: str, count: int, **more: Json) -> Json:
    return story.post(f"/events/{event}/bookings", "director", {"seatIds": story.free_seats(event, count)} | more)


def card_sale(story: Story, event: str, count: int) -> Json:
    held = desk_hold(story, event, count)
    paid = {"tender": "card", "amount": held["totalAmount"], "reference": "terminal 1"}
    return story.post(at(held, "/confirm-direct"), "director", paid)


def square_png(story: Story) -> bytes:
    return png(story.random.randbytes(3))


def png(colour: bytes) -> bytes:
    """Returns a square picture of one colour."""

    def chunk(kind: bytes, body: bytes) -> bytes:
        return struct.pack(">I", len(body)) + kind + body + struct.pack(">I", zlib.crc32(kind + body))

    head, rows = struct.pack(">IIBBBBB", 64, 64, 8, 2, 0, 0, 0), (b"\0" + colour * 64) * 64
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", head) + chunk(b"IDAT", zlib.compress(rows)) + chunk(b"IEND", b"")


def upload(story: Story, method: str, path: str) -> Json:
    """Unlike `Api.ask`, this leaves the port in the picture's address."""
    headers = {"Authorization": f"Bearer {story.bearer('director')}"} | PNG
    status, body, _ = exchange(story.playground.ports.http, method, "/api/v1" + path, headers, square_png(story))
    if status >= 300:
        raise Failure(f"{method} {path}: {status} {body[:300]!r}")
    return json.loads(body)


def theatre(story: Story) -> None:
    for who in ["director", "patron", "friend", "subscriber"]:
        story.register(who)
    story["theatre"] = create_organisation(story, "director")
    city = ("Basel", "CH", "Europe/Zurich", 47.5596, 7.5886)
    seats = seat_list(3, story.some(8, 10))
    venue(story, "stage", "director", city, ["Stalls"], seatList=seats, organisationId=story["theatre"])
    till = {"currency": "CHF", "organisationId": story["theatre"]}
    story.post("/shifts", "director", till | {"cashFloat": story.some(300, 400)})


def brand(story: Story) -> None:
    base, slug = f"/organisations/{story['theatre']}", f"stage-{story.some(10, 99)}"
    looks = {"colour": "#7a1f3d", "headerColour": "#102030", "website": "https://stage.example/"}
    texts = {name: story.title(name) for name in ["about", "privacy", "accessibility"]}
    story.patch(base + "/brand", "director", looks | texts | {"slug": "given-up"})
    story.patch(base + "/brand", "director", {"slug": slug})
    logo = upload(story, "PUT", base + "/logo")["logoUrl"]
    story["poster"] = upload(story, "POST", f"/pictures?organisationId={story['theatre']}")["url"]
    story["brandPages"] = [urlsplit(url).path for url in (logo, story["poster"], f"/o/{slug}")]
    other = f"/organisations/{story['second']}/brand"
    story.patch(other, "admin", {"host": "barn.localhost"})
    for path in (base + "/brand", other):
        # The address has the server's port.
        story.keep(path, ignore=["pageUrl"])
    story.refused("PATCH", other, "rival", {"slug": slug})
    story.refused("PATCH", base + "/brand", "admin", {"host": "barn.localhost"})


def run_of_dates(story: Story) -> None:
    """A run whose dates are changed together, a copy outside it, and orders that move to another date."""
    first = story["runDate"] = play(story, "Comedy", date=story.date(210), imageUrl=story["poster"])
    base = f"/events/{first}"
    added = story.post(base + "/dates", "director", {"dates": [story.date(211), story.date(212, 14)]})
    story["run"], (second, matinee) = added["runId"], (it["eventId"] for it in added["dates"])
    story.put(base + "/fees", "director", {"fees": [{"name": "Cloakroom", "perPlace": story.some(1, 3)}]})
    story.post(base + "/dates/apply", "director", {"parts": ["fees"]})
    story.put(f"/events/{matinee}/prices", "director", {"prices": {"Stalls": story.some(20, 30)}})
    copy = story.keyed(base + "/copy", "director", {"date": story.date(220)}, same=["id"])["id"]
    story.events |= {event: {"who": "director", "until": None} for event in (second, matinee, copy)}
    for to, count, more in [(second, 2, {}), (matinee, 1, {"places": [1], "tender": "cash"})]:
        sale, held = story.buy(first, "patron", 2), desk_hold(story, to, count)
        story.keyed(at(sale, "/move"), "director", {"toBookingId": held["bookingId"]} | more, ["moved", "toBookingId"])
        scan(story, first, sale["tickets"][1]["code"], admits=False)
        scan(story, to, story.get(at(held), "director")["tickets"][0]["code"], admits=True)
    story.post(base + "/messages", "director", {"subject": "No interval", "text": "Come early.", "allDates": True})
    story.keep(f"/events/{second}/dates", ignore=["runUrl"])
    story.keep(base + "/dates", "director", ignore=["runUrl"])
    story.keep(f"/events/search?organisationId={story['theatre']}&group=run&sort=date")


def key_quotas(story: Story) -> None:
    """Quotas of an organisation's key and of a user's, and a door key for one event."""

    def create(path: str, who: str, body: JsonObject) -> str:
        key = story.post(path, who, body | {"password": story.callers[who]["password"]})
        story.callers[body["name"]] = {"secret": key["key"]}
        return str(key["id"])

    ours, own = f"/organisations/{story['theatre']}/api-keys", f"/users/{story.callers['patron']['id']}/api-keys"
    agency = create(ours, "director", {"name": "agency key", "role": "manager", "scopes": ["events:read"]})
    door = {"name": "door link", "role": "door", "scopes": ["tickets:redeem"], "eventId": story["runDate"]}
    link = create(ours, "director", door)
    personal = create("/users/me/api-keys", "patron", {"name": "patron's key", "scopes": ["bookings:read"]})
    for key in (f"{ours}/{agency}", f"{ours}/{link}", f"{own}/{personal}"):
        story.put(key + "/quota", "admin", {"requests": story.some(2000, 9000), "seconds": 60})
    story.delete(f"{ours}/{link}/quota", "admin")
    story.keep(ours, "director")
    story.keep(own, "admin")
    story.keep(f"/events/{story['runDate']}/door-list", "door link", ignore=["revision"])
    story.refused("POST", "/tickets/redeem", "door link", story["theatreScans"][0])


def sale_ends(story: Story) -> None:
    """An event whose times and days move with its date, and one that only the desk still sells."""
    moved = play(story, "Tragedy", date=story.date(230))
    ends = {"saleEndDate": story.date(230, 17), "deskSaleEndDate": story.date(230, 20)}
    story.put(f"/events/{moved}/sale-end", "director", ends)
    story.post(f"/events/{moved}/promotions", "director", {"code": "LATE", "percent": 10, "until": story.date(230, 19)})
    story.put(f"/events/{moved}/ticket-types", "director", {"ticketTypes": [{"name": "Day"}]})
    day = {"name": "First day", "places": story.some(10, 20), "ticketTypes": ["Day"], "date": story.date(230)[:10]}
    story.put(f"/events/{moved}/capacities", "director", {"capacities": [day]})
    scan(story, moved, story.buy(moved, "patron", 1)["tickets"][0]["code"], admits=False)
    story.patch(f"/events/{moved}", "director", {"date": story.date(story.some(233, 238))})
    closed = story["endedByTheClock"] = play(story, "Farce")
    story.put(f"/events/{closed}/sale-end", "director", {"saleEndDate": rfc3339(time.time() + 5)})
    wait_for("the end of a sale", lambda: story.get(f"/events/{closed}", "director")["status"] == "ENDED")
    card_sale(story, closed, 1)
    story.refused("POST", "/bookings", "fan-0", {"eventId": closed, "bestAvailable": {"quantity": 1}})


def grace_periods(story: Story) -> None:
    """Cancellations that were taken back, that were carried out, and one that is pending."""
    spared, cancelled = play(story, "Mime"), play(story, "Cabaret")
    kept, lost = (story.buy(event, "patron", 1) for event in (spared, cancelled))
    story.post(f"/events/{spared}/cancel", "director", {"graceSeconds": 900})
    story.post(f"/events/{spared}/uncancel", "director")
    story.post(f"/events/{cancelled}/cancel", "director", {"graceSeconds": 2})
    wait_for("a refund", lambda: story.get(at(lost), "patron")["status"] == "REFUNDED")
    scan(story, spared, kept["tickets"][0]["code"], admits=True)
    scan(story, cancelled, lost["tickets"][0]["code"], admits=False)
    # All its pages change after a day, so it is in no recorded list or report, and a step of the check reads it.
    pending = story.event("Hoedown", "barn", "rival")
    del story.events[pending]
    sale = story.buy(pending, "fan-7", 1)
    answer = story.post(f"/events/{pending}/cancel", "rival", {"graceSeconds": DAY})
    story["inGrace"] = {"event": pending, "booking": at(sale), "cancelsAt": answer["pendingCancellation"]["cancelsAt"]}
