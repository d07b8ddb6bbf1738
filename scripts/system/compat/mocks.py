"""Mocks of Stripe, PayPal, Twilio and an OpenID issuer on one loopback port: enough for one use of each."""

import base64
import contextlib
import hashlib
import http.server
import json
import time
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

from harness.ports import Ports
from harness.values import JsonObject

from compat.webhooks import listening

CLIENT, SECRET = "shop", "sk_test_mock"
# The standard library has no public-key signatures. Two Mersenne primes make an RSA key, which protects nothing.
P, Q, EXPONENT = 2**1279 - 1, 2**2203 - 1, 65537
KEY_BYTES = ((P * Q).bit_length() + 7) // 8
SHA256_DIGEST_INFO = bytes.fromhex("3031300d060960864801650304020105000420")


def base64url(content: bytes) -> str:
    return base64.urlsafe_b64encode(content).decode().rstrip("=")


def signed_token(claims: JsonObject) -> str:
    text = ".".join(base64url(json.dumps(part).encode()) for part in ({"alg": "RS256"}, claims))
    digest = b"\0" + SHA256_DIGEST_INFO + hashlib.sha256(text.encode()).digest()
    padded = int.from_bytes(b"\0\1" + digest.rjust(KEY_BYTES - 2, b"\xff"))
    signature = pow(padded, pow(EXPONENT, -1, (P - 1) * (Q - 1)), P * Q)
    return f"{text}.{base64url(signature.to_bytes(KEY_BYTES))}"


class Providers:
    def __init__(self, url: str) -> None:
        self.url = url
        self.claims: JsonObject = {}
        self.sms = ""
        self.intent: JsonObject = {"id": "pi_1", "status": "requires_confirmation"}
        self.order: JsonObject = {"id": "ORDER1", "status": "PAYER_ACTION_REQUIRED"}

    def flags(self, scratch: Path) -> JsonObject:
        """Returns the flags with which an API server uses the mocks."""
        secret = scratch / "provider-secret"
        secret.touch(0o600)
        secret.write_text(SECRET)
        return {
            **{f"{name}-url": f"{self.url}/{name}" for name in ["stripe", "paypal", "sms"]},
            **{
                f"{name}-file": secret for name in ["stripe-key", "stripe-webhook-secret", "paypal-secret", "sms-token"]
            },
            **dict.fromkeys(["paypal-client-id", "oidc-client-id", "sms-account", "sms-from"], CLIENT),
            "oidc-sign-in-issuer": f"{self.url}/issuer",
            "payment": "stripe,paypal",
            "payment-former": "sandbox",
        }

    def answer(self, url: str, body: str) -> JsonObject | None:
        provider, *path = urlsplit(url).path.split("/")[1:]
        handlers = {"stripe": self.stripe, "paypal": self.paypal, "sms": self.twilio, "issuer": self.issuer}
        return handlers[provider](path, body)

    def stripe(self, path: list[str], body: str) -> JsonObject | None:
        form = dict(parse_qsl(body))
        match path[1:]:
            case ["payment_intents"] if form:
                metadata = {name[9:-1]: value for name, value in form.items() if name.startswith("metadata[")}
                self.intent |= {"amount": int(form["amount"]), "currency": form["currency"], "metadata": metadata}
            case ["payment_intents", "pi_1", "confirm"]:
                self.intent["status"] = "requires_capture"
            case ["payment_intents", "pi_1", "capture"]:
                self.intent["status"] = "succeeded"
            case ["payment_intents", "pi_1"]:
                pass
            case ["disputes", dispute]:
                withdrawal = {"amount": -self.intent["amount"], "currency": self.intent["currency"]}
                outcome = {"status": "lost", "reason": "fraudulent", "balance_transactions": [withdrawal]}
                return self.intent | outcome | {"id": dispute, "payment_intent": "pi_1"}
            case ["refunds"]:
                return {"data": []}
            case _:
                return None
        return self.intent

    def paypal(self, path: list[str], body: str) -> JsonObject | None:
        match path[1:]:
            case ["oauth2", "token"]:
                return {"access_token": SECRET, "expires_in": 3600}
            case ["checkout", "orders"]:
                self.order |= json.loads(body)
            case ["checkout", "orders", "ORDER1", "authorize"]:
                self.order["purchase_units"][0]["payments"] = {"authorizations": [{"id": "A1", "status": "CREATED"}]}
            case ["payments", "authorizations", "A1", "capture"]:
                self.order["purchase_units"][0]["payments"]["captures"] = [{"id": "C1", "status": "COMPLETED"}]
            case ["checkout", "orders", "ORDER1"]:
                pass
            case _:
                return None
        return self.order

    def twilio(self, path: list[str], body: str) -> JsonObject | None:
        self.sms = dict(parse_qsl(body)).get("Body", self.sms)
        return {"messages": []} if path[-1] == "Messages.json" else None

    def issuer(self, path: list[str], _body: str) -> JsonObject | None:
        url = f"{self.url}/issuer"
        match path:
            case [".well-known", "openid-configuration"]:
                pages = ["jwks_uri", "authorization_endpoint", "token_endpoint"]
                return {"issuer": url} | {name: f"{url}/{name}" for name in pages}
            case ["jwks_uri"]:
                modulus, exponent = (P * Q).to_bytes(KEY_BYTES), EXPONENT.to_bytes(3)
                return {"keys": [{"kty": "RSA", "n": base64url(modulus), "e": base64url(exponent)}]}
            case ["token_endpoint"]:
                claims = self.claims | {"iss": url, "aud": CLIENT, "exp": int(time.time()) + 600}
                return {"access_token": SECRET, "token_type": "bearer", "id_token": signed_token(claims)}
        return None


@contextlib.contextmanager
def serving(ports: Ports) -> Iterator[Providers]:
    providers = Providers(f"http://127.0.0.1:{ports.webhook}")

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            answer = providers.answer(self.path, self.rfile.read(int(self.headers["Content-Length"] or 0)).decode())
            self.send_response(404 if answer is None else 200)
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            self.wfile.write(json.dumps(answer).encode())

        do_GET = do_POST

        def log_message(self, format: str, *args: object) -> None:
            pass

    with listening(ports, Handler):
        yield providers
