"""The real table keeps the promises of CONTRIBUTING.md."""

import re
import unittest
from collections import Counter

from harness import sources

from checks import schedule, table
from checks.__main__ import ROOT

GROUPS = table.read(ROOT).groups
ROTATING = [group for group in GROUPS if group.when == "in turn"]


class Table(unittest.TestCase):
    def test_every_path_names_a_file(self):
        for group in GROUPS:
            for pathspec in [*group.own, *group.inputs, *group.pages]:
                self.assertTrue(sources.files(ROOT, [pathspec.removeprefix(":!")]), f"{group.name}: {pathspec}")

    def test_change_of_an_own_file_voids_the_pass(self):
        for group in ROTATING:
            known = {*sources.files(ROOT, group.inputs), *(sources.files(ROOT, group.pages) if group.pages else [])}
            code = {name for name in sources.files(ROOT, group.own) if not name.endswith((".md", table.PATH))}
            self.assertEqual(code - known, set(), group.name)

    def test_all_groups_that_own_one_file_fit_into_the_time_that_a_change_is_promised(self):
        seconds = Counter()
        for group in ROTATING:
            seconds.update(dict.fromkeys(sources.files(ROOT, group.own), group.seconds))

        too_long = {name: total for name, total in seconds.items() if total > schedule.NEWEST_CHANGE_SECONDS}
        self.assertEqual(too_long, {}, "give these files to fewer groups, or the groups more slices")

    def test_listed_times_of_all_promised_groups_fit_into_forty_minutes(self):
        fixed = sum(group.seconds for group in GROUPS if group.when == "always" and group.cores != "beside")
        self.assertLessEqual(fixed + schedule.NEWEST_CHANGE_SECONDS + max(group.seconds for group in ROTATING), 40 * 60)

    def test_contributing_states_the_numbers_of_runs(self):
        stated = re.search(r"each of the (\d+) groups", (ROOT / "CONTRIBUTING.md").read_text())
        self.assertEqual(int(stated[1]), len(ROTATING))
