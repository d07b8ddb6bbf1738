"""Made-up events, and searches for them, in the proportions of `search_report`, which measures the index alone."""

import random
import time
from functools import cache
from urllib.parse import urlencode

from harness.timing import DAY, rfc3339
from harness.values import JsonObject

CITIES, VENUES, ARTISTS, VOCABULARY = 400, 3_000, 20_000, 8_000
# `search_report` has a year of past events too, which the API does not create.
DAYS = 2 * 365
TOMORROW = (int(time.time()) // DAY + 2) * DAY

CATEGORIES = "music sports theatre comedy family opera dance festival classical film museum talks"
KINDS = "live,tour,in concert,the musical,night,special,unplugged,gala"
HEADS = "b br c d f g gr h k l m n p r s st t tr v w"
TAILS = "a e i o u an en ar or il es on al er in um"


def skewed(dice: random.Random, end: int) -> int:
    """Low numbers are drawn more often, about as names and words are."""
    return dice.randrange(dice.randrange(end) + 1)


@cache
def word(number: int) -> str:
    dice = random.Random(number)
    return "".join(dice.choice(HEADS.split()) + dice.choice(TAILS.split()) for _ in range(dice.randint(2, 4)))


def artist(dice: random.Random) -> str:
    number = skewed(dice, ARTISTS)
    return f"{word(100_000 + number % 4_000)} {word(200_000 + number)}"


def category(dice: random.Random) -> str:
    categories = CATEGORIES.split()
    return categories[skewed(dice, len(categories))]


def venue(number: int) -> JsonObject:
    city = number % CITIES
    dice = random.Random(city)
    return {
        "name": f"{word(400_000 + number)} hall",
        "city": f"{word(300_000 + city)} City",
        "country": "US",
        "latitude": round(dice.uniform(25, 55), 4),
        "longitude": round(dice.uniform(-120, -60), 4),
        # The index has no seats, so a small hall only shortens the import.
        "seatList": "section,row,seat,last-seat,category\nStalls,A,1,20,Stalls",
    }


def event(number: int, venues: list[str]) -> JsonObject:
    dice = random.Random(number)
    return {
        "name": f"{artist(dice)} {dice.choice(KINDS.split(','))}",
        "description": " ".join(word(skewed(dice, VOCABULARY)) for _ in range(dice.randrange(20, 50))),
        "category": category(dice),
        "venueId": venues[skewed(dice, len(venues))],
        "date": rfc3339(TOMORROW + dice.randrange(DAYS * 24 * 4) * 900),
        "saleStartDate": rfc3339(TOMORROW - 7 * DAY),
        "currency": "USD",
        "prices": {"Stalls": dice.randrange(10, 160)},
        "imageUrl": f"https://cdn.example.com/{number}.jpg",
    }


def search(dice: random.Random, venues: int) -> str:
    """Returns the query string of a search."""
    name, common_word = artist(dice), word(skewed(dice, VOCABULARY))
    place = venue(skewed(dice, venues))
    city = place["city"].replace(" ", "-").lower()
    first_day = TOMORROW + dice.randrange(300) * DAY

    def window(days: int) -> JsonObject:
        return {"date_from": rfc3339(first_day)[:10], "date_to": rfc3339(first_day + days * DAY)[:10]}

    letters, at = name.replace(" ", "")[:10], dice.randint(2, 4)
    typo = f"{letters[:at]}x{letters[at + 1]}{letters[at]}{letters[at + 2 :]}"

    # Each kind has its share of a hundred searches.
    kinds: list[tuple[int, JsonObject]] = [
        (20, {"q": name}),
        (10, {"q": common_word}),
        (15, {"q": name[: dice.randint(3, 5)]}),
        (15, {"city": city, **window(30)}),
        (10, {"category": category(dice), "price_max": dice.randrange(20, 120), **window(14), "sort": "price"}),
        (10, {}),
        (5, {"q": common_word, "city": city}),
        (5, {"q": typo}),
        (5, {"category": category(dice), **window(30), "facets": "true"}),
        (5, {"near": f"{place['latitude']},{place['longitude']}", "radius_km": 100, **window(30), "sort": "distance"}),
    ]
    [(_, parameters)] = dice.choices(kinds, [share for share, _ in kinds])
    return urlencode(parameters)
