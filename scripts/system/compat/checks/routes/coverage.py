"""Finds the changing routes of an OpenAPI document that no request has reached."""

import re
from collections.abc import Iterable

from harness.values import JsonObject

CHANGING_METHODS = ("post", "put", "patch", "delete")


def uncovered(document: JsonObject, requests: Iterable[tuple[str, str, int]]) -> list[str]:
    """`requests` has the method, path and status of each. A status that the route does not document does not count."""
    paths = document["paths"]
    left = {(method, path) for path, item in paths.items() for method in item if method in CHANGING_METHODS}
    # As in the router, `/users/me` wins over `/users/{userId}`.
    patterns = {it: re.sub(r"\{\w+\}", "[^/]+", it) for it in sorted(paths, key=lambda path: path.count("{"))}
    for method, url, status in requests:
        path = next((it for it, pattern in patterns.items() if re.fullmatch(pattern, url.partition("?")[0])), "")
        if (method.lower(), path) in left and str(status) in paths[path][method.lower()]["responses"]:
            left.remove((method.lower(), path))
    return sorted(f"{method.upper()} {path}" for method, path in left)
