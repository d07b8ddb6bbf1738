"""The list of commands that a record must have."""

import unittest

from compat.commands import added_in


class AddedIn(unittest.TestCase):
    def test_version_3_has_its_own_commands_and_no_earlier_one(self):
        self.assertLessEqual({"replace-map", "add-user", "refund-part", "erase-emails"}, added_in(3))
        self.assertFalse(added_in(3) & (added_in(2) | {"hold-seats"}))
