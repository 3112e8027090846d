"""The request types, builders, administrative calls and model types of the Rust client.

The output is made of macro invocations, which rustfmt leaves alone, of items that it accepts,
and of modules that it is told to skip.
"""

from __future__ import annotations

import re
from pathlib import Path

from ..model import Call, Definition, Field, Request, Table, Type
from ..text import NOTICE, pascal, plain, summary, wrap

#: The requests besides the administrative calls that have a builder. `Database::command` sends any other.
BUILDERS = (
    "CREATE", "READ", "UPDATE", "DELETE", "BATCH_WRITE", "MULTI_READ", "UPDATE_BY_FILTER", "DELETE_BY_FILTER",
    "QUERY", "COUNT", "DISTINCT", "AGGREGATE", "MATERIALIZE", "VECTOR_SEARCH", "TEXT_SEARCH", "HYBRID_SEARCH", "EXPLAIN",
    "CREATE_INDEX", "PING",
)
#: Optional fields that get no setter: they are arguments, or they decide the type of the result.
RESERVED = {
    "collection", "op_id", "return", "many", "page", "stream", "wait",
    "documents", "operations", "updates", "data", "like", "vectors",
}
#: The setters of a builder that gets its other fields from the request that it explains.
ONLY = {"EXPLAIN": {"check"}}
SETTER_NAMES = {"filters": "filter", "match": "match_mode"}
#: The types that only requests with hand-written methods need. Those of the calls are added.
ENUMERATIONS = ("Durability", "ReadConcern", "Metric", "Effort", "TextMatch", "ChangeType")
OPTIONS = ("Collation", "FusionWeights", "HighlightOptions", "TextIndex", "VectorIndex", "Limits")
RESULTS = ("BatchError", "Page", "Neighbor", "TextResult", "HybridResult", "Ranking", "Highlight")
SCALARS = {
    "bool": "bool", "int": "i64", "uint": "u64", "float": "f64", "string": "String", "key": "String", "bytes": "Binary",
    "document": "T", "filter": "Document", "object": "Document", "Sort": "Document", "Projection": "Document", "any": "Value",
}
#: For each scope of a call: the type that has its method, and the function that starts the request.
RECEIVERS = {
    "cluster": ("Client", "self.0.call"), "node": ("Client", "self.0.call_leader"),
    "database": ("Database", "self.0.call"), "collection": ("<T> Collection<T>", "self.call"),
}
#: The records that calls return, unless they are named `NameOfTheCallResult`.
RECORDS = {
    "database_stats": "DatabaseStats", "collection_stats": "CollectionStats", "list_operations": "Operations",
    "slow_queries": "SlowQueries", "collection_load": "Load", "compact": "Compaction",
}


def files(table: Table) -> dict[str, str]:
    texts = {
        "src/wire/types.rs": types(table), "src/request.rs": builders(table), "src/model.rs": model(table),
        "src/api/calls.rs": methods(table), "tests/client/calls.rs": dispatcher(table),
    }
    return {f"clients/rust/{name}": f"// {NOTICE}\n\n{text}\n" for name, text in texts.items()}


def call_sources(table: Table, root: Path) -> dict[str, str]:
    return {call.name: method(table, call) + builder(table, call.request) for call in table.calls}


def doc(text: str, indent: str = "") -> str:
    return wrap(plain(text), indent=f"{indent}/// ")


def rust_type(table: Table, type: Type) -> str:
    parts = [rust_type(table, argument) for argument in type.arguments if argument.name != "null"]
    if type.name == "union":
        if Type("null") in type.arguments:
            return f"Option<{parts[0]}>"
        # A union with a named type is represented by that type; its scalar form is a shorthand.
        return next((part for part in parts if part in table.types), "Value")
    if type == Type("array", (Type("key"),)):
        return "Vec<Value>"
    if parts:
        return f"Vec<{parts[0]}>" if type.name == "array" else f"BTreeMap<String, {parts[0]}>"
    return SCALARS.get(type.name, type.name)


def types(table: Table) -> str:
    rows = []
    for request in table.client_requests:
        fields = " ".join(f'"{field.name}"' for field in request.fields + request.common)
        head = f"    {pascal(request.name)} = 0x{request.byte:02X}, {pascal(request.access or 'other')}, ["
        rows.append("\n".join([doc(summary(request.help), "    "), head, *filter(None, [wrap(fields, indent=" " * 8)]), "    ];"]))
    responses = [f"    {response.name} = 0x{response.byte:02X};" for response in table.responses]
    return "\n\n".join([
        "//! The message types of the protocol.",
        "use super::table::{request_types, response_types, Access};",
        f"/// The oldest release that the client connects to.\npub const OLDEST_NODE: [u32; 3] = {list(table.oldest_node)};",
        "\n".join(["request_types! {", *rows, "}"]),
        "\n".join(["response_types! {", *responses, "}"]),
    ])


