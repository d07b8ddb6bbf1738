"""The organisation that gets what format 4 adds, and changes that reach all dates of a purchase.

The orchestra is an organisation of its own, so that it changes nothing that checks look for among the theatre's orders.
"""

from harness.api import at, payment
from harness.timing import rfc3339, wait_for
from harness.values import Json

from compat.story.client import Story
from compat.story.organisations import create_organisation
from compat.story.pages import keep_purchases
from compat.story.venues import seat_list, venue

MANAGER = "impresario"
CITY = ("Luzern", "CH", "Europe/Zurich", 47.0502, 8.3093)
PRICE = 40
# This is more than the price of one seat, and less than that of two.
DISCOUNT = 60
TICKET_TYPES = [{"name": "Adult"}, {"name": "Reduced", "percent": 50}]


def concerts(story: Story, kind: str, count: int, hall: str = "auditorium", **more: Json) -> list[str]:
    events = [story.event(kind, hall, MANAGER, currency="CHF", prices={"Stalls": PRICE}, **more) for _ in range(count)]
    for event in events:
        story.put(f"/events/{event}/ticket-types", MANAGER, {"ticketTypes": TICKET_TYPES})
    return events


def scan(story: Story, event: str, code: str, admits: bool) -> None:
    """Notes a code or card that must admit once at the orchestra's door, or must be refused there."""
    request = {"code": code, "door": "Foyer", "eventId": event}
    if admits:
        story.known.setdefault("orchestraScans", []).append(request)
    else:
        story.refused("POST", "/tickets/redeem", MANAGER, request)


def move(story: Story, booking: Json, event: str, count: int, **more: Json) -> Json:
    """Moves a booking and its payment to another date, and returns the new booking."""
    held = story.post(f"/events/{event}/bookings", MANAGER, {"seatIds": story.free_seats(event, count)})
    story.post(at(booking, "/move"), MANAGER, {"toBookingId": held["bookingId"], "carryPayment": True} | more)
    return held


def buy_together(story: Story, events: list[str], count: int) -> list[Json]:
    lead, *parts = (story.hold(event, "listener", count) for event in events)
    together = {"amount": PRICE * count * len(events), "withBookingIds": [part["bookingId"] for part in parts]}
    story.post(at(lead, "/payment"), "listener", payment(lead) | together)
    return [story.get(at(booking), "listener") for booking in (lead, *parts)]


def orchestra(story: Story) -> None:
    for who in [MANAGER, "listener"]:
        story.register(who)
    story["orchestra"] = create_organisation(story, MANAGER)
    venue(story, "auditorium", MANAGER, CITY, ["Stalls"], organisationId=story["orchestra"], seatList=seat_list(3, 6))
    story.post("/shifts", MANAGER, {"currency": "CHF", "organisationId": story["orchestra"], "cashFloat": 200})


def changes_to_all_dates(story: Story) -> None:
    """A guest's purchase whose address is corrected, and one whose buyer is erased."""
    events = concerts(story, "Serenade", 2)

    def guest_purchase(who: str) -> list[Json]:
        buyer = {"name": story.title("Guest"), "email": story.address(who)}
        lead, part = (
            story.post(f"/events/{event}/bookings", MANAGER, {"seatIds": story.free_seats(event, 1), "buyer": buyer})
            for event in events
        )
        paid = {"tender": "card", "amount": 2 * PRICE, "reference": "terminal 1"}
        story.post(at(lead, "/confirm-direct"), MANAGER, paid | {"withBookingIds": [part["bookingId"]]})
        story.keep(at(part, "/purchase"), MANAGER)
        return [story.get(at(booking), MANAGER) for booking in (lead, part)]

    corrected, erased = guest_purchase("misheard"), guest_purchase("private")
    buyer = {"name": story.title("Guest"), "email": story.address("spelled")}
    story.put(at(corrected[1], "/buyer"), MANAGER, buyer)
    story.delete(at(erased[1], "/buyer"), MANAGER)

    for old in corrected:
        scan(story, old["eventId"], old["tickets"][0]["code"], admits=False)
        scan(story, old["eventId"], story.get(at(old), MANAGER)["tickets"][0]["code"], admits=True)
    for kept in erased:
        scan(story, kept["eventId"], kept["tickets"][0]["code"], admits=True)


def remaining_dates(story: Story) -> None:
    """Exchanges one seat and refunds the other on all dates, after these have lost the ticket type of both."""
    events = concerts(story, "Nocturne", 2)
    lead, part = buy_together(story, events, 2)
    exchanged, refunded = (seat["id"] for seat in lead["seats"])
    for event in events:
        story.put(f"/events/{event}/ticket-types", MANAGER, {"ticketTypes": [{"name": "Standard"}]})

    wish = {"give": [exchanged], "seatIds": story.free_seats(events[0], 1)}
    story.keyed(at(lead, "/exchange"), MANAGER, wish | {"dates": "remaining"}, same=["bookingId"])
    refund = {"seatIds": [refunded], "reason": "ill", "dates": "remaining"}
    story.keyed(at(lead, "/refund"), MANAGER, refund, same=["bookingId", "seats"])

    for ticket in part["tickets"]:
        scan(story, events[1], ticket["code"], admits=False)
    for page in ["/purchase", "/statement.pdf"]:
        story.keep(at(part, page), "listener")


