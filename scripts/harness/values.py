"""JSON values and their text forms."""

import json
from typing import Any, TypeAlias

# Answers have no static types here on purpose: their structure is what is being tested.
Json: TypeAlias = Any
JsonObject: TypeAlias = dict[str, Json]

SHORT_LENGTH_MAX = 200


def full(value: Json) -> str:
    return json.dumps(value, ensure_ascii=False)


def short(value: Json) -> str:
    text = full(value)
    return text if len(text) <= SHORT_LENGTH_MAX else text[:SHORT_LENGTH_MAX] + "…"
