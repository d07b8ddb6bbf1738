"""The list of commands that a record must have, and the tool that sends them."""

import io
import subprocess
import unittest
from contextlib import redirect_stdout
from unittest import mock

from compat import __main__ as command_line
from compat.commands import added_in


class AddedIn(unittest.TestCase):
    def test_version_3_has_its_own_commands_and_no_earlier_one(self):
        self.assertLessEqual({"replace-map", "add-user", "refund-part", "erase-emails"}, added_in(3))
        self.assertFalse(added_in(3) & (added_in(2) | {"hold-seats"}))

    def test_version_4_has_commands_of_groups_and_the_wrapper_for_shared_seats(self):
        self.assertLessEqual({"amend-season-hold", "report-refund", "follow-change", "WithSharedSeats"}, added_in(4))
        self.assertFalse(added_in(4) & added_in(3))


class WithoutBuf(unittest.TestCase):
    def test_the_check_names_the_missing_tool_instead_of_judging_the_build(self):
        absent = subprocess.CompletedProcess([], 1, "", "error: buf 1.76 or later is missing. Run: make tools\n")
        with (
            mock.patch("sys.argv", ["compat", "check"]),
            mock.patch("signal.signal"),
            mock.patch("subprocess.run", return_value=absent),
            mock.patch.object(command_line, "Programs"),
            mock.patch.object(command_line, "check") as check,
            redirect_stdout(io.StringIO()) as output,
        ):
            self.assertEqual(command_line.main(), 1)

        check.assert_not_called()
        self.assertEqual(output.getvalue(), "compat: FAILED: buf 1.76 or later is missing. Run: make tools\n")
