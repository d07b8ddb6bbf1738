"""The operations that each recorded purchase goes through. The amounts are in minor units."""

import functools
from collections.abc import Callable
from typing import TypeAlias

from harness import slices
from harness.timing import wait_for

from compat.checks.purchases.operations import Operations
from compat.checks.purchases.recorded import Recorded
from compat.checks.session import Session
from compat.checks.steps import Step
from compat.compare import Finding
from compat.story.linked_orders import RENEWAL

Script: TypeAlias = Callable[[Session, Recorded], None]

# The story's season costs 100.00 for a seat on three dates.
SEASON, FIRST_DATE, LATER_DATE = 10000, 3334, 3333
# A seat on a date of its trilogy.
TRILOGY = 4000


def extra_date(session: Session, price: int) -> str:
    """Puts an event on sale in the theatre's hall, and returns its id."""
    model = session.get(f"/events/{session.known['runDate']}", "director")
    event = {name: model[name] for name in ["description", "category", "date", "saleStartDate", "currency"]}
    event |= {"name": "Extra date", "venueId": session.known["stage"]["id"], "prices": {"Stalls": price / 100}}
    created = session.post("/events", "director", event | {"organisationId": session.known["theatre"]})

    session.post(f"/events/{created['id']}/publish", "director")
    return str(created["id"])


def season_with_printed_cards(session: Session, recorded: Recorded) -> None:
    season = Operations(session, recorded.season())
    season.open()
    season.check_statement(2, total=2 * SEASON)

    season.charge_back(0, "stolen-card", 2 * SEASON - LATER_DATE, voids_tickets=True)
    season.reverse_chargeback(0, "stolen-card")
    season.check_returned(LATER_DATE)

    season.reseat(0, "1/3", "2/3")
    season.move(1, "1/4", extra_date(session, LATER_DATE))
    season.reseat(2, "1/4", "2/4", remaining=True)
    season.refund(0, "2/3")
    season.check_returned(LATER_DATE + FIRST_DATE)

    # The recorded card of seat 1/3 has admitted on date 2 until now.
    season.new_codes(1)
    season.check_export(0)

    season.refund(1, remaining=True)
    season.check_returned(2 * SEASON)


def paid_renewal(session: Session, recorded: Recorded) -> None:
    """The record has neither its links nor its card, so the subscriber gets them again."""
    renewal = Operations(session, recorded.paid_renewal())
    renewal.resend(0)
    renewal.check_statement(1, total=SEASON)

    renewal.set_address(1, "loyal.corrected@people.example")
    renewal.new_codes(2)
    renewal.check_export(2)

    renewal.refund(1)
    renewal.pay_out()
    renewal.check_returned(LATER_DATE)
    renewal.erase(2)


def open_renewal(session: Session, recorded: Recorded) -> None:
    if not session.is_younger(RENEWAL):
        return

    renewal = Operations(session, recorded.open_renewal())
    renewal.resend(0)
    renewal.set_address(0, "undecided.corrected@people.example")
    renewal.pay_renewal("1/2", SEASON)

    renewal.check_export(2)
    renewal.check_statement(2, total=SEASON)
    renewal.erase(1)


def two_dates_at_the_desk(session: Session, recorded: Recorded) -> None:
    sale = Operations(session, recorded.two_dates_at_desk())
    sale.open()
    sale.check_statement(1, total=2 * TRILOGY)

    # The printed tickets outlast the first address, and not the second.
    sale.set_address(0, "walk-in.mistyped@people.example")
    sale.set_address(1, "walk-in@people.example")
    sale.new_codes(0, who="director")

    # Before finalising, the sale has got no buyer.
    if sale.purchase.address:
        sale.check_export(1)

    # The first exchange gives both dates the same seat.
    sale.reseat(1, "1/1", "1/3")
    sale.reseat(0, "1/3", "2/1", remaining=True)
    if sale.purchase.address:
        sale.erase(1, who="director")

    sale.refund(0, remaining=True)
    sale.pay_out()
    sale.check_returned(2 * TRILOGY)


def two_dates_with_a_move(session: Session, recorded: Recorded) -> None:
    order = Operations(session, recorded.two_dates_with_move())
    order.open()
    order.check_statement(2, total=4 * TRILOGY)
    order.check_export(0)

    # The chargeback must follow the money to the date that it was moved to.
    order.charge_back(0, "stolen-card", 3 * TRILOGY, voids_tickets=True)
    order.reverse_chargeback(0, "stolen-card")
    order.check_returned(TRILOGY)

    order.new_codes(2)
    order.reseat(0, "1/2", "2/2", remaining=True)
    order.refund(1, remaining=True)
    order.check_returned(4 * TRILOGY)


