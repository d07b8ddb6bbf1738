import unittest

from harness.values import Json

from compat.compare import ABSENT, Difference, differences, gone, shape


def found(old: Json, new: Json, *ignored: str) -> list[Difference]:
    return list(differences(old, new, "body", set(ignored)))


class Differences(unittest.TestCase):
    def test_added_field_is_no_difference(self) -> None:
        self.assertEqual(found({"a": [{"b": 1}]}, {"a": [{"b": 1, "c": 2}], "d": 3}), [])

    def test_changed_value_is_found_with_its_path(self) -> None:
        self.assertEqual(found({"a": [{"b": 9.5}]}, {"a": [{"b": 9.51}]}), [Difference("body.a[0].b", 9.5, 9.51)])

    def test_removed_field_differs_even_if_it_was_null(self) -> None:
        self.assertEqual(found({"a": None}, {}), [Difference("body.a", None, ABSENT)])

    def test_added_list_item_is_a_difference(self) -> None:
        self.assertEqual(found([1], [1, 2]), [Difference("body", [1], [1, 2])])

    def test_boolean_is_not_a_number(self) -> None:
        self.assertEqual(len(found([True, 0, 1], [1, False, 1.0])), 2)

    def test_picture_in_a_data_uri_is_compared_by_its_media_type(self) -> None:
        self.assertEqual(found({"a": "data:image/png;base64,AA"}, {"a": "data:image/png;base64,BB"}), [])
        self.assertEqual(len(found({"a": "data:image/png;base64,AA"}, {"a": "data:image/gif;base64,AA"})), 1)

    def test_ignored_fields_are_neither_compared_nor_shown(self) -> None:
        self.assertEqual(found({"t": 1, "a": {"t": 2}}, {"a": {"t": 3}}, "t"), [])
        self.assertEqual(found([], [{"t": 1, "a": 2}], "t"), [Difference("body", [], [{"a": 2}])])


class Names(unittest.TestCase):
    def test_shape_lists_nested_fields(self) -> None:
        self.assertEqual(shape({"a": [{"b": 1}, {"c": 2}]}), {".a", ".a[].b", ".a[].c"})

    def test_only_removed_names_are_reported(self) -> None:
        self.assertEqual(list(gone(["a", "b"], ["b", "c"])), ["no longer: a"])
