"""What format 4 adds to seasons: concessions, cards that follow their tickets, changed renewals and shared seats."""

import time

from harness.api import at
from harness.timing import DAY, rfc3339, wait_for
from harness.values import Json, JsonObject

from compat.commands import booking_slot, execute, wire_id
from compat.story.client import Story
from compat.story.linked_orders import RENEWAL
from compat.story.orchestra import CITY, MANAGER, concerts, move, scan
from compat.story.venues import seat_list, venue

# The prices of all dates together.
FULL, REDUCED = 90, 60
# The full price that one renewal gets for itself.
OWN_FULL = 75


def place(row: int, seat: int, **more: str) -> JsonObject:
    return {"section": "Stalls", "row": str(row), "seatNumber": str(seat)} | more


def create_season(story: Story, name: str, events: list[str], **more: Json) -> str:
    prices = {"prices": {"Stalls": FULL}, "concessions": {"Reduced": {"Stalls": REDUCED}}}
    return f"/seasons/{story.post('/seasons', MANAGER, {'name': name, 'eventIds': events} | prices | more)['id']}"


def hold(story: Story, season: str, who: str | None, types: list[str], **more: Json) -> Json:
    seats = story.get(season + "/seats")["availableSeatIds"][: len(types)]
    return story.post(season + "/bookings", who, {"seatIds": seats, "ticketTypes": types} | more)


def keep_season(story: Story, season: str, until: int | None = None) -> None:
    for page in ["", "/seats", "/seats?atDesk=true", "/subscribers", "/subscriptions", "/subscriptions?format=csv"]:
        story.keep(season + page, MANAGER, until)


