"""The administrative calls of the Swift client, their types, and the dispatcher of its conformance driver."""

from __future__ import annotations

import re
from dataclasses import dataclass

from ..model import GRANTS, Call, Field, Table, Type
from ..text import SWIFT_HEADER, camel, comma_lines, plain, summary, swift_name, wrap

#: A method of a collection does not repeat the word.
METHODS = {
    "create_collection": "declare", "describe_collection": "describe", "alter_collection": "alter",
    "rename_collection": "rename", "drop_collection": "drop", "collection_stats": "stats",
}
#: The labels and names of parameters that are not those of their fields, by `call.field` or `field`.
PARAMETERS = {
    "name": "_ name", "username": "_ name", "to": "to newName", "live": "isLive", "expire_after": "expireAfterSeconds",
    "api_key_ttl_s": "apiKeyTTLSeconds", "api_key_overlap_s": "apiKeyOverlapSeconds",
    "alter_index.name": "_ index", "drop_index.name": "_ index", "kill_operation.operation": "_ operation",
    "change_password.username": "of name", "change_password.new_password": "to password",
}
#: Flags for which false differs from no value.
THREE_VALUED = ("before_images", "scan")


@dataclass(frozen=True)
class Mapping:
    """A Swift type, with the expressions that convert `{}`: to the builder's argument, and from an optional value of JSON."""

    type: str
    encoded: str
    decoded: str


#: By the name of a field, or else by its type.
MAPPINGS = {
    "resume_after": Mapping("ResumeToken", "{}.bytes", "token({})"),
    "validation_level": Mapping("ValidationLevel", "{}.rawValue", "word({})"),
    "Role": Mapping("UserRole", "{}.rawValue", "word({})"),
    str(GRANTS): Mapping("[String: UserRole]", "{}.grants()", "grants({})"),
    "Limits": Mapping("Limits", "{}.documentValue", "limits({})"),
    "object": Mapping("Document", "{}.documentValue", "{}?.documentValue"),
    "string": Mapping("String", "", "{}?.stringValue"),
    "uint": Mapping("Int", "", "{}?.intValue"),
    "bool": Mapping("Bool", "", "{}?.boolValue"),
}
#: The type of a result and its expression, by the name of a call, or else by the type of its only field.
RESULTS = {
    "list_indexes": ("[IndexDescription]", 'try response.list("indexes", \\.documentValue).map(IndexDescription.init)'),
    "create_consumer": ("ResumeToken", 'ResumeToken(bytes: try response.field("resume_token", \\.binaryValue))'),
    "advance_consumer": ("ResumeToken", 'ResumeToken(bytes: try response.field("resume_token", \\.binaryValue))'),
    "create_user": ("String", 'try response.field("api_key", \\.stringValue)'),
    "alter_user": ("String?", 'response["api_key"]?.stringValue'),
    "list_operations": ("OperationList", "try OperationList(response, node: host)"),
    "slow_queries": ("SlowQueryLog", "SlowQueryLog(response, node: host)"),
    "collection_load": ("CollectionLoad", "CollectionLoad(response, node: host)"),
    "compact": ("Compaction", "try Compaction(response, node: host)"),
    "bool": ("Bool", 'try response.field("{}", \\.boolValue)'),
    "array<string>": ("[String]", 'try response.list("{}", \\.stringValue)'),
    "array<key>": ("[DocumentValue]", 'try response.field("{}", \\.arrayValue)'),
    "array": ("[Document]", 'try response.list("{}", \\.documentValue)'),
    "map": ("Document", 'try response.field("{}", \\.documentValue)'),
}
RESULT_HELP = {
    "create_consumer": "The consumer's position.", "advance_consumer": "The consumer's position.",
    "create_user": "The user's API key, which the node never shows again.", "alter_user": "The new API key, if there is one.",
}


@dataclass(frozen=True)
class Parameter:
    """`sent` is the argument of the request builder, and `driven` that of the dispatcher."""

    words: str
    type: str
    help: str
    sent: str
    driven: str

    @property
    def name(self) -> str:
        return self.words.split()[-1]

    @property
    def label(self) -> str:
        return "" if self.words.startswith("_") else f"{self.words.split()[0]}: "


