"""Holds real responses against an OpenAPI 3.1 document, whose schemas are JSON Schema 2020-12.

usage: validate.py DOCUMENT < {"routes": [PATH, ...], "exchanges": [...], "unprovoked": ["GET /path 500", ...]}

Prints one line for each disagreement. It is stricter than the document: a field that is not described is an error, and
so is a documented status code that no exchange has.
"""

import json
import re
import sys
from collections.abc import Iterator
from typing import Any

import yaml
from jsonschema import Draft202012Validator
from jsonschema.exceptions import best_match


def closed(node: Any) -> Any:
    """The same, with no fields allowed besides those described."""
    if isinstance(node, list):
        return [closed(item) for item in node]
    if isinstance(node, dict):
        more = {"additionalProperties": False} if "properties" in node else {}
        return more | {key: closed(value) for key, value in node.items()}
    return node


with open(sys.argv[1], encoding="utf-8") as file:
    DOCUMENT = closed(yaml.safe_load(file))


def resolved(node: Any) -> Any:
    if "$ref" not in node:
        return node
    target = DOCUMENT
    for key in node["$ref"].split("/")[1:]:
        target = target[key]
    return target


def schema_errors(schema: Any, value: Any) -> Iterator[str]:
    validator = Draft202012Validator(schema | {"components": DOCUMENT["components"]})
    for error in validator.iter_errors(value):
        cause = best_match([error])
        yield f"{cause.json_path}: {cause.message}"


def values(kind: str, body: str) -> list[Any]:
    """What a schema describes: the body, or each of its events."""
    if kind == "text/event-stream":
        events = [dict(re.findall(r"^(\w+): (.*)$", block, re.MULTILINE)) for block in body.split("\n\n")]
        return [event | {"data": json.loads(event["data"])} for event in events if event]
    return [json.loads(body) if kind == "application/json" else body]


def response_errors(response: Any, headers: dict[str, str], body: str) -> Iterator[str]:
    described = {name.lower(): resolved(header) for name, header in response.get("headers", {}).items()}
    for name in headers.keys() - described.keys():
        if name.startswith("quorate-") or name == "retry-after":
            yield f"the header {name} is not described"
    for name, header in described.items():
        if name in headers:
            is_number = resolved(header["schema"])["type"] == "integer"
            yield from schema_errors(header["schema"], int(headers[name]) if is_number else headers[name])
        elif header.get("required"):
            yield f"the header {name} is missing"
    kind, content = headers.get("content-type", "").split(";")[0], response.get("content", {})
    if kind in content:
        for value in values(kind, body):
            yield from schema_errors(content[kind]["schema"], value)
    elif content or body:
        yield f"the content type {kind!r} is not described"


def request_errors(operation: Any, exchange: Any) -> Iterator[str]:
    """A request that succeeded must be one that the document allows."""
    described = {resolved(parameter)["name"] for parameter in operation.get("parameters", [])}
    for name in set(re.findall(r"[?&](\w+)=", exchange["target"])) - described:
        yield f"the parameter {name} is not described"
    if exchange["sent"]:
        schema = operation["requestBody"]["content"]["application/json"]["schema"]
        yield from schema_errors(schema, json.loads(exchange["sent"]))


def errors(routes: list[str], exchanges: list[Any], unprovoked: list[str]) -> Iterator[str]:
    paths = DOCUMENT["paths"]
    for path in set(routes) ^ paths.keys():
        yield f"{path} is only in the {'document' if path in paths else 'product'}"
    operations = {(method.upper(), path): one for path, item in paths.items() for method, one in item.items()}
    documented = {f"{method} {path} {code}" for (method, path), one in operations.items() for code in one["responses"]}
    seen = set(unprovoked)
    for exchange in exchanges:
        method, target, code = exchange["method"], exchange["target"].split("?")[0], str(exchange["code"])
        path = next((path for path in paths if re.fullmatch(re.sub(r"\{\w+}", "[^/]+", path), target)), target)
        what = f"{method} {path} {code}"
        if what in documented:
            seen.add(what)
            operation = operations[method, path]
            found = list(response_errors(resolved(operation["responses"][code]), exchange["headers"], exchange["body"]))
            found += request_errors(operation, exchange) if code.startswith("2") else []
            yield from (f"{what}: {error}" for error in found)
        elif method in ("HEAD", "OPTIONS") and f"GET {path} {code}" in documented:
            continue
        elif (method, path) in operations or code != ("405" if path in paths else "404"):
            yield f"{what} is not described: {exchange['body']!r}"
    for what in seen ^ documented:
        yield f"{what} {'was never seen' if what in documented else 'is not described'}"


for line in sorted(set(errors(**json.load(sys.stdin)))):
    print(line)
