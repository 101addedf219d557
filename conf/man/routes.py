"""Builds the page of HTTP routes from the OpenAPI description."""
import json
from collections import defaultdict
from pathlib import Path
from typing import Any

from text import markdown

API = json.loads((Path(__file__).resolve().parents[2] / "broker/services/admin/rest/openapi.json").read_text(encoding="utf-8"))

HEAD = """# HTTP routes

These routes are below `/api/v1`. [JSON API](../../develop/json-api.md) has examples, and `/api/v1/openapi.json` also describes every response.
The same port serves [health checks](../../operate/monitor.md#health), [metrics](metrics.md) and the [schema registry](../../develop/schemas.md).
"""


def resolved(item: dict[str, Any]) -> dict[str, Any]:
    if "$ref" not in item:
        return item
    _, _, kind, name = item["$ref"].split("/")
    return resolved(API["components"][kind][name]) | {key: value for key, value in item.items() if key != "$ref"}


def sentence(text: str) -> str:
    return markdown(text.rstrip(".") + ".")


def input_line(name: str, place: str, item: dict[str, Any], is_required: bool) -> str:
    choices = item.get("schema", item).get("enum")
    facts = [place, *["required"] * is_required]
    words = [sentence(item["description"])] if "description" in item else []
    words += ["Values: " + ", ".join(f"`{choice}`" for choice in choices) + "."] if choices else []
    return f"- `{name}` ({', '.join(facts)}){': ' * bool(words)}{' '.join(words)}\n"


def body_lines(operation: dict[str, Any]) -> list[str]:
    """A body that has several forms lists the fields of all of them."""
    body = resolved(resolved(operation.get("requestBody", {})).get("content", {}).get("application/json", {}).get("schema", {}))
    forms = [body, *(resolved(form) for key in ("allOf", "anyOf", "oneOf") for form in body.get(key, []))]
    fields = {name: item for form in reversed(forms) for name, item in form.get("properties", {}).items()}
    return [input_line(name, "body", resolved(item), name in body.get("required", [])) for name, item in fields.items()]


def entry(method: str, path: str, operation: dict[str, Any], shared: list[dict[str, Any]]) -> str:
    parameters = [resolved(item) for item in shared + operation.get("parameters", [])]
    lines = [input_line(item["name"], item["in"], item, item.get("required", False)) for item in parameters if item["in"] != "path"]
    lines += body_lines(operation)
    text = " ".join(sentence(operation[key]) for key in ("summary", "description") if key in operation)
    return f"### `{method.upper()} {path}`\n\n{text}\n" + "\n" * bool(lines) + "".join(lines)


def routes_page(_build: str) -> str:
    sections: dict[str, list[str]] = defaultdict(list)
    for path, methods in API["paths"].items():
        shared = methods.get("parameters", [])
        sections[path.split("/")[1]] += [entry(method, path, operation, shared) for method, operation in methods.items() if method != "parameters"]
    return "\n".join([HEAD, *(f"## {name}\n\n" + "\n".join(entries) for name, entries in sorted(sections.items()))])
