"""The operations on a purchase. Each sends a request, notes what it means for the buyer, and checks the result."""

import re

from harness.api import exchange
from harness.timing import wait_for
from harness.values import Json, JsonObject

from compat import pdf
from compat.checks.purchases.observing import Observer
from compat.checks.purchases.purchase import SEASON_DATES, Date, Ticket, seat_name

NAME = "Corinna Corrected"
AMOUNT = re.compile(r"(CHF )?\d+[.,]\d\d( CHF)?")
ORDER_LINK = re.compile(r"/orders/([\w.-]*[\w-])")


class Operations(Observer):
    """`date` is always that of the booking which the request names.

    Before finalising, a change of several bookings must be refused, and leave all as it was. Seats are then refunded or
    exchanged date by date, as the desk would do it.
    """

    # Requests.

    def buyer(self, date: int) -> str:
        """Returns the caller who reads the buyer's tickets. The desk does so for a buyer without an address."""
        if self.purchase.customer:
            return self.purchase.customer
        return self.by_link(self.purchase.links[date]) if self.purchase.address else self.purchase.staff

    def change(self, method: str, date: int, route: str, body: Json = None, who: str | None = None) -> Json:
        self.last_operation = f"{method} {route} on date {date}"
        path = self.purchase.dates[date].path + route
        return self.session.accepted(method, path, who or self.purchase.staff, body).body

    def waits(self, method: str, date: int, route: str, body: Json = None, who: str | None = None) -> bool:
        """Returns true if a change has to wait for the upgrade, after checking that its refusal has changed nothing."""
        path = self.purchase.dates[date].path + route
        if not self.session.waits_for_upgrade(method, path, who or self.purchase.staff, body):
            return False

        self.last_operation = f"the refused {method} {route} on date {date}"
        self.check_door()
        self.check_links()
        return True

    def has_several_dates(self) -> bool:
        return len(self.purchase.dates) > 1

    def seat_id(self, event: str, seat: str) -> str:
        seats = self.session.get(f"/events/{event}/seats", self.purchase.staff)["seats"]
        return str(next(it["id"] for it in seats if seat_name(it) == seat))

    # What the buyer collects.

    def collect_codes(self) -> None:
        """Looks up the codes that the buyer does not have yet."""
        missing = [ticket for ticket in self.purchase.own_tickets() if not ticket.code]
        for date in sorted({ticket.date for ticket in missing}):
            shown = self.session.get(self.purchase.dates[date].path, self.buyer(date))["tickets"]
            codes = {seat_name(ticket["seat"]): ticket.get("code") for ticket in shown}

            for ticket in missing:
                if ticket.date == date:
                    ticket.code = codes.get(ticket.seat)
                    self.require(f"having a code for seat {ticket.seat} on date {date}", bool(ticket.code), True)

    def collect_cards(self) -> None:
        """Looks up the cards that the buyer does not have yet. They are listed in the order of the sale's seats."""
        wanted = {ticket.card for ticket in self.purchase.tickets if ticket.card is not None}
        if self.purchase.cards or not wanted:
            return

        date = min(self.purchase.dates_with_tickets())
        cards = self.session.get(self.purchase.dates[date].path + "/season", self.buyer(date))["cards"]
        self.require("the number of cards", len(cards), len(wanted))
        self.purchase.cards = [card["code"] for card in cards]

    def collect_links(self, email: str) -> None:
        """Checks that an email leads to all dates with tickets, and keeps its secret links."""
        dates = list(enumerate(self.purchase.dates))
        if self.purchase.customer:
            linked = {number for number, date in dates if date.path in email}
        else:
            for token in set(ORDER_LINK.findall(email)):
                self.purchase.links[self.date_of_link(token)] = token
            linked = set(self.purchase.links)
        self.require("the list of dates that the email lacks", sorted(self.purchase.dates_with_tickets() - linked), [])

    def date_of_link(self, token: str) -> int:
        caller = self.by_link(token)
        opens = [self.session.ask("GET", date.path, caller).status == 200 for date in self.purchase.dates]
        self.require("the number of dates that an emailed link opens", sum(opens), 1)
        return opens.index(True)

    def page_behind(self, email: str) -> str:
        """Returns the order's page in the shop, to which an email links."""
        token = ORDER_LINK.findall(email)[0]
        path, cookie = self.purchase.dates[self.date_of_link(token)].path, {"Cookie": f"rowlock_order={token}"}
        return exchange(self.session.playground.ports.http, "GET", path, cookie)[1].decode()

    def count_emails(self, *addresses: str | None) -> dict[str, int]:
        """Returns how many emails each address has, once those about earlier changes are sent."""
        if any(addresses):
            self.wait_for_feed_emails()
        return {address: len(self.session.playground.emails(address)) for address in addresses if address}

    def receive_tickets(self, earlier_emails: dict[str, int], links_are_on_page: bool = False) -> None:
        """Follows the email of a change to the buyer's tickets. Each address must have got exactly one."""
        inbox = self.session.playground.emails
        wait_for("the emails of a change", lambda: all(len(inbox(to)) > count for to, count in earlier_emails.items()))

        if self.purchase.address:
            email = inbox(self.purchase.address)[0]
            self.collect_links(email + self.page_behind(email) if links_are_on_page else email)
        self.collect_codes()
        self.collect_cards()
        self.check_door()
        self.check_links()

        for address, count in self.count_emails(*earlier_emails).items():
            self.require(f"the number of emails to {address}", count - earlier_emails[address], 1)

    # The buyer's access and personal data.

    def open(self) -> None:
        """Tries what the buyer had before the upgrade. An account also shows the codes that the record lacks."""
        if self.purchase.customer:
            self.collect_codes()
        self.check_door()
        self.check_links()

    def resend(self, date: int) -> None:
        emails = self.count_emails(self.purchase.address)
        self.change("POST", date, "/resend")
        self.receive_tickets(emails)

    def pay_renewal(self, seat: str, amount: int) -> None:
        """The desk is paid for an offer, which thereby gets a booking on each date."""
        emails = self.count_emails(self.purchase.address)
        self.change("POST", 0, "/confirm-direct", {"tender": "card", "amount": amount / 100, "reference": "terminal 1"})

        sold = self.session.get(self.purchase.dates[0].path + "/season", self.purchase.staff)["dates"]
        self.require("the list of its dates", [date["status"] for date in sold], ["CONFIRMED"] * SEASON_DATES)
        self.purchase.dates = [Date(date["eventId"], date["bookingId"]) for date in sold]
        self.purchase.tickets = [Ticket(date, seat, card=0) for date in range(SEASON_DATES)]

        # The email of a sale has the card, and one link.
        self.receive_tickets(emails, links_are_on_page=True)

    def end_access(self) -> None:
        for ticket in self.purchase.own_tickets():
            self.purchase.end_code(ticket)
        self.purchase.end_cards()
        self.purchase.end_links()

    def new_codes(self, date: int, who: str | None = None) -> None:
        if self.has_several_dates() and self.waits("POST", date, "/new-codes", who=who or self.buyer(date)):
            return

        emails = self.count_emails(self.purchase.address)
        self.change("POST", date, "/new-codes", who=who or self.buyer(date))

        # The codes of friends end too, once the upgrade is finalised.
        if self.session.has_operations():
            for ticket in self.purchase.tickets:
                self.purchase.end_code(ticket)
        self.end_access()
        self.receive_tickets(emails)

    def set_address(self, date: int, address: str) -> None:
        """Corrects the buyer's address, or enters their first one, which keeps the codes."""
        buyer = {"name": NAME, "email": address}
        if self.has_several_dates() and self.waits("PUT", date, "/buyer", buyer):
            self.check_address()
            return

        emails = self.count_emails(self.purchase.address, address)
        self.change("PUT", date, "/buyer", buyer)

        if self.purchase.address:
            self.end_access()
        self.purchase.address = address
        self.receive_tickets(emails)
        self.check_address()

    def check_address(self) -> None:
        shown = [booking.get("buyer", {}).get("email") for booking in self.staff_views()]
        self.require("the address on each date", shown, [self.purchase.address] * len(shown))

    def check_export(self, date: int) -> None:
        """An account's export has its other purchases too."""
        exported = {it["bookingId"] for it in self.session.get("/users/me/export", self.buyer(date))["bookings"]}
        own = {date.booking for date in self.purchase.dates}
        self.require("the export", sorted(exported & own if self.purchase.customer else exported), sorted(own))

    def erase(self, date: int, who: str | None = None) -> None:
        """Deletes the buyer's details, which ends their links and leaves their tickets valid."""
        if self.has_several_dates() and self.waits("DELETE", date, "/buyer", who=who or self.buyer(date)):
            self.check_address()
            return

        self.change("DELETE", date, "/buyer", who=who or self.buyer(date))
        self.purchase.end_links()

        self.check_no_buyer()
        self.check_door()
        self.check_links()

    def check_no_buyer(self) -> None:
        for date, booking in enumerate(self.staff_views()):
            details = booking.get("buyer", {}).keys() - {"userId", "customer"}
            self.require(f"the list of the buyer's details on date {date}", sorted(details), [])

    # Seats.

    def reseat(self, date: int, old: str, new: str, remaining: bool = False) -> None:
        event = self.purchase.dates[date].event
        wish = {"give": [self.seat_id(event, old)], "seatIds": [self.seat_id(event, new)]}
        if remaining and self.waits("POST", date, "/exchange", wish | {"dates": "remaining"}):
            for each in sorted({ticket.date for ticket in self.purchase.tickets if ticket.seat == old}):
                self.reseat(each, old, new)
            return

        self.change("POST", date, "/exchange", wish | ({"dates": "remaining"} if remaining else {}))

        for ticket in self.purchase.tickets:
            if ticket.seat == old and (remaining or ticket.date == date):
                self.purchase.end_code(ticket)
                ticket.seat = new
        self.collect_codes()
        self.check_door(None if remaining else date)

    def move(self, date: int, seat: str, event: str) -> None:
        """Moves a date's only ticket to the same seat of an event with the same price, which becomes the last date."""
        ticket = self.purchase.ticket(date, seat)
        order = {"seatIds": [self.seat_id(event, seat)]}
        held = self.session.post(f"/events/{event}/bookings", self.purchase.staff, order)
        self.change("POST", date, "/move", {"toBookingId": held["bookingId"], "carryPayment": True})

        self.purchase.end_code(ticket)
        ticket.date = len(self.purchase.dates)
        self.purchase.dates.append(Date(event, held["bookingId"]))

        self.collect_codes()
        self.check_door(date)
        self.check_door(ticket.date)

    # Money.

    def refund(self, date: int, seat: str | None = None, remaining: bool = False) -> None:
        """Refunds one seat or all unused ones, on one date or on all that remain."""
        request: JsonObject = {"reason": "after the update"} | ({"dates": "remaining"} if remaining else {})
        if seat:
            request["seatIds"] = [self.seat_id(self.purchase.dates[date].event, seat)]
        if remaining and self.waits("POST", date, "/refund", request):
            for ticket in [ticket for ticket in self.purchase.tickets if seat in (None, ticket.seat)]:
                self.refund(ticket.date, ticket.seat)
            return

        self.change("POST", date, "/refund", request)

        for ticket in list(self.purchase.tickets):
            if seat in (None, ticket.seat) and (remaining or ticket.date == date):
                self.purchase.remove(ticket)
        self.check_door(None if remaining else date)

    def pay_out(self, by: str = "DESK") -> None:
        """Hands over what the desk owes. An own shop does the same for what its `PROVIDER` owes."""
        for path, refund in self.owed_refunds():
            if refund["paidBy"] == by:
                self.session.post(path + "/settle", self.purchase.staff, {"reference": "paid after the update"})
                self.purchase.paid_out += refund["amountMinor"]

    def charge_back(self, date: int, reference: str, amount: int, voids_tickets: bool) -> None:
        dispute = {"reference": reference, "amount": amount / 100, "reason": "disputed", "voidTickets": voids_tickets}
        self.change("POST", date, "/chargebacks", dispute)

        self.purchase.is_void = voids_tickets
        self.require("the sum of standing chargebacks", self.charged_back(), amount)
        self.check_door()

    def reverse_chargeback(self, date: int, reference: str) -> None:
        self.change("POST", date, f"/chargebacks/{reference}/reverse")

        self.purchase.is_void = False
        self.require("the sum of standing chargebacks", self.charged_back(), 0)
        self.check_door()

    def charged_back(self) -> int:
        parts = [part for booking in self.staff_views() for part in booking.get("chargebacks", [])]
        return sum(round(100 * part["amount"]) for part in parts if "reversedAt" not in part)

    def check_statement(self, date: int, total: int) -> None:
        """Its total is the first payment, whatever was moved or refunded since."""
        path = f"/api/v1{self.purchase.dates[date].path}/statement.pdf"
        headers = {"Authorization": f"Bearer {self.session.bearer(self.buyer(date))}"}
        status, file, _ = exchange(self.session.playground.ports.http, "GET", path, headers)
        self.require("the status of the statement", status, 200)

        # Its words depend on the organiser's language.
        amounts = [int(re.sub(r"\D", "", line)) for line in pdf.lines(file) if AMOUNT.fullmatch(line)]
        self.require("the largest amount on the statement", max(amounts), total)
