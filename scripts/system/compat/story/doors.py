"""Tickets at the door."""

import time

from harness.timing import rfc3339
from harness.values import JsonObject

from compat.story.client import Story


def turned_away(story: Story, ticket: JsonObject) -> None:
    story.refused("POST", "/tickets/redeem", "door key", {"code": ticket["code"], "door": "North"})


def doors(story: Story) -> None:
    """Tickets that are passed on, voided, let in, let out, and scanned without a network."""
    gala = story["gala"]
    passed, void, inside, outside, undone, offline = story.buy(gala, "anna", 6)["tickets"]
    story.keyed(f"/tickets/{passed['ticketId']}/transfer", "anna", {"email": story.callers["ben"]["email"]})
    story["goodCodes"] += [story.get(f"/tickets/{passed['ticketId']}", "ben")["code"], outside["code"], undone["code"]]
    story.keep(f"/tickets/{passed['ticketId']}", "ben")
    story.post(f"/tickets/{void['ticketId']}/void", "owner", {"reason": "stolen"})
    story.keyed("/tickets/redeem", "usher", {"code": inside["code"], "door": "North", "eventId": gala})
    for ticket in (outside, undone):
        story.post("/tickets/redeem", "door key", {"ticketId": ticket["ticketId"], "door": "South"})
    story.post("/tickets/leave", "usher", {"code": outside["code"], "door": "South"})
    story.post(f"/tickets/{undone['ticketId']}/unredeem", "owner")
    scans = [
        {"scanId": f"east-{number}", "code": ticket["code"], "door": "East", "scannedAt": rfc3339(time.time())}
        for number, ticket in enumerate([offline, inside])
    ]
    story.keyed(f"/events/{gala}/scans", "usher", {"scans": scans}, same=["conflicts"])
    for ticket in (passed, void, inside, offline):
        turned_away(story, ticket)
    story.post(
        f"/events/{gala}/messages", "owner", {"subject": "Use the north entrance", "text": "The other one is closed."}
    )
