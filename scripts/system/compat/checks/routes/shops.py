"""A sale through an organisation's own shop, with its own payment provider."""

from harness.api import at

from compat.checks.routes.writer import Writer
from compat.shop_provider import ShopPayment


def own_shop(api: Writer) -> None:
    if "/events/{eventId}/holds" not in api.session.record["openapi"]["paths"]:
        return  # No program that was written against this release sends these requests.
    base, event = f"/organisations/{api['organisation']}", api.event("Revue")
    api.bearers["operator"] = api.playground.token("admin", "operator")
    key = {"name": "Shop", "role": "seller", "scopes": ["customers:act", "payments:write"]}
    api.bearers["shop"] = api.post(base + "/api-keys", "operator", key)["key"]
    own = {"customer": "4711", "reference": event, "metadata": {"campaign": "spring"}}
    hold = api.write("POST", f"/events/{event}/holds", "shop", own | {"bestAvailable": {"quantity": 1}})
    held = hold.then(f"{base}/orders/{event}", own)
    attempts, amount = at(held, "/attempts"), {"amountMinor": held["totalMinor"]}
    api.write("POST", attempts, "shop", amount).then(at(held), {"payment": {"state": "OPEN"}})
    api.write("POST", attempts + "/1/fail", "shop").then(at(held), {"payment": {"state": "FAILED"}})
    api.post(attempts, "shop", amount)
    intent = {"intent": "pay-1"}
    api.write("PUT", attempts + "/2/intent", "shop", intent).then(at(held), {"payment": intent})
    api.write("POST", attempts + "/2/authorize", "shop").then(at(held), {"payment": {"state": "AUTHORIZED"}})
    api.write("POST", attempts + "/2/confirm", "shop", intent).then(at(held), {"status": "CONFIRMED"})


def checkout(api: Writer) -> None:
    """Uses the API key of `own_shop`."""
    if not api.release_has("POST", "/bookings/{bookingId}/checkout"):
        return
    order = {"customer": "4711", "bestAvailable": {"quantity": 1}}
    held = api.post(f"/events/{api.event('Variety')}/holds", "shop", order)

    payment = ShopPayment(api, "shop", at(held))
    request = payment.request("pay", amountMinor=held["totalMinor"])
    begun = api.write("POST", at(held, "/checkout"), "shop", request)
    last_step = payment.finish(request, begun.gives({"call": {"name": "create"}}))
    begun.expect("the last step", last_step, {"outcome": "sold", "booking": {"status": "CONFIRMED"}})


STEPS = [own_shop, checkout]
