"""Sales from format 2 on: rules for buyers, sent tickets, visits, imported orders, taxes, rounding and refunds."""

from harness.api import at
from harness.timing import DAY, rfc3339
from harness.values import Json

from compat.story.client import Story
from compat.story.pages import keep_purchases
from compat.story.theatre import card_sale, desk_hold, play, scan


def guest_sale(story: Story, event: str, who: str, address: str) -> Json:
    held = story.hold(event, None, 2, buyer={"name": story.title("Guest"), "email": address})
    story.callers[who] = {"secret": held["orderToken"]}
    return story.pay(held, who)


def corrected_addresses(story: Story) -> None:
    event = play(story, "Comedy of Errors")
    for who, choice, admits in [("kept", "keepCodes", True), ("recalled", "recallTickets", False)]:
        sale = card_sale(story, event, 1)
        sale = story.put(at(sale, "/buyer"), "director", {"email": story.address(f"wrong-{who}")})
        buyer = {"name": story.title("Guest"), "email": story.address(who), choice: True}
        story.put(at(sale, "/buyer"), "director", buyer)
        scan(story, event, sale["tickets"][0]["code"], admits)


def buyer_rules(story: Story) -> None:
    """Limits by the address of an account, a guest and a deleted guest; new codes; and an event for accounts only."""
    event, best = play(story, "Monologue", maxSeatsPerUser=2), {"bestAvailable": {"quantity": 1}}
    addresses = [story.callers["patron"]["email"], story.address("visitor"), story.address("forgotten")]
    own = story.buy(event, "patron", 2)
    story.keep(at(guest_sale(story, event, "visitor", addresses[1])), "visitor")
    forgotten = guest_sale(story, event, "forgotten", addresses[2])
    story.delete(at(forgotten, "/buyer"), "forgotten")
    story.refused("GET", at(forgotten), "forgotten")
    story["limited"] = {"event": event, "addresses": addresses}
    mistyped = guest_sale(story, event, "mistyped", story.address("mistyped"))
    story.put(at(mistyped, "/buyer"), "director", {"name": story.title("Guest"), "email": story.address("corrected")})
    renewed = story.post(at(own, "/new-codes"), "patron")
    for sale, admits in [(mistyped, False), (own, False), (renewed, True), (forgotten, True)]:
        scan(story, event, sale["tickets"][0]["code"], admits)
    story.keep("/users/me/export", "visitor", ignore=["exportedAt"])
    strict = play(story, "Opening")
    story.put(f"/events/{strict}/limits", "director", {"accountsOnly": True, "verifiedOnly": True})
    story.refused("POST", "/bookings", None, {"eventId": strict, "buyer": {"email": addresses[1]}} | best)


def sent_tickets_and_visits(story: Story) -> None:
    event = play(story, "Musical")
    story.put(f"/events/{event}/refund-policy", "director", {"hoursBefore": 2, "percent": story.some(5, 15)})
    sale = story.buy(event, "patron", 6)
    given, mailed, recalled, left, back, unused = sale["tickets"]
    friends = [story.callers["friend"]["email"], story.address("neighbour"), story.address("stranger")]
    for ticket, address in zip((given, mailed, recalled), friends, strict=True):
        story.post(f"/tickets/{ticket['ticketId']}/send", "patron", {"email": address})
        scan(story, event, ticket["code"], admits=False)
    links = ["/ticket-links/" + story.playground.mailed(address, r"/t/([^\s/?#]+)") for address in friends[1:]]
    scan(story, event, story.post(f"/tickets/{recalled['ticketId']}/take-back", "patron")["code"], admits=True)
    scan(story, event, story.get(f"/tickets/{given['ticketId']}", "friend")["code"], admits=True)
    for link in links:
        story.keep(link, ignore=["qrCode"])
    story["sentTicket"] = f"/tickets/{mailed['ticketId']}"
    story.put(f"/events/{event}/transfers", "director", {"allowed": False})
    story.keep(f"/events/{event}/transfers", "director")
    story.refused("POST", f"/tickets/{unused['ticketId']}/send", "patron", {"email": friends[0]})
    for ticket, verbs in [(left, ["redeem", "leave"]), (back, ["redeem", "leave", "redeem"])]:
        for verb in verbs:
            story.post(f"/tickets/{verb}", "director", {"code": ticket["code"], "door": "Foyer"})
        scan(story, event, ticket["code"], admits=ticket is left)
    story.refused("POST", at(sale, "/refund"), "patron", {"places": [left["place"]], "reason": "left early"})
    story.keep(at(sale, f"/return-quote?places={unused['place']}"), "patron")


