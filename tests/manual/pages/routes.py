"""routes.md: the HTTP routes in openapi.json, which the test `every_route_is_described` ties to the router, and the gRPC services."""

import json
import re
from collections.abc import Iterator
from typing import Any

from . import ROOT, PageError, prose, table

OPENAPI = "coordinator/src/serve/openapi.json"
COMMENT = r"((?:^ *//.*\n)*)"
Json = dict[str, Any]


def shape(schema: Json, indent: str = "") -> str:
    """Writes a JSON schema in the style of TypeScript."""
    if "$ref" in schema:
        return str(schema["$ref"]).rpartition("/")[2]
    if "enum" in schema or "const" in schema:
        return " | ".join(json.dumps(value) for value in schema.get("enum") or [schema["const"]])
    if choices := schema.get("oneOf") or schema.get("anyOf"):
        return " | ".join(shape(choice, indent) for choice in choices)
    if "items" in schema:
        return f"[{shape(schema['items'], indent)}]"
    if "properties" in schema:
        return object_shape(schema, indent)
    if "pattern" in schema:
        return f"/{schema['pattern']}/"
    if "maximum" in schema:
        return f"{schema['minimum']}..{schema['maximum']}"
    kind = schema.get("format") or schema["type"]
    return kind if isinstance(kind, str) else " | ".join(kind)


def object_shape(schema: Json, indent: str) -> str:
    lines = []
    for name, member in schema["properties"].items():
        if "description" in member:
            lines.append(f"// {member['description']}")
        lines.append(f"{name}{'' if name in schema.get('required', []) else '?'}: {shape(member, indent + '  ')},")
    one_line = " ".join(lines).removesuffix(",")
    if len(one_line) <= 100 and "//" not in one_line and "\n" not in one_line:
        return f"{{{one_line}}}"
    return "{\n" + "".join(f"{indent}  {line}\n" for line in lines) + indent + "}"


def body(label: str, message: Json) -> Iterator[str]:
    for media_type, content in message["content"].items():
        # OpenAPI requires a description of every response, so most have this placeholder.
        description = message.get("description", "The answer")
        yield prose(f"{label}: `{media_type}`." + ("" if description == "The answer" else f" {description}."))
        if content["schema"].keys() & {"properties", "items", "$ref"}:
            yield f"```text\n{shape(content['schema'])}\n```"


def parameter_row(parameter: Json, components: Json) -> list[str]:
    if "$ref" in parameter:
        parameter = components["parameters"][parameter["$ref"].rpartition("/")[2]]
    schema = parameter["schema"]
    default = "required" if parameter.get("required") else str(schema.get("default", ""))
    return [f"`{parameter['name']}`", parameter["in"], f"`{shape(schema)}`", default, parameter["description"]]


def route(operation: Json, components: Json) -> Iterator[str]:
    yield prose(f"{operation['summary']}. {operation.get('description', '')}")
    parameters = [parameter_row(parameter, components) for parameter in operation.get("parameters", [])]
    yield table(["Parameter", "In", "Type", "Default", "Meaning"], parameters)
    if "requestBody" in operation:
        yield from body("Request", operation["requestBody"])
    for status, response in operation["responses"].items():
        if status != "default":
            yield from body(f"Response {status}", response)


def uncomment(comment: str) -> str:
    return re.sub(r"(?m)^ *// ?", "", comment).strip()


def services(path: str) -> Iterator[str]:
    text = (ROOT / path).read_text(encoding="utf-8")
    package = re.findall(r"(?m)^package (.+);", text)[0]
    for comment, service, code in re.findall(rf"(?m){COMMENT}^service (\w+) \{{\n((?s:.*?))^\}}", text):
        methods = re.findall(rf"(?m){COMMENT}^ *rpc (\w+)\((.+)\) returns \((.+)\);", code)
        if len(methods) != len(re.findall(r"(?m)^ *rpc ", code)) or not all(doc for doc, *_ in methods):
            raise PageError(f"{path}: write each method of `{service}` on one line, below a comment")
        yield f"### `{package}.{service}`"
        yield prose(f"{uncomment(comment)} The messages are defined in [{path.rpartition('/')[2]}](../../{path}).")
        rows = [[*(f"`{name}`" for name in names), uncomment(doc).replace("\n", " ")] for doc, *names in methods]
        yield table(["Method", "Request", "Response", "Meaning"], rows)


def page() -> Iterator[str]:
    document = json.loads((ROOT / OPENAPI).read_text(encoding="utf-8"))
    components = document["components"]
    problem = components["responses"]["Problem"]
    yield "# Routes"
    yield "[Errors](#errors) · [HTTP](#http) · [Types](#types) · [gRPC](#grpc)"
    yield prose(document["info"]["description"])
    yield "## Errors"
    yield prose(problem["description"])
    yield table(["Status", "`error`", "Cause"], problem["x-errors"])
    yield "## HTTP"
    yield "A member with `?` can be absent. `[T]` is a list, or a parameter that can be repeated. Capitalised names are [types](#types)."
    for path, operations in document["paths"].items():
        for method, operation in operations.items():
            yield f"### `{method.upper()} {path}`"
            yield from route(operation, components)
    yield "## Types"
    for name, schema in components["schemas"].items():
        definition = f"{name} = {shape(schema)}"
        yield f"```text\n{definition if 'properties' in schema else prose(definition)}\n```"
        yield prose(schema.get("description", ""))
    yield "## gRPC"
    for path in sorted(ROOT.glob("proto/api/**/*.proto"), key=lambda path: path.name):
        yield from services(path.relative_to(ROOT).as_posix())
