"""The request types, administrative calls, option builders and exception classes of the Java client."""

from __future__ import annotations

import html
import re
from collections.abc import Iterable
from pathlib import Path

from ..model import Call, Definition, Field, Request, Table, Type
from ..text import NOTICE, camel, comma_lines, pascal, plain, summary, wrap

FOLDER = "clients/java/src/main/java/io/nexadb"
#: Fields that the client derives from its settings or its state.
MANAGED = {"op_id", "txn", "stream", "after", "max_staleness_ms", "read_concern", "w", "wtimeout_ms", "durability", "timeout_ms"}
#: Fields that are arguments of a method, or that the choice of the method determines.
ARGUMENTS = {
    "database", "collection", "updates", "data", "documents", "operations", "return", "many", "page", "like", "vectors", "rev",
}
#: The requests besides the calls that get an options class, with the optional fields that it lacks or gains.
OPTIONS: dict[str, tuple[set[str], set[str]]] = {
    "UPDATE": (set(), set()),
    "DELETE": (set(), set()),
    "BATCH_WRITE": (set(), set()),
    "UPDATE_BY_FILTER": (set(), set()),
    "DELETE_BY_FILTER": (set(), set()),
    "QUERY": ({"filters"}, set()),
    "COUNT": ({"filters"}, set()),
    "DISTINCT": ({"filters"}, set()),
    "AGGREGATE": (set(), set()),
    "MATERIALIZE": (set(), set()),
    "VECTOR_SEARCH": ({"vector"}, set()),
    "TEXT_SEARCH": (set(), set()),
    "HYBRID_SEARCH": (set(), set()),
    "CREATE_INDEX": (set(), set()),
    "SUBSCRIBE_CHANGES": ({"heartbeat_ms"}, {"operations"}),
}
#: Options that the client implements itself, with their types and descriptions.
CLIENT_OPTIONS = {
    "SubscribeChangesOptions": [("consumer", "String", "Starts at this named consumer, which is created if it is new. Not with `resumeAfter`.")],
}
#: A method is named like its call, without the word for its scope, unless it is here.
METHODS = {"create_collection": "declare"}
SETTERS = {"filters": "filter", "wait": "waitForBuild"}
SCALARS = {
    "bool": "boolean", "int": "long", "uint": "long", "float": "double", "string": "String", "key": "Object", "bytes": "byte[]",
    "filter": "Map<String, ?>", "object": "Map<String, ?>", "Sort": "Sort",
}
#: The name, the error codes and the description of each exception class without members of its own.
EXCEPTIONS = (
    ("Authentication", "UNAUTHENTICATED", "The login was refused, or the node requires one."),
    ("Cancelled", "CANCELLED", "The calling thread was interrupted, or the operation was killed. A write may have been applied."),
    ("ChannelFenced", "CHANNEL_FENCED", "Another writer has opened the channel, or it was dropped."),
    ("ChannelGap", "CHANNEL_GAP", "A failover rolled back acknowledged batches of a channel, which must be opened again."),
    ("Closed", "", "The client, cursor, change stream, writer or transaction is closed."),
    ("Configuration", "", "A connection string or client option is invalid. The message never contains the password."),
    ("Conflict", "CONFLICT", "The revision or the guard of a write does not match."),
    ("Connection", "", "A connection failed, and the operation changed nothing."),
    ("DuplicateKey", "DUPLICATE", "The key, or a value of a unique index, exists already."),
    ("Mapping", "", "A document does not fit the requested Java type. The message names the document and the field."),
    ("NexaTimeout", "TIMEOUT", "The operation timed out, and changed nothing."),
    ("NotLeader", "NOT_LEADER", "No node accepted the write as the leader."),
    ("Overloaded", "OVERLOADED", "The node is overloaded, also after several retries."),
    ("Permission", "FORBIDDEN", "The user lacks the permission."),
    ("Protocol", "", "The peer violated the NEXA protocol."),
    ("QueueFull", "", "More than `maxQueue` operations are in flight."),
    ("ReadOnly", "READ_ONLY STORAGE_FAILED", "The node rejects writes."),
    ("Server", "", "The node returned an error code that has no class of its own."),
    ("ServerSelection", "", "No suitable node was found in time. The message lists each host with its last error."),
    ("StaleRead", "STALE_READ TOKEN_LOST", "The node lacks a position that the read must observe."),
    ("TooLarge", "TOO_LARGE RESULT_TOO_LARGE", "A request or its result exceeds a limit."),
    ("TransactionAborted", "TRANSACTION_ABORTED", "The transaction was aborted, usually because one of its writes failed."),
    ("TransactionConflict", "TRANSACTION_CONFLICT", "The transaction conflicted with other writes until it timed out."),
    ("TransactionLost", "TRANSACTION_LOST", "The transaction was lost in a failover, and has not committed."),
    ("TransactionTimeout", "TRANSACTION_TIMEOUT", "The transaction exceeded the node's time limit."),
    ("TransactionTooLarge", "TRANSACTION_TOO_LARGE", "The transaction exceeded the node's size limit."),
    ("Validation", "BAD_REQUEST BAD_FILTER BAD_UPDATE BAD_PAYLOAD", "The client or the node rejected an argument."),
    ("WriteConcern", "WRITE_CONCERN_TIMEOUT", "The leader applied the write, but too few nodes confirmed it in time."),
)


