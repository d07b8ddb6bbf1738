"""Recognises the holds that a build adds to a recorded open renewal.

Release 0.2.0 held only a renewal's first date. An API server holds the others in the background, at a moment that the
check can't choose, and each hold has a new id and time. No entry of `exceptions.toml` could match that.
"""

import re
from dataclasses import dataclass

from harness.values import Json, JsonObject

from compat.compare import Difference, Finding, differences, is_same_time_on_another_clock

EVENT_ANSWER = re.compile(r"GET /events/(?P<event>[^/]+)/(?P<route>\S+) by [^:]+: (?P<field>.+)")


@dataclass(frozen=True)
class OpenRenewal:
    further_dates: frozenset[str]
    seat_index: int

    @staticmethod
    def of(record: JsonObject) -> "OpenRenewal | None":
        """Returns nothing unless the record has a renewal that holds only its first date."""
        known = record["known"].get("renewal")
        if not known or record["clusterVersion"] != 3:
            return None

        answers = {it["path"]: it["body"] for it in record["answers"] if it["who"] == "director"}
        first, *further = (date["eventId"] for date in answers[known["season"]]["dates"])
        seats = [seat["id"] for seat in answers[f"/events/{first}/seats"]["seats"]]
        return OpenRenewal(frozenset(further), seats.index(known["seat"]))

    def explains(self, finding: Finding) -> bool:
        """Returns true if the only change is the hold of the renewal's seat on a further date."""
        if not isinstance(finding, Difference):
            return False
        answer = EVENT_ANSWER.fullmatch(finding.path)
        if not answer or answer["event"] not in self.further_dates:
            return False

        old, new, index = finding.old, finding.new, self.seat_index
        match answer["route"], answer["field"]:
            case "seats", field if field == f"body.seats[{index}].status":
                return (old, new) == ("BLOCKED", "RESERVED")
            case "seats/state", "body.seats":
                return bool(old[index] == "B" and new == f"{old[:index]}R{old[index + 1 :]}")
            case "terms", "body.channels[0].places":
                return bool(new == old + 1)
            case ("bookings", "body.bookings") | ("bookings?format=csv", "body"):
                return has_one_more_hold(old, new)
            case _:
                return False


def has_one_more_hold(old: Json, new: Json) -> bool:
    if not isinstance(new, list) or len(new) != len(old) + 1:
        return False
    changes = differences(old, [booking for booking in new if booking["status"] != "PENDING"])
    return all(map(is_same_time_on_another_clock, changes))
