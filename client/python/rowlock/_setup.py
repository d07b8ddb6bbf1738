import csv
import io
from collections.abc import Iterable
from dataclasses import KW_ONLY, dataclass, field
from datetime import UTC, datetime
from typing import Any, Self

from . import schema


@dataclass
class NewVenue:
    """A venue for `Engine.create_venue`. Add rows and areas, or give a pretix seating plan as `map`."""

    name: str
    time_zone: str
    """An IANA name, such as `Europe/Paris`."""
    _: KW_ONLY
    city: str
    country: str
    map: dict[str, Any] | None = None
    _lines: list[tuple[str | int, ...]] = field(default_factory=list, init=False, repr=False)

    def row(self, section: str, row: str, numbers: Iterable[str | int]) -> Self:
        """Adds a row of seats. Their price category is named after the section."""
        self._lines += [(section, row, number, section, "") for number in numbers]
        return self

    def area(self, name: str, capacity: int) -> Self:
        """Adds a standing area. Its price category is named after it."""
        self._lines.append((name, "", "", name, capacity))
        return self

    def _body(self) -> schema.NewVenue:
        table = io.StringIO()
        csv.writer(table, "unix").writerows([("section", "row", "seat", "category", "capacity"), *self._lines])
        return {
            "name": self.name,
            "timeZone": self.time_zone,
            "city": self.city,
            "country": self.country,
            "seatMap": self.map,
            "seatList": table.getvalue() if self._lines else None,
        }


@dataclass
class NewEvent:
    """An event for `Engine.create_event`."""

    name: str
    starts_at: datetime
    currency: str
    _: KW_ONLY
    prices: dict[str, int] = field(default_factory=dict)
    hold_time: int = 600
    """In seconds."""
    seats_per_customer_max: int | None = None
    # A repeat must have the same body, so the default is not the present time.
    sale_starts_at: datetime = datetime(2020, 1, 1, tzinfo=UTC)
    is_draft: bool = False
    is_public: bool = False
    """If true, Rowlock's own shop sells the event too."""

    def price(self, category: str, amount: int) -> Self:
        """Sets the price of a category, in minor units."""
        self.prices[category] = amount
        return self

    def _body(self, venue: str) -> schema.NewEvent:
        if not (self.starts_at.tzinfo and self.sale_starts_at.tzinfo):
            raise ValueError("starts_at and sale_starts_at need a time zone; set their tzinfo")
        return {
            "name": self.name,
            "description": "",
            "category": "other",
            "venueId": venue,
            "date": self.starts_at.isoformat(),
            "saleStartDate": self.sale_starts_at.isoformat(),
            "currency": self.currency,
            "pricesMinor": self.prices,
            "holdSeconds": self.hold_time,
            "maxSeatsPerUser": self.seats_per_customer_max,
            "soldBy": "shop" if self.is_public else "api",
        }
