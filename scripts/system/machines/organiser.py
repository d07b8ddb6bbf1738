"""An organiser, with events on sale, a poster, and a receiver for webhooks."""

import http.server
import re
import socketserver
import threading
import time
from urllib.parse import urlsplit

from compat.story.theatre import png
from compat.story.venues import seating_plan
from compat.webhooks import Message, is_signed
from harness.errors import Failure
from harness.timing import DAY, rfc3339
from harness.values import JsonObject

from machines.data_centre import PROXY_ADDRESS
from machines.proxy import Proxy, require_success

# Ids decide an event's shard. With this many events, three shards nearly always all sell.
EVENTS = 12
ROWS, SEATS_IN_ROW = "ABCDEFGHJKLMNPQRSTUV", 50


class Organiser:
    def __init__(self, proxy: Proxy, token: str) -> None:
        self.proxy, self.token = proxy, token
        self.organisation: str = proxy.call("POST", "/organisations", token, {"name": "Town Hall"})["id"]

        self.messages: list[Message] = []
        webhook = {"url": self.start_receiver(), "types": ["booking.confirmed"]}
        created = proxy.call("POST", f"/organisations/{self.organisation}/webhooks", token, webhook)
        self.webhook_secret: str = created["secret"]

        upload = f"/pictures?organisationId={self.organisation}"
        self.poster_url: str = proxy.call("POST", upload, token, png(b"\x7a\x1f\x3d"))["url"]
        self.poster = self.download_poster()

        venue = self.create_venue()
        self.events = [self.put_on_sale(venue, number) for number in range(EVENTS)]

    def start_receiver(self) -> str:
        messages = self.messages

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                length = int(self.headers["Content-Length"])
                # A server that is destroyed while it sends leaves half a message.
                if len(body := self.rfile.read(length)) == length:
                    messages.append(Message(self.headers, body))
                    self.send_response(204)
                    self.end_headers()

            def log_message(self, format: str, *args: object) -> None:
                pass

        server = Receiver((PROXY_ADDRESS, 0), Handler)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        return f"http://{PROXY_ADDRESS}:{server.server_address[1]}/sales"

    def create_venue(self) -> str:
        venue = {
            "name": "Town Hall",
            "city": "Lyon",
            "country": "France",
            "timeZone": "Europe/Paris",
            "organisationId": self.organisation,
            "seatMap": seating_plan({"Stalls": (ROWS, SEATS_IN_ROW)}),
        }
        return str(self.proxy.call("POST", "/venues", self.token, venue)["id"])

    def put_on_sale(self, venue: str, number: int) -> str:
        details = {
            "name": f"Concert {number + 1}",
            "description": "Songs and dances",
            "category": "concert",
            "organisationId": self.organisation,
            "venueId": venue,
            "date": rfc3339(time.time() + (60 + number) * DAY),
            "saleStartDate": rfc3339(time.time() - DAY),
            "currency": "EUR",
            "prices": {"Stalls": 50},
            "imageUrl": self.poster_url,
        }
        event: str = self.proxy.call("POST", "/events", self.token, details)["id"]
        self.proxy.call("POST", f"/events/{event}/publish", self.token)
        return event

    def download_poster(self, server: str | None = None) -> bytes:
        answer = self.proxy.send("GET", urlsplit(self.poster_url).path, server=server)
        return require_success("the poster", answer).content

    def confirmed_bookings(self) -> list[JsonObject]:
        bookings: list[JsonObject] = []
        for event in self.events:
            path = first_page = f"/events/{event}/bookings?status=CONFIRMED&limit=500"
            while True:
                page = self.proxy.call("GET", path, self.token)
                bookings += [booking | {"eventId": event} for booking in page["bookings"]]
                if not page.get("nextCursor"):
                    break
                path = f"{first_page}&cursor={page['nextCursor']}"
        return bookings

    def announced_bookings(self) -> set[str]:
        """Returns the bookings of all webhook messages. Each must be signed with the organiser's first secret."""
        messages = list(self.messages)
        if unsigned := [message for message in messages if not is_signed(message, self.webhook_secret)]:
            raise Failure(f"{len(unsigned)} webhook messages are not signed with the organiser's secret")
        return {booking for message in messages for booking in re.findall(r"bkg-\w+", message.body.decode())}


class Receiver(socketserver.ThreadingTCPServer):
    """Unlike `HTTPServer`, this does not look up the name of its address."""

    daemon_threads = True
