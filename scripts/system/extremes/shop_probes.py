"""Probes for the shop's addresses and forms that carry a number or a list."""

import html
import re
from collections.abc import Callable, Iterator
from functools import partial
from urllib.parse import urlencode

from harness.api import exchange
from harness.errors import Failure
from harness.values import JsonObject

from extremes import values
from extremes.probes import Probe
from extremes.world import World

FIELD_BYTES = 5_000
# Just within the limit of fields in a form.
COPIES = 1_900

EVENT = "/events/<event.id>"
SEASON = "/seasons/<season.id>"
BOOKING = "/bookings/<held.bookingId>"
SELECTED = {"seats": "10.", "areas": "0x1.", "types": "Adult", "section": "Stalls", "code": ""}
CHOSEN = {"<plan.areas.0.id>": 1, "seats": 1, "seat": "<plan.seats.0.id>", "code": ""}
RETURNABLE = ["<policy>", "<paid>"]

# The fields are the query of the page. With an `action` they are posted there, with the hidden fields of its form.
# The embed's script posts to another path than its form names.
SAMPLES: dict[str, JsonObject] = {
    "search": {"page": "/", "fields": {"q": "concert ", "page": 1, "limit": 5, "price_max": 90}},
    "event": {"after": "<shopHeld>", "page": EVENT, "fields": SELECTED},
    "embed": {"page": EVENT + "/embed", "fields": SELECTED},
    "season": {"page": SEASON, "fields": SELECTED},
    "bookings": {"page": "/bookings", "fields": {"page": 1}},
    "return": {"after": RETURNABLE, "page": BOOKING + "/return", "fields": {"places": 0}},
    "hold": {"page": EVENT, "action": "/hold", "fields": CHOSEN},
    "embed hold": {"page": EVENT + "/embed", "action": "/hold", "postTo": EVENT + "/embed", "fields": CHOSEN},
    "season hold": {"page": SEASON, "action": "/hold", "fields": CHOSEN},
    "types": {"after": "<types>", "page": BOOKING, "action": "/ticket-types", "fields": {"type": "Child"}},
    "pay": {"page": BOOKING, "action": "/pay", "fields": {"total": 16000, "method": "pm_card_visa"}},
    "waitlist": {
        "after": "<soldOut>",
        "page": EVENT + "/waitlist",
        "action": "/join",
        "fields": {"quantity": 1, "category": "Stalls"},
    },
    "return places": {
        "after": RETURNABLE,
        "page": BOOKING + "/return?places=0",
        "action": "/return",
        "fields": {"place": 0, "amount": 8000},
    },
}


def hidden_fields(page: str, action: str) -> tuple[str, dict[str, str]]:
    """Returns the path of the form whose action ends as given, and its hidden fields."""
    form = re.search(rf'action="(?:http://[^/]+)?([^"]*{action})[^"]*"(.*?)</form>', page, re.S)
    if not form:
        raise Failure(f"the page has no form for {action}")
    fields = re.findall(r'type="hidden" name="([^"]*)" value="([^"]*)"', form[2])
    return form[1], {name: html.unescape(value) for name, value in fields}


def send(world: World, request: JsonObject, must_succeed: bool) -> str:
    port = world.playground.ports.http
    headers = {"Cookie": world.fill("rowlock_session=<customer.accessToken>")}
    if "action" in request:
        _, page, received = exchange(port, "GET", request["page"], headers)
        path, hidden = hidden_fields(page.decode(), request["action"])
        headers["Cookie"] += "".join(f"; {cookie.partition(';')[0]}" for cookie in received.get_all("Set-Cookie", []))
        headers["Content-Type"] = "application/x-www-form-urlencoded"
        body = urlencode(hidden | request["fields"], doseq=True).encode()
        status, _, received = exchange(port, "POST", request.get("postTo", path), headers, body)
        world.reset()
    else:
        status, _, received = exchange(port, "GET", f"{request['page']}?{urlencode(request['fields'], True)}", headers)

    # A form that fails is answered with a redirect too, and its message in a cookie.
    location = received.get("Location", "")
    if status >= (400 if must_succeed else 500) or (must_succeed and location.startswith(("/message", "/sign-in"))):
        raise Failure(f"the answer is {status} {location[:100]}")
    return f"{status} {location[:100]}"


def prepare(sample: JsonObject, field: str, extreme: values.Extreme | None, world: World) -> Callable[[], str]:
    """Without an extreme, the field is sent as often as possible."""
    request = world.fill_for(sample)
    name = world.fill(field)
    valid = request["fields"][name]
    request["fields"][name] = values.as_text(extreme(valid, FIELD_BYTES)) if extreme else [valid] * COPIES
    return partial(send, world, request, False)


def prepare_valid(sample: JsonObject, world: World) -> Callable[[], str]:
    return partial(send, world, world.fill_for(sample), True)


def probes() -> Iterator[Probe]:
    for name, sample in SAMPLES.items():
        yield Probe(f"shop {name} sample", partial(prepare_valid, sample), True)
        for field, valid in sample["fields"].items():
            for label, extreme in [*values.extremes(valid, {}, FIELD_BYTES), ("most copies", None)]:
                is_quick = label.endswith(str(2**32 - 1))
                yield Probe(f"shop {name} {field} = {label}", partial(prepare, sample, field, extreme), is_quick)
