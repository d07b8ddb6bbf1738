"""Accounts, sessions, passwords and personal API keys."""

import shutil
from urllib.parse import parse_qsl, urlsplit

from harness import ports
from harness.api import credentials

from compat import issuer
from compat.api_server import other_server
from compat.story.client import Story


def accounts(story: Story) -> None:
    story.callers |= {
        name: {"role": role, "subject": name}
        for name, role in [("admin", "admin"), ("staff", "organiser"), ("scanner", "door")]
    }
    story.callers |= {f"fan-{number}": {"role": "customer", "subject": f"fan-{number}"} for number in range(8)}
    for who in ["owner", "manager", "clerk", "usher", "anna", "ben", "cleo", "dawdler", "rival", "latecomer"]:
        story.register(who)
        story.keep("/users/me", who)
    story.patch("/users/me", "anna", {"lastName": story.title("Holm"), "phone": f"+46 8 {story.some(100000, 999999)}"})
    story.refused("POST", "/auth/register", body=credentials(story.callers["anna"]))
    sessions(story)
    passwords(story)
    personal_keys(story)


def sessions(story: Story) -> None:
    first = story.register("newcomer", verified=False)
    story.keep("/users/me", "newcomer")
    story["verification"] = story.playground.link_token(story.callers["newcomer"]["email"], "verify-email")
    story["refreshToken"] = story.post("/auth/refresh", None, {"refreshToken": first["refreshToken"]})["refreshToken"]
    ended = story.post("/auth/login", None, credentials(story.callers["ben"]))
    story.bearers["ended"] = ended["accessToken"]
    story.post("/auth/logout", "ended")
    story.refused("POST", "/auth/refresh", body={"refreshToken": ended["refreshToken"]})


def passwords(story: Story) -> None:
    ben, cleo = story.callers["ben"], story.callers["cleo"]
    for account in (ben, cleo):
        story.refused("POST", "/auth/login", body=credentials(account))
    changed = story.post(
        "/users/me/password", "ben", {"currentPassword": ben["password"], "password": ben["password"] + " ü"}
    )
    ben["password"], story.bearers["ben"] = ben["password"] + " ü", changed["accessToken"]
    story.post("/auth/password-reset", None, {"email": cleo["email"]})
    reset = {"token": story.playground.link_token(cleo["email"], "reset-password"), "password": story.title("reset")}
    story.post("/auth/password-reset/confirm", None, reset)
    cleo["password"] = reset["password"]
    del story.bearers["cleo"]


def personal_keys(story: Story) -> None:
    for name, more in [("anna's key", {"expiresAt": story.date(300)}), ("anna's revoked key", {})]:
        key = story.post(
            "/users/me/api-keys", "anna", {"name": name, "scopes": ["bookings:read", "bookings:write"]} | more
        )
        story.callers[name] = {"secret": key["key"]}
    story.delete(f"/users/me/api-keys/{key['id']}", "anna")
    story.keep("/users/me/api-keys", "anna")
    story.keep(f"/users/{story.callers['anna']['id']}/api-keys", "admin")
    story.keep("/users/me/bookings", "anna's key")
    story.refused("GET", "/users/me/bookings", "anna's revoked key")


def identities(story: Story) -> None:
    """An OpenID identity joins an account, through a second API server that knows its issuer."""
    story.register("linked")
    folder = story.playground.folder
    redirect = {"redirectUri": "https://shop.example/sign-in/oidc/callback"}
    claims = {"sub": "linked-1", "email": story.callers["linked"]["email"], "email_verified": True}

    with ports.reserve() as reserved, issuer.serving(reserved) as mock:
        flags = {"oidc-sign-in-issuer": mock.url, "oidc-client-id": issuer.CLIENT}
        with other_server(story, flags | {"pictures": folder / "pictures"}, name="sign-in"):
            start = story.post("/auth/oidc/start", None, redirect)
            query = dict(parse_qsl(urlsplit(start["authorizationUrl"]).query))
            mock.claims = claims | {"nonce": query["nonce"]}
            returned = {"attempt": start["attempt"], "state": query["state"], "code": "code-1"}
            story.post("/auth/oidc/finish", None, redirect | returned)

    shutil.rmtree(folder / "sign-in")
    story.keep("/users/me/identities", "linked")
