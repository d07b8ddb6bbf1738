"""Serves an edited copy of a release's OpenAPI document, and runs the real step of the check against it."""

import contextlib
import http.server
import io
import json
import threading
import unittest
from pathlib import Path

from harness.playground import Playground
from harness.ports import Ports, reserve
from harness.programs import Programs
from harness.values import Json

from compat import openapi, records
from compat.checks.reads import no_route_is_gone
from compat.checks.session import Session
from compat.checks.steps import run_steps
from compat.report import Report


def document(release: str = "ea85dc10") -> Json:
    return records.read_json(records.RELEASES / release / "openapi.json.xz")


def check(served: Json) -> tuple[bool, str]:
    """Returns whether the check passes, and what it prints."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            self.wfile.write(json.dumps(served).encode())

    report, printed = Report("ea85dc10"), io.StringIO()
    with reserve() as ports, http.server.HTTPServer(("127.0.0.1", ports.http), Handler) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        with contextlib.redirect_stdout(printed):
            run_steps("data", contextlib.nullcontext(), [no_route_is_gone], session(ports, report))
            return report.finish(), printed.getvalue()


def session(ports: Ports, report: Report) -> Session:
    record = {"callers": {}, "known": {}, "openapi": document()}
    return Session(Playground(Programs(Path()), ports, Path()), record, report)


class Routes(unittest.TestCase):
    def setUp(self) -> None:
        self.served = document()
        self.schemas = self.served["components"]["schemas"]

    def assert_fails(self, text: str) -> None:
        passed, printed = check(self.served)
        self.assertFalse(passed)
        self.assertIn(text, printed)

    def test_added_route_and_field_pass(self) -> None:
        self.served["paths"]["/halls"] = self.served["paths"]["/venues"]
        self.schemas["Booking"]["properties"]["note"] = {"type": "string"}
        passed, printed = check(self.served)
        self.assertTrue(passed, printed)

    def test_removed_route_fails(self) -> None:
        del self.served["paths"]["/tickets/leave"]
        self.assert_fails("no route is gone: no longer: POST /tickets/leave\n")
        self.assertIn("no longer: POST /bookings", openapi.removals(document("8b5baa8"), self.served | {"paths": {}}))

    def test_removed_field_fails(self) -> None:
        del self.schemas["Booking"]["properties"]["currency"]
        self.assert_fails("no longer: GET /bookings/{bookingId} answer 200.currency\n")

    def test_removed_enum_value_fails(self) -> None:
        self.schemas["Scope"]["enum"].remove("events:read")
        self.assert_fails("can be 'events:read'\n")

    def test_newly_required_request_field_fails(self) -> None:
        self.schemas["NewOrganisationApiKey"]["required"].append("expiresAt")
        self.assert_fails("now: POST /organisations/{organisationId}/api-keys request.expiresAt is required\n")