def parameter(call: Call, field: Field) -> Parameter:
    words = PARAMETERS.get(f"{call.name}.{field.name}") or PARAMETERS.get(field.name) or swift_name(field.name)
    name, mapping = words.split()[-1], MAPPINGS.get(field.name) or MAPPINGS[str(field.type)]
    driven = mapping.decoded.format(f'arguments["{field.name}"]')
    if not field.optional:
        return Parameter(words, mapping.type, field.help, mapping.encoded.format(name) or name, f"required({driven})")
    if mapping.type == "Bool" and field.name not in THREE_VALUED:
        return Parameter(words, "Bool = false", field.help, f"{name}.trueOrNil", f"{driven} ?? false")
    return Parameter(words, f"{mapping.type}? = nil", field.help, mapping.encoded.format(f"{name}?") or name, driven)


def parameters(call: Call) -> list[Parameter]:
    required, options = ([parameter(call, field) for field in fields] for fields in (call.required, call.options))
    if call.scope == "node":
        return [*required, *options, Parameter("on node", "HostAddress? = nil", "A node of the cluster. Default: the leader.", "", "nil")]
    if call.scope != "database":
        return required + options
    if call.name.endswith("_database"):
        return [Parameter("_ database", "String", "The name of the database.", "", "required(collection.database)"), *required, *options]
    return [*required, Parameter("database", "String? = nil", "Default: the client's database.", "", "collection.database"), *options]


def result(call: Call) -> tuple[str, str]:
    """Both are empty for a call without a result."""
    if call.name in RESULTS:
        return RESULTS[call.name]
    if isinstance(call.result, Type) or len(call.result) > 1:
        return "Document", "response"
    if not call.result:
        return "", ""
    [field] = call.result
    type, expression = RESULTS.get(str(field.type)) or RESULTS[field.type.name]
    return type, expression.format(field.name)


def listed(head: str, items: list[str], indent: str, tail: str = ")") -> str:
    """A call or declaration, on one line if it fits."""
    line = f"{indent}{head}({', '.join(items)}{tail}"
    return line if len(line) <= 120 else f"{indent}{head}(\n{comma_lines(items, indent + '    ')}\n{indent}{tail}"


def body(call: Call) -> list[str]:
    # The node refuses a collection together with `all_databases`.
    collection = "allDatabases ? nil : self.name" if any(field.name == "all_databases" for field in call.arguments) else "self.name"
    scope = {"database": ["database: database"], "collection": ["database: database", f"collection: {collection}"]}.get(call.scope, [])
    sent = {field.name: parameter(call, field) for field in call.request.fields if field in call.arguments}
    arguments = scope + [f"{swift_name(name)}: {each.sent}" for name, each in sent.items()]
    attempt = "try " if "map<DatabaseRole>" in (str(field.type) for field in call.arguments) else ""
    texts = [field.name for field in call.required if field.type.name == "string"]
    lines = [listed(f"{'var' if texts else 'let'} request: Request = {attempt}.{swift_name(call.request.name)}", arguments, " " * 8)]
    lines += [f'        request.require({sent[name].name}, "{name}")' for name in texts]
    client, (type, expression) = "client." if call.scope == "collection" else "", result(call)
    if call.second_database:
        destination = sent[call.second_database].name + (" ?? database" if call.scope == "collection" else "")
        return [*lines, f"        try await {client}rename(request, into: {destination})"]
    if not type:
        return [*lines, f"        _ = try await {client}write(request)"]
    if call.scope == "node":
        lines.append(f"        let (response, {'host' if 'host' in expression else '_'}) = try await send(request, to: node)")
    else:
        lines.append(f"        let response: Document = try await {client}{'write' if call.request.is_write else 'perform'}(request).document()")
    return [*lines, f"        return {expression}"]


def comment(text: str, indent: str = "    ") -> str:
    return wrap(plain(text), indent=f"{indent}/// ")


