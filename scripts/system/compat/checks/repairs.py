"""Behaviour of ea85dc10 that b815d314 broke, and that later builds give back, some of it behind a switch.

Every step fails with the programs of b815d314. Those about the desk's end fail only on data of cluster version 1.
"""

import json
import time
from collections import Counter
from collections.abc import Iterator

from harness import ports
from harness.api import at, exchange
from harness.timing import rfc3339, wait_for

from compat import mocks
from compat.api_server import other_server
from compat.checks.routes.events import CSV, import_path
from compat.checks.routes.patterns import has, lacks
from compat.checks.routes.providers import REDIRECT
from compat.checks.routes.writer import Writer
from compat.checks.session import Session
from compat.compare import Finding
from compat.story.organisations import create_organisation
from compat.story.venues import CITIES, seat_list, venue
from compat.webhooks import receiver


def stored_sale_end_applies_to_the_desk(api: Writer) -> None:
    gala = api.get(f"/events/{api['gala']}", "owner")
    wanted = gala["saleEndDate"] if api.session.cluster_version == 1 else None
    api.expect("the desk's end", gala.get("deskSaleEndDate"), wanted)


def new_sale_end_stops_the_desk(api: Writer) -> None:
    """A cluster that was at version 2 keeps the two ends apart."""
    event = api.event("Farce")
    base, order = f"/events/{event}", {"seatIds": api.free_seats(event, 1)}
    api.put(base + "/sale-end", "owner", {"saleEndDate": rfc3339(time.time() + 5)})
    wait_for("the end of the sale", lambda: api.get(base, "owner")["status"] == "ENDED")
    wanted = {"code": "sale-closed"} if api.session.cluster_version == 1 else {"bookingId": bool}
    api.expect("a hold at the desk", api.ask("POST", base + "/bookings", "owner", order).body, wanted)


def season_tables_import(api: Writer) -> None:
    """The studio's only category is Stalls."""
    tables = [
        ("time,price Stalls,price Balcony", "19:30,25,15"),
        ("time,price,Stalls", "19:30,25,no interval"),
        ("doors,price", "19:30,25"),
        ("time,price,location", "19:30,25,Main stage"),
    ]
    for day, (headers, cells) in enumerate(tables, 1):
        table = f"name,date,{headers}\nLecture,{api.year}-11-0{day},{cells}\n"
        answer = api.ask("POST", import_path(api, "studio"), "owner", table.encode(), headers=CSV).body
        api.expect(f"the import of {headers}", answer, {"created": 1, "notes": bool})
        if answer.get("created"):
            event = api.get(f"/events/{answer['results'][0]['id']}", "owner")
            api.expect("its event", event, {"prices": {"Stalls": 25}, "localDate": lambda it: "T19:30" in it})


def rowctl_imports_a_table_with_a_location(api: Writer) -> None:
    file = api.playground.folder.parent / "season.csv"
    file.write_text(f"name,date,time,price,location\nSlam,{api.year}-11-09,19:30,25,Main stage\n")
    api.playground.rowctl("event", "import", file, "--venue", api["club"]["id"], "--sale-start", "now", "--publish")
    wait_for("the event", lambda: has({"name": "Slam"})(api.get("/events/search?q=Slam")["events"]))


def old_session_creates_a_key_if_the_owner_allows(api: Writer) -> None:
    """Only the record has a session that is older than ten minutes. Once that has expired, only the switch is set."""
    base = f"/organisations/{create_organisation(api, 'newcomer')}"
    policy, key = {"requirePassword": False}, {"name": "Sync", "role": "manager", "scopes": ["events:read"]}
    lift = policy | {"password": api.callers["newcomer"]["password"]}
    api.write("PUT", base + "/api-key-policy", "newcomer", lift).then(base + "/api-keys", policy)
    if api.session.resume_old_session():
        api.write("POST", base + "/api-keys", "old session", key).then(base + "/api-keys", {"apiKeys": [key]})


def email_budgets_can_be_lifted(api: Writer) -> None:
    """Each loop goes one beyond a default."""
    budgets = ["event-messages", "organiser-messages", "organiser-emails", "booking-emails", "booking-addresses"]
    event = api.event("Gig")
    sale = api.desk_sale(event)
    lifted = {f"{name}-per-day": "none" for name in budgets}
    with other_server(api, {"mail-dir": api.playground.folder / "mail"} | lifted):
        for number in range(11):
            buyer = {"name": "Bo Ek", "email": api.address(f"try-{number}")}
            api.write("PUT", at(sale, "/buyer"), body=buyer).then(at(sale), {"buyer": buyer})
        for number in range(21):
            message = {"subject": "News", "text": f"Bulletin {number}"}
            api.write("POST", f"/events/{event}/messages", body=message).gives({"sent": 1})
        for _ in range(6):
            api.post(at(sale, "/resend"), "owner")


