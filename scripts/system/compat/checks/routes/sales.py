"""Sales online and at the desk, what follows them, and tickets at the door."""

import time

from harness.api import at, payment
from harness.timing import later_than, rfc3339, wait_for

from compat.checks.routes.patterns import has
from compat.checks.routes.writer import Writer

CONFIRMED, VALID, REDEEMED = ({"status": it} for it in ["CONFIRMED", "VALID", "REDEEMED"])


def holds_and_payments(api: Writer) -> None:
    event = api.event("Concert")
    seats = api.free_seats(event, 3)
    hold = api.write("POST", "/bookings", "anna", {"eventId": event, "seatIds": seats})
    held = hold.then("/bookings/{bookingId}", {"seats": [{"id": it} for it in seats]})
    api.write("POST", at(held, "/extend"), "anna").then(at(held), {"expiresAt": later_than(held["expiresAt"])})
    released = api.write("POST", at(held, "/release"), "anna", {"places": [2]})
    held = released.then(at(held), {"seats": [{"id": it} for it in seats[:2]]})
    api.write("POST", at(held, "/payment"), "anna", payment(held)).then(at(held), CONFIRMED | {"tickets": [VALID] * 2})
    best = {"eventId": event, "bestAvailable": {"quantity": 2, "categories": ["Stalls"], "together": "adjacent"}}
    held = api.write("POST", "/bookings", "ben", best).gives({"seats": [{"section": "Stalls"}] * 2})
    api.write("DELETE", at(held), "ben").then(at(held), {"status": "CANCELLED"})
    areas = {"areas": [{"areaId": api.area(event), "quantity": 2}]}
    held = api.write("POST", "/bookings", "ben", {"eventId": event} | areas).gives(areas)
    asked = api.pay(held, "ben", "pm_card_threeDSecure2Required")
    proof = {"clientSecret": asked["action"]["clientSecret"], "success": True}
    passed = api.write("POST", f"/payments/{asked['paymentId']}/authenticate", "ben", proof)
    passed.expect("the payment", api.pay(held, "ben", "pm_card_threeDSecure2Required"), CONFIRMED)


def guests(api: Writer) -> None:
    address, mail = api.address("tourist"), api.playground
    held = api.hold(api.event("Matinee"), None, buyer={"name": "A Tourist", "email": address})
    api.bearers["tourist"] = held["orderToken"]
    api.write("POST", at(held, "/payment"), "tourist", payment(held)).then(at(held), CONFIRMED)
    wait_for("the tickets", lambda: mail.emails(address))
    api.write("POST", at(held, "/resend")).causes("an email", lambda: mail.emails(address)[1:])
    asked = api.write("POST", "/auth/booking-links", None, {"email": address})
    asked.causes("an email", lambda: mail.emails(address)[2:])


def refunds_and_chargebacks(api: Writer) -> None:
    event = api.event("Revue", prices={"Stalls": 40, "Balcony": 30, "Floor": 20})
    api.put(f"/events/{event}/refund-policy", "owner", {"hoursBefore": 48, "percent": 10})
    sale = at(api.buy(event, "anna", 3))
    for place, who, amount in [(0, "owner", 40), (1, "anna", 36)]:
        refunded = api.write("POST", sale + "/refund", who, {"places": [place], "reason": "ill"})
        refunded.then(sale, {"refunds": has({"amount": amount})})
    areas = {"areas": [{"areaId": api.area(event), "quantity": 1}]}
    exchanged = api.write("POST", sale + "/exchange", body={"givePlaces": [2]} | areas)
    exchanged.then(sale, areas | {"refunds": has({"amount": 20})})
    sale, dispute = at(api.buy(event, "ben", 1)), {"reference": "arn-1", "amount": 40, "reason": "fraudulent"}
    disputed = api.write("POST", sale + "/chargebacks", body=dispute | {"voidTickets": True})
    disputed.then(sale, {"chargebacks": [dispute | {"ticketsVoid": True}]})
    api.write("POST", sale + "/chargebacks/arn-1/reverse").then(sale, {"chargebacks": [{"reversedAt": bool}]})


