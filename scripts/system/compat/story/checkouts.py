"""What format 4 adds to an own shop: checkouts, shared references, and refunds that are pending or have failed."""

from harness.api import at
from harness.values import Json

from compat.shop_provider import ShopPayment
from compat.story.client import Story
from compat.story.orchestra import MANAGER, concerts

SHOP = "orchestra's shop"


def hold(story: Story, event: str, reference: str, **more: Json) -> Json:
    order = {"customer": "4711", "reference": reference, "bestAvailable": {"quantity": 1}}
    return story.post(f"/events/{event}/holds", SHOP, order | more)


def pay(story: Story, held: Json, charge_status: str = "charged") -> ShopPayment:
    payment = ShopPayment(story, SHOP, at(held), charge_status=charge_status, refund_status="pending")
    payment.run("pay", amountMinor=held["totalMinor"])
    return payment


def checkout_of_two_dates(story: Story) -> None:
    scopes = ["customers:act", "payments:write", "refunds:write", "bookings:read"]
    key = {"name": "Shop", "role": "manager", "scopes": scopes, "password": story.callers[MANAGER]["password"]}
    story.callers[SHOP] = {"secret": story.post(f"/organisations/{story['orchestra']}/api-keys", MANAGER, key)["key"]}

    events = concerts(story, "Matinee", 2, soldBy="api")
    lead, part = (hold(story, event, "both", sharesReference=True) for event in events)
    total = lead["totalMinor"] + part["totalMinor"]
    ShopPayment(story, SHOP, at(lead)).run("pay", amountMinor=total, withBookingIds=[part["bookingId"]])

    story.keep("/organisations/me/orders/both?customer=4711", SHOP)
    story.keep(f"/events/{events[1]}/bookings?format=csv&shopReference=true", MANAGER)


def unfinished_refunds(story: Story) -> None:
    """Leaves three refunds pending: a first attempt, a second one after a failure, and that of a late charge."""
    (event,) = concerts(story, "Encore", 1, soldBy="api")
    pending, failed = (pay(story, hold(story, event, reference)) for reference in ["pending", "failed"])
    failed.refund_status = "paid"
    for payment in (pending, failed):
        story.post(payment.path + "/refund", SHOP, {"reason": "ill"})
        payment.run("refund")

    failed.stored["refunds"][0]["status"], failed.refund_status = "failed", "pending"
    failed.resume()

    # The first payment is charged after the customer has paid again.
    held = hold(story, event, "late")
    late = pay(story, held, charge_status="declined")
    pay(story, held)
    late.stored["status"] = {"kind": "charged"}
    late.resume()

    payments = {"pending": pending, "failed": failed, "late": late}
    story["shopRefunds"] = {name: {"path": it.path, "stored": it.stored} for name, it in payments.items()}
    for page in ["owed-refunds", "late-charges", "orders/pending", "orders/failed"]:
        story.keep(f"/organisations/me/{page}", SHOP)