def limit_of_guests_places_can_be_lifted(api: Writer) -> None:
    venue(api, "arena", "owner", CITIES[0], ["Stalls"], seatList=seat_list(11, 10), organisationId=api["organisation"])
    event = api.event("Rave", "arena")
    order = {"eventId": event, "bestAvailable": {"quantity": 10}}
    with other_server(api, {"rate-limit": "true", "guest-places-max": "none"}):
        for number in range(11):
            buyer = {"name": "A Guest", "email": api.address(f"dancer-{number}")}
            api.write("POST", "/bookings", None, order | {"buyer": buyer}).gives({"orderToken": bool})


def clerk_lists_desk_sales(api: Writer) -> None:
    repeats = api.session.record["repeats"]
    stored = next(it["body"] for it in repeats if it["who"] == "clerk" and it["path"].endswith("/confirm-direct"))
    old, new = ({"bookingId": it["bookingId"]} for it in (stored, api.desk_sale(api["gala"], "clerk")))
    path = "/users/me/bookings?limit=100"
    listed = api.get(path + "&atDesk=true", "clerk")["bookings"]
    api.expect("the list of desk sales", listed, has(old))
    if listed:
        wait_for("a new desk sale", lambda: has(new)(api.get(path + "&atDesk=true", "clerk")["bookings"]))
    api.expect("the list of own bookings", api.get(path, "clerk")["bookings"], lacks(new))


def export_subtracts_exits(api: Writer) -> None:
    """Reads the journal, which has the rows of the Parquet files as JSON."""
    event, folder = api.event("Fair"), api.playground.folder / "analytics"
    scan = {"code": api.buy(event, "anna", 1)["tickets"][0]["code"], "door": "North"}
    for verb in ["redeem", "leave", "redeem"]:
        api.post(f"/tickets/{verb}", "owner", scan)
    api.playground.rowctl_text("feed", "export", folder, "--once", "--subtract-exits")
    lines = [line for file in folder.glob("journal/*/*.jsonl") for line in file.read_bytes().splitlines()]
    sums: Counter[str] = Counter()
    for row in (row for line in lines for row in json.loads(line)["rows"] if row.get("event_id") == event):
        sums[row["step"]] += row["count"]
    api.expect("the sum by step", sums, {"let in": 1, "let out": 1})


def line_break_in_a_name_becomes_a_space(api: Writer) -> None:
    base = f"/events/{api.event('Sonata')}"
    for kind in ["fees", "taxes"]:
        written = api.write("PUT", f"{base}/{kind}", body={kind: [{"name": "City\nlevy", "percent": 2}]})
        written.then(base + "/terms", {kind: [{"name": "City levy"}]})


def proxy_is_not_used_for_loopback(api: Writer) -> None:
    """The proxy is a webhook receiver, which forwards nothing."""
    with mocks.serving(api.playground.ports) as mock, ports.reserve() as proxy, receiver(proxy):
        variables = {"HTTP_PROXY": f"http://127.0.0.1:{proxy.webhook}"}
        with other_server(api, mock.flags(api.playground.folder.parent), variables):
            # `ask` would retry a 503 for minutes.
            headers, body = {"Content-Type": "application/json"}, json.dumps(REDIRECT).encode()
            status, _, _ = exchange(api.playground.ports.http, "POST", "/api/v1/auth/oidc/start", headers, body)
    api.expect("the status of a request that calls the issuer", status, 200)


STEPS = [
    stored_sale_end_applies_to_the_desk,
    new_sale_end_stops_the_desk,
    season_tables_import,
    rowctl_imports_a_table_with_a_location,
    old_session_creates_a_key_if_the_owner_allows,
    clerk_lists_desk_sales,
    export_subtracts_exits,
    line_break_in_a_name_becomes_a_space,
    email_budgets_can_be_lifted,
    limit_of_guests_places_can_be_lifted,
    proxy_is_not_used_for_loopback,
]


def repairs_hold(session: Session) -> Iterator[Finding]:
    Writer(session, seed="repairs").run("repairs", STEPS)
    yield from ()