def files(table: Table) -> dict[str, str]:
    classes = {"RequestType": request_types(table), "ResponseType": response_types(table), "ErrorCodes": error_codes()}
    classes |= {f"errors/{name}Exception": exception(name, text) for name, _, text in EXCEPTIONS}
    used = {"Durability", "ReadConcern"}
    for request in table.client_requests:
        if request.name in OPTIONS:
            omitted, added = OPTIONS[request.name]
            fields = [field for field in request.fields if field.optional and field.name not in (MANAGED | ARGUMENTS | omitted) - added]
            name = f"{pascal(request.name)}Options"
            classes[f"options/{name}"] = builder(table, name, f"The optional fields of {request.name}.", fields, used)
    for call in table.calls:
        if call.options:
            classes[f"options/{options_name(call)}"] = call_options(table, call, used)
    classes |= {f"{kind}Calls": calls(table, kind, used) for kind in ("Database", "Collection")}
    while missing := sorted(name for name in used if f"options/{name}" not in classes):
        for name in missing:
            type = table.types[name]
            classes[f"options/{name}"] = enumeration(type) if type.values else builder(table, name, type.help, type.fields, used)
    return {f"{FOLDER}/{path}.java": source(path, body) for path, body in classes.items()}


def call_sources(table: Table, root: Path) -> dict[str, str]:
    return {call.name: "".join(methods(table, call, set())) + call_options(table, call, set()) for call in table.calls}


def source(path: str, body: str) -> str:
    package = ".".join(["io.nexadb", *path.split("/")[:-1]])
    imports = [f"io.nexadb.errors.{name}" for name in sorted(set(re.findall(r"\w+Exception", body)))] if path == "ErrorCodes" else []
    if path.endswith("Calls"):
        imports = [f"io.nexadb.options.{name}" for name in sorted(set(re.findall(r"\b(\w+Options|Limits) \w+[,)]", body)))]
    imports += [f"java.util.{name}" for name in ("List", "Map", "Set") if re.search(rf"\b{name}[<.]", body)]
    imports += ["java.util.concurrent.CompletableFuture"] * path.endswith("Calls")
    parts = [f"// {NOTICE}\npackage {package};", "\n".join(f"import {name};" for name in imports), body]
    return "\n\n".join(part for part in parts if part) + "\n"


def javadoc(markdown: str, indent: str = "") -> str:
    text = re.sub(r"`([^`]+)`", r"{@code \1}", html.escape(" ".join(plain(markdown).split()), quote=False))
    line = f"{indent}/** {text} */"
    return line if len(line) <= 100 else f"{indent}/**\n{wrap(text, indent=indent + ' * ')}\n{indent} */"


