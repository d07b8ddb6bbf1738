"""What the buyer of a purchase holds and is owed. Dates are numbered from 0, and amounts are in minor units."""

from dataclasses import dataclass, field
from typing import NamedTuple

from harness.values import JsonObject

# The door's answers to a code that has ended. Another refusal, such as `ticket-redeemed`, would not show that.
ENDED_REFUSALS = ("ticket-void", "ticket-replaced")
# The story's season has this many dates. Those after them are dates to which a ticket was moved.
SEASON_DATES = 3


class Date(NamedTuple):
    event: str
    booking: str

    @property
    def path(self) -> str:
        return f"/bookings/{self.booking}"


@dataclass
class Ticket:
    date: int
    seat: str
    # None until the holder has looked it up, if the record lacks it.
    code: str | None = None
    # The index of the season card that stands for this ticket.
    card: int | None = None
    is_with_friend: bool = False


@dataclass
class Purchase:
    dates: list[Date]
    # The unused tickets.
    tickets: list[Ticket]
    # The caller who manages its events.
    staff: str
    # The caller who has bought it with an account or an API key. Other buyers have links, or go to the desk.
    customer: str | None = None
    address: str | None = None
    # The provider's id of the payment.
    charge: str | None = None

    # Order tokens by date.
    links: dict[int, str] = field(default_factory=dict)
    # The codes of the season cards, in the order of their seats at the sale.
    cards: list[str] = field(default_factory=list)
    # True while a chargeback bars the tickets.
    is_void: bool = False
    # The refunds that the desk or an own shop has handed over during the check.
    paid_out: int = 0

    ended_codes: list[tuple[int, str]] = field(default_factory=list)
    ended_cards: list[str] = field(default_factory=list)
    ended_links: list[tuple[int, str]] = field(default_factory=list)

    def ticket(self, date: int, seat: str) -> Ticket:
        (found,) = [ticket for ticket in self.tickets if (ticket.date, ticket.seat) == (date, seat)]
        return found

    def own_tickets(self) -> list[Ticket]:
        return [ticket for ticket in self.tickets if not ticket.is_with_friend]

    def dates_with_tickets(self) -> set[int]:
        return {ticket.date for ticket in self.own_tickets()}

    def end_code(self, ticket: Ticket) -> None:
        if ticket.code:
            self.ended_codes.append((ticket.date, ticket.code))
        ticket.code = None

    def end_links(self) -> None:
        self.ended_links += self.links.items()
        self.links = {}

    def end_cards(self) -> None:
        self.ended_cards += self.cards
        self.cards = []

    def remove(self, ticket: Ticket) -> None:
        self.end_code(ticket)
        self.tickets.remove(ticket)


def seat_name(label: JsonObject) -> str:
    """Returns a name such as `1/4` for row 1, seat 4."""
    return f"{label['row']}/{label['seatNumber']}"
