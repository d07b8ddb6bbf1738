"""An organisation that sells through its own shop, and leaves work for the next release to finish."""

from harness import ports
from harness.api import Api, at
from harness.timing import wait_for
from harness.values import Json, JsonObject

from compat.commands import money
from compat.story.client import Story
from compat.story.organisations import create_organisation
from compat.story.venues import seat_list, venue
from compat.webhooks import NOWHERE, message_shapes, receiver, receiver_url

MESSAGES = ["hold.expired", "payment.unresolved", "refund.owed"]
SHOP = "promoter's shop"


def hold(api: Api, event: str, reference: str) -> Json:
    order = {"customer": "4711", "reference": reference, "metadata": {"campaign": "spring"}}
    return api.post(f"/events/{event}/holds", SHOP, order | {"bestAvailable": {"quantity": 1}})


def unresolved_attempt(api: Api, event: str, reference: str) -> Json:
    held = hold(api, event, reference)
    api.post(at(held, "/attempts"), SHOP, {"amountMinor": held["totalMinor"]})
    api.put(at(held, "/attempts/1/intent"), SHOP, {"intent": f"pay-{reference}", "provider": "bank"})
    # A server would report it only after 30 seconds.
    money(api.playground, held, {"reportUnresolved": 1})
    return held


def cause_messages(api: Api, shop: JsonObject, reference: str) -> Json:
    """Causes each message for shops. Returns an order whose refund the shop owes."""
    hold(api, shop["briefEvent"], f"{reference}-expired")
    sale = unresolved_attempt(api, shop["event"], reference)
    api.post(at(sale, "/attempts/1/confirm"), SHOP, {"intent": f"pay-{reference}"})
    return api.post(at(sale, "/refund"), SHOP, {"reason": "ill"})


def promoter(story: Story) -> None:
    story.register("promoter")
    organisation = create_organisation(story, "promoter")
    city = ("Bern", "CH", "Europe/Zurich", 46.948, 7.4474)
    venue(story, "tent", "promoter", city, ["Stalls"], organisationId=organisation, seatList=seat_list(2, 6))

    base = f"/organisations/{organisation}"
    password = {"password": story.callers["promoter"]["password"]}
    story.put(base + "/api-key-policy", "promoter", {"requirePassword": False} | password)
    keys = {
        SHOP: ["customers:act", "payments:write", "refunds:write", "bookings:read"],
        "editor's key": ["events:edit"],
        "importer's key": ["bookings:import", "messages:send", "tickets:void"],
    }
    for name, scopes in keys.items():
        key = story.post(base + "/api-keys", "promoter", {"name": name, "role": "manager", "scopes": scopes})
        story.callers[name] = {"secret": key["key"]}
    story.keep(base + "/api-keys", "promoter")

    event = story.event("Circus", "tent", "promoter", soldBy="api")
    brief = story.event("Flash", "tent", "promoter", holdSeconds=1)
    # Their lists of bookings change with the time.
    del story.events[event], story.events[brief]
    story["shop"] = {"base": base, "event": event, "briefEvent": brief}

    story.keep(f"/events/{event}", "promoter")
    story.refused("POST", "/bookings", "fan-0", {"eventId": event, "bestAvailable": {"quantity": 1}})
    story.refused("POST", f"/events/{event}/messages", "editor's key", {"subject": "Rain", "text": "Bring a coat."})
    story.refused("PATCH", f"/events/{event}", "importer's key", {"name": "Fair"})


def open_attempt_and_owed_refund(story: Story) -> None:
    shop = story["shop"]
    with ports.reserve() as reserved, receiver(reserved) as messages:
        endpoint = {"url": receiver_url(reserved), "types": MESSAGES, "concurrency": 4}
        webhook = story.post(shop["base"] + "/webhooks", "promoter", endpoint)
        shop["webhook"] = f"{shop['base']}/webhooks/{webhook['id']}"
        shop["secret"] = webhook["secret"]

        shop["open"] = at(unresolved_attempt(story, shop["event"], "open"))
        shop["owed"] = at(cause_messages(story, shop, "owed"))
        wait_for("the messages for shops", lambda: len(messages) > len(MESSAGES))
        shop["messages"] = message_shapes(messages)
        story.patch(shop["webhook"], "promoter", {"url": NOWHERE})

    story.keep(shop["webhook"], "promoter", ignore=["deliveries"])
    story.keep("/organisations/me/attempts?open=true", SHOP, ignore=["stale", "overdue"])
    story.keep("/organisations/me/owed-refunds", SHOP)
    story.keep("/organisations/me/orders/owed", SHOP)
