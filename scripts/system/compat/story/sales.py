"""Online sales, and what follows them: refunds, exchanges, chargebacks and fraud reviews."""

from harness.api import at, credentials, payment

from compat.story.client import Story
from compat.story.doors import turned_away


def purchases(story: Story) -> None:
    """Sales online: by name, best available, standing, with ticket types, and after trouble with the card."""
    gala = story["gala"]
    order = {
        "eventId": gala,
        "seatIds": story.free_seats(gala, 3),
        "ticketTypes": ["Adult", "Child", "Member"],
        "areas": [{"areaId": story.area(gala), "quantity": 2, "ticketTypes": ["Adult", "Member"]}],
    }
    held = story.keyed(
        "/bookings", "anna", order, same=["bookingId", "bookingReference", "seats", "totalAmount", "createdAt"]
    )
    story["goodCodes"] += [
        ticket["code"] for ticket in story.keyed(at(held, "/payment"), "anna", payment(held))["tickets"]
    ]
    story.refused("POST", "/bookings", "fan-0", {"eventId": gala, "seatIds": order["seatIds"]})
    story.refused(
        "POST", "/bookings", "fan-0", {"eventId": gala, "bestAvailable": {"quantity": 1, "ticketTypes": ["Member"]}}
    )
    story.refused("GET", at(held), "ben")
    best = {"quantity": story.some(2, 4), "categories": ["Stalls"], "together": "adjacent"}
    story["refundable"] = at(story.pay(story.post("/bookings", "ben", {"eventId": gala, "bestAvailable": best}), "ben"))
    seats = [it["id"] for it in story.get(f"/events/{gala}/seats?section=Stalls")["seats"] if it["row"] == "E"][:2]
    story.pay(
        story.post("/bookings", "cleo", {"eventId": gala, "seatIds": seats, "ticketTypes": ["Adult", "Carer"]}), "cleo"
    )
    purchase_after_card_trouble(story)
    story.put(f"/events/{gala}/prices", "owner", {"prices": {"Stalls": story.some(91, 99), "Balcony": 35, "Floor": 21}})


def purchase_after_card_trouble(story: Story) -> None:
    held = story.hold(story["gala"], "ben", 3)
    story.keyed(at(held, "/extend"), "ben", same=["bookingId"])
    held = story.keyed(at(held, "/release"), "ben", {"places": [1]}, same=["bookingId", "seats", "totalAmount"])
    story.ask("POST", at(held, "/payment"), "ben", payment(held, "pm_card_visa_chargeDeclined"))
    asked = story.pay(held, "ben", "pm_card_threeDSecure2Required")
    story.post(
        f"/payments/{asked['paymentId']}/authenticate",
        "ben",
        {"clientSecret": asked["action"]["clientSecret"], "success": True},
    )
    story.pay(held, "ben", "pm_card_threeDSecure2Required")


def guests(story: Story) -> None:
    """Buyers without an account, and one whose account is deleted."""
    for who, address in [("guest", story.address("guest")), ("cleo as a guest", story.callers["cleo"]["email"])]:
        held = story.hold(story["gala"], None, story.some(1, 2), buyer={"name": story.title("Guest"), "email": address})
        story.callers[who] = {"secret": held["orderToken"]}
        story["goodCodes"].append(story.pay(held, who)["tickets"][0]["code"])
        story.keep(at(held), who)
    story.post(at(held, "/resend"), "owner")
    story.post("/auth/booking-links", None, {"email": address})
    story.keep("/users/me/guest-bookings", "cleo")
    story.register("leaver")
    story.buy(story["gala"], "leaver", 1)
    story.delete("/users/me", "leaver", {"password": story.callers["leaver"]["password"]})
    story.refused("POST", "/auth/login", body=credentials(story.callers.pop("leaver")))


def refunds_and_chargebacks(story: Story) -> None:
    """Refunds, returns, exchanges and chargebacks. Some receipts are issued before them, and some after."""
    gala = story["gala"]
    refunded, returned, whole, exchanged, disputed, won = (
        story.buy(gala, who, count)
        for who, count in [("anna", 3), ("ben", 2), ("cleo", 1), ("anna", 2), ("ben", 1), ("cleo", 1)]
    )
    story.get(at(refunded, "/receipts"), "anna")
    story.keyed(
        at(refunded, "/refund"),
        "owner",
        {"places": [1], "reason": "broken seat", "block": True},
        same=["bookingId", "seats"],
    )
    story.keyed(at(returned, "/refund"), "ben", {"places": [0], "reason": "ill"}, same=["bookingId", "seats"])
    story.post(at(whole, "/refund"), "owner", {"reason": "goodwill"})
    wish = {"givePlaces": [1], "areas": [{"areaId": story.area(gala), "quantity": 1}]}
    story.keyed(at(exchanged, "/exchange"), "owner", wish, same=["bookingId", "seats", "totalAmount"])
    for sale in (disputed, won):
        dispute = {"reference": "arn-7453", "amount": sale["totalAmount"], "reason": "fraudulent", "voidTickets": True}
        story.keyed(at(sale, "/chargebacks"), "owner", dispute, same=["bookingId"])
    story.post(at(won, "/chargebacks/arn-7453/reverse"), "owner")
    story["goodCodes"] += [refunded["tickets"][0]["code"], won["tickets"][0]["code"]]
    for ticket in [refunded["tickets"][1], whole["tickets"][0], exchanged["tickets"][1], disputed["tickets"][0]]:
        turned_away(story, ticket)


def fraud(story: Story) -> None:
    """Orders that are under review, were approved, and were rejected as fraud."""
    event = story.event("Final")
    story.put(f"/events/{event}/risk", "owner", {"lookFrom": 30, "refuseFrom": 500})
    waiting, fine, false = (
        story.pay(story.hold(event, who), who, "pm_card_riskLevelElevated") for who in ["anna", "ben", "cleo"]
    )
    story.post(at(fine, "/judgement"), "owner", {"fine": True})
    story.post(at(false, "/judgement"), "owner", {"fine": False})
    story["underReview"] = at(waiting)
    story.keep(f"/events/{event}/risk/orders?waiting=true", "owner")
