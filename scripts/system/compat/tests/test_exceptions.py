import json
import unittest

from harness.errors import Failure

from compat.compare import ABSENT, Difference, Finding
from compat.exceptions import FIELDS, parse
from compat.report import Report

RELEASES = ["one", "two"]
CORRECTED = Difference("GET /x by owner: body.free", 0, 165)


def entry(**changes: object) -> str:
    fields = {"release": "one", "path": CORRECTED.path, "old": "0", "new": "165", "reason": "It was wrong."} | changes
    lines = (f"{name} = {json.dumps(value)}\n" for name, value in fields.items() if value is not None)
    return "[[exception]]\n" + "".join(lines)


def passes(text: str, *findings: Finding) -> bool:
    report = Report("one", parse(text, RELEASES))
    for finding in report.shorten(list(findings)):
        report.add("step", finding)
    return report.finish()


class Matching(unittest.TestCase):
    def test_difference_fails_without_an_entry(self) -> None:
        self.assertTrue(passes(""))
        self.assertFalse(passes("", CORRECTED))

    def test_entry_excuses_its_difference_in_every_step(self) -> None:
        self.assertTrue(passes(entry(), CORRECTED, CORRECTED))

    def test_entry_excuses_nothing_else(self) -> None:
        others: list[Finding] = [
            Difference(CORRECTED.path + "d", 0, 165),
            Difference(CORRECTED.path, 1, 165),
            Difference(CORRECTED.path, False, 165),
            Difference(CORRECTED.path, 0, "165"),
            Difference(CORRECTED.path, 0, ABSENT),
            CORRECTED.describe(),
        ]
        for other in others:
            with self.subTest(other):
                self.assertFalse(passes(entry(), CORRECTED, other))

    def test_entry_must_have_the_whole_new_value(self) -> None:
        changed = Difference(CORRECTED.path, 0, {"a": 1, "b": 2})
        self.assertTrue(passes(entry(new='{"b": 2, "a": 1}'), changed))
        self.assertFalse(passes(entry(new='{"a": 1}'), changed))

    def test_absent_is_not_null(self) -> None:
        self.assertTrue(passes(entry(new="absent"), Difference(CORRECTED.path, 0, ABSENT)))
        self.assertFalse(passes(entry(new="null"), Difference(CORRECTED.path, 0, ABSENT)))

    def test_entry_applies_to_its_release_only(self) -> None:
        self.assertFalse(passes(entry(release="two"), CORRECTED))

    def test_unused_or_duplicate_entry_fails(self) -> None:
        self.assertFalse(passes(entry()))
        self.assertFalse(passes(entry() + entry(), CORRECTED))

    def test_many_excused_differences_do_not_hide_another(self) -> None:
        excused = [Difference(f"body[{index}]", 0, 165) for index in range(9)]
        text = "".join(entry(path=it.path) for it in excused)
        self.assertTrue(passes(text, *excused))
        self.assertFalse(passes(text, *excused, Difference("body[9]", 0, 165)))


class Parsing(unittest.TestCase):
    def test_incomplete_entry_is_refused(self) -> None:
        for name in FIELDS:
            for value in (None, " ", 1):
                with self.subTest(name=name, value=value), self.assertRaisesRegex(Failure, f"entry 1: {name} is"):
                    parse(entry(**{name: value}), RELEASES)

    def test_malformed_file_is_refused(self) -> None:
        texts = [entry(release="three"), entry(new="SOLD_OUT"), entry(why="?"), "[[exceptions]]", "[exception]", "["]
        for text in texts:
            with self.subTest(text), self.assertRaises(Failure):
                parse(text, RELEASES)