def method(call: Call) -> str:
    type, declared = result(call)[0], parameters(call)
    # A method has no synonyms.
    help = re.sub(r" `\w+` is a synonym of `\w+`\.", "", call.request.help)
    lines = [comment(help), *(comment(f"- Parameter {each.name}: {each.help}") for each in declared)]
    if call.name in RESULT_HELP:
        lines.append(comment(f"- Returns: {RESULT_HELP[call.name]}"))
    if type and (call.request.is_write or type == "Bool"):
        lines.append("    @discardableResult")
    tail = f") async throws(NexaError){f' -> {type}' if type else ''} {{"
    lines.append(listed(f"public func {METHODS.get(call.name, camel(call.name))}", [f"{each.words}: {each.type}" for each in declared], "    ", tail))
    return "\n".join([*lines, *body(call), "    }"])


def types(table: Table) -> str:
    role, limits = table.types["Role"], table.types["Limits"]
    names = [swift_name(field.name) for field in limits.fields]
    entries = [f'("{field.name}", {swift_name(field.name)})' for field in limits.fields]
    return "\n".join([
        comment(summary(role.help), ""),
        "public enum UserRole: String, Sendable, CaseIterable {",
        *(f"    case {camel(value)}" + (f' = "{value}"' if "_" in value else "") for value in role.values),
        "}\n",
        comment(limits.help, ""),
        "public struct Limits: Sendable, Hashable {",
        *(f"{comment(field.help)}\n    public var {swift_name(field.name)}: Int?" for field in limits.fields),
        "",
        listed("public init", [f"{name}: Int? = nil" for name in names], "    ", ") {"),
        *(f"        self.{name} = {name}" for name in names),
        "    }\n",
        "    var documentValue: DocumentValue {",
        f"        let fields: [(String, Int?)] = [\n{comma_lines(entries, ' ' * 12)}\n        ]",
        "        return .document(Document(fields.compactMap { name, value in value.map { (name, $0.documentValue) } }))",
        "    }",
        "}\n",
    ])


def dispatcher(table: Table) -> str:
    def case(call: Call) -> str:
        receiver = "collection" if call.scope == "collection" else "collection.client"
        head = f"{'return ' if result(call)[0] else ''}try await {receiver}.{METHODS.get(call.name, camel(call.name))}"
        arguments = [each.label + each.driven for each in parameters(call)]
        return f'        case "{call.name}":\n{listed(head, arguments, " " * 12)}'

    limits = [f'{swift_name(field.name)}: fields["{field.name}"]?.intValue' for field in table.types["Limits"].fields]
    return "\n".join([
        "import NexaClient\n",
        "extension HarnessDriver {",
        "    /// Makes the administrative call `name`. `collection` provides its scope.",
        "    static func call(_ name: String, _ arguments: Document, in collection: NexaCollection<Document>) async throws -> Any? {",
        "        switch name {",
        *map(case, table.calls),
        "        default: throw UnknownStep(name: name)",
        "        }",
        "        return nil",
        "    }\n",
        "    private static func limits(_ value: DocumentValue?) -> Limits? {",
        "        guard let fields = value?.documentValue else { return nil }",
        listed("return Limits", limits, " " * 8),
        "    }",
        "}\n",
    ])


def files(table: Table) -> dict[str, str]:
    def extension(type: str, of_collection: bool) -> str:
        methods = "\n\n".join(method(call) for call in table.calls if (call.scope == "collection") == of_collection)
        return f"import NexaWire\n\nextension {type} {{\n{methods}\n}}\n"

    oldest = f"    /// The oldest release that clients and tools connect to.\n    static let oldestRelease: [Int] = {list(table.oldest_node)}"
    folder = "Sources/Client/NexaClient/Administration"
    texts = {
        f"{folder}/NexaClient+Calls.swift": extension("NexaClient", of_collection=False),
        f"{folder}/NexaCollection+Calls.swift": extension("NexaCollection", of_collection=True),
        f"{folder}/CallTypes.swift": types(table),
        "Sources/Client/NexaRouting/ServerHello+OldestRelease.swift": f"extension ServerHello {{\n{oldest}\n}}\n",
        "Tests/NexaClientTests/HarnessDriver+Calls.swift": dispatcher(table),
    }
    return {path: f"{SWIFT_HEADER}\n{text}" for path, text in texts.items()}
