"""Compares the working tree with the golden files and the OpenAPI document of a release. It starts no program."""

import json
from collections.abc import Iterator

from compat import goldens, openapi, records
from compat.records import Record
from compat.report import Report

# A test of the API server keeps this file equal to the document that it serves.
DOCUMENT = records.REPOSITORY / "docs/reference/openapi.json"


def changes(record: Record, report: Report) -> Iterator[str]:
    released = records.read_json(record.folder / records.GOLDENS)
    report.compared += sum(map(len, released.values()))
    yield from goldens.changes(released, goldens.read(records.REPOSITORY, record.format), record.format)

    old, new = records.read_json(record.folder / records.OPENAPI), json.loads(DOCUMENT.read_text(encoding="utf-8"))
    report.compared += len(old["paths"])
    yield from openapi.removals(old, new)
    yield from openapi.new_requirements(old, new)
