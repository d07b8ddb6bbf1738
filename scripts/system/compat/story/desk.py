"""Sales and shifts at the desk."""

from harness.api import at
from harness.timing import DAY, rfc3339
from harness.values import Json, JsonObject

from compat.story.client import Story


def desk_sale(story: Story, tender: str, count: int = 1, section: str = "Stalls") -> Json:
    order = {"seatIds": story.free_seats(story["gala"], count, section)}
    held = story.keyed(f"/events/{story['gala']}/bookings", "clerk", order, same=["bookingId", "bookingReference"])
    paid = (
        {"reason": "press"}
        if tender == "complimentary"
        else {"amount": held["totalAmount"], "reference": f"till-{story.some(1, 999)}"}
    )
    seller = "manager" if tender == "complimentary" else "clerk"
    return story.keyed(at(held, "/confirm-direct"), seller, {"tender": tender} | paid, same=["bookingId", "status"])


def closed_shift(story: Story) -> None:
    """Sales with every tender, their buyers, a refund that is paid at the desk and one that is owed."""
    till = story["till"] = {"currency": "EUR", "organisationId": story["organisation"]}
    story.post("/shifts", "clerk", till | {"cashFloat": story.some(100, 200)})
    cash, card, invoice, _ = (desk_sale(story, tender, 2) for tender in ["cash", "card", "invoice", "complimentary"])
    for sale in (card, invoice):
        buyer = {
            "name": story.title("Buyer"),
            "email": story.address("buyer"),
            "phone": "+46 8 123456",
            "address": "Storgatan 1\nLund",
        }
        story.put(at(sale, "/buyer"), "clerk", buyer)
    story.delete(at(card, "/buyer"), "manager")
    story.keep(f"/events/{story['gala']}/bookings?q={buyer['email']}", "owner")
    for sale in (cash, invoice):
        story.post(at(sale, "/refund"), "manager", {"places": [0], "reason": "bought too many"})
    story.keyed(at(cash, "/refunds/0/settle"), "manager", {"reference": "paid from the till"})
    story.post("/shifts/close", "clerk", till | {"counted": story.some(200, 400) + 0.5})


def open_shift(story: Story) -> None:
    story.post("/shifts", "clerk", story["till"] | {"cashFloat": story.some(50, 99)})
    dearer_exchange(story, desk_sale(story, "cash", 1, "Balcony&row=B"))
    span = f"organisationId={story['organisation']}&from={rfc3339(story.began - DAY)}&to={rfc3339(story.began + DAY)}"
    story["shifts"] = f"/shifts?{span}"
    for form in ("json", "csv"):
        story.keep(f"{story['shifts']}&format={form}", "owner")


def dearer_exchange(story: Story, sale: JsonObject) -> None:
    wish = {"seatIds": story.free_seats(story["gala"], 1)}
    missing = story.ask("POST", at(sale, "/exchange"), "clerk", wish).body
    paid = {"tender": "cash", "amount": missing["difference"], "reference": "till-0"}
    story.keyed(at(sale, "/exchange"), "clerk", wish | {"paid": paid})
