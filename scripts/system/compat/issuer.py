"""A mock of an OpenID issuer on a loopback port: enough for one sign-in."""

import base64
import contextlib
import hashlib
import http.server
import json
import time
from collections.abc import Iterator
from urllib.parse import urlsplit

from harness.ports import Ports
from harness.values import JsonObject

from compat.webhooks import listening

CLIENT = "shop"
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


class Issuer:
    def __init__(self, url: str) -> None:
        self.url = url
        self.claims: JsonObject = {}

    def answer(self, target: str) -> JsonObject | None:
        match urlsplit(target).path.split("/")[2:]:
            case [".well-known", "openid-configuration"]:
                pages = ["jwks_uri", "authorization_endpoint", "token_endpoint"]
                return {"issuer": self.url} | {name: f"{self.url}/{name}" for name in pages}
            case ["jwks_uri"]:
                modulus, exponent = (P * Q).to_bytes(KEY_BYTES), EXPONENT.to_bytes(3)
                return {"keys": [{"kty": "RSA", "n": base64url(modulus), "e": base64url(exponent)}]}
            case ["token_endpoint"]:
                claims = self.claims | {"iss": self.url, "aud": CLIENT, "exp": int(time.time()) + 600}
                return {"access_token": "mock", "token_type": "bearer", "id_token": signed_token(claims)}
        return None


@contextlib.contextmanager
def serving(ports: Ports) -> Iterator[Issuer]:
    issuer = Issuer(f"http://127.0.0.1:{ports.webhook}/issuer")

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"] or 0))
            answer = issuer.answer(self.path)
            self.send_response(404 if answer is None else 200)
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            self.wfile.write(json.dumps(answer).encode())

        do_GET = do_POST

        def log_message(self, format: str, *args: object) -> None:
            pass

    with listening(ports, Handler):
        yield issuer
