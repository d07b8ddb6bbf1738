"""Lists the interfaces that no running server shows, as facts that later sources must keep.

They are the Python and TypeScript libraries, the test kit and the chart's values.
"""

import ast
import json
import re
from collections.abc import Iterator

from harness.values import Json
from libraries import names

from compat.openapi import schema_facts
from compat.records import REPOSITORY

FILE = "interfaces.json.xz"
CHART = REPOSITORY / "deploy/helm/rowlock"


def engine_document() -> Json:
    return json.loads((REPOSITORY / "docs/reference/openapi-engine.json").read_text(encoding="utf-8"))


def argument_counts(name: str, is_optional: list[bool]) -> Iterator[str]:
    """A new required parameter takes the smallest count away, and an optional one only adds a count."""
    for count in range(is_optional.count(False), len(is_optional) + 1):
        yield f"{name} takes {count} arguments"


def python_function(name: str, arguments: ast.arguments) -> Iterator[str]:
    yield from (f"{name} has {argument.arg} at {index}" for index, argument in enumerate(arguments.args))
    yield from (f"{name} has the keyword {argument.arg}" for argument in arguments.args + arguments.kwonlyargs)

    required = len(arguments.args) - len(arguments.defaults)
    is_optional = [index >= required for index in range(len(arguments.args))]
    yield from argument_counts(name, is_optional + [default is not None for default in arguments.kw_defaults])


def python_calls(source: str, public: set[str]) -> Iterator[str]:
    for node in ast.parse(source).body:
        if isinstance(node, ast.FunctionDef) and node.name in public:
            yield from python_function(node.name, node.args)
        if not isinstance(node, ast.ClassDef):
            continue

        for method in (member for member in node.body if isinstance(member, ast.FunctionDef)):
            name = f"{node.name}.{method.name}"
            # Only the library calls the constructors that take its client.
            is_constructor = method.name == "__init__" and "client: Client" not in ast.unparse(method.args)
            if name in public or (is_constructor and node.name in public):
                yield from python_function(name, method.args)


def typescript_parameters(text: str) -> list[bool]:
    """Returns for each parameter whether it is optional. `text` begins after the opening parenthesis."""
    depth, outermost = 0, ""
    for character in text.replace("=>", ""):
        depth += (character in "([{<") - (character in ")]}>")
        if depth < 0:
            break
        outermost += character if depth == 0 else ""
    return [bool(re.search(r"\?:|=|\.\.\.", parameter)) for parameter in outermost.split(",") if parameter.strip()]


def typescript_calls(source: str, public: set[str]) -> Iterator[str]:
    source = re.sub(r"/\*\* @internal.*\n *", "private ", source)
    source = re.sub(r"(?s)/\*.*?\*/", "", source)
    for function in re.finditer(r"(?m)^export function (\w+)\(", source):
        if names.snake_case(function[1]) in public:
            yield from argument_counts(function[1], typescript_parameters(source[function.end() :]))

    for owner, body in re.findall(r"(?ms)^export (?:class|interface) (\w+)(.*?)(?=^\S)", source):
        for method in re.finditer(r"(?m)^  (?:static )?(?:async \*?)?(\w+)\??(?:<[^(]*>)?\(", body):
            if owner in public:
                yield from argument_counts(f"{owner}.{method[1]}", typescript_parameters(body[method.end() :]))


def testkit_signatures() -> Iterator[str]:
    for signature in re.findall(r"pub ((?:async )?fn [^{]+|struct \w+)", names.read("testkit/src", "lib.rs")):
        yield re.sub(r"\w+: ", "", " ".join(signature.split()))


def chart_defaults(values: str) -> Iterator[str]:
    path: list[str] = []
    for indent, key, value in re.findall(r"(?m)^( *)(\w+):(.*)", values):
        path[len(indent) // 2 :] = [key]
        if default := value.partition(" #")[0].strip():
            yield f"values.{'.'.join(path)} is {default} by default"


def chart_values() -> Iterator[str]:
    schema = json.loads((CHART / "values.schema.json").read_text(encoding="utf-8"))
    # The schema also refers to parts of `node`.
    targets = schema["properties"]["node"]["properties"] | schema["definitions"]
    yield from (fact for fact in schema_facts(schema, targets, "values") if "is required" not in fact)
    yield from chart_defaults((CHART / "values.yaml").read_text(encoding="utf-8"))


def facts() -> list[str]:
    python, typescript = set(names.python()), set(names.typescript())
    by_interface = {
        "Python": [*python, *python_calls(names.read("python/rowlock", "*.py"), python)],
        "TypeScript": [*typescript, *typescript_calls(names.read("typescript/src", "*.ts"), typescript)],
        # Both libraries export a type for each.
        "schema": list(engine_document()["components"]["schemas"]),
        "test kit": list(testkit_signatures()),
        "Helm": list(chart_values()),
    }
    return sorted({f"{interface}: {fact}" for interface, found in by_interface.items() for fact in found})