def imported_orders(story: Story) -> None:
    event = play(story, "Operetta", publish=False)
    codes = [f"00{story.some(10**10, 10**11 - 1)}" for _ in range(4)]
    buyers = [f"{story.title('Buyer')},{story.address('subscriber')}" for _ in range(2)]
    lines = [
        f"A-10{seat // 2},Stalls,2,{seat + 1},{story.some(20, 50)}.50,{code},{buyers[seat // 2]}"
        for seat, code in enumerate(codes)
    ]
    table = {"orderList": "\n".join(["Order,Section,Row,Seat,Price,Barcode,Name,Email", *lines, ""])}
    story["orderImport"] = {"path": f"/events/{event}/bookings/import", "request": table}
    story.post(story["orderImport"]["path"], "director", table)
    story.post(f"/events/{event}/publish", "director")
    story.post("/tickets/redeem", "director", {"code": codes[0], "door": "Foyer", "eventId": event})
    search = f"/events/{event}/bookings?q=A-101"
    (order,) = story.get(search, "director")["bookings"]
    story.post(at(order, "/refund"), "director", {"places": [1], "reason": "ill"})
    story.keep(search, "director")
    for code, admits in zip(codes, [False, True, True, False], strict=True):
        scan(story, event, code, admits)


def taxes_rounding_and_refunds(story: Story) -> None:
    event = play(story, "Pantomime", prices={"Stalls": story.random.choice([31.2, 43.3, 52.1])})
    base = f"/events/{event}"
    taxes = [
        {"name": "Sales tax", "percent": 5, "included": False},
        {"name": "Ticket tax", "percent": 9.975, "included": False, "additional": True},
    ]
    story.put(base + "/taxes", "director", {"taxes": taxes})
    story.put(base + "/fees", "director", {"fees": [{"name": "Service", "perPlace": 1.3, "waivedIfFree": True}]})
    story.put(base + "/ticket-types", "director", {"ticketTypes": [{"name": "Adult"}, {"name": "Baby", "percent": 0}]})
    story.keep(base + "/quote?category=Stalls&ticketType=Adult")
    story.pay(story.hold(event, "patron", 2, ticketTypes=["Adult", "Baby"]), "patron")
    cash, card = desk_hold(story, event, 2, withoutFees=True), card_sale(story, event, 2)
    rounded = {"tender": "cash", "amount": round(cash["totalAmount"] * 20) / 20, "reference": "till 1"}
    story.keyed(at(cash, "/confirm-direct"), "director", rounded, same=["bookingId", "status", "paidAmount"])
    story.post(at(cash, "/refund"), "director", {"places": [0], "reason": "ill", "tender": "cash"})
    story.post(at(card, "/refund"), "director", {"places": [0], "reason": "ill"})
    owed = story.get(base + "/refunds?owed=true", "director")["refunds"][0]["number"]
    story.keyed(at(card, f"/refunds/{owed}/settle"), "director", {"reference": "till 1", "tender": "cash"})
    reduced, used, exchanged = (story.buy(event, "patron", 2) for _ in range(3))
    goodwill = {"amount": story.some(5, 15), "reason": "pillar"}
    story.keyed(at(reduced, "/refund"), "director", goodwill, same=["bookingId", "priceReduction", "totalAmount"])
    story.refused("POST", at(reduced, "/refund"), "director", goodwill | {"amount": reduced["totalAmount"]})
    story["reduced"] = at(reduced)
    story.post("/tickets/redeem", "director", {"code": used["tickets"][0]["code"], "door": "Foyer"})
    transfer = {"places": [0], "reason": "draught", "includeUsed": True, "tender": "invoice", "reference": "bank 4711"}
    story.keyed(at(used, "/refund"), "director", transfer, same=["bookingId", "seats", "remainingAmount"])
    story.put(base + "/prices", "director", {"prices": {"Stalls": story.some(60, 70)}})
    story.post(at(exchanged, "/exchange"), "director", {"givePlaces": [0], "seatIds": story.free_seats(event, 1)})


def treasurers_reports(story: Story) -> None:
    ours = f"organisationId={story['theatre']}"
    for scope in [ours, ours + "&format=csv", f"run={story['run']}", f"event={story['runDate']}"]:
        story.keep(f"/reports/treasurer?{scope}", "director")
    story.keep(f"/reports/treasurer?organisationId={story['organisation']}", "owner")
    story.keep(f"/shifts?{ours}&from={rfc3339(story.began - DAY)}&to={rfc3339(story.began + DAY)}", "director")
    events = ",".join(event for event, it in story.events.items() if it["who"] == "director")
    for by in ["event", "day", "ticket-type", "tax"]:
        story.keep(f"/reports/sales?events={events}&by={by}", "director")
    for who in ["patron", "friend"]:
        keep_purchases(story, who)
