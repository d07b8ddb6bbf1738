import unittest
from pathlib import Path
from unittest import mock

from harness.api import Answer

from compat.checks.session import Session
from compat.records import Record
from compat.report import Report

STAFF_VIEW = {"pendingCancellation": {}}


def findings_after_one_public_view(path, who):
    session = Session(None, Record(Path(), {"callers": {}, "known": {}}, {}), Report("release"))
    session.ask = mock.Mock(side_effect=[Answer(200, {}, None), Answer(200, STAFF_VIEW, None)])
    with mock.patch("time.sleep"):
        return list(session.compare([{"method": "GET", "path": path, "who": who, "status": 200, "body": STAFF_VIEW}]))


class BusyMachine(unittest.TestCase):
    def test_staff_view_is_read_again(self):
        for path in ["/events/evt-1", "/events/evt-1/dates", "/bookings/bkg-1"]:
            self.assertEqual(findings_after_one_public_view(path, "owner"), [])

    def test_other_answers_must_be_right_at_once(self):
        self.assertTrue(findings_after_one_public_view("/events/evt-1/money", "owner"))
        self.assertTrue(findings_after_one_public_view("/events/evt-1", None))
