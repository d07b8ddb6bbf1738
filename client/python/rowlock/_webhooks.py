import base64
import hmac
import json
import re
import time
from collections.abc import Iterable
from typing import Protocol

from ._errors import InvalidWebhook
from .schema import WebhookMessage

AGE_SECONDS_MAX = 300


class Headers(Protocol):
    """A dictionary, or the headers of any web framework."""

    def items(self) -> Iterable[tuple[str, str]]: ...


def verify_webhook(secret: str, headers: Headers, body: bytes | str, now: float | None = None) -> WebhookMessage:
    """Checks the signature and age of a webhook request, and returns its message. Raises `InvalidWebhook`.

    `secret` begins with `whsec_`. Pass the body as it arrived, before any JSON parser. A message can come twice, with
    the same header `webhook-id`.
    """
    if not re.fullmatch(r"whsec_[A-Za-z0-9+/]{16,}=*", secret):
        raise ValueError("the secret must be whsec_ and Base64")
    if not isinstance(body, bytes | str):
        raise TypeError("pass the raw body, not its JSON")
    values = {name.lower(): value.encode(errors="replace") for name, value in headers.items()}
    try:
        message_id, timestamp, signatures = (values[f"webhook-{name}"] for name in ("id", "timestamp", "signature"))
    except KeyError as error:
        raise InvalidWebhook(f"the header {error.args[0]} is missing") from None
    signed = b".".join([message_id, timestamp, body.encode() if isinstance(body, str) else body])
    right = b"v1," + base64.b64encode(hmac.digest(base64.b64decode(secret.removeprefix("whsec_")), signed, "sha256"))
    # After a rotation, a message has a signature for each secret.
    if not any(hmac.compare_digest(given, right) for given in signatures.split()):
        raise InvalidWebhook("no signature matches; check the secret, and that the body is unchanged")
    if not timestamp.isdigit() or abs((time.time() if now is None else now) - int(timestamp)) > AGE_SECONDS_MAX:
        raise InvalidWebhook(f"the timestamp is more than {AGE_SECONDS_MAX} seconds from this machine's time")
    message: WebhookMessage = json.loads(body)
    return message
