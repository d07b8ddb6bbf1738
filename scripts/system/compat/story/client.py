"""The client that all chapters of the story use."""

import datetime
import random
import time
from collections.abc import Sequence

from harness.api import Api
from harness.errors import Failure
from harness.playground import Playground
from harness.timing import DAY, MARGIN, rfc3339
from harness.values import Json, JsonObject, short

# Certificates of a playground last ten years.
YEARS_AHEAD = 9
SHARDS = 3
FIRST_NAMES = [
    "Anna",
    "Björn",
    "Chiara",
    "Dmitri",
    "Élodie",
    "Femi",
    "Grażyna",
    "Hana",
    "Inès",
    "Jonas",
    "美咲",
    "Ömer",
]
LAST_NAMES = ["Ek", "Okoye", "Müller", "O'Neill", "Nováková", "García", "Παππάς", "Tanaka", "van Dijk", "Лебедев"]
WORDS = ["Amber", "Birch", "Cobalt", "Delta", "Ember", "Fjord", "Granite", "Harbour", "Indigo", "Juniper", "Kestrel"]


class Story(Api):
    """A client that also collects the requests whose answers are to be recorded."""

    def __init__(self, playground: Playground, seed: int | str) -> None:
        super().__init__(playground, {})
        self.random, self.began = random.Random(seed), time.time()
        self.year = time.gmtime().tm_year + YEARS_AHEAD
        self.questions: list[JsonObject] = []
        self.refusals: list[JsonObject] = []
        self.repeats: list[JsonObject] = []
        # Events by id: who manages each, and until when its places stay as they are.
        self.events: dict[str, JsonObject] = {}
        # Whatever later chapters and the check need to know, by name.
        self.known: JsonObject = {"goodCodes": []}

    def __getitem__(self, name: str) -> Json:
        return self.known[name]

    def __setitem__(self, name: str, value: Json) -> None:
        self.known[name] = value

    def until(self, seconds: int) -> int:
        return int(self.began + seconds - MARGIN)

    def some(self, least: int, most: int) -> int:
        return self.random.randint(least, most)

    def title(self, kind: str) -> str:
        return f"{' '.join(self.random.sample(WORDS, 2))} {kind}"

    def address(self, name: str) -> str:
        return f"{name}.{self.some(100, 999)}@people.example"

    def date(self, days: int = 0, hour: int = 18) -> str:
        """Returns a time in the spring of the year of all events."""
        day = datetime.date(self.year, 3, 1) + datetime.timedelta(days)
        return f"{day}T{hour:02}:30:00Z"

    def keep(self, path: str, who: str | None = None, until: int | None = None, ignore: Sequence[str] = ()) -> None:
        """Notes a GET whose answer is recorded at the end."""
        self.questions.append({"method": "GET", "path": path, "who": who, "until": until, "ignore": list(ignore)})

    def refused(
        self, method: str, path: str, who: str | None = None, body: Json = None, until: int | None = None
    ) -> None:
        """Notes a request that is refused at the end, and must be so for the same reason later."""
        self.refusals.append({"method": method, "path": path, "who": who, "request": body, "until": until})

    def keyed(
        self, path: str, who: str, body: Json = None, same: list[str] | None = None, until: int | None = None
    ) -> Json:
        """Posts a request that the check repeats with the same idempotency key. A repeat answers with the current
        state, so if the story changes the object later, only the fields in `same` are recorded."""
        key = f"release-{len(self.repeats)}-{self.some(0, 10**9)}"
        answer = self.ask("POST", path, who, body, key)
        if answer.status >= 300:
            raise Failure(f"POST {path} by {who}: {answer.status} {short(answer.body)}")
        first = answer.body if same is None else {name: answer.body[name] for name in same}
        self.repeats.append(
            {
                "method": "POST",
                "path": path,
                "who": who,
                "request": body,
                "key": key,
                "until": until,
                "status": answer.status,
                "body": first,
            }
        )
        return answer.body

    def register(self, who: str, verified: bool = True) -> Json:
        account = {"email": self.address(who), "password": f"{self.title('pass')} {self.some(1000, 9999)}"}
        names = {"firstName": self.random.choice(FIRST_NAMES), "lastName": self.random.choice(LAST_NAMES)}
        tokens = self.post("/auth/register", None, account | names)
        self.callers[who], self.bearers[who] = account | {"id": tokens["user"]["id"]}, tokens["accessToken"]
        if verified:
            self.post(
                "/auth/verify-email", None, {"token": self.playground.link_token(account["email"], "verify-email")}
            )
        return tokens

    def event(
        self,
        kind: str,
        venue_name: str = "hall",
        who: str = "owner",
        publish: bool = True,
        lapses: int | None = None,
        **more: Json,
    ) -> str:
        """Creates an event of the organisation that the venue belongs to."""
        venue, stalls = self[venue_name], self.some(40, 90)
        body = {
            "name": self.title(kind),
            "description": f"An evening of {kind}.\nÜber zwei Stunden.",
            "category": "music",
            "venueId": venue["id"],
            "date": self.date(3 * len(self.events)),
            "saleStartDate": rfc3339(self.began - DAY),
            "currency": "EUR",
            "prices": {"Stalls": stalls, "Balcony": stalls - 14.5, "Floor": 19.9},
        }
        body |= {"organisationId": venue["organisationId"]} if venue.get("organisationId") else {}
        body["prices"] = {name: body["prices"][name] for name in venue["categories"]}
        event: str = self.keyed("/events", who, body | more, same=["id", "createdAt", "currency"])["id"]
        self.events[event] = {"who": who, "until": lapses and self.until(lapses)}
        if publish:
            self.post(f"/events/{event}/publish", who)
        return event

    def area(self, event: str) -> str:
        return str(self.get(f"/events/{event}/seats?maxAge=0")["areas"][0]["id"])