def has_setter(table: Table, request: Request, field: Field) -> bool:
    if call := next((call for call in table.calls if call.request is request), None):
        return field in call.options
    if request.name in ONLY:
        return field.name in ONLY[request.name]
    return field.optional and field.name not in RESERVED and field.type.name != "Vector"


def builder(table: Table, request: Request) -> str:
    lines = [
        "builder! {",
        doc(f"`{request.name}`: {summary(request.help)}", "    "),
        f"    {pascal(request.name)}, {request.access or 'other'};",
    ]
    for field in request.fields:
        if has_setter(table, request, field):
            type = rust_type(table, field.type).replace("String", "&str")
            type = "impl serde::Serialize" if field.type.name == "key" else type
            lines += [doc(field.help, "    "), f'    {SETTER_NAMES.get(field.name, field.name)}({type}) = "{field.name}";']
    return "\n".join([*lines, "}"])


def builders(table: Table) -> str:
    names = {*BUILDERS, *(call.request.name for call in table.calls)}
    return "\n\n".join([
        "//! Request builders. Set options, then await the builder to send the request and get a `T`.\n"
        "//!\n//! An invalid argument is reported when the builder is awaited.",
        "use std::collections::BTreeMap;",
        "use crate::api::call::builder;\nuse crate::model::*;\nuse crate::{Binary, Document};",
        *(builder(table, request) for request in table.client_requests if request.name in names),
        "builder! {\n    /// Any request, from [`Database::command`](crate::Database::command).\n    Command, other;\n}",
    ])


def enumeration(definition: Definition) -> str:
    lines = [
        doc(definition.help),
        "#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]",
        '#[serde(rename_all = "lowercase")]',
        "#[non_exhaustive]",
        f"pub enum {definition.name} {{",
    ]
    for value in definition.values:
        rename = [f'    #[serde(rename = "{value}")]'] * ("_" in value)
        lines += [f"    /// `{value}`", *rename, f"    {pascal(value)},"]
    if definition.name == "ReadConcern":
        # The public field `Options::read_concern` is not an `Option`.
        lines += ["    /// Sends none, so that the node's `default-read-concern` applies.", "    #[serde(skip)]", "    NodeDefault,"]
    return "\n".join([*lines, "}"])


def structure(table: Table, definition: Definition) -> str:
    lines = [doc(definition.help)]
    if definition.name in OPTIONS:
        lines.append("#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]")
    else:
        lines += ["#[derive(Clone, Debug, Deserialize)]", "#[non_exhaustive]"]
    keys = [field for field in definition.fields if field.type.name == "key"]
    lines += ['#[serde(remote = "Self")]'] * len(keys)
    generic = f"{definition.name}{'<T>' if table.has_document(Type(definition.name)) else ''}"
    lines.append(f"pub struct {generic} {{")
    for field in definition.fields:
        type = rust_type(table, field.type)
        lines.append(doc(field.help, "    "))
        if definition.name in OPTIONS and field.optional:
            lines.append('    #[serde(skip_serializing_if = "Option::is_none")]')
        lines += ["    #[serde(skip)]"] * (field in keys)
        is_wrapped = field.optional and not type.startswith("Option<")
        lines.append(f"    pub {'r#' * (field.name == 'type')}{field.name}: {f'Option<{type}>' if is_wrapped else type},")
        if field in keys:
            rename = f'    #[serde(rename = "{field.name}"{", default" * field.optional})]'
            lines += ["    /// The same key in its own type.", rename, f"    pub {field.name}_value: Value,"]
    lines.append("}")
    for field in keys:
        text = f"text(&it.{field.name}_value){'' if field.optional else '.unwrap_or_default()'}"
        lines.append(f"\ndeserialize_with_text! {{ {generic}, {field.name} = |it| {text} }}")
    return "\n".join(lines)


def model(table: Table) -> str:
    names = dict.fromkeys([*ENUMERATIONS, *OPTIONS, *RESULTS, *(type.name for type in table.call_types)])
    definitions = [*(table.types[name] for name in names), *filter(None, map(record, table.calls))]
    return "\n\n".join([
        "//! The enumerations, options and results that the protocol defines.",
        "use std::collections::BTreeMap;",
        "use serde::{Deserialize, Serialize};",
        "use crate::key::{deserialize_with_text, text};\nuse crate::{Binary, Document, Value};",
        *(enumeration(each) if each.values else structure(table, each) for each in definitions),
    ])


