"""Selects the pages of events, bookings and tickets that are recorded after the last chapter."""

import urllib.parse

from harness.api import at

from compat.story.client import Story

EVENT_PAGES = [
    "",
    "/seats",
    "/seats/state",
    "/prices",
    "/terms",
    "/blocked",
    "/bookings",
    "/bookings?format=csv",
    "/money",
    "/refunds",
    "/admissions",
    "/door-list",
    "/waitlist/entries?all=true",
    "/risk",
    "/risk/orders",
]
# The pages that are the same whether holds have lapsed or not.
LASTING_PAGES = ["/prices", "/blocked", "/money", "/refunds", "/admissions", "/door-list"]


def keep_event(story: Story, event: str, who: str, until: int | None) -> None:
    for page in EVENT_PAGES:
        # `revision` is that of the whole shard.
        story.keep(f"/events/{event}{page}", who, None if page in LASTING_PAGES else until, ignore=["revision"])
    for page in ["", "/seats"]:
        story.keep(f"/events/{event}{page}", None, until)
    for listed in story.get(f"/events/{event}/bookings?limit=500", who)["bookings"]:
        is_sold = listed["status"] in ("CONFIRMED", "REFUNDED")
        story.keep(at(listed), who, None if is_sold else until)
        if is_sold:
            story.keep(at(listed, "/receipts"), who)


def keep_purchases(story: Story, who: str) -> None:
    """Notes what a buyer sees: lists, bookings, tickets, and what can be downloaded."""
    story.keep("/users/me/bookings?limit=100", who)
    story.keep("/users/me/bookings?limit=100&details=true", who)
    for listed in story.get("/users/me/bookings?limit=100", who)["bookings"]:
        for page in ["", "/download?format=ics"]:
            story.keep(at(listed, page), who)
        for ticket in story.ask("GET", at(listed), who).body.get("tickets", []):
            story.keep(f"/tickets/{ticket['ticketId']}", who)


def keep_sales(story: Story) -> None:
    events = {event: it for event, it in story.events.items() if not it.get("last")}
    for event, it in events.items():
        keep_event(story, event, it["who"], it["until"])
    for who in ["anna", "ben", "cleo"]:
        keep_purchases(story, who)
    ours = ",".join(event for event, it in events.items() if it["who"] == "owner")
    for by in ["event", "day", "category", "ticket-type", "tax"]:
        story.keep(f"/reports/sales?events={ours}&by={by}", "owner")
        story.keep(f"/reports/sales?events={ours}&by={by}&format=csv", "owner")
    city = urllib.parse.quote(story["hall"]["city"])
    for query in ["sort=date&limit=100&facets=true", "q=galla", "category=theatre", "sort=date&price_max=20&limit=100"]:
        story.keep(f"/events/search?city={city}&{query}")


def keep_downloads(story: Story) -> None:
    ticket = story.get(story["refundable"], "ben")["tickets"][0]["ticketId"]
    for path in [f"/tickets/{ticket}/download?format={form}" for form in ["pdf", "svg", "png", "html", "ics"]]:
        story.keep(path, "ben")
    for page in ["/receipt.pdf", "/download?format=pdf"]:
        story.keep(story["refundable"] + page, "ben")
