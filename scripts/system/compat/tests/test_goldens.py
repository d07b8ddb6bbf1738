import re
import tempfile
import unittest
from pathlib import Path

from compat import goldens, records

LOGS, STATE = f"{goldens.CORE_GOLDENS}/v1-logs.txt", f"{goldens.CORE_GOLDENS}/v2-budgets.txt"
SOURCES = {
    goldens.COMMANDS: '    1 "hold" 0 => Hold { event },\n    2 "waive" 1 => Waive { booking } since V2,\n',
    LOGS: "# Logs.\nlog one\n01\n02\ndigest aa\n",
    STATE: "record 00 = 01\n",
}


def read(sources):
    with tempfile.TemporaryDirectory() as folder:
        for path, text in sources.items():
            Path(folder, path).parent.mkdir(parents=True, exist_ok=True)
            Path(folder, path).write_text(text)
        return goldens.read(Path(folder), 2)


class Goldens(unittest.TestCase):
    def check(self, finding, *edits):
        for path, old, new in edits:
            with self.subTest(path=path, old=old, new=new):
                edited = SOURCES | {path: SOURCES.get(path, "").replace(old, new, 1)}
                self.assertNotEqual(edited, SOURCES)
                self.assertRegex("\n".join(goldens.changes(read(SOURCES), read(edited), 2)), finding)

    def test_released_entry_that_is_edited_fails(self):
        self.check(
            "changed or dropped",
            (STATE, "= 01", "= 02"),
            (STATE, "record", "# record"),
            (LOGS, "01\n02", "02\n01"),
            (goldens.COMMANDS, "V2", "V3"),
        )

    def test_addition_to_a_released_version_fails(self):
        self.check(
            "version 2 is released",
            (goldens.COMMANDS, "", '    3 "new" 2 => New { event } since V2,\n'),
            (goldens.COMMANDS, "", '    3 "new" 2 => New {\n        event\n    },\n'),
            (STATE, "", "record 01 = 01\n"),
            (f"{goldens.CORE_GOLDENS}/v2-new.txt", "", "record 01 = 01\n"),
        )

    def test_compatible_edit_passes(self):
        self.check(
            r"\A\Z",
            (goldens.COMMANDS, "", '    3 "new" 2 => New { event } since V3,\n'),
            (goldens.COMMANDS, "Hold", "HoldSeats"),
            (f"{goldens.CORE_GOLDENS}/v3-new.txt", "", "record 01 = 01\n"),
            (LOGS, "aa\n", "aa\nlog two\n03\ndigest bb\n"),
        )

    def test_every_command_with_a_golden_is_found_in_the_table(self):
        found = goldens.read(records.REPOSITORY, version=1000)
        table, pinned = (
            {re.match(r"\d+", entry)[0] for entry in found[path]}
            for path in (goldens.COMMANDS, f"{goldens.CORE_GOLDENS}/v1-every-command.txt")
        )
        self.assertEqual(table, pinned)
