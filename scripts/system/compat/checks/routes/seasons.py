"""Routes that are new in 0.2.0: seasons, renewals, a change of plan, and the policy for API keys."""

import time

from harness.api import at
from harness.timing import DAY, rfc3339

from compat.checks.routes.writer import Writer
from compat.story.venues import CITIES, seat_list, venue


def seasons(api: Writer) -> None:
    if "/seasons" not in api.session.record["openapi"]["paths"]:
        return  # No program that was written against this release sends these requests.
    venue(api, "loft", "owner", CITIES[0], ["Stalls"], organisationId=api["organisation"], seatList=seat_list(2, 4))
    events = [api.event("Cycle", "loft") for _ in range(2)]
    new = {"name": "Cycle", "eventIds": events, "prices": {"Stalls": 100}}
    base = "/seasons/" + api.write("POST", "/seasons", body=new).then("/seasons/{id}", {"status": "ON_SALE"})["id"]
    for route, who in [("/bookings", "anna"), ("/desk-bookings", "owner")]:
        cart = {"seatIds": api.free_seats(events[0], 1)}
        held = api.write("POST", base + route, who, cart).gives({"totalMinor": 10_000})
        api.write("DELETE", at(held, "/season"), who).then(at(held), {"status": "CANCELLED"})
    api.write("PATCH", base, body={"paused": True}).then(base, {"status": "PAUSED"})
    read = api.write("POST", base + "/read-subscribers", body={"table": "name,row,seat\nAnn,1,1"})
    offer = {"renewUntil": rfc3339(time.time() + DAY), "subscribers": read.gives({"problems": []})["subscribers"]}
    api.write("POST", base + "/renewals", body=offer).gives({"kept": 1})
    plan = api.write("PUT", f"/events/{events[0]}/seat-map", body={"seatList": seat_list(3, 4)})
    plan.then(f"/events/{events[0]}/seats", {"seats": lambda seats: len(seats) == 12})
    if "put" in api.session.record["openapi"]["paths"]["/venues/{venueId}/seat-map"]:
        hall = f"/venues/{api['loft']['id']}"
        api.write("PUT", hall + "/seat-map", body={"seatList": seat_list(3, 4)}).then(hall, {"capacity": 12})


def api_key_policy(api: Writer) -> None:
    if "/organisations/{organisationId}/api-key-policy" in api.session.record["openapi"]["paths"]:
        base, policy = f"/organisations/{api['organisation']}", {"requirePassword": True}
        api.write("PUT", base + "/api-key-policy", body=policy).then(base + "/api-keys", policy)


STEPS = [seasons, api_key_policy]
