import unittest

from compat.checks.routes.coverage import uncovered
from compat.checks.routes.patterns import has, lacks, matches

OK = {"responses": {"200": {}}}
DOCUMENT = {"paths": {"/users/{userId}": {"get": OK, "put": OK}, "/users/me": {"put": OK}}}


class Coverage(unittest.TestCase):
    def test_request_covers_only_its_most_specific_route(self):
        self.assertEqual(uncovered(DOCUMENT, [("PUT", "/users/me?a=b", 200)]), ["PUT /users/{userId}"])
        self.assertEqual(uncovered(DOCUMENT, [("PUT", "/users/usr-1", 200)]), ["PUT /users/me"])

    def test_request_with_another_method_path_or_status_covers_nothing(self):
        requests = [("POST", "/users/me", 200), ("PUT", "/users/me/keys", 200), ("PUT", "/users/me", 202)]
        self.assertEqual(uncovered(DOCUMENT, requests), ["PUT /users/me", "PUT /users/{userId}"])


class Patterns(unittest.TestCase):
    def test_value_with_more_fields_matches(self):
        for pattern in [{"a": [{"b": 1}]}, {"a": has({"b": 1})}, {"a": lacks({"b": 2})}, {"absent": None}]:
            self.assertTrue(matches({"a": [{"b": 1, "c": 2}]}, pattern), pattern)

    def test_other_or_missing_value_does_not_match(self):
        for pattern in [{"a": []}, {"a": [2]}, {"a": None}, {"a": has(2)}, {"a": lacks(1)}, {"absent": lacks(1)}, 404]:
            self.assertFalse(matches({"a": [1]}, pattern), pattern)
