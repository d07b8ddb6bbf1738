"""The terms of sale of an event that the release stored and sold for, if the record names one."""

from harness.api import at
from harness.values import JsonObject

from compat.checks.routes.patterns import has, lacks
from compat.checks.routes.writer import Writer


def stored_event(api: Writer) -> str:
    return api.get(api["underReview"], "owner")["eventId"] if "underReview" in api.known else api.event("Final")


def prices_and_rules(api: Writer) -> None:
    event = stored_event(api)
    base, terms = f"/events/{event}", f"/events/{event}/terms"
    prices = {"prices": {"Stalls": 60, "Balcony": 35.5, "Floor": 21}}
    api.write("PUT", base + "/prices", body=prices).then(base + "/prices", prices)
    lists: JsonObject = {
        "/fees": {"fees": [{"name": "Postage", "perBooking": 2}, {"name": "Upkeep", "percent": 10}]},
        "/taxes": {"taxes": [{"name": "VAT", "percent": 20, "fees": ["Postage"]}, {"name": "VAT", "percent": 7}]},
        "/ticket-types": {"ticketTypes": [{"name": "Adult"}, {"name": "Child", "percent": 50, "maxPerBooking": 4}]},
        "/capacities": {"capacities": [{"name": "Children", "places": 9, "ticketTypes": ["Child"]}]},
    }
    for page, body in lists.items():
        api.write("PUT", base + page, body=body).then(terms, body)
    api.expect("a hold at these prices", api.hold(event, "ben", ticketTypes=["Adult", "Child"]), {"totalAmount": 101})
    limits, policy = {"maxPlacesPerOrder": 8, "maxHeldPlaces": 20}, {"hoursBefore": 48, "percent": 10}
    api.write("PUT", base + "/limits", body=limits).then(terms, {"limits": limits})
    api.write("PUT", base + "/refund-policy", body=policy).then(terms, {"refundPolicy": policy})
    api.write("DELETE", base + "/refund-policy").then(terms, {"refundPolicy": None})
    api.write("PUT", base + "/transfers", body={"allowed": False}).then(base + "/transfers", {"allowed": False})


def promotions(api: Writer) -> None:
    event, code = stored_event(api), {"code": "AUTUMN"}
    base, terms = f"/events/{event}/promotions", f"/events/{event}/terms"
    promotion = code | {"perBooking": 5, "maxUses": 50, "until": api.date()}
    api.write("POST", base, body=promotion).then(terms, {"promotions": [promotion]})
    held = api.hold(event, "anna")
    api.write("POST", at(held, "/promotion"), "anna", code).then(at(held), {"discount": 5})
    api.write("DELETE", at(held, "/promotion"), "anna").then(at(held), {"totalAmount": held["totalAmount"]})
    api.write("DELETE", base + "/AUTUMN").then(terms, {"promotions": [{"closed": True}]})


def channels(api: Writer) -> None:
    event = stored_event(api)
    base, terms, channel = (f"/events/{event}{it}" for it in ["", "/terms", "/channels/Friends"])
    seats, rules = api.free_seats(event, 3), {"maxPlaces": 10, "quotas": {"Floor": 5}, "closesAt": api.date()}
    api.write("PUT", channel, body=rules).then(terms, {"channels": has(rules)})
    kept = api.write("POST", channel + "/seats", body={"seatIds": seats})
    kept.then(terms, {"channels": has({"keptSeatIds": seats})})
    freed = api.write("POST", base + "/free-seats", body={"seatIds": seats[2:]})
    freed.then(terms, {"channels": has({"keptSeatIds": seats[:2]})})
    codes = {"codes": ["friend"]}
    api.write("POST", channel + "/codes", body=codes).then(terms, {"codes": has({"code": "friend"})})
    order = {"eventId": event, "seatIds": seats[:2], "accessCode": "friend"}
    api.write("POST", "/bookings", "anna", order).gives({"channel": "Friends"})
    api.write("POST", base + "/revoke-codes", body=codes).then(terms, {"codes": has({"revoked": True})})
    api.write("DELETE", channel).then(terms, {"channels": has({"name": "Friends", "released": True})})


def blocks(api: Writer) -> None:
    event = stored_event(api)
    base, blocked = f"/events/{event}", f"/events/{event}/blocked"
    seats, reason = {"seatIds": api.free_seats(event, 2)}, {"reason": "camera"}
    api.write("POST", base + "/block-seats", body=seats | reason).then(blocked, {"seats": has(seats | reason)})
    api.write("POST", base + "/unblock-seats", body=seats).then(blocked, {"seats": lacks(reason)})
    places = {"areaId": api.area(event), "quantity": 5, "reason": "larger stage"}
    api.write("PUT", base + "/blocked-places", body=places).then(blocked, {"places": [places]})


STEPS = [prices_and_rules, promotions, channels, blocks]