def concessions(story: Story) -> None:
    """A concession that is chosen after the hold, and a place that is changed for next year."""
    season = story["concessionSeason"] = create_season(story, "Symphonies", concerts(story, "Symphony", 3))
    held = hold(story, season, "listener", ["Adult"])
    # Only a form of the shop sends this command. The first date comes last, as it does there.
    share = {"ticketType": "Reduced", "price": 100 * REDUCED // 3}
    for date in reversed(held["dates"]):
        command = {"setSeasonTypes": {"booking": wire_id(date["bookingId"]), "types": [share]}}
        execute(story.playground, booking_slot(date), command)
    story.pay(held | {"totalAmount": REDUCED}, "listener")

    story.put(at(held, "/subscription"), MANAGER, {"places": [place(3, 6)]})
    story.keep(at(held, "/season"), "listener")
    story.keep(at(held, "/subscription"), MANAGER)
    keep_season(story, season)


def cards_that_follow(story: Story) -> None:
    """A guest's card is replaced. Its dates are then reseated, moved, sent to a friend and refunded."""
    *events, extra = concerts(story, "Concerto", 5)
    season = create_season(story, "Concertos", events, prices={"Stalls": 160})
    held = hold(story, season, None, ["Adult"], buyer={"name": story.title("Guest"), "email": story.address("regular")})
    story.bearers["lost link"] = held["orderToken"]
    story.pay(held, "lost link")

    (lost,) = story.get(at(held, "/season"), "lost link")["cards"]
    story.callers["regular"] = {"secret": story.post(at(held, "/new-codes"), "lost link")["orderToken"]}
    story.callers["lost link"] = {"secret": held["orderToken"]}
    (card,) = story.get(at(held, "/season"), "regular")["cards"]
    sent, reseated, moved, refunded = held["dates"]

    (ticket,) = story.get(at(sent), "regular")["tickets"]
    story.post(f"/tickets/{ticket['ticketId']}/send", "regular", {"email": story.address("companion")})
    story.post(at(reseated, "/exchange"), MANAGER, {"seatIds": story.free_seats(reseated["eventId"], 1)})
    move(story, moved, extra, 1)
    story.post(at(refunded, "/refund"), MANAGER, {"reason": "ill"})

    for event in [*events, extra]:
        scan(story, event, card["code"], admits=event in (reseated["eventId"], extra))
    scan(story, reseated["eventId"], lost["code"], admits=False)
    story.refused("GET", at(held), "lost link")
    for page in ["/season", "/purchase"]:
        story.keep(at(held, page), "regular")
    story["followingCard"] = {"booking": at(held), "code": card["code"], "event": extra}
    keep_season(story, season)


def changed_renewals(story: Story) -> None:
    """One renewal is changed, gets a new link and stays open. One is repriced and paid, and one is offered again."""
    # The holds of a withdrawn renewal leave the lists of bookings after a day.
    events = concerts(story, "Chamber", 3, lapses=DAY)
    season = create_season(story, "Chamber music", events)
    names = ["Changing", "Paying", "Wavering"]
    subscribers = [
        {"name": name, "email": story.address(name.lower()), "reference": f"no-{row}", "places": [place(row, 1)]}
        for row, name in enumerate(names, 1)
    ]
    offer = {"renewUntil": rfc3339(story.began + 60 * DAY), "message": "Welcome back.", "remindDaysBefore": 3}
    story.post(season + "/renewals", MANAGER, offer | {"subscribers": subscribers})
    rows = {row["name"]: row for row in story.get(season + "/subscriptions", MANAGER)["subscriptions"]}
    changing, paying, wavering = (rows[name] for name in names)

    substitute = {"eventId": events[1], "seat": place(1, 2), "substitute": place(1, 6)}
    change = {"places": [place(1, 2), place(1, 3, ticketType="Reduced")], "substitutes": [substitute]}
    story.patch(at(changing, "/renewal"), MANAGER, change | {"prices": {"Stalls": OWN_FULL}})

    story.patch(season, MANAGER, {"prices": {"Stalls": FULL + 9}, "repriceRenewals": True})
    story.post(at(paying, "/confirm-direct"), MANAGER, {"tender": "cash", "amount": FULL + 9, "reference": "till 1"})

    deadline = {"renewUntil": rfc3339(story.began + RENEWAL)}
    story.patch(season + "/renewals", MANAGER, deadline)
    story.delete(at(wavering, "/season"), MANAGER)
    again = {"again": True, "ownDeadline": True, "subscribers": subscribers[2:]}
    story.post(season + "/renewals", MANAGER, deadline | again)
    story.post(season + "/reminders", MANAGER, {"bookingId": changing["bookingId"]})

    offered_link = story.playground.mailed(changing["email"], r"/orders/([^\s/?#]+)")
    story.callers["forwarded offer"] = {"secret": offered_link}
    story.callers["renewed link"] = {"secret": story.post(at(changing, "/new-codes"), "forwarded offer")["orderToken"]}
    story.refused("GET", at(changing, "/season"), "forwarded offer", until=story.until(RENEWAL))
    story.keep(at(changing, "/season"), "renewed link", story.until(RENEWAL))

    seat = story.get(at(changing), MANAGER)["seats"][0]["id"]
    story["changedRenewal"] = {"season": season, "booking": at(changing), "seat": seat}
    story.keep(at(changing, "/renewal"), MANAGER, story.until(RENEWAL))
    story.keep(at(paying, "/subscription"), MANAGER)
    keep_season(story, season, story.until(RENEWAL))


def shared_seats(story: Story) -> None:
    """A half season sells and exchanges seats that the whole one keeps. The hall then changes with all its dates."""
    venue(story, "pavilion", MANAGER, CITY, ["Stalls"], organisationId=story["orchestra"], seatList=seat_list(2, 6))
    events = concerts(story, "Promenade", 3, "pavilion")
    whole = create_season(story, "Promenades", events, keepUntil=story.date(-10))
    half = story["halfSeason"] = create_season(story, "Spring", events[1:])

    held = hold(story, half, "listener", ["Reduced"])
    story.pay(held, "listener")
    wish = {"seatIds": story.get(half + "/seats")["availableSeatIds"][:1], "dates": "remaining"}
    story.post(at(held, "/exchange"), MANAGER, wish)

    # The sold row gets another name, kept seats are removed, and a row is added. The capacity stays, since the repeat
    # of the venue's creation answers with it.
    renames = [{"old": ["Stalls", "1"], "new": ["Stalls", "A"]}]
    plan = {"seatList": seat_list(3, 4).replace("Stalls,1,", "Stalls,A,"), "renames": renames}
    story.put(f"/venues/{story['pavilion']['id']}/seat-map", MANAGER, plan)

    (card,) = story.get(at(held, "/season"), "listener")["cards"]
    for event in events[1:]:
        scan(story, event, card["code"], admits=True)
    story.keep(at(held, "/season"), "listener")
    for season in (whole, half):
        keep_season(story, season)


def date_that_only_the_desk_sells(story: Story) -> None:
    """The desk sells all dates of a season, although the online sale of the first has ended."""
    events = concerts(story, "Matinee", 3)
    season, first = create_season(story, "Matinees", events), f"/events/{events[0]}"
    story.put(first + "/sale-end", MANAGER, {"saleEndDate": rfc3339(time.time() + 2), "deskSaleEndDate": story.date()})
    wait_for("the end of a sale", lambda: story.get(first, MANAGER)["status"] == "ENDED")

    cart = {"seatIds": story.get(season + "/seats?atDesk=true", MANAGER)["availableSeatIds"][:1]}
    held = story.post(season + "/desk-bookings", MANAGER, cart)
    story.post(at(held, "/confirm-direct"), MANAGER, {"tender": "cash", "amount": FULL, "reference": "till 1"})

    (card,) = story.get(at(held, "/season"), MANAGER)["cards"]
    scan(story, events[0], card["code"], admits=True)
    keep_season(story, season)


def deleted_season(story: Story) -> None:
    season = create_season(story, "Mistake", concerts(story, "Rehearsal", 2), keepUntil=story.date(-10))
    story.delete(season, MANAGER)
    story.refused("GET", season, MANAGER)