def request_types(table: Table) -> str:
    def constant(request: Request) -> str:
        fields = [field for field in request.fields + request.common if field.name not in MANAGED]
        required, optional = (" ".join(field.name for field in fields if field.optional is wanted) for wanted in (False, True))
        access = "RETRYABLE_WRITE" if request.field("op_id") else (request.access or "none").upper()
        names = '"\n                + " '.join(wrap(optional, 90).split("\n"))
        head = f'    {request.name}(0x{request.byte:02X}, Access.{access}, "{required}",'
        return f'{javadoc(summary(request.help), "    ")}\n{head}\n            "{names}")'

    constants = ",\n".join(map(constant, table.client_requests))
    oldest = ".".join(map(str, table.oldest_node))
    return f"""/** The requests of the NEXA protocol, for {{@link NexaDatabase#command}}. */
public enum RequestType {{
{constants};

    /** The oldest release that the client connects to. */
    static final String OLDEST_NODE = "{oldest}";

    /** Determines the common fields of a request. A retryable write takes an {{@code op_id}}. */
    enum Access {{ NONE, READ, WRITE, RETRYABLE_WRITE }}

    final int code;
    final Access access;
    /** The fields that a caller must and may set. The client adds the others. */
    final List<String> required;
    final List<String> optional;

    RequestType(int code, Access access, String required, String optional) {{
        this.code = code;
        this.access = access;
        this.required = required.isEmpty() ? List.of() : List.of(required.split(" "));
        this.optional = optional.isEmpty() ? List.of() : List.of(optional.split(" "));
    }}

    boolean isWrite() {{
        return access == Access.WRITE || access == Access.RETRYABLE_WRITE;
    }}
}}"""


def response_types(table: Table) -> str:
    constants = "\n".join(f"    static final int {response.name} = 0x{response.byte:02X};" for response in table.responses)
    names = comma_lines((response.name for response in table.responses), " " * 16, 100).lstrip()
    return f"""/** The type bytes of responses. */
final class ResponseType {{
{constants}

    private ResponseType() {{
    }}

    static boolean isKnown(int type) {{
        return switch (type) {{
            case {names} -> true;
            default -> false;
        }};
    }}
}}"""


def error_codes() -> str:
    cases = []
    for name, codes, _ in EXCEPTIONS:
        if codes:
            labels = ", ".join(f'"{code}"' for code in codes.split())
            cases.append(f"            case {labels} ->\n                new {name}Exception(code, message, details);")
    body = "\n".join(cases)
    return f"""/** Maps the error codes of a node to exception classes. */
final class ErrorCodes {{
    private ErrorCodes() {{
    }}

    static NexaException exception(String code, String message, Map<String, Object> details) {{
        return switch (code) {{
{body}
            default -> new ServerException(code, message, details);
        }};
    }}
}}"""


def exception(name: str, text: str) -> str:
    return f"""{javadoc(text)}
public class {name}Exception extends NexaException {{
    private static final long serialVersionUID = 1L;

    /** Creates an error that the client detected. */
    public {name}Exception(String message) {{
        super(message, null);
    }}

    /** Creates an error that the client detected, with its cause. */
    public {name}Exception(String message, Throwable cause) {{
        super(message, cause);
    }}

    /** Creates an error with a code of the protocol. */
    public {name}Exception(String code, String message, Map<String, Object> details) {{
        super(code, message, details);
    }}
}}"""


def enumeration(type: Definition) -> str:
    constants = ",\n".join(f"    /** The value {{@code {value}}}. */\n    {value.upper()}" for value in type.values)
    return f"{javadoc(type.help)}\npublic enum {type.name} {{\n{constants}\n}}"


def java_types(table: Table, type: Type, used: set[str]) -> list[str]:
    """The parameter type of each overload of a setter. Adds the named types that they need to `used`."""
    if type.name in SCALARS:
        return [SCALARS[type.name]]
    parts = [each for argument in type.arguments for each in java_types(table, argument, used)]
    if type.name == "union":
        return parts
    if type.name == "array":
        return [f"List<{parts[0]}>"]
    if type.name == "map":
        return [f"Map<String, {'Integer' if parts[0] == 'long' else parts[0]}>"]
    if alias := table.types[type.name].alias:
        return java_types(table, alias, used)
    used.add(type.name)
    return [type.name]


