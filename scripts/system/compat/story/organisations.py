"""Organisations with their members, API keys and webhooks."""

from harness.timing import DAY
from harness.values import Json

from compat.story.client import Story
from compat.webhooks import NOWHERE, receiver_url


def create_organisation(story: Story, who: str, **details: str) -> str:
    story.bearers["founder"] = story.playground.token("founder", story.callers[who]["id"])
    organisation: str = story.post("/organisations", "founder", {"name": story.title("Society")})["id"]
    legal = {
        "legalName": story.title("Ltd"),
        "address": f"{story.some(1, 99)} Main Road\n8010 Graz",
        "taxId": f"ATU{story.some(10**7, 10**8 - 1)}",
        "email": "office@hall.example",
        "termsUrl": "https://hall.example/terms",
    }
    story.patch(f"/organisations/{organisation}", who, legal | details)
    story.keep(f"/organisations/{organisation}", who)
    return organisation


def organisations(story: Story) -> None:
    """Two organisations. The second one gets the last writes, so that they change no answer about the first."""
    story["organisation"], story["second"] = (
        create_organisation(story, "owner"),
        create_organisation(story, "rival", language="de"),
    )
    base = f"/organisations/{story['organisation']}"
    members(story, base)
    organisation_keys(story, base)
    for page in ["/members", "/api-keys", "/events", "/events?status=DRAFT"]:
        story.keep(base + page, "owner")
    story.keep(base + "/invitations", "owner", story.until(7 * DAY))
    story.keep("/organisations", "admin")
    story.keep("/events", "manager")
    story.refused("GET", base + "/members", "rival")


def members(story: Story, base: str) -> None:
    def invite(address: str, role: str) -> Json:
        return story.post(base + "/invitations", "owner", {"email": address, "role": role})

    for who, role in [("manager", "seller"), ("clerk", "seller"), ("usher", "door"), ("cleo", "manager")]:
        invite(story.callers[who]["email"], role)
        story.post(
            "/invitations/accept", who, {"token": story.playground.link_token(story.callers[who]["email"], "join")}
        )
        story.keep("/users/me/organisations", who)
    story.put(f"{base}/members/{story.callers['manager']['id']}", "owner", {"role": "manager"})
    story.delete(f"{base}/members/{story.callers['cleo']['id']}", "owner")
    story.delete(f"{base}/invitations/{invite('nobody@people.invalid', 'door')['id']}", "owner")
    invite(story.callers["ben"]["email"], "seller")
    story["invitation"] = story.playground.link_token(story.callers["ben"]["email"], "join")


def organisation_keys(story: Story, base: str) -> None:
    kinds = [
        ("office key", "manager", ["events:read", "bookings:read"]),
        ("door key", "door", ["tickets:redeem"]),
        ("revoked key", "manager", ["events:read"]),
    ]
    for name, role, scopes in kinds:
        key = story.post(base + "/api-keys", "owner", {"name": name, "role": role, "scopes": scopes})
        story.callers[name] = {"secret": key["key"]}
    story.delete(f"{base}/api-keys/{key['id']}", "owner")
    story.keep(base + "/events", "office key")
    story.refused("GET", base + "/events", "revoked key")


def webhooks(story: Story) -> None:
    """Webhooks: one for all message types, one that is disabled, one that was removed, and one that fails."""
    base = f"/organisations/{story['organisation']}/webhooks"
    taking = story.post(base, "owner", {"url": receiver_url(story.playground.ports)})
    story["webhook"] = f"{base}/{taking['id']}"
    story["webhookSecret"] = story.post(story["webhook"] + "/rotate-secret", "owner")["secret"]
    story.post(story["webhook"] + "/test", "owner")
    disabled, removed = (story.post(base, "owner", {"url": NOWHERE, "types": ["event.moved"]}) for _ in range(2))
    story.patch(f"{base}/{disabled['id']}", "owner", {"enabled": False})
    story.delete(f"{base}/{removed['id']}", "owner")
    story.keep(base, "owner")
    story.keep(story["webhook"], "owner")
    failing = f"/organisations/{story['second']}/webhooks"
    story.post(failing, "rival", {"url": NOWHERE, "types": ["event.published", "booking.confirmed"]})
    story.keep(failing, "rival", ignore=["deliveries", "lateSince", "enabled"])
