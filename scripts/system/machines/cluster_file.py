"""The cluster file, as data that a step can edit."""

import json
import tomllib
from dataclasses import dataclass

from harness.errors import Failure
from harness.values import Json, JsonObject

GAP = "…"
# The key that `.ci/servers/s3-server` has for API servers.
SECOND_S3_KEY = "GKaaaaaaaaaaaaaaaaaaaaaaaa"


@dataclass
class ClusterFile:
    settings: JsonObject

    @classmethod
    def parse(cls, text: str) -> "ClusterFile":
        return cls(tomllib.loads(text))

    @classmethod
    def from_example(cls, example: str, s3_variables: dict[str, str]) -> "ClusterFile":
        """Fills in the variables that the example has, and no others."""
        file = cls.parse(example)
        for section in ("backup", "api"):
            variables = file.settings[section].get("env", {})
            variables |= {name: value for name, value in s3_variables.items() if name in variables}
            if section == "api" and "AWS_ACCESS_KEY_ID" in variables:
                variables["AWS_ACCESS_KEY_ID"] = SECOND_S3_KEY

        if GAP in file.text():
            raise Failure(f"the example file has a gap that this test can't fill:\n{file.text()}")
        return file

    @property
    def machines(self) -> list[JsonObject]:
        machines: list[JsonObject] = self.settings["machines"]
        return machines

    def machine(self, name: str) -> JsonObject:
        return next(machine for machine in self.machines if machine["name"] == name)

    def running(self, service: str) -> list[JsonObject]:
        return [machine for machine in self.machines if service in machine["runs"]]

    def text(self) -> str:
        return table_text(self.settings, [])


def table_text(table: JsonObject, path: list[str]) -> str:
    head = [f"\n[{'.'.join(path)}]\n"] if path else []
    values = [f"{name} = {value_text(value)}\n" for name, value in table.items() if not isinstance(value, dict)]
    tables = [table_text(value, [*path, name]) for name, value in table.items() if isinstance(value, dict)]
    return "".join(head + values + tables)


def value_text(value: Json) -> str:
    if isinstance(value, dict):
        return "{ " + ", ".join(f"{name} = {value_text(it)}" for name, it in value.items()) + " }"
    if isinstance(value, list) and value and isinstance(value[0], dict):
        return "[\n" + "".join(f"  {value_text(it)},\n" for it in value) + "]"
    return json.dumps(value, ensure_ascii=False)
