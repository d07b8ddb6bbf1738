"""Takes the manual's screenshots again, on a temporary playground, and writes them to docs/images."""

import argparse
import email
import email.policy
import io
import json
import os
import random
import re
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from itertools import groupby
from pathlib import Path
from typing import Any

from PIL import Image
from playwright.sync_api import APIRequestContext, Browser, Error, Locator, Page, sync_playwright

ROOT = Path(__file__).resolve().parents[2]
IMAGES = ROOT / "docs/images"
PLAY = "The Tempest"
BUYER = {"name": "Ann Berg", "email": "ann@example.com"}
SUBSCRIBERS = ["Ann Berg", "Tom Okafor", "Mia Lindqvist", "Raj Patel"]
SOLD_SHARE = 0.35
WINDOW_WIDTH = 1240
WINDOW_HEIGHT = 1100
MARGIN = 14
EMAIL_WAIT_S = 30

Json = dict[str, Any]


@dataclass
class Playground:
    url: str
    # Signs in the owner of the sample's theatre.
    token: str
    mail: Path


@dataclass
class Scene:
    """What the pictures show: one date of the sample's play, partly sold, and one of its orders."""

    playground: Playground
    event: Json
    order: Json
    api: "Api"
    # Only the pictures that need the season create it, since its renewals hold seats.
    season_id: str | None = None


@dataclass
class Api:
    requests: APIRequestContext
    playground: Playground

    def call(self, method: str, path: str, body: Json | None = None) -> Json:
        headers = {"Authorization": f"Bearer {self.playground.token}"}
        response = self.requests.fetch(f"{self.playground.url}api/v1{path}", method=method, headers=headers, data=body)
        if not response.ok:
            sys.exit(f"error: {method} {path} answered {response.status}: {response.text()}")
        return dict(response.json())


@contextmanager
def start_playground(programs: Path, port: int) -> Iterator[Playground]:
    # The caller's own settings could name another cluster, or a real mail server.
    environment = {name: value for name, value in os.environ.items() if not name.startswith("ROWLOCK_")}

    with tempfile.TemporaryDirectory(prefix="rowlock-screenshots-") as data:
        command = [str(programs / "rowctl"), "playground", "--sample", "--nodes=1", "--output=json"]
        command += [f"--data={data}", f"--http-port={port}", f"--grpc-port={port + 1}"]
        with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True) as process:
            try:
                assert process.stdout
                line = process.stdout.readline()
                if not line:
                    sys.exit("error: the playground did not start")
                started = json.loads(line)
                token = started["desk"].partition("#token=")[2]
                yield Playground(url=started["page"], token=token, mail=Path(data) / "mail")
            finally:
                # rowctl stops the node and the API server before it exits.
                process.terminate()


def sell(api: Api, event_id: str, cart: Json, tender: str) -> Json:
    hold = api.call("POST", f"/events/{event_id}/bookings", {**cart, "withoutFees": True})
    payment = {"tender": tender, "amount": hold["totalAmount"], "reference": "Till 1"}
    return api.call("POST", f"/bookings/{hold['bookingId']}/confirm-direct", payment)


def sell_part_of_hall(api: Api, event_id: str) -> None:
    # With a fixed seed, every run sells the same seats.
    chance = random.Random(1)
    seats = api.call("GET", f"/events/{event_id}/seats")["seats"]

    for _, row in groupby(seats, key=lambda seat: (seat["section"], seat["row"])):
        remaining = [seat["id"] for seat in row if not seat.get("wheelchair") and not seat.get("companion")]
        while remaining:
            size = chance.randint(2, 4)
            party, remaining = remaining[:size], remaining[size:]
            if chance.random() < SOLD_SHARE:
                types = chance.choices(["Adult", "Concession"], weights=[3, 1], k=len(party))
                sell(api, event_id, {"seatIds": party, "ticketTypes": types}, chance.choice(["cash", "card"]))


def prepare_scene(api: Api) -> Scene:
    dates = api.call("GET", f"/events?q={PLAY}")["events"]
    first = min(dates, key=lambda event: event["date"])
    event = api.call("GET", f"/events/{first['id']}")

    sell_part_of_hall(api, event["id"])
    seats = {"quantity": 3, "ticketTypes": ["Adult", "Adult", "Concession"]}
    order = sell(api, event["id"], {"bestAvailable": seats, "buyer": BUYER}, "cash")
    return Scene(api.playground, event, order, api)


