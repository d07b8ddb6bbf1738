import re
import tempfile
import unittest
from pathlib import Path

from compat import frozen, records

LOGS, STATE = f"{frozen.CORE_GOLDENS}/v1-logs.txt", f"{frozen.CORE_GOLDENS}/v2-budgets.txt"
API = f"{frozen.PUBLIC_API}/sales.rs"
SOURCES = {
    frozen.COMMANDS: '    1 "hold" 0 => Hold { event },\n    2 "waive" 1 => Waive { booking } since V2,\n',
    LOGS: "# Logs.\nlog one\n01\n02\ndigest aa\n",
    STATE: "record 00 = 01\n",
    API: "use a::{B};\n\nstructs! {\n    Scan: [Data] {\n        door: String,\n    }\n}\n\n"
    "open_enum! { ErrorCode:\n    Invalid, TooLarge,\n}\n",
}


def read(sources):
    with tempfile.TemporaryDirectory() as folder:
        for path, text in sources.items():
            Path(folder, path).parent.mkdir(parents=True, exist_ok=True)
            Path(folder, path).write_text(text)
        return frozen.read(Path(folder), 2)


class Frozen(unittest.TestCase):
    def check(self, finding, *edits):
        for path, old, new in edits:
            with self.subTest(path=path, old=old, new=new):
                edited = SOURCES | {path: SOURCES.get(path, "").replace(old, new, 1)}
                self.assertNotEqual(edited, SOURCES)
                self.assertRegex("\n".join(frozen.changes(read(SOURCES), read(edited), 2)), finding)

    def test_released_entry_that_is_edited_fails(self):
        self.check(
            "changed or dropped",
            (STATE, "= 01", "= 02"),
            (STATE, "record", "# record"),
            (LOGS, "01\n02", "02\n01"),
            (frozen.COMMANDS, "V2", "V3"),
            (API, "String,\n", "String,\n        gate: u32,\n"),
            (API, "structs!", "public_fields!"),
            (API, " TooLarge,", ""),
        )

    def test_addition_to_a_released_version_fails(self):
        self.check(
            "version 2 is released",
            (frozen.COMMANDS, "", '    3 "new" 2 => New { event } since V2,\n'),
            (frozen.COMMANDS, "", '    3 "new" 2 => New {\n        event\n    },\n'),
            (STATE, "", "record 01 = 01\n"),
            (f"{frozen.CORE_GOLDENS}/v2-new.txt", "", "record 01 = 01\n"),
        )

    def test_compatible_edit_passes(self):
        self.check(
            r"\A\Z",
            (frozen.COMMANDS, "", '    3 "new" 2 => New { event } since V3,\n'),
            (frozen.COMMANDS, "Hold", "HoldSeats"),
            (f"{frozen.CORE_GOLDENS}/v3-new.txt", "", "record 01 = 01\n"),
            (LOGS, "aa\n", "aa\nlog two\n03\ndigest bb\n"),
            (API, "{B};", "{B, C};\n// A comment."),
            (API, "    }\n", "    }\n    Gate: [Data] {}\n"),
            (API, "Invalid,", "Invalid, DiskLow,"),
        )

    def test_every_command_with_a_golden_is_found_in_the_table(self):
        found = frozen.read(records.REPOSITORY, version=1000)
        table, goldens = (
            {re.match(r"\d+", entry)[0] for entry in found[path]}
            for path in (frozen.COMMANDS, f"{frozen.CORE_GOLDENS}/v1-every-command.txt")
        )
        self.assertEqual(table, goldens)
