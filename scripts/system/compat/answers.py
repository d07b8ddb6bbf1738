"""Sends recorded requests, and compares their answers.

A request is an object with `method`, `path` and `who`, and optionally `request` (its body), `key` (its idempotency
key), `until` (when its answer expires) and `ignore` (fields that are not compared). Once recorded, it also has the
`status` and `body` of its answer.
"""

import hashlib
import json

from harness.api import Api
from harness.errors import Failure
from harness.values import JsonObject

from compat.compare import Difference, Finding, differences, is_same_time_on_another_clock, without

# Fields that count down, or are signed again for each answer.
TIME_DEPENDENT = frozenset({"timeRemaining", "expiresIn", "estimatedWait", "token", "sessionToken"})


def send(api: Api, request: JsonObject) -> JsonObject:
    """Returns the part of the answer that is recorded. For a refusal it is the code: the wording may change."""
    answer = api.ask(request["method"], request["path"], request["who"], request.get("request"), request.get("key"))
    is_problem = answer.status >= 400 and isinstance(answer.body, dict)
    return {"status": answer.status, "body": {"code": answer.body.get("code")} if is_problem else answer.body}


def label(request: JsonObject) -> str:
    """Names a request in findings and exceptions. A hash tells apart writes by one caller to one path."""
    name = f"{request['method']} {request['path']} by {request['who'] or 'anybody'}"
    if request["method"] == "GET":
        return name
    content = json.dumps([request.get("request"), request.get("key")], sort_keys=True)
    return f"{name} #{hashlib.sha256(content.encode()).hexdigest()[:8]}"


def replay(api: Api, recorded: JsonObject) -> list[Finding]:
    """Sends a recorded request, and returns how its answer differs."""
    name, ignored = label(recorded), TIME_DEPENDENT | set(recorded.get("ignore", []))
    old = {"status": recorded["status"], "body": recorded["body"]}
    try:
        new = send(api, recorded)
    except Failure as error:
        return [f"{name}: the caller cannot sign in: {error}"]
    if new["status"] != old["status"]:
        return [Difference(f"{name}: answer", without(old, ignored), without(new, ignored))]

    found = differences(old["body"], new["body"], f"{name}: body", ignored)
    is_table = "format=csv" in recorded["path"]
    return [difference for difference in found if not (is_table and is_same_time_on_another_clock(difference))]
