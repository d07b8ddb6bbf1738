"""Comparison of the API's times."""

import unittest

from harness.timing import later_than


class LaterThan(unittest.TestCase):
    def test_times_with_fractions_of_different_lengths_compare_by_value(self):
        later = "2030-01-01T00:00:09.948Z"
        for seconds in ["09", "09.9", "09.94"]:
            earlier = f"2030-01-01T00:00:{seconds}Z"
            self.assertTrue(later_than(earlier)(later))
            self.assertFalse(later_than(later)(earlier))
            self.assertFalse(later_than(earlier)(earlier))