def prepare_season(scene: Scene) -> str:
    """Returns the id of a season of the play's later dates, which has open renewals."""
    if scene.season_id:
        return scene.season_id

    api = scene.api
    dates = sorted(api.call("GET", f"/events?q={PLAY}")["events"], key=lambda event: event["date"])[1:5]
    prices = {"Stalls": 112, "Balcony": 88, "Gallery": 60}
    body = {"name": "Autumn season", "eventIds": [event["id"] for event in dates], "prices": prices}
    season_id = str(api.call("POST", "/seasons", body)["id"])

    free = api.call("GET", f"/seasons/{season_id}/seats")
    available = set(free["availableSeatIds"])
    seats = [seat for seat in api.call("GET", f"/events/{free['eventId']}/seats")["seats"] if seat["id"] in available]
    seats = [seat for seat in seats if not seat.get("wheelchair") and not seat.get("companion")]
    places = [{key: seat[key] for key in ("section", "row", "seatNumber")} for seat in seats]
    subscribers = [
        {"name": name, "email": f"{name.split()[0].lower()}@example.com", "places": places[2 * index : 2 * index + 2]}
        for index, name in enumerate(SUBSCRIBERS)
    ]
    deadline = f"{datetime.now(UTC) + timedelta(days=7):%Y-%m-%d}T17:00:00Z"
    api.call("POST", f"/seasons/{season_id}/renewals", {"renewUntil": deadline, "subscribers": subscribers})

    scene.season_id = season_id
    return season_id


def renewal_link(scene: Scene) -> str:
    """Waits for the email that offers the first subscriber a renewal, and returns the path of its link."""
    deadline = time.monotonic() + EMAIL_WAIT_S
    while time.monotonic() < deadline:
        for path in scene.playground.mail.rglob("*.eml"):
            message = email.message_from_bytes(path.read_bytes(), policy=email.policy.default)
            body = message.get_body(("plain",))
            is_offer = str(message["Subject"]).startswith("Renew") and BUYER["email"] in str(message["To"])
            if is_offer and body and (link := re.search(r"/orders/\S+", body.get_content())):
                return link[0]
        time.sleep(0.2)
    sys.exit("error: the playground wrote no email with a renewal")


def open_desk(page: Page, scene: Scene, path: str) -> None:
    page.goto(f"/desk/#token={scene.playground.token}")
    page.get_by_role("heading", name="Events", exact=True).wait_for()
    page.goto(f"/desk/#/{path}")


def card(page: Page, heading: str) -> Locator:
    return page.locator(".card", has=page.get_by_role("heading", name=heading, exact=True))


def capture_down_to(last: Locator) -> bytes:
    """Captures the page from its top to the lower edge of `last`."""
    last.wait_for()
    page = last.page
    page.mouse.move(0, 0)
    page.evaluate("document.activeElement.blur(); scrollTo(0, 0)")
    # Seat maps are drawn in the frame after a change.
    page.evaluate("new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))")

    box = last.bounding_box()
    assert box
    height = box["y"] + box["height"] + MARGIN
    return page.screenshot(
        full_page=True, animations="disabled", clip={"x": 0, "y": 0, "width": WINDOW_WIDTH, "height": height}
    )


def shop(page: Page, scene: Scene) -> bytes:
    page.goto(f"/events/{scene.event['id']}")
    page.locator(".offer .pick").first.click()
    return capture_down_to(page.get_by_text("Choose from a list"))


def picker(page: Page, scene: Scene) -> bytes:
    own_shop = f"""<!doctype html><html lang="en"><script src="/embed.js" async></script>
        <rowlock-event event="{scene.event["id"]}" mode="select"></rowlock-event>"""
    page.route("**/own-shop", lambda route: route.fulfill(content_type="text/html", body=own_shop))
    page.goto("/own-shop")
    page.locator(".offer .pick").first.click()
    return capture_down_to(page.locator("rowlock-event"))


def desk(page: Page, scene: Scene) -> bytes:
    open_desk(page, scene, f"events/{scene.event['id']}")
    page.get_by_text("Without tax").wait_for()
    page.get_by_text("not here yet").wait_for()
    card(page, "By ticket type").wait_for()
    return capture_down_to(card(page, "The sale"))


def desk_event(page: Page, scene: Scene) -> bytes:
    open_desk(page, scene, f"events/new?hall={scene.event['venue']['id']}")
    fields = {
        "name": "Twelfth Night",
        "date": f"{date.today() + timedelta(days=60)}T19:30",
        "description": "Shakespeare's comedy of twins and disguises. Two and a half hours, with one interval.",
        "fee": "1.50",
        "prices.Stalls": "32",
        "prices.Balcony": "25",
        "prices.Gallery": "18",
    }
    for name, value in fields.items():
        page.locator(f"main [name='{name}']").fill(value)
    return capture_down_to(page.get_by_role("button", name="Save as draft"))


def desk_hall(page: Page, scene: Scene) -> bytes:
    open_desk(page, scene, f"halls/{scene.event['venue']['id']}")
    return capture_down_to(page.locator(".sides"))


def desk_prices(page: Page, scene: Scene) -> bytes:
    # In a shorter window, the bar with Save would cover a part of the form.
    page.set_viewport_size({"width": WINDOW_WIDTH, "height": 2000})
    open_desk(page, scene, f"events/{scene.event['id']}/prices")
    return capture_down_to(card(page, "Taxes"))


