"""The values of the Helm chart, read from its files, so that helm is not needed."""
import json
import re
from pathlib import Path

import yaml

#: Whether a change of these keywords rejects a released value is for a person to say.
BOUNDS = ("minimum", "maximum", "minLength", "pattern")


def accepted(schema: dict, definitions: dict, used: set[str]) -> dict:
    """What a schema accepts, with its references resolved. `used` has the templates' field names."""
    if "$ref" in schema:
        schema = definitions[schema["$ref"].split("/")[-1]]
    found = {"needs": schema.get("required", [])}
    found |= {f"?{keyword}": schema[keyword] for keyword in BOUNDS if keyword in schema}
    if "type" in schema:
        found["types"] = [schema["type"]] if isinstance(schema["type"], str) else schema["type"]
    if "enum" in schema:
        found["choices"] = schema["enum"]
    for keyword in ("items", "additionalProperties"):
        if isinstance(schema.get(keyword), dict):
            found[keyword] = accepted(schema[keyword], definitions, used)
    for number, part in enumerate(schema.get("allOf", [])):
        found[f"part {number}"] = accepted(part, definitions, used)
    for name, inner in schema.get("properties", {}).items():
        if inner:  # `false` forbids the value
            found[f".{name}"] = accepted(inner, definitions, used) | {"in a template": name in used or None}
    return found


def defaults(value: object) -> dict:
    """Each name must stay; a changed default is reported."""
    if isinstance(value, dict):
        return {f".{name}": defaults(inner) for name, inner in value.items()}
    return {"?default": json.dumps(value)}


def values(checkout: Path) -> dict:
    chart = checkout / "cluster/chart"
    schema = json.loads((chart / "values.schema.json").read_text())
    actions = [action for path in (chart / "templates").iterdir()
               for action in re.findall(r"\{\{.*?\}\}", path.read_text(), re.DOTALL)]
    used = {*re.findall(r"\.(\w+)", " ".join(actions))}
    return {"schema": accepted(schema, schema.get("definitions", {}), used),
            "values.yaml": defaults(yaml.safe_load((chart / "values.yaml").read_text()))}
