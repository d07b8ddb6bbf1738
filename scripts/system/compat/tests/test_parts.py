import unittest

from compat import records
from compat.checks import parts, reads, writes
from compat.checks.steps import upgrade_is_finalised

RECORDS = [records.read(records.RELEASES / name) for name in records.verified_releases()]


class Promise(unittest.TestCase):
    def test_all_data_and_backups_are_compared_admit_and_sell_before_and_after_finalising(self):
        promised = {reads.answers_are_the_same, writes.old_codes_admit_once, writes.tickets_are_sold}
        for record in RECORDS:
            self.assertTrue(record.stored["known"]["goodCodes"], record.folder.name)

            for origin in [name for name in ["data", "backup"] if record.has(f"{name}.tar.xz")]:
                with self.subTest(record=record.folder.name, origin=origin):
                    self.assertLessEqual({origin, f"{origin}-finalised"}, set(parts.names_for(record)))

                    before, after = (parts.steps_of(name, record) for name in [origin, f"{origin}-finalised"])
                    self.assertLessEqual(promised, set(before) & set(after))
                    self.assertNotIn(upgrade_is_finalised, before)
                    self.assertLess(after.index(upgrade_is_finalised), min(map(after.index, promised)))
