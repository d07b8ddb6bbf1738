"""The terms of sale of the gala: limits, fees, taxes, ticket types, promotions, channels and blocked seats."""

from harness.api import at
from harness.timing import DAY
from harness.values import JsonObject

from compat.story.client import Story


def gala_rules(story: Story) -> None:
    """Creates the gala, the event that most chapters use."""
    more: JsonObject = {"imageUrl": "https://hall.example/gala.jpg", "holdSeconds": 900, "maxSeatsPerUser": 60}
    story["gala"] = story.event("Gala", date=story.date(1), **more)
    base = f"/events/{story['gala']}"
    story.put(base + "/limits", "owner", {"maxPlacesPerOrder": 10, "maxHeldPlaces": 20, "maxLapsedHolds": 30})
    story.put(base + "/refund-policy", "owner", {"hoursBefore": 48, "percent": story.some(5, 15)})
    story.put(base + "/times", "owner", {"doorsDate": story.date(1, 17), "endDate": story.date(1, 22)})
    story.put(base + "/sale-end", "owner", {"saleEndDate": story.date(1, 19)})


def fees_and_taxes(story: Story) -> None:
    fees = [
        {"name": "Booking fee", "perPlace": story.some(10, 25) / 10},
        {"name": "Postage", "perBooking": 2},
        {"name": "Upkeep", "percent": story.some(2, 6), "categories": ["Stalls"]},
    ]
    taxes = [
        {"name": "VAT", "percent": 20, "fees": ["Booking fee", "Postage"]},
        {"name": "VAT", "percent": story.random.choice([7, 10, 13])},
    ]
    story.put(f"/events/{story['gala']}/fees", "owner", {"fees": fees})
    story.put(f"/events/{story['gala']}/taxes", "owner", {"taxes": taxes})


def ticket_types(story: Story) -> None:
    types = [
        {"name": "Adult"},
        {"name": "Child", "condition": "Up to 14 years", "percent": 50, "maxPerBooking": 4},
        {"name": "Member", "prices": {"Stalls": 33, "Balcony": 22, "Floor": 11}},
        {"name": "Carer", "percent": 0, "companion": True},
    ]
    members_only = {"name": "Members", "places": 2, "ticketTypes": ["Member"]}
    story.put(f"/events/{story['gala']}/ticket-types", "owner", {"ticketTypes": types})
    story.put(f"/events/{story['gala']}/capacities", "owner", {"capacities": [members_only]})


def promotions(story: Story) -> None:
    gala, base = story["gala"], f"/events/{story['gala']}/promotions"
    story.keyed(base, "owner", {"code": "SPRING", "percent": story.some(5, 20), "maxUses": 50, "until": story.date()})
    story.post(base, "owner", {"code": "ONCE", "perBooking": 5, "maxUses": 1, "maxUsesPerUser": 1})
    story.post(base, "owner", {"perPlace": 2.5, "minPlaces": 2, "categories": ["Balcony"], "from": story.date(-30)})
    story.post(base, "owner", {"code": "CLOSED", "percent": 50})
    story.delete(base + "/CLOSED", "owner")
    for who, code in [("anna", "SPRING"), ("ben", "ONCE")]:
        held = story.hold(gala, who)
        story.post(at(held, "/promotion"), who, {"code": "SPRING"})
        story.delete(at(held, "/promotion"), who)
        story.pay(story.post(at(held, "/promotion"), who, {"code": code}), who)


def channels(story: Story) -> None:
    gala, base = story["gala"], f"/events/{story['gala']}"
    kept = story.free_seats(gala, 6, "Balcony")
    story.put(
        base + "/channels/Friends",
        "owner",
        {"maxPlaces": story.some(10, 20), "quotas": {"Floor": 5}, "closesAt": story.date()},
    )
    story.keyed(base + "/channels/Friends/seats", "owner", {"seatIds": kept}, until=story.until(DAY))
    story.post(base + "/free-seats", "owner", {"seatIds": kept[5:]})
    story.post(base + "/channels/Friends/codes", "owner", {"codes": ["used-up", "revoked", "unused"], "maxUses": 1})
    story.keyed(base + "/channels/Friends/codes", "owner", {"count": story.some(2, 5)}, until=story.until(DAY))
    story.post(base + "/revoke-codes", "owner", {"codes": ["revoked"]})
    story.pay(story.post("/bookings", "cleo", {"eventId": gala, "seatIds": kept[:2], "accessCode": "used-up"}), "cleo")
    story["keptSeat"] = {"eventId": gala, "seatIds": kept[2:3]}
    for code in [{"accessCode": "used-up"}, {"accessCode": "revoked"}, {}]:
        story.refused("POST", "/bookings", "fan-0", story["keptSeat"] | code)
    story.put(base + "/channels/Press", "owner", {"quotas": {"Stalls": 2}})
    story.delete(base + "/channels/Press", "owner")


def blocks(story: Story) -> None:
    gala, base = story["gala"], f"/events/{story['gala']}"
    seats = story.free_seats(gala, story.some(3, 5))
    story.keyed(base + "/block-seats", "owner", {"seatIds": seats, "reason": "camera"}, until=story.until(DAY))
    story.post(base + "/unblock-seats", "owner", {"seatIds": seats[:1]})
    story.put(
        base + "/blocked-places",
        "owner",
        {"areaId": story.area(gala), "quantity": story.some(5, 30), "reason": "larger stage"},
    )
    story.refused("POST", "/bookings", "fan-0", {"eventId": gala, "seatIds": seats[1:2]})