def shifted_chargeback(story: Story) -> None:
    """The bank takes back half of a date's price. The refund of one date deducts both dates' parts of that."""
    lead, part = buy_together(story, concerts(story, "Requiem", 2), 1)
    dispute = {"reference": "complaint", "amount": PRICE / 2, "reason": "disputed", "voidTickets": False}
    story.post(at(lead, "/chargebacks"), MANAGER, dispute)
    story.post(at(part, "/refund"), MANAGER, {"reason": "ill"})

    wait_for("a reduced refund", lambda: story.get(at(part), MANAGER)["refunds"][0]["status"] == "PAID")
    story["shiftedChargeback"] = {"lead": at(lead), "part": at(part), "charge": lead["paymentId"]}


def reduced_move(story: Story) -> None:
    """The new date of a move costs as much less as was refunded on the old one."""
    old, new = concerts(story, "Sonata", 2)
    sale = story.buy(old, "listener", 1)
    story.post(at(sale, "/refund"), MANAGER, {"amount": 10, "reason": "pillar"})

    story["reducedMove"] = {"booking": at(move(story, sale, new, 1)), "charge": sale["paymentId"]}
    story.keep(at(sale, "/purchase"), "listener")


def divided_discount(story: Story) -> None:
    """Of two seats with one discount, one stays and is free. The other moves, and takes the rest of the discount."""
    old, new = concerts(story, "Partita", 2)
    story.post(f"/events/{old}/promotions", MANAGER, {"code": "VOUCHER", "perBooking": DISCOUNT})
    held = story.hold(old, "listener", 2)
    sale = story.pay(story.post(at(held, "/promotion"), "listener", {"code": "VOUCHER"}), "listener")

    story["dividedDiscount"] = {"booking": at(move(story, sale, new, 1, places=[1])), "charge": sale["paymentId"]}
    story.refused("POST", at(sale, "/exchange"), MANAGER, {"seatIds": story.free_seats(old, 2)})


def new_codes_during_a_chargeback(story: Story) -> None:
    """The ticket is barred while it gets its new code, and valid again afterwards."""
    (event,) = concerts(story, "Fugue", 1)
    sale = story.buy(event, "listener", 1)
    dispute = {"reference": "stolen-card", "amount": PRICE, "reason": "fraud", "voidTickets": True}
    story.post(at(sale, "/chargebacks"), MANAGER, dispute)
    story.post(at(sale, "/new-codes"), "listener")
    story.post(at(sale, "/chargebacks/stolen-card/reverse"), MANAGER)

    scan(story, event, sale["tickets"][0]["code"], admits=False)
    scan(story, event, story.get(at(sale), "listener")["tickets"][0]["code"], admits=True)


def late_exit(story: Story) -> None:
    """An offline door uploads an exit from before the visitor's admission, so the visitor stays inside."""
    (event,) = concerts(story, "Toccata", 1)
    code = story.buy(event, "listener", 1)["tickets"][0]["code"]
    story.post("/tickets/redeem", MANAGER, {"code": code, "door": "Foyer"})

    earlier_exit = {"code": code, "door": "Garden", "scannedAt": rfc3339(story.began)}
    story.refused("POST", "/tickets/leave", MANAGER, earlier_exit)
    scan(story, event, code, admits=False)


def texts_without_meaning(story: Story) -> None:
    """Under earlier cluster versions, these texts mark a removed seat, and the sale after an event's start."""
    (event,) = concerts(story, "Overture", 1, date=story.date(240))
    base = f"/events/{event}"
    story.post(
        base + "/block-seats", MANAGER, {"seatIds": story.free_seats(event, 1), "reason": "removed from the plan"}
    )
    story.put(base + "/channels/Late%20sale", MANAGER, {"quotas": {"Stalls": 2}})
    story.put(base + "/sale-end", MANAGER, {"saleEndDate": story.date(240, 19)})
    story.keep(base + "/seats?details=true")


def orchestras_reports(story: Story) -> None:
    story.keep(f"/reports/treasurer?organisationId={story['orchestra']}", MANAGER)
    events = ",".join(event for event, it in story.events.items() if it["who"] == MANAGER)
    for by in ["event", "ticket-type", "channel"]:
        story.keep(f"/reports/sales?events={events}&by={by}", MANAGER)
    keep_purchases(story, "listener")
