"""Compares OpenAPI documents as sets of facts, such as "GET /venues answer 200.venues[].id can be string"."""

from collections.abc import Iterator

from harness.values import JsonObject

from compat.compare import gone


def schema_facts(schema: JsonObject, schemas: JsonObject, where: str, inside: tuple[str, ...] = ()) -> Iterator[str]:
    """Yields the fields, types and values that a schema describes, whatever its parts are called."""
    if "$ref" in schema and schema["$ref"] not in inside:
        yield from schema_facts(schemas[schema["$ref"].split("/")[-1]], schemas, where, (*inside, schema["$ref"]))
    for part in schema.get("oneOf", []) + schema.get("anyOf", []) + schema.get("allOf", []):
        yield from schema_facts(part, schemas, where, inside)
    types = schema.get("type", [])
    yield from (f"{where} can be {name}" for name in ([types] if isinstance(types, str) else types) if name != "null")
    yield from (f"{where} can be {value!r}" for value in schema.get("enum", []))
    yield from (f"{where}.{name} is required" for name in schema.get("required", []))
    for name, field in schema.get("properties", {}).items():
        yield f"{where}.{name}"
        yield from schema_facts(field, schemas, f"{where}.{name}", inside)
    if isinstance(schema.get("items"), dict):
        yield from schema_facts(schema["items"], schemas, where + "[]", inside)


def operation_facts(route: str, operation: JsonObject, schemas: JsonObject) -> Iterator[str]:
    yield from (route, f"{route} is called {operation['operationId']}", f"{route} request")
    for parameter in operation.get("parameters", []):
        where = f"{route} request.{parameter['in']}:{parameter['name']}"
        yield from (where, *schema_facts(parameter.get("schema", {}), schemas, where))
        if parameter.get("required"):
            yield f"{where} is required"
        if parameter.get("allowEmptyValue"):
            yield f"{where} can be empty"
    bodies = {"request": operation.get("requestBody", {})}
    bodies |= {f"answer {status}": answer for status, answer in operation["responses"].items() if status < "300"}
    for name, body in bodies.items():
        yield f"{route} {name}"
        for media_type, content in body.get("content", {}).items():
            yield f"{route} {name} as {media_type}"
            yield from schema_facts(content.get("schema", {}), schemas, f"{route} {name}")


def facts(document: JsonObject) -> set[str]:
    schemas = document["components"]["schemas"]
    found = set(schema_facts(schemas["ProblemDocument"], schemas, "a problem"))
    for path, item in document["paths"].items():
        for method, operation in item.items():
            found.update(operation_facts(f"{method.upper()} {path}", operation, schemas))
    for kind, item in document.get("webhooks", {}).items():
        message = item["post"]["requestBody"]["content"]["application/json"]["schema"]
        found.update(schema_facts(message, schemas, f"webhook {kind}"))
    return found


def is_requirement(fact: str) -> bool:
    return " request." in fact and fact.endswith(" is required")


def removals(old: JsonObject, new: JsonObject) -> Iterator[str]:
    """Yields what is gone from the API. A request field that becomes optional breaks no caller."""
    yield from gone((fact for fact in facts(old) if not is_requirement(fact)), facts(new))


def new_requirements(old: JsonObject, new: JsonObject) -> Iterator[str]:
    """Yields what existing requests must now have. Required fields of new routes and new objects break no caller."""
    old_facts = facts(old)
    for fact in sorted(filter(is_requirement, facts(new) - old_facts)):
        if fact.rpartition(".")[0].removesuffix("[]") in old_facts:
            yield f"now: {fact}"