def two_dates_with_a_chargeback(session: Session, recorded: Recorded) -> None:
    """The bank takes back half of a date's price, and then one of the two dates is refunded."""
    order = Operations(session, recorded.two_dates())
    order.open()
    order.charge_back(0, "complaint", TRILOGY // 2, voids_tickets=False)
    order.refund(1)
    order.check_returned(TRILOGY // 2)

    order.reverse_chargeback(0, "complaint")
    order.check_returned(TRILOGY)


def deleted_account(session: Session, recorded: Recorded) -> None:
    """All purchases of the subscriber lose their buyer. An earlier step has left them a ticket, which stays valid."""
    order = Operations(session, recorded.two_dates())
    order.purchase.remove(order.purchase.ticket(1, "1/2"))
    order.open()

    confirmation = {"password": session.callers["subscriber"]["password"]}
    if session.waits_for_upgrade("DELETE", "/users/me", "subscriber", confirmation):
        order.last_operation = "the refused deletion of the account"
        order.check_address()
        order.check_door()
        return

    session.delete("/users/me", "subscriber", confirmation)
    others = [Operations(session, purchase) for purchase in (recorded.season(), recorded.two_dates_with_move())]
    for erased in (order, *others):
        erased.last_operation = "the deletion of the account"
        erased.check_no_buyer()
    order.check_door()


def guest_with_a_link(session: Session, recorded: Recorded) -> None:
    order = Operations(session, recorded.guest())
    price = recorded.paid_minor(order.purchase)
    order.open()
    order.check_export(0)
    order.check_statement(0, total=price)

    order.refund(0, "1/3")
    order.check_returned(price // 2)

    order.new_codes(0)
    order.set_address(0, "visitor.corrected@people.example")
    order.erase(0)


def recorded_chargeback(session: Session, recorded: Recorded) -> None:
    order = Operations(session, recorded.charged_back())
    order.open()
    order.reverse_chargeback(0, "arn-7453")
    order.check_returned(0)

    order.refund(0)
    order.check_returned(recorded.paid_minor(order.purchase))


def partly_moved_order(session: Session, recorded: Recorded) -> None:
    order = Operations(session, recorded.partly_moved())
    price, moved_price = (recorded.paid_minor(order.purchase, date) for date in range(2))
    order.open()
    order.check_statement(1, total=price)
    order.check_export(0)
    order.new_codes(1)

    # The desk had paid out the difference at the move. It now owes the new ticket, and the provider the other.
    order.refund(0, remaining=True)
    order.pay_out()
    order.check_returned(price // 2 + moved_price)


def exchanged_order(session: Session, recorded: Recorded) -> None:
    order = Operations(session, recorded.exchanged())
    order.open()
    order.new_codes(0)

    # The price rose before the exchange, which kept the old one.
    order.refund(0, remaining=True)
    order.check_returned(recorded.paid_minor(order.purchase))


def tickets_with_friends(session: Session, recorded: Recorded) -> None:
    order = Operations(session, recorded.sent())

    mailed, link = order.purchase.ticket(0, "1/2"), recorded.ticket_link()

    def codes_behind(path: str) -> list[str]:
        return [ticket["code"] for ticket in session.get(path)["tickets"]]

    order.open()
    (friend,) = [ticket["sentTo"] for ticket in order.staff_views()[0]["tickets"] if "sentTo" in ticket]
    earlier_emails = order.count_emails(friend)[friend]
    order.new_codes(0)

    # Once the upgrade is finalised, the friend's link ends with their code, and an email brings the new one.
    if session.has_operations():
        order.require("the list of codes behind a friend's old link", codes_behind(link), [])
        wait_for("the email to a friend", lambda: len(session.playground.emails(friend)) > earlier_emails)

        link = "/ticket-links/" + session.playground.mailed(friend, r"/t/([^\s/?#]+)")
        (mailed.code,) = codes_behind(link)
        order.check_door()
    order.require("the list of codes behind a friend's link", codes_behind(link), [mailed.code])

    # Four of the six tickets are unused.
    order.refund(0, remaining=True)
    order.check_returned(recorded.paid_minor(order.purchase) * 4 // 6)
    order.require("the list of codes behind a friend's link", codes_behind(link), [])


def imported_order(session: Session, recorded: Recorded) -> None:
    order = Operations(session, recorded.imported())
    order.open()
    order.set_address(0, "importee@people.example")
    order.check_export(0)
    order.erase(0)


def order_of_an_own_shop(session: Session, recorded: Recorded) -> None:
    order = Operations(session, recorded.of_own_shop())
    order.open()
    order.new_codes(0)

    order.refund(0, remaining=True)
    order.pay_out(by="PROVIDER")
    order.check_returned(recorded.paid_minor(order.purchase))


def as_step(script: Script) -> Step:
    @functools.wraps(script)
    def step(session: Session) -> list[Finding]:
        script(session, Recorded(session.record))
        return []

    return step


# Together, these have every operation, and the recorded cards and order link.
USUAL: list[Script] = [season_with_printed_cards, guest_with_a_link, two_dates_with_a_chargeback]
OTHER_KINDS: list[Script] = [
    paid_renewal,
    open_renewal,
    two_dates_at_the_desk,
    two_dates_with_a_move,
    recorded_chargeback,
    partly_moved_order,
    exchanged_order,
    tickets_with_friends,
    imported_order,
    order_of_an_own_shop,
]
SCRIPTS: list[Script] = [*USUAL, *(OTHER_KINDS if slices.given() else []), deleted_account]
STEPS = [*map(as_step, SCRIPTS)]
