"""Seating plans in which two values multiply each other, which changing one value at a time can't find."""

from harness.values import Json, JsonObject

from extremes.values import Extreme, encode


def seat(number: int) -> JsonObject:
    position = {"x": number % 500 * 30, "y": number // 500 * 30}
    return {"seat_guid": number, "seat_number": number, "category": "Stalls", "position": position}


def with_rows(plan: JsonObject, rows: list[JsonObject]) -> str:
    return encode(plan | {"zones": [{"name": "Stalls", "rows": rows}]})


def long_number_in_each_slot(plan: Json, _room: int) -> str:
    return with_rows(plan, [{"row_number": "A" * 100_000, "row_label": "%s" * 100_000, "seats": [seat(1)]}])


def long_label_for_each_seat(plan: Json, _room: int) -> str:
    seats = [seat(1) | {"seat_number": "a" * 1_000}] * 1_000
    return with_rows(plan, [{"row_number": "A", "seat_label": "%s" * 500, "seats": seats}])


def long_name_for_each_area(plan: Json, _room: int) -> str:
    return encode(plan | {"zones": [{"name": "a" * 500_000, "areas": [{"capacity": 1, "category": "?"}] * 5_000}]})


def most_areas_in_many_zones(plan: Json, _room: int) -> str:
    return encode(plan | {"zones": [{"areas": [{}] * 200_000}] * 7})


def one_area_in_most_zones(plan: Json, _room: int) -> str:
    return encode(plan | {"zones": [{"areas": [{}]}] * 124_000})


def most_objects_in_a_label(plan: Json, _room: int) -> str:
    return with_rows(plan, [{"row_number": "A", "row_label": [[{"a": 0}] * 200_000] * 7, "seats": [seat(1)]}])


def most_seats(plan: Json, _room: int) -> str:
    return with_rows(plan, [{"row_number": "A", "seats": [seat(number) for number in range(200_000)]}])


QUICK: list[Extreme] = [long_number_in_each_slot, long_label_for_each_seat, long_name_for_each_area]
PLANS: list[Extreme] = [*QUICK, most_areas_in_many_zones, one_area_in_most_zones, most_objects_in_a_label, most_seats]
