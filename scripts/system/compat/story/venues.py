"""Venues from seating plans and seat lists, and imports of venues and events."""

from typing import TypeAlias

from harness.timing import DAY, rfc3339
from harness.values import Json, JsonObject

from compat.story.client import Story

City: TypeAlias = tuple[str, str, str, float, float]
CITIES: list[City] = [
    ("Göteborg", "SE", "Europe/Stockholm", 57.6969, 11.9801),
    ("Graz", "AT", "Europe/Vienna", 47.0707, 15.4395),
    ("Lyon", "FR", "Europe/Paris", 45.764, 4.8357),
    ("Kraków", "PL", "Europe/Warsaw", 50.0647, 19.945),
]


def seating_plan(sections: dict[str, tuple[str, int]]) -> JsonObject:
    """Returns a plan in pretix's format. `sections` has the rows, and the seats in each, by name."""

    def row(section: str, label: str, number: int, seats: int) -> JsonObject:
        return {
            "row_number": label,
            "position": {"x": 0, "y": 30 * number},
            "seats": [
                {
                    "seat_number": str(seat),
                    "seat_guid": f"{section}-{label}-{seat}",
                    "category": section,
                    "position": {"x": 30 * seat, "y": 0},
                }
                for seat in range(1, seats + 1)
            ],
        }

    zones = [
        {
            "name": name,
            "position": {"x": 0, "y": 300 * index},
            "rows": [row(name, label, number, seats) for number, label in enumerate(rows)],
        }
        for index, (name, (rows, seats)) in enumerate(sections.items())
    ]
    categories = [{"name": name, "color": "#2196F3"} for name in sections]
    return {"name": "Plan", "categories": categories, "zones": zones, "size": {"width": 900, "height": 900}}


def venue(story: Story, name: str, who: str, city: City, categories: list[str], **more: Json) -> None:
    place = dict(zip(["city", "country", "timeZone", "latitude", "longitude"], city, strict=True))
    body = {"name": story.title(name), "address": f"Mill Lane {story.some(1, 99)}"} | place | more
    made = story.keyed("/venues", who, body, same=["id", "capacity"])
    story[name] = {
        "id": made["id"],
        "city": city[0],
        "categories": categories,
        "organisationId": more.get("organisationId"),
    }
    for page in ["", "/seat-map?format=json", "/seat-map?format=svg"]:
        story.keep(f"/venues/{made['id']}{page}", who)


def hall_plan(story: Story) -> JsonObject:
    """Returns a plan with a standing area, marked seats and a table, as fields of a new venue."""
    plan = seating_plan({"Stalls": ("ABCDE", story.some(12, 15)), "Balcony": ("AB", story.some(10, 12))})
    plan["categories"].append({"name": "Floor", "color": "#F44336"})
    floor = {
        "name": "Floor",
        "category": "Floor",
        "capacity": story.some(80, 200),
        "x": 30,
        "y": 500,
        "width": 300,
        "height": 100,
    }
    marks = {
        mark: [{"section": "Stalls", "row": row, "seats": seats}]
        for mark, row, seats in [
            ("wheelchair", "E", ["1", "3"]),
            ("companions", "E", ["2", "4"]),
            ("restrictedView", "A", ["1"]),
        ]
    }
    extras = {
        "version": 1,
        "focus": {"x": 200, "y": 0},
        "areas": [floor],
        "tables": [{"section": "Balcony", "row": "B"}],
    } | marks
    return {"seatMap": plan, "seatMapCompanion": extras}


def venues(story: Story) -> None:
    home, elsewhere, far = story.random.sample(CITIES, 3)
    ours = {"organisationId": story["organisation"]}
    venue(story, "hall", "owner", home, ["Stalls", "Balcony", "Floor"], **hall_plan(story), **ours)
    story.patch(f"/venues/{story['hall']['id']}", "owner", {"address": f"Götaplatsen {story.some(1, 99)}"})
    venue(story, "studio", "owner", home, ["Stalls"], seatList=seat_list(1, 4), **ours)
    venue(story, "club", "staff", elsewhere, ["Stalls"], seatList=seat_list(3, story.some(8, 12)))
    venue(story, "cellar", "staff", elsewhere, ["Stalls"], seatList=seat_list(1, 2))
    venue(story, "barn", "rival", far, ["Stalls"], seatList=seat_list(2, 10), organisationId=story["second"])
    story.keep("/venues?limit=100", "admin")


def seat_list(rows: int, seats: int) -> str:
    lines = [f"Stalls,{row + 1},{seat + 1},Stalls" for row in range(rows) for seat in range(seats)]
    return "\n".join(["Section,Row,Seat,Category", *lines, ""])


def imported_by_rowctl(story: Story) -> None:
    hall, season = story.playground.folder.parent / "hall.csv", story.playground.folder.parent / "season.csv"
    hall.write_text(seat_list(2, story.some(5, 9)))
    season.write_text(
        "date,time,name,price\n"
        + "".join(f"{story.year}-10-0{day},19:30,{story.title('Opera')},2{day}.50\n" for day in (1, 2))
    )
    name = story.title("Annex")
    story.playground.rowctl(
        "venue", "import", hall, "--name", name, "--city", "Ghent", "--time-zone", "Europe/Brussels"
    )
    (annex,) = [it["id"] for it in story.get("/venues?limit=100", "admin")["venues"] if it["name"] == name]
    story.playground.rowctl("event", "import", season, "--venue", annex, "--sale-start", "now", "--publish")
    story.keep("/events/search?city=Ghent&sort=date")


def imported_over_http(story: Story) -> None:
    new = {
        "name": story.title("Matinee"),
        "description": "For children",
        "category": "theatre",
        "currency": "JPY",
        "venueId": story["studio"]["id"],
        "organisationId": story["organisation"],
        "prices": {"Stalls": 100 * story.some(20, 60)},
        "date": story.date(200),
        "saleStartDate": rfc3339(story.began - DAY),
    }
    event = story.keyed("/events/import", "owner", {"events": [new], "publish": True})["results"][0]["id"]
    story.events[event] = {"who": "owner", "until": None}
    story.buy(event, "ben", 1)
