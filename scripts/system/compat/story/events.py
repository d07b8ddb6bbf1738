"""Events in every state of their lifecycle, a festival, and the events for the last writes."""

from harness.api import at
from harness.timing import DAY, wait_for

from compat.story.client import SHARDS, Story
from compat.story.doors import turned_away


def event_states(story: Story) -> None:
    """A draft, and events that are upcoming, paused, moved, ended and cancelled."""
    story["draft"] = story.event("Draft", publish=False)
    story.event("Preview", saleStartDate=story.date(-20))
    paused, moved, ended, cancelled = (story.event(kind) for kind in ["Recital", "Ballet", "Revue", "Premiere"])
    story.put(f"/events/{moved}/refund-policy", "owner", {"hoursBefore": 1, "perPlace": 1})
    sales = {event: story.buy(event, "anna", story.some(1, 3)) for event in (paused, moved, ended, cancelled)}
    story.delete(f"/events/{moved}/refund-policy", "owner")
    story.post(f"/events/{paused}/pause", "owner", {"reason": "The roof is looked at."})
    story.keyed(f"/events/{moved}/pause", "owner", {"reason": "A new date"}, same=["id"], until=story.until(DAY))
    story.patch(f"/events/{moved}", "owner", {"date": story.date(150), "name": story.title("Ballet, moved")})
    story.post(f"/events/{moved}/resume", "owner")
    story.post(f"/events/{ended}/end", "owner")
    story.post(f"/events/{cancelled}/cancel", "owner")
    wait_for("a refund", lambda: story.get(at(sales[cancelled]), "anna")["status"] == "REFUNDED")
    turned_away(story, sales[cancelled]["tickets"][0])
    story["goodCodes"] += [sales[event]["tickets"][0]["code"] for event in (paused, moved, ended)]
    for event in (paused, ended, cancelled):
        story.refused("POST", "/bookings", "fan-0", {"eventId": event, "bestAvailable": {"quantity": 1}})


def festival(story: Story) -> None:
    """Day tickets and passes, in a currency that is charged in whole units, with tax on top."""
    event = story.event(
        "Festival", date=story.date(120, 10), currency="HUF", prices={"Stalls": 12990, "Balcony": 9990, "Floor": 7777}
    )
    base = f"/events/{event}"
    story.put(base + "/times", "owner", {"endDate": story.date(121, 21)})
    story.put(base + "/fees", "owner", {"fees": [{"name": "Service", "percent": 3.3}]})
    story.put(base + "/taxes", "owner", {"taxes": [{"name": "ÁFA", "percent": 27, "included": False}]})
    story.put(
        base + "/ticket-types",
        "owner",
        {"ticketTypes": [{"name": "Pass"}, {"name": "Day 1", "percent": 60}, {"name": "Day 2", "percent": 60}]},
    )
    days = [
        {
            "name": f"Day {day}",
            "places": story.some(20, 60),
            "ticketTypes": [f"Day {day}", "Pass"],
            "date": story.date(119 + day)[:10],
        }
        for day in (1, 2)
    ]
    story.put(base + "/capacities", "owner", {"capacities": days})
    areas = [{"areaId": story.area(event), "quantity": 3, "ticketTypes": ["Pass", "Day 1", "Day 2"]}]
    turned_away(
        story, story.pay(story.post("/bookings", "ben", {"eventId": event, "areas": areas}), "ben")["tickets"][1]
    )


def events_for_last_writes(story: Story) -> None:
    """Events of the second organisation, until each shard has one."""
    by_shard: dict[str, str] = {}
    while len(by_shard) < SHARDS:
        event = story.event("Barn dance", "barn", "rival")
        story.events[event]["last"] = True
        by_shard.setdefault(story.ask("GET", f"/events/{event}/terms", "rival").headers["Rowlock-Shard"], event)
    story["lastEvents"] = list(by_shard.values())
