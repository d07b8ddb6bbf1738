import unittest

from compat.openapi import removals

INTEGERS = {"type": "array", "items": {"type": "integer", "format": "uint32"}}
BINARY = {"type": "string", "format": "binary"}


def document(media_type, schema):
    operation = {"operationId": "download", "responses": {"200": {"content": {media_type: {"schema": schema}}}}}
    return {"paths": {"/file": {"get": operation}}, "components": {"schemas": {"ProblemDocument": {}, "File": BINARY}}}


def lost(media_type, old, new):
    return list(removals(document(media_type, old), document(media_type, new)))


class Removals(unittest.TestCase):
    def test_schema_that_moves_behind_a_reference_is_the_same(self):
        self.assertEqual(lost("application/pdf", BINARY, {"$ref": "#/components/schemas/File"}), [])

    def test_json_array_that_becomes_a_string_is_a_break(self):
        self.assertTrue(lost("application/json", INTEGERS, BINARY))

    def test_webhook_that_loses_a_field_is_a_break(self):
        def with_fields(fields):
            body = {"content": {"application/json": {"schema": {"properties": fields}}}}
            return document("image/png", BINARY) | {"webhooks": {"event.moved": {"post": {"requestBody": body}}}}

        found = removals(with_fields({"data": {}}), with_fields({}))
        self.assertEqual(list(found), ["no longer: webhook event.moved.data"])
