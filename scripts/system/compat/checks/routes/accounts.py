"""Accounts, sessions, passwords and API keys."""

from harness.api import credentials

from compat.checks.routes.patterns import has, lacks
from compat.checks.routes.writer import Writer


def registration_and_deletion(api: Writer) -> None:
    address, mail = api.address("applicant"), api.playground
    account = api.callers["applicant"] = {"email": address, "password": api.title("pass")}
    registered = api.write("POST", "/auth/register", None, account | {"firstName": "Inès", "lastName": "O'Neill"})
    registered.then("/users/me", {"email": address, "firstName": "Inès", "emailVerified": False}, "applicant")
    first = mail.link_token(address, "verify-email")
    again = api.write("POST", "/users/me/verification", "applicant")
    again.causes("a new link", lambda: mail.link_token(address, "verify-email") != first)
    link = {"token": mail.link_token(address, "verify-email")}
    api.write("POST", "/auth/verify-email", None, link).then("/users/me", {"emailVerified": True}, "applicant")
    profile = {"lastName": "Holm", "phone": "+46 8 123456"}
    api.write("PATCH", "/users/me", "applicant", profile).then("/users/me", profile)
    deleted = api.write("DELETE", "/users/me", "applicant", {"password": account["password"]})
    deleted.expect("a sign-in", api.ask("POST", "/auth/login", None, account).status, 401)


def sessions(api: Writer) -> None:
    anna = api.callers["anna"]
    first = api.write("POST", "/auth/login", None, credentials(anna)).gives({"user": {"id": anna["id"]}})
    renewed = api.write("POST", "/auth/refresh", None, {"refreshToken": first["refreshToken"]})
    api.bearers["renewed"] = renewed.answer.body["accessToken"]
    token = {"refreshToken": renewed.then("/users/me", {"id": anna["id"]}, "renewed")["refreshToken"]}
    ended = api.write("POST", "/auth/logout", "renewed")
    ended.expect("a refresh", api.ask("POST", "/auth/refresh", None, token).status, 401)


def passwords(api: Writer) -> None:
    api.register("forgetful")
    address, old = api.callers["forgetful"]["email"], api.callers["forgetful"]["password"]
    api.callers |= {who: {"email": address, "password": f"{old} {who} ü"} for who in ["changed", "reset"]}
    change = {"currentPassword": old, "password": api.callers["changed"]["password"]}
    api.write("POST", "/users/me/password", "forgetful", change).then("/users/me", {"email": address}, "changed")
    asked = api.write("POST", "/auth/password-reset", None, {"email": address})
    token = asked.causes("a link", lambda: api.playground.link_token(address, "reset-password"))
    reset = {"token": token, "password": api.callers["reset"]["password"]}
    api.write("POST", "/auth/password-reset/confirm", None, reset).then("/users/me", {"email": address}, "reset")


def api_keys(api: Writer) -> None:
    ours, own = f"/organisations/{api['organisation']}/api-keys", "/users/me/api-keys"
    by_id, quota = f"/users/{api.callers['owner']['id']}/api-keys", {"requests": 5000, "seconds": 60}
    # Right after a sign-in, no password is needed.
    api.bearers.pop("owner", None)
    for base, for_admin, more in [(ours, ours, {"role": "manager"}), (own, by_id, {"expiresAt": api.date()})]:
        new = {"name": "Agency", "scopes": ["bookings:read"]} | more
        key = api.write("POST", base, "owner", new).then(base, {"apiKeys": has(new)})["id"]
        path = f"{for_admin}/{key}/quota"
        api.write("PUT", path, "admin", quota).then(for_admin, {"apiKeys": has({"id": key, "quota": quota})})
        api.write("DELETE", path, "admin").then(for_admin, {"apiKeys": has({"id": key, "quota": None})})
        api.write("DELETE", f"{base}/{key}").then(base, {"apiKeys": lacks({"id": key})})
    key = api.post(own, "owner", {"name": "Lost", "scopes": ["bookings:read"]})["id"]
    api.write("DELETE", f"{by_id}/{key}", "admin").then(by_id, {"apiKeys": lacks({"id": key})})


STEPS = [registration_and_deletion, sessions, passwords, api_keys]
