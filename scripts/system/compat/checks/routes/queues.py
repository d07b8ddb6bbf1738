"""Waitlists and waiting rooms."""

import time

from harness.api import at
from harness.timing import MINUTE, later_than, rfc3339, sleep_past, wait_for

from compat.checks.routes.writer import Writer
from compat.story.venues import CITIES, seat_list, venue


def waitlist(api: Writer) -> None:
    venue(api, "box", "owner", CITIES[0], ["Stalls"], seatList=seat_list(1, 2), organisationId=api["organisation"])
    event = api.event("Reading", "box")
    base, sale, rules = f"/events/{event}/waitlist", api.buy(event, "anna"), {"open": True, "offerSeconds": 5 * MINUTE}
    api.write("PUT", base, body=rules).then(base + "/entries", {"waitlist": rules})
    for position, who in enumerate(["anna", "ben"], 1):
        api.write("POST", base, who, {"quantity": 1}).then(base, {"position": position})
    api.write("DELETE", base, "anna").then(base, {"position": 1}, "ben")
    api.post(at(sale, "/refund"), "owner", {"places": [0], "reason": "ill"})
    offer = wait_for("an offer", lambda: api.get(base, "ben").get("offer"))
    api.write("POST", base + "/accept", "ben").then(at(offer), {"expiresAt": later_than(offer["expiresAt"])})


def waiting_room(api: Writer) -> None:
    base, entries = f"/events/{api.event('Tour')}/queue", int(time.time()) + 5
    draw = {"opensAt": rfc3339(entries), "publicSource": "dice"}
    rules = {"opensAt": rfc3339(entries + 8), "draw": draw, "admission": {"paused": True}}
    secret = {"secret": api.write("POST", base, body=rules).then(base, rules)["secret"]}
    value, place = {"publicValue": "0123456789abcdef"}, base + "/place"
    sleep_past(entries)
    api.write("POST", place, "anna").then(base, {"entries": 1}, "owner")
    sleep_past(entries + 8)
    api.write("PUT", base + "/public-value", body=value).then(base, {"draw": value})
    api.write("POST", base + "/reveal", body=secret).then(base, {"draw": secret})
    api.write("POST", place, "ben").then(place, {"status": "WAITING"})
    api.write("DELETE", place, "anna").then(base, {"waiting": 1}, "owner")
    opened = api.write("PUT", base + "/admission", body={"maxShopping": 1})
    opened.causes("a pass", lambda: api.get(place, "ben")["status"] == "ADMITTED")
    api.write("DELETE", base).then(base, {"status": "CLOSED"})


STEPS = [waitlist, waiting_room]
