"""Organisations with their brands, members and webhooks."""

from urllib.parse import urlsplit

from harness.api import exchange

from compat.checks.routes.patterns import has, lacks
from compat.checks.routes.writer import Writer
from compat.story.theatre import PNG, square_png
from compat.webhooks import NOWHERE, is_signed, receiver, receiver_url


def details_and_brand(api: Writer) -> None:
    api.bearers["founder"] = api.playground.token("founder", api.callers["ben"]["id"])
    name = {"name": api.title("Society")}
    api.write("POST", "/organisations", "founder", name).then("/organisations/{id}", name | {"role": "owner"}, "ben")
    base = f"/organisations/{api['organisation']}"
    legal = {"legalName": api.title("Ltd"), "address": "2 Side Road\n8010 Graz", "taxId": "ATU12345678"}
    api.write("PATCH", base, body=legal).then(base, legal)
    brand = {"colour": "#7a1f3d", "slug": "main-hall", "about": "Since 1902.\nBy the river."}
    api.write("PATCH", base + "/brand", body=brand).then(base + "/brand", brand)
    api.write("PUT", base + "/logo", "owner", square_png(api), PNG).then(base + "/brand", {"logoUrl": bool})
    api.write("DELETE", base + "/logo").then(base + "/brand", {"logoUrl": None})
    poster = api.write("POST", f"/pictures?organisationId={api['organisation']}", "owner", square_png(api), PNG)
    status, _, _ = exchange(api.playground.ports.http, "GET", urlsplit(poster.answer.body["url"]).path)
    poster.expect("the picture's status", status, 200)


def members(api: Writer) -> None:
    team, invitations = (f"/organisations/{api['organisation']}/{it}" for it in ["members", "invitations"])
    user = api.register("trainee")["user"]
    invitation, member = {"email": user["email"], "role": "seller"}, {"userId": user["id"]}
    api.write("POST", invitations, body=invitation).then(invitations, {"invitations": has(invitation)})
    link = {"token": api.playground.link_token(user["email"], "join")}
    api.write("POST", "/invitations/accept", "trainee", link).then(team, {"members": has(invitation)}, "owner")
    role = {"role": "manager"}
    api.write("PUT", f"{team}/{user['id']}", body=role).then(team, {"members": has(member | role)})
    api.write("DELETE", f"{team}/{user['id']}").then(team, {"members": lacks(member)})
    mistake = api.post(invitations, "owner", {"email": api.address("nobody"), "role": "door"})["id"]
    api.write("DELETE", f"{invitations}/{mistake}").then(invitations, {"invitations": lacks({"id": mistake})})


def webhooks(api: Writer) -> None:
    base, new = f"/organisations/{api['organisation']}/webhooks", {"url": NOWHERE, "types": ["event.moved"]}
    made = api.write("POST", base, body=new).then(base + "/{id}", new | {"enabled": True})
    path, moved = f"{base}/{made['id']}", {"url": receiver_url(api.playground.ports)}
    with receiver(api.playground.ports) as messages:
        api.write("PATCH", path, body=moved).then(path, moved)
        secret = api.write("POST", path + "/rotate-secret").gives({"secret": lambda it: it != made["secret"]})["secret"]
        api.write("POST", path + "/test").causes("a message", lambda: any(is_signed(it, secret) for it in messages))
        api.write("DELETE", path).then(path, 404)


STEPS = [details_and_brand, members, webhooks]