def builder(table: Table, name: str, text: str, fields: Iterable[Field], used: set[str]) -> str:
    members = [f"    /** Creates options with the node's defaults. */\n    public {name}() {{\n    }}"]
    setters = [(field.name, type, field.help) for field in fields for type in java_types(table, field.type, used)]
    for option, type, description in setters + CLIENT_OPTIONS.get(name, []):
        is_of_constants = any(type == f"Map<String, {each}>" for each in used)
        members.append(f"""{javadoc(description, "    ")}
    public {name} {SETTERS.get(option) or camel(option)}({type} value) {{
        set{"Each" * is_of_constants}("{option}", value);
        return this;
    }}""")
    body = "\n\n".join(members)
    return f"{javadoc(text)}\npublic final class {name} extends Options {{\n{body}\n}}"


def options_name(call: Call) -> str:
    return f"{pascal(call.name)}Options"


def call_options(table: Table, call: Call, used: set[str]) -> str:
    return builder(table, options_name(call), f"The optional fields of {call.request.name}.", call.options, used)


def result(call: Call) -> tuple[str, str, str]:
    """The type of the result, the function that decodes it, and a sentence about it. A record is a `Document`."""
    fields = () if isinstance(call.result, Type) else call.result
    if call.name == "create_consumer":
        fields = tuple(field for field in fields if field.name == "resume_token")
    if isinstance(call.result, Type):
        return "Document", "Frame::document", ""
    if len(fields) > 1:
        return "Document", "Frame::document", f" The result has {', '.join(f'`{field.name}`' for field in fields)}."
    if not fields:
        return "Void", "frame -> null", ""
    name, type, text = fields[0].name, fields[0].type, f" Returns `{fields[0].name}`: {fields[0].help}"
    classes = {"bool": "Boolean", "string": "String", "bytes": "byte[]", "key": "Object"}
    if type.name == "array":
        element = classes.get(type.arguments[0].name, "Document")
        return f"List<{element}>", f'frame -> Frame.list(frame.document().get("{name}"), each -> Frame.expect(each, {element}.class))', text
    single = classes.get(type.name, "Document")
    return single, f'frame -> Frame.expect(frame.document().get("{name}"), {single}.class)', text


def methods(table: Table, call: Call, used: set[str]) -> list[str]:
    """The method with options, and the one without them unless it would change nothing."""
    name = METHODS.get(call.name) or camel("_".join(word for word in call.name.split("_") if word != call.scope))
    type, decoder, about_result = result(call)
    text = re.sub(r" `name` is a synonym.*", "", call.request.help)
    parameters = [f"{java_types(table, field.type, used)[0]} {camel(field.name)}" for field in call.required]
    values = {field.name: f'Arguments.present("{field.name}", {camel(field.name)}).toMap()' if field.type.name in table.types else camel(field.name)
              for field in call.required}
    appended = "".join(f'.append("{field}", {value})' for field, value in values.items())

    def method(parameters: list[str], fields: str) -> str:
        head = f"    public CompletableFuture<{type}> {name}("
        rest = f"{', '.join(parameters)}) {{"
        return f"""{javadoc(text + about_result, "    ")}
{head}{rest if len(head + rest) <= 120 else chr(10) + " " * 12 + rest}
        return call{"Leader" * (call.scope == "node")}(RequestType.{call.request.name},
                () -> {fields}{appended},
                {decoder});
    }}"""

    without = [method(parameters, "fields()")] * (not call.options or not call.name.startswith("alter_"))
    return without + [method([*parameters, f"{options_name(call)} options"], "fields(options)")] * bool(call.options)


def calls(table: Table, kind: str, used: set[str]) -> str:
    own = [call for call in table.calls if (call.scope == "collection") == (kind == "Collection")]
    body = "\n\n".join(text for call in own for text in methods(table, call, used))
    return f"""/** The administrative calls of {{@link Async{kind}}}. */
abstract class {kind}Calls extends Calls {{
    {kind}Calls(Scope scope) {{
        super(scope);
    }}

{body}
}}"""