def result(call: Call) -> Type | tuple[Field, ...]:
    """What the method returns."""
    if call.name == "describe_collection":
        return Type("object")
    if call.name == "create_consumer" and not isinstance(call.result, Type):
        return tuple(field for field in call.result if field.name == "resume_token")
    return call.result


def record(call: Call) -> Definition | None:
    fields = result(call)
    if isinstance(fields, Type) or len(fields) < 2:
        return None
    return Definition(RECORDS.get(call.name, f"{pascal(call.name)}Result"), f"The result of `{call.request.name}`.", fields=fields)


def method_name(call: Call) -> str:
    """`drop_collection` is `drop` of a collection."""
    return "_".join(word for word in call.name.split("_") if word != call.scope)


def method(table: Table, call: Call) -> str:
    returned, text = result(call), re.sub(r" `name` is a synonym.*", "", plain(call.request.help))
    if isinstance(returned, Type):
        type, decoder = rust_type(table, returned), "Reply::value"
    elif definition := record(call):
        type, decoder = definition.name, "Reply::value"
    elif returned:
        type, decoder = rust_type(table, returned[0].type), f'|reply| reply.field("{returned[0].name}")'
        text += f" Returns `{returned[0].name}`: {returned[0].help}"
    else:
        type, decoder = "()", "Reply::ignore"
    name, start = pascal(call.request.name), RECEIVERS[call.scope][1]
    parameters = "".join(f", {field.name}: {rust_type(table, field.type).replace('String', '&str')}" for field in call.required)
    lines = [f"let call = {start}(RequestType::{name}, {decoder});"]
    arguments = "".join(f'.with("{field.name}", &{field.name})' for field in call.required)
    lines.append(f"request::{name}(call{arguments})")
    head = f"    pub fn {method_name(call)}(&self{parameters}) -> request::{name}<{type}> {{"
    return "\n".join([doc(text, "    "), head, *(f"        {line}" for line in lines), "    }"])


def methods(table: Table) -> str:
    blocks: dict[str, list[str]] = {}
    for call in table.calls:
        blocks.setdefault(RECEIVERS[call.scope][0], []).append(method(table, call))
    return "\n\n".join([
        "//! The administrative calls.",
        "use std::collections::BTreeMap;",
        "use super::call::Reply;\nuse crate::model::*;\n"
        "use crate::{request, Binary, Client, Collection, Database, Document, RequestType, Value};",
        *(f"impl {type} {{\n".replace(" <", "<") + "\n\n".join(block) + "\n}" for type, block in blocks.items()),
    ])


def argument(field: Field, value: str) -> str:
    """Converts a value of the harness to the type of a parameter."""
    forms = {"string": f"{value}.as_str().unwrap()", "bytes": f"hexadecimal({value})", "map": f"borrowed_map({value})?"}
    return forms.get(field.type.name, f"from_value({value})?")


def dispatcher(table: Table) -> str:
    """Lets the conformance harness make each call through its public method."""
    arms = []
    for call in table.calls:
        receiver = {"database": "database", "collection": "collection"}.get(call.scope, "client")
        required = ", ".join(argument(field, f'given.get("{field.name}").unwrap()') for field in call.required)
        lines = [f"let request = {receiver}.{method_name(call)}({required});"]
        for field in call.options:
            setter = f"request.{field.name}({argument(field, 'it')})"
            lines.append(f'let request = match given.get("{field.name}") {{ Some(it) => {setter}, None => request }};')
        lines.append('format!("{:?}", request.await?)')
        arms.append("\n".join([f'        "{call.name}" => {{', *(f"            {line}" for line in lines), "        }"]))
    names = wrap(" ".join(pascal(call.request.name) for call in table.calls), indent="    ")
    body = "\n".join(arms)
    return f"""//! Makes an administrative call by its name.

use nexadb::{{from_value, Client, Collection, Database, Document, Result}};

use crate::harness::{{borrowed_map, hexadecimal}};

/// The builders whose setters the harness checks.
pub const BUILDERS: &str = "
{names}";

pub async fn call(name: &str, client: &Client, database: &Database, collection: &Collection, given: &Document) -> Result<String> {{
    Ok(match name {{
{body}
        _ => panic!("unknown call {{name}}"),
    }})
}}"""
