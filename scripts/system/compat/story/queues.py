"""Waitlists, waiting rooms, and the holds, passes and offers that expire after the recording."""

import time

from harness.api import Api, at, payment
from harness.timing import DAY, HOLD_SECONDS, HOUR, rfc3339, sleep_past, wait_for

from compat.story.client import Story


def waitlists(story: Story) -> None:
    """A sold-out event with people who wait, left, and bought what they were offered."""
    event = story["soldOut"] = story.event("Reading", "studio")
    base = f"/events/{event}/waitlist"
    sale = story.buy(event, "anna", 4)
    story["soldOutBooking"] = at(sale)
    story.put(base, "owner", {"open": True, "offerSeconds": story.some(1, 6) * HOUR})
    for who in ["ben", "fan-1", "fan-2", "fan-3"]:
        if who == "fan-2":
            story.keyed(base, who, {"quantity": 1, "categories": ["Stalls"]}, same=["waitlistId", "entry"])
        else:
            story.post(base, who, {"quantity": 1})
        story.keep(base, who)
    story.delete(base, "fan-1")
    story.post(at(sale, "/refund"), "owner", {"places": [3], "reason": "ill"})
    offer = wait_for("an offer", lambda: story.get(base, "ben").get("offer"))
    story.post(base + "/accept", "ben")
    story.pay(story.get(at(offer), "ben"), "ben")


def waiting_rooms(story: Story) -> None:
    """Waiting rooms: one that is paused after its draw, one that opens in years, and one that was closed."""
    event = story["drawn"] = story.event("Tour")
    base, fans = f"/events/{event}/queue", [f"fan-{number}" for number in range(story.some(5, 8))]
    for who in fans:
        story.bearer(who)
    entries = int(time.time()) + 5
    opens = entries + 10
    rules = {
        "opensAt": rfc3339(opens),
        "draw": {"opensAt": rfc3339(entries), "publicSource": "dice"},
        "admission": {"paused": True},
    }
    secret = story.keyed(base, "owner", rules, same=["secret"], until=story.until(DAY))["secret"]
    sleep_past(entries)
    for who in fans:
        story.post(base + "/place", who)
        story.keep(base + "/place", who)
    sleep_past(opens)
    story.put(base + "/public-value", "owner", {"publicValue": story.random.randbytes(8).hex()})
    story.post(base + "/reveal", "owner", {"secret": secret})
    story.post(base + "/place", "anna")
    story.delete(base + "/place", fans[1])
    story["fans"] = [who for who in fans if who != fans[1]]
    story.keep(base + "/place", "anna")
    story.keep(base)
    story.refused("POST", "/bookings", "ben", {"eventId": event, "bestAvailable": {"quantity": 1}})
    other_waiting_rooms(story)


def other_waiting_rooms(story: Story) -> None:
    later, closed = story.event("Farewell"), story.event("Encore")
    entries = int(time.time()) + 5
    draw = {"opensAt": rfc3339(entries), "publicSource": "a beacon", "commitment": story.random.randbytes(32).hex()}
    story.post(
        f"/events/{later}/queue",
        "owner",
        {"opensAt": story.date(-10), "draw": draw, "admission": {"maxShopping": story.some(9, 99)}},
    )
    sleep_past(entries)
    story.post(f"/events/{later}/queue/place", "ben")
    story.keep(f"/events/{later}/queue/place", "ben")
    story.post(f"/events/{closed}/queue", "owner", {})
    enter(story, closed, "cleo")
    story.buy(closed, "cleo")
    story.delete(f"/events/{closed}/queue", "owner")
    for event in (later, closed):
        story.keep(f"/events/{event}/queue")


def enter(api: Api, event: str, who: str) -> None:
    api.post(f"/events/{event}/queue/place", who)
    wait_for("a pass", lambda: api.get(f"/events/{event}/queue/place", who)["status"] == "ADMITTED")


def things_that_lapse(story: Story) -> None:
    """Holds, a pass and an offer. Their events belong to no organisation, and their buyers buy nothing else."""
    event = story.event("Jam", "club", "staff", lapses=HOLD_SECONDS, holdSeconds=HOLD_SECONDS)
    story.post(f"/events/{event}/queue", "staff", {"admission": {"passSeconds": DAY}})
    enter(story, event, "dawdler")
    order = {"eventId": event, "seatIds": story.free_seats(event, story.some(2, 4))}
    pending = story.keyed("/bookings", "dawdler", order, until=story.until(HOLD_SECONDS))
    declined, released = story.hold(event, "dawdler"), story.hold(event, "dawdler")
    story.ask("POST", at(declined, "/payment"), "dawdler", payment(declined, "pm_card_visa_chargeDeclined"))
    story.delete(at(released), "dawdler")
    story["pending"], story["declined"] = pending, at(declined)
    for path in [f"/events/{event}/queue", f"/events/{event}/queue/place", "/users/me/bookings"]:
        story.keep(path, "dawdler", story.until(HOLD_SECONDS))
    story.keep("/events", "staff", story.until(HOLD_SECONDS))
    open_offer(story)


def open_offer(story: Story) -> None:
    event = story.event("Duet", "cellar", "staff", lapses=7 * DAY)
    sale = story.buy(event, "fan-4", 2)
    story.put(f"/events/{event}/waitlist", "staff", {"open": True, "offerSeconds": 7 * DAY})
    story.post(f"/events/{event}/waitlist", "fan-5", {"quantity": 1})
    story.post(at(sale, "/refund"), "staff", {"places": [0], "reason": "ill"})
    wait_for("an offer", lambda: story.get(f"/events/{event}/waitlist", "fan-5").get("offer"))
    story.keep(f"/events/{event}/waitlist", "fan-5", story.until(7 * DAY))
    story.post("/tickets/redeem", "scanner", {"code": sale["tickets"][1]["code"], "door": "Cellar"})
