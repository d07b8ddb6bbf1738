"""Routes that need Stripe, PayPal, Twilio or an OpenID issuer. A second API server uses mocks of them."""

import hmac
import json
import time
from urllib.parse import parse_qsl, urlsplit

from harness.api import at

from compat import mocks
from compat.api_server import other_server
from compat.checks.routes.writer import Writer

REDIRECT = {"redirectUri": "https://shop.example/sign-in/oidc/callback"}


def providers(api: Writer) -> None:
    with mocks.serving(api.playground.ports) as mock, other_server(api, mock.flags(api.playground.folder.parent)):
        for step in (sign_in_at_issuer, phone_code, stripe_webhook, paypal_webhook):
            step(api, mock)


def sign_in_at_issuer(api: Writer, mock: mocks.Providers) -> None:
    start = api.write("POST", "/auth/oidc/start", None, REDIRECT)
    query = dict(parse_qsl(urlsplit(start.answer.body["authorizationUrl"]).query))
    attempt = start.expect("the query", query, {"redirect_uri": REDIRECT["redirectUri"]})["attempt"]
    mock.claims = {"sub": "member-1", "nonce": query["nonce"], "email": api.address("member"), "email_verified": True}
    returned = REDIRECT | {"attempt": attempt, "state": query["state"], "code": "code-1"}
    finish = api.write("POST", "/auth/oidc/finish", None, returned)
    api.bearers["member"] = finish.answer.body["accessToken"]
    finish.then("/users/me", {"email": mock.claims["email"]}, "member")
    listed = api.ask("GET", "/users/me/identities", "member")
    if listed.status != 404:
        # An account keeps its only way in, so a second identity joins first.
        again = api.post("/auth/oidc/start", None, REDIRECT)
        query = dict(parse_qsl(urlsplit(again["authorizationUrl"]).query))
        mock.claims |= {"sub": "member-2", "nonce": query["nonce"]}
        api.post("/auth/oidc/finish", None, returned | {"attempt": again["attempt"], "state": query["state"]})
        removed = api.write("DELETE", f"/users/me/identities/{listed.body['identities'][0]['id']}", "member")
        removed.then("/users/me/identities", {"identities": [{"subject": "member-2"}]}, "member")


def phone_code(api: Writer, mock: mocks.Providers) -> None:
    api.patch("/users/me", "owner", {"phone": "+46701740605"})
    code = api.write("POST", "/users/me/phone-code").causes("an SMS", lambda: mock.sms).rpartition(": ")[2]
    enabled = {"textMessages": True}
    api.write("PATCH", "/users/me", body=enabled | {"phoneCode": code}).then("/users/me", enabled)


def stripe_webhook(api: Writer, mock: mocks.Providers) -> None:
    """A dispute shows the effect, because the server learns of it in no other way."""
    sale = api.buy(api.event("Quartet"), "anna")
    body = json.dumps({"type": "charge.dispute.created", "data": {"object": {"id": "dp_1"}}})
    now = int(time.time())
    signature = hmac.digest(mocks.SECRET.encode(), f"{now}.{body}".encode(), "sha256").hex()
    sent = api.write("POST", "/webhooks/stripe", None, body.encode(), {"Stripe-Signature": f"t={now},v1={signature}"})
    sent.then(at(sale), {"paymentId": mock.intent["id"], "chargebacks": [{"amount": sale["totalAmount"]}]}, "owner")


def paypal_webhook(api: Writer, mock: mocks.Providers) -> None:
    held = api.hold(api.event("Quintet"), "anna")
    api.pay(held, "anna", "paypal")
    mock.order["status"] = "APPROVED"
    message = {"event_type": "CHECKOUT.ORDER.APPROVED", "resource": {"id": mock.order["id"]}}
    api.write("POST", "/webhooks/paypal", None, message).then(at(held), {"status": "CONFIRMED"}, "owner")


STEPS = [providers]