def desk_on_sale(page: Page, scene: Scene) -> bytes:
    open_desk(page, scene, f"events/{scene.event['id']}/waiting-room")
    day = date.today() + timedelta(days=3)
    page.get_by_label("Lets people in from").fill(f"{day}T10:00")
    page.get_by_label("People a minute").fill("60")
    page.get_by_label("Draw lots among those who come early").check()
    page.get_by_label("People can enter from").fill(f"{day}T09:00")
    return capture_down_to(card(page, "Open a waiting room"))


def desk_refund(page: Page, scene: Scene) -> bytes:
    page.set_viewport_size({"width": WINDOW_WIDTH, "height": 760})
    open_desk(page, scene, f"orders/{scene.order['bookingId']}")
    page.get_by_role("button", name="Refund", exact=True).click()

    dialog = page.get_by_role("dialog")
    dialog.get_by_role("checkbox").first.uncheck()
    dialog.get_by_label("Reason").fill("Can't attend")
    return page.screenshot(animations="disabled")


def desk_season(page: Page, scene: Scene) -> bytes:
    open_desk(page, scene, f"seasons/{prepare_season(scene)}")
    page.get_by_text("have yet to renew").wait_for()
    return capture_down_to(card(page, "Seats now"))


def desk_subscribers(page: Page, scene: Scene) -> bytes:
    open_desk(page, scene, f"seasons/{prepare_season(scene)}/subscribers")
    return capture_down_to(page.locator(".card", has=page.locator("table.subscribers")))


def shop_renewal(page: Page, scene: Scene) -> bytes:
    prepare_season(scene)
    page.goto(renewal_link(scene))
    page.get_by_text("Renew fewer seats").click()
    page.locator("[name=drop]").last.check()
    return capture_down_to(page.locator("#order"))


def door(page: Page, scene: Scene) -> bytes:
    page.set_viewport_size({"width": 390, "height": 720})
    # The door shares the desk's session.
    open_desk(page, scene, "events")
    page.goto(f"/door/#event={scene.event['id']}")
    page.get_by_role("button", name="Start scanning").click()

    # The last ticket is a concession, whose verdict stays on the screen.
    search = page.get_by_placeholder("Name or order")
    search.fill(scene.order["tickets"][-1]["code"])
    search.press("Enter")
    page.get_by_role("heading", name="Come in").wait_for()
    return page.screenshot(animations="disabled")


# Pictures are taken in this order. The door is last, because its scan would show in the others.
PICTURES: dict[str, Callable[[Page, Scene], bytes]] = {
    "shop": shop,
    "picker": picker,
    "desk": desk,
    "desk-event": desk_event,
    "desk-hall": desk_hall,
    "desk-prices": desk_prices,
    "desk-on-sale": desk_on_sale,
    "desk-refund": desk_refund,
    "desk-season": desk_season,
    "desk-subscribers": desk_subscribers,
    "shop-renewal": shop_renewal,
    "door": door,
}


def take(name: str, browser: Browser, scene: Scene) -> None:
    page = browser.new_page(
        base_url=scene.playground.url,
        viewport={"width": WINDOW_WIDTH, "height": WINDOW_HEIGHT},
        locale="en-GB",
        timezone_id="Europe/London",
        reduced_motion="reduce",
    )
    screenshot = PICTURES[name](page, scene)
    page.close()

    # A palette of 256 colours keeps the files small.
    path = IMAGES / f"{name}.png"
    picture = Image.open(io.BytesIO(screenshot)).convert("RGB")
    picture.quantize(method=Image.Quantize.MAXCOVERAGE, kmeans=1).save(path, optimize=True)
    print(f"{path.relative_to(ROOT)}: {path.stat().st_size // 1000} kB", flush=True)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/manual/screenshots", description=__doc__)
    built = ROOT / (os.environ.get("CARGO_TARGET_DIR") or "target") / "debug"
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"{', '.join(PICTURES)} (default: all)")
    parser.add_argument("--programs", type=Path, default=built, help="the built programs (default: %(default)s)")
    parser.add_argument("--port", type=int, default=24100, help="use this port and the next (default: %(default)s)")
    arguments = parser.parse_args()

    if unknown := [name for name in arguments.names if name not in PICTURES]:
        parser.error(f"no such picture: {', '.join(unknown)}; choose from {', '.join(PICTURES)}")
    if not (arguments.programs / "rowctl").is_file():
        parser.error(f"{arguments.programs} lacks rowctl; run `make build`")
    return arguments


def main() -> int:
    arguments = parse_arguments()
    names = [name for name in PICTURES if name in arguments.names or not arguments.names]

    # Unwinds, so that the playground is stopped. Playwright closes its browser when it ends.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("error: terminated"))
    status = 0
    with start_playground(arguments.programs.resolve(), arguments.port) as playground, sync_playwright() as playwright:
        scene = prepare_scene(Api(playwright.request.new_context(), playground))
        browser = playwright.chromium.launch(
            executable_path=os.environ["CHROMIUM"], args=["--disable-gpu", "--disable-lcd-text"]
        )
        for name in names:
            try:
                take(name, browser, scene)
            except Error as error:
                print(f"error: could not take {name}: {error}", file=sys.stderr, flush=True)
                status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
