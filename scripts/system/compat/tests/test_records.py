import tempfile
import unittest
from pathlib import Path

from harness.errors import Failure

from compat import records


class Checksums(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.file = self.root / "one" / "record.json.xz"
        self.file.parent.mkdir()
        records.write_json(self.file, {"answers": [1, 2]})
        records.pin("one", self.root)

    def test_pinned_record_is_accepted(self) -> None:
        self.assertEqual(records.verified_releases(self.root), ["one"])
        self.assertEqual(records.read_json(self.file), {"answers": [1, 2]})

    def test_edited_record_is_refused(self) -> None:
        records.write_json(self.file, {"answers": [1]})
        with self.assertRaisesRegex(Failure, "was edited"):
            records.verified_releases(self.root)

    def test_removed_record_is_refused(self) -> None:
        self.file.unlink()
        with self.assertRaisesRegex(Failure, "is missing"):
            records.verified_releases(self.root)

    def test_unpinned_file_is_refused(self) -> None:
        self.file.with_name("data.tar.xz").touch()
        with self.assertRaisesRegex(Failure, "is not listed"):
            records.verified_releases(self.root)

    def test_first_two_releases_are_recorded(self) -> None:
        self.assertLessEqual({"8b5baa8", "ea85dc10"}, set(records.verified_releases()))
