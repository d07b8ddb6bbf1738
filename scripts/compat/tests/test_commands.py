"""The list of commands that a record must have."""

import unittest

from compat.commands import added_in


class AddedIn(unittest.TestCase):
    def test_version_3_has_its_own_commands_and_no_earlier_one(self):
        self.assertLessEqual({"replace-map", "add-user", "refund-part", "erase-emails"}, added_in(3))
        self.assertFalse(added_in(3) & (added_in(2) | {"hold-seats"}))

    def test_version_4_has_commands_of_groups_and_the_wrapper_for_shared_seats(self):
        self.assertLessEqual({"amend-season-hold", "report-refund", "follow-change", "WithSharedSeats"}, added_in(4))
        self.assertFalse(added_in(4) & added_in(3))
