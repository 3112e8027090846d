"""The request types, builders and model types of the Rust client.

The output is made of macro invocations, which rustfmt leaves alone, and of items that it accepts.
"""

from __future__ import annotations

from ..model import Definition, Field, Request, Table, Type
from ..text import NOTICE, pascal, plain, summary, wrap

#: The requests that the typed API returns a builder for. `Database::command` sends any other.
BUILDERS = (
    "CREATE", "READ", "UPDATE", "DELETE", "BATCH_WRITE", "MULTI_READ", "UPDATE_BY_FILTER", "DELETE_BY_FILTER",
    "QUERY", "COUNT", "DISTINCT", "AGGREGATE", "MATERIALIZE", "VECTOR_SEARCH", "TEXT_SEARCH", "HYBRID_SEARCH", "EXPLAIN",
    "LIST_DATABASES", "CREATE_DATABASE", "DROP_DATABASE", "LIST_COLLECTIONS", "CREATE_COLLECTION", "DROP_COLLECTION",
    "ALTER_COLLECTION", "DESCRIBE_COLLECTION", "RENAME_COLLECTION", "ALTER_INDEX",
    "CREATE_INDEX", "DROP_INDEX", "LIST_INDEXES", "PING", "STATUS", "CREATE_CONSUMER", "DROP_CONSUMER", "LIST_CONSUMERS",
    "DROP_CHANNEL", "LIST_CHANNELS",
)
#: Optional fields that get no setter: they are arguments, or they decide the type of the result.
RESERVED = {
    "collection", "op_id", "return", "many", "page", "stream", "wait",
    "documents", "operations", "updates", "data", "like", "vectors",
}
#: The setters of a builder that gets its other fields from the request that it explains, or from its collection.
ONLY = {"EXPLAIN": {"check"}, "LIST_CHANNELS": {"limit"}}
SETTER_NAMES = {"filters": "filter", "match": "match_mode"}
ENUMERATIONS = ("Durability", "ReadConcern", "Metric", "Effort", "Precision", "TextMatch", "ChangeType", "IndexState")
OPTIONS = ("Collation", "FusionWeights", "HighlightOptions", "TextIndex", "VectorIndex")
RESULTS = ("BatchError", "Page", "Neighbor", "TextResult", "HybridResult", "Ranking", "Highlight", "Index", "Consumer", "Channel")
SCALARS = {
    "bool": "bool", "int": "i64", "uint": "u64", "float": "f64", "string": "String", "key": "String", "bytes": "Binary",
    "document": "T", "filter": "Document", "object": "Document", "Sort": "Document", "Projection": "Document",
}


def files(table: Table) -> dict[str, str]:
    texts = {"wire/types.rs": types(table), "request.rs": builders(table), "model.rs": model(table)}
    return {f"clients/rust/src/{name}": f"// {NOTICE}\n\n{text}\n" for name, text in texts.items()}


def doc(text: str, indent: str = "") -> str:
    return wrap(plain(text), indent=f"{indent}/// ")


def rust_type(table: Table, type: Type) -> str:
    parts = [rust_type(table, argument) for argument in type.arguments if argument.name != "null"]
    if type.name == "union":
        if Type("null") in type.arguments:
            return f"Option<{parts[0]}>"
        # A union with a named type is represented by that type; its scalar form is a shorthand.
        return next((part for part in parts if part in table.types), "Value")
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
        "\n".join(["request_types! {", *rows, "}"]),
        "\n".join(["response_types! {", *responses, "}"]),
    ])


def has_setter(request: Request, field: Field) -> bool:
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
        if has_setter(request, field):
            type = rust_type(table, field.type).replace("String", "&str")
            type = "impl serde::Serialize" if field.type.name == "key" else type
            lines += [doc(field.help, "    "), f'    {SETTER_NAMES.get(field.name, field.name)}({type}) = "{field.name}";']
    return "\n".join([*lines, "}"])


def builders(table: Table) -> str:
    return "\n\n".join([
        "//! Request builders. Set options, then await the builder to send the request and get a `T`.\n"
        "//!\n//! An invalid argument is reported when the builder is awaited.",
        "use crate::api::call::builder;\nuse crate::model::*;\nuse crate::{Binary, Document};",
        *(builder(table, request) for request in table.client_requests if request.name in BUILDERS),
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
        lines += [f"    /// `{value}`", f"    {pascal(value)},"]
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
        lines.append(f"    pub {field.name}: {f'Option<{type}>' if field.optional else type},")
        if field in keys:
            rename = f'    #[serde(rename = "{field.name}"{", default" * field.optional})]'
            lines += ["    /// The same key in its own type.", rename, f"    pub {field.name}_value: Value,"]
    lines.append("}")
    for field in keys:
        text = f"text(&it.{field.name}_value){'' if field.optional else '.unwrap_or_default()'}"
        lines.append(f"\ndeserialize_with_text! {{ {generic}, {field.name} = |it| {text} }}")
    return "\n".join(lines)


def model(table: Table) -> str:
    return "\n\n".join([
        "//! The enumerations, options and results that the protocol defines.",
        "use std::collections::BTreeMap;",
        "use serde::{Deserialize, Serialize};",
        "use crate::key::{deserialize_with_text, text};\nuse crate::{Binary, Document, Value};",
        *(enumeration(table.types[name]) for name in ENUMERATIONS),
        *(structure(table, table.types[name]) for name in OPTIONS + RESULTS),
    ])
