"""What format 3 adds: moves, orders for several dates, seasons, renewals, changed plans and sales of an own shop.

Earlier chapters leave its corrected buyers, guests, friends and finished requests.
"""

from harness.api import at, payment
from harness.timing import DAY, rfc3339

from compat.commands import money
from compat.story.client import Story
from compat.story.theatre import desk_hold, play, scan
from compat.story.venues import seat_list, venue

RENEWAL = 89 * DAY


def several_dates_and_moves(story: Story) -> None:
    events = [play(story, "Trilogy", prices={"Stalls": 40}) for _ in range(3)]
    lead, part = (story.hold(event, "subscriber", 2) for event in events[:2])
    both = payment(lead) | {"amount": 160, "withBookingIds": [part["bookingId"]]}
    story.ask("POST", at(lead, "/payment"), "subscriber", both | {"paymentMethodId": "pm_card_visa_chargeDeclined"})
    story.keyed(at(lead, "/payment"), "subscriber", both, same=["bookingId", "paymentId"])
    moved = desk_hold(story, events[2], 2)
    story.post(at(part, "/move"), "director", {"toBookingId": moved["bookingId"], "carryPayment": True})
    story.post(at(moved, "/refund"), "director", {"places": [0], "reason": "ill"})
    first, second = (desk_hold(story, event, 1) for event in events[:2])
    cash = {"tender": "cash", "amount": 80, "reference": "till 1", "withBookingIds": [second["bookingId"]]}
    story.post(at(first, "/confirm-direct"), "director", cash)

    lead, part = (story.hold(event, "subscriber", 1) for event in events[:2])
    story.post(at(lead, "/payment"), "subscriber", both | {"amount": 80, "withBookingIds": [part["bookingId"]]})
    story["combined"] = [at(lead), at(part)]


def season_with_renewals(story: Story) -> None:
    events = [play(story, "Cycle", lapses=RENEWAL) for _ in range(3)]
    season = story.post("/seasons", "director", {"name": "Cycle", "eventIds": events, "prices": {"Stalls": 100}})
    base, addresses = f"/seasons/{season['id']}", [story.address("loyal"), story.address("undecided")]
    places = [{"section": "Stalls", "row": "1", "seatNumber": str(seat)} for seat in (1, 2)]
    subscribers = [{"email": email, "places": [place]} for email, place in zip(addresses, places, strict=True)]
    offer = {"renewUntil": rfc3339(story.began + RENEWAL), "subscribers": subscribers}
    story.post(base + "/renewals", "director", offer)
    waiting, undecided = story.get(base + "/subscribers?renewing=true", "director")["subscribers"]
    renewal = story.get(f"/bookings/{undecided['reference']}", "director")
    story["renewal"] = {"season": base, "booking": at(renewal), "seat": renewal["seats"][0]["id"]}
    cash = {"tender": "cash", "amount": 100, "reference": "till 1"}
    story.post(f"/bookings/{waiting['reference']}/confirm-direct", "director", cash)
    free = story.get(base + "/seats")["availableSeatIds"]
    held = story.post(base + "/bookings", "subscriber", {"seatIds": free[:2]})
    story.pay(held, "subscriber")
    story.post(at(held["dates"][1], "/refund"), "director", {"places": [0], "reason": "ill"})
    card = story.get(at(held, "/season"), "subscriber")["cards"][0]["code"]
    for event, admits in zip(events, [True, False, True], strict=True):
        scan(story, event, card, admits)
    story.keep(at(held, "/season"), "subscriber")
    story.keep(base + "/subscribers", "director")
    for path in [base, base + "/seats", base + "/subscribers?renewing=true"]:
        story.keep(path, "director", story.until(RENEWAL))


def season_with_kept_seats(story: Story) -> None:
    events = [play(story, "Quartets") for _ in range(2)]
    kept = {"keepSections": ["Stalls"], "keepUntil": story.date(-10)}
    season = story.post(
        "/seasons", "director", {"name": "Quartets", "eventIds": events, "prices": {"Stalls": 70}} | kept
    )

    story["keptSeason"] = f"/seasons/{season['id']}"
    for page in ["", "/seats"]:
        story.keep(story["keptSeason"] + page, "director")
    story.refused("POST", "/bookings", "fan-0", {"eventId": events[0], "bestAvailable": {"quantity": 1}})


def changed_plan(story: Story) -> None:
    city = ("Basel", "CH", "Europe/Zurich", 47.5596, 7.5886)
    venue(story, "attic", "director", city, ["Stalls"], organisationId=story["theatre"], seatList=seat_list(2, 4))
    event = story.event("Reading", "attic", "director", currency="CHF")
    sale = story.buy(event, "subscriber", 2)
    story.put(f"/events/{event}/seat-map", "director", {"seatList": seat_list(3, 4)})

    # The sold row gets another name, and the added one goes again.
    removed = story.free_seats(event, 12)[-1]
    renames = [{"old": ["Stalls", "1"], "new": ["Stalls", "A"]}]
    plan = {"seatList": seat_list(2, 5).replace("Stalls,1,", "Stalls,A,"), "renames": renames}
    story.put(f"/events/{event}/seat-map", "director", plan)
    story.refused("POST", "/bookings", "fan-0", {"eventId": event, "seatIds": [removed]})

    story.keep(f"/events/{event}/seat-map")
    seat = story.get(at(sale), "subscriber")["seats"][0]["id"]
    story.keep(f"/events/{event}/seats/{seat}/history", "director")
    scan(story, event, sale["tickets"][0]["code"], admits=True)


def own_shop(story: Story) -> None:
    event, base = play(story, "Revue"), f"/organisations/{story['theatre']}"
    story.bearers["operator"] = story.playground.token("admin", "operator")
    key = {"name": "Shop", "role": "seller", "scopes": ["customers:act", "payments:write"]}
    story.callers["ownShop"] = {"secret": story.post(base + "/api-keys", "operator", key)["key"]}
    order = {"customer": "4711", "reference": "order-1", "bestAvailable": {"quantity": 1}}
    held = story.post(f"/events/{event}/holds", "ownShop", order)
    story.post(at(held, "/attempts"), "ownShop", {"amountMinor": held["totalMinor"]})
    story.put(at(held, "/attempts/1/intent"), "ownShop", {"intent": "pay-1"})
    money(story.playground, held, {"reportUnresolved": 1})
    story.post(at(held, "/attempts/1/confirm"), "ownShop", {"intent": "pay-1"})
    story.keep(base + "/orders/order-1", "ownShop", ignore=["qrCode"])
