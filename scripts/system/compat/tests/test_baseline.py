import unittest
from pathlib import Path
from unittest import mock

from harness.errors import Failure

from compat import baseline, records
from compat.answers import label


def answer(body, status=200):
    return {"method": "GET", "path": "/x", "who": "owner", "status": status, "body": body}


def merge(one, other):
    varying = []
    (found,) = baseline.merged([one], [other], varying)
    return found["body"], varying


class TwoRuns(unittest.TestCase):
    def test_only_the_field_that_varies_is_left_out(self):
        one, other = (answer({"bookings": [{"id": name, "total": 5}]}) for name in "ab")
        self.assertEqual(
            merge(one, other), ({"bookings": [{"total": 5}]}, ['GET /x by owner: body.bookings[0].id is "a" or "b"'])
        )

    def test_list_of_plain_values_is_left_out_as_a_whole(self):
        self.assertEqual(merge(answer({"a": [1, 2], "b": 3}), answer({"a": [1, 3], "b": 3}))[0], {"b": 3})

    def test_other_status_or_other_number_of_rows_is_refused(self):
        for other in [answer([{}], 404), answer([{}, {}])]:
            with self.assertRaisesRegex(Failure, "two runs disagree"):
                merge(answer([{}]), other)


class PartialAnswers(unittest.TestCase):
    def test_new_values_are_taken_and_new_fields_are_not(self):
        self.assertEqual(
            baseline.with_fields_of({"a": [{"b": 1}]}, {"a": [{"b": 2, "c": 3}], "d": 4}), {"a": [{"b": 2}]}
        )


class Records(unittest.TestCase):
    def test_programs_of_another_release_are_refused(self):
        programs = mock.Mock(run=mock.Mock(return_value="rowctl 0.4.0 (abc)\n"))
        with self.assertRaisesRegex(Failure, "needs the programs of 0.3.0"):
            baseline.record(programs, records.RELEASES / "ea85dc10", Path())

    def test_every_earlier_release_has_a_baseline_with_all_its_lasting_requests(self):
        for name in ["8b5baa8", "ea85dc10", "b815d314", "b5ac622d"]:
            record = records.read(records.RELEASES / name)
            self.assertTrue(record.has(records.BASELINE), name)

            for kind, expected in record.expected.items():
                lasting = {label(it) for it in record.stored.get(kind, []) if not it.get("until")}
                self.assertEqual(lasting - set(map(label, expected)), set(), f"{name}: {kind}")