def fraud_review(api: Writer) -> None:
    event, limits = api.event("Derby"), {"lookFrom": 30, "refuseFrom": 500}
    api.write("PUT", f"/events/{event}/risk", body=limits).then(f"/events/{event}/risk", limits)
    sale = at(api.pay(api.hold(event, "anna"), "anna", "pm_card_riskLevelElevated"))
    api.write("POST", sale + "/judgement", body={"fine": True}).then(sale, {"risk": {"status": "FINE"}})


def desk(api: Writer) -> None:
    event = api.event("Operetta", prices={"Stalls": 40, "Balcony": 30, "Floor": 20})
    till = {"currency": "EUR", "organisationId": api["organisation"]}
    api.write("POST", "/shifts", body=till | {"cashFloat": 100}).gives({"expected": 100})
    hold = api.write("POST", f"/events/{event}/bookings", body={"seatIds": api.free_seats(event, 2)})
    sale, paid = at(hold.gives({"totalAmount": 80})), {"tender": "cash", "amount": 80, "reference": "till 1"}
    api.write("POST", sale + "/confirm-direct", body=paid).then(sale, CONFIRMED | {"receipts": [paid]})
    buyer = {"name": "Bo Ek", "email": api.address("caller"), "phone": "+46 8 123456", "address": "Storgatan 1\nLund"}
    api.write("PUT", sale + "/buyer", body=buyer).then(sale, {"buyer": buyer})
    api.write("DELETE", sale + "/buyer").then(sale, lambda it: "email" not in it.get("buyer", {}))
    api.post(sale + "/refund", "owner", {"places": [0], "reason": "bought too many"})
    settled = api.write("POST", sale + "/refunds/0/settle", body={"reference": "paid from the till"})
    settled.then(sale, {"refunds": [{"amount": 40, "status": "PAID"}]})
    api.write("POST", "/shifts/close", body=till | {"counted": 139.5}).gives({"closedAt": bool, "difference": -0.5})
    table = {"orderList": "Order,Section,Row,Seat,Price,Barcode\nA-1,Stalls,C,1,20.50,0012345678901\n"}
    imported = api.write("POST", f"/events/{event}/bookings/import", body=table)
    imported.then(f"/events/{event}/bookings", {"bookings": has({"oldOrderNumber": "A-1", "totalAmount": 20.5})})


def tickets(api: Writer) -> None:
    sale, ben = api.buy(api.event("Musical"), "anna", 4), {"email": api.callers["ben"]["email"]}
    passed, sent, void, kept = (f"/tickets/{it['ticketId']}" for it in sale["tickets"])
    renewed = api.write("POST", at(sale, "/new-codes"), "anna")
    renewed.then(kept, VALID | {"code": lambda it: it != sale["tickets"][3]["code"]})
    api.write("POST", passed + "/transfer", "anna", ben).then(passed, VALID, "ben")
    address = api.address("cousin")
    api.write("POST", sent + "/send", "anna", {"email": address}).then(at(sale), {"tickets": has({"sentTo": address})})
    api.write("POST", sent + "/take-back", "anna").then(sent, VALID | {"code": bool, "sentTo": None})
    api.write("POST", void + "/void", body={"reason": "stolen"}).then(void, {"status": "VOID"}, "anna")


def door(api: Writer) -> None:
    event = api.event("Circus")
    (ticket,) = api.buy(event, "anna", 1)["tickets"]
    path, scan = f"/tickets/{ticket['ticketId']}", {"code": ticket["code"], "door": "North"}
    api.write("POST", "/tickets/redeem", body=scan).then(path, REDEEMED, "anna")
    api.write("POST", path + "/unredeem").then(path, VALID, "anna")
    offline = scan | {"scanId": "north-1", "scannedAt": rfc3339(time.time() + 1)}
    api.write("POST", f"/events/{event}/scans", body={"scans": [offline]}).then(path, REDEEMED, "anna")
    api.write("POST", "/tickets/leave", body=scan).then(path, VALID, "anna")


STEPS = [holds_and_payments, guests, refunds_and_chargebacks, fraud_review, desk, tickets, door]
