"""The administrative methods of the JavaScript client, and their TypeScript declarations."""

from __future__ import annotations

from ..model import GRANTS, Call, Field, Fields, Table, Type
from ..text import camel, pascal, plain, summary, wrap

#: The arguments that are not named after their field.
NAMES = {"expire_after": "expireAfterSeconds", "api_key_ttl_s": "apiKeyTTLSeconds", "api_key_overlap_s": "apiKeyOverlapSeconds",
         "new_api_key": "newAPIKey"}
#: Required fields that a method takes among its options.
REQUIRED_OPTIONS = ("expire_after",)
#: The calls whose method returns only this field of the result.
RESULTS = {"create_consumer": "resume_token"}
#: How a field is checked before it is sent, if not as text.
CHECKS = {"to": "checkName({0}, '{1}')"}
#: Tests of a value in a response, by its type.
TESTS = {"array": "Array.isArray", "bytes": "types.isUint8Array", "bool": "isBoolean", "map": "isObject"}

SCALARS = {"bool": "boolean", "int": "number", "uint": "number", "float": "number", "string": "string", "bytes": "Uint8Array",
           "null": "null", "key": "any", "object": "AnyDocument"}
#: The declared types of the table, by their names there. indexes.d.ts has `IndexDescription`.
TYPES = {name: name for name in ("Role", "DatabaseRole", "CompactionState", "Limits", "RunningOperation", "WorkMemory", "SlowQuery",
                                 "SlowQueryShape", "DatabaseLoad", "Consumer")}
TYPES |= {"CollectionLoad": "CollectionCounters", "Channel": "ChannelDescription"}
#: Fields whose values TypeScript can describe more exactly than the table.
FIELD_TYPES = {"validation_level": "'strict' | 'moderate'", "suggested_index": "Record<string, 1 | -1> | null",
               "suggested_option": "'any_order' | null", "users": "AnyDocument", "indexes": "IndexDescription[]"}
#: The results with a type of their own. Any other record is the whole response.
RECORDS = {"list_operations": "OperationList", "slow_queries": "SlowQueryLog", "collection_load": "CollectionLoad", "compact": "Compaction",
           "advance_consumer": "ConsumerAdvance"}
#: The options that are not named after their call.
OPTIONS = {"alter_collection": "ValidationOptions", "rename_collection": "RenameOptions", "create_consumer": "ConsumerOptions"}
#: The client's own method for it takes an entry of `listOperations`, and is declared there.
OVERRIDDEN = ("kill_operation",)
NODE = Field("node", Type("string"), "The `host:port` of its node.", False)


def name_of(field: Field) -> str:
    return NAMES.get(field.name, camel(field.name))


def positional(call: Call) -> Fields:
    """The fields that are parameters of their own, after the collection or database."""
    return tuple(field for field in call.required if field.name not in REQUIRED_OPTIONS)


def optional(call: Call) -> Fields:
    return tuple(field for field in call.arguments if field not in positional(call))


def subject(call: Call) -> list[str]:
    """The first parameter, if it names the collection or the database."""
    return ["collection"] if call.scope == "collection" else ["database"] if call.name.endswith("_database") else []


def returned(call: Call) -> Field | None:
    """The field of the response that is the result, if it is one."""
    fields = () if isinstance(call.result, Type) else call.result
    fields = tuple(field for field in fields if field.name == RESULTS.get(call.name, field.name))
    return fields[0] if len(fields) == 1 else None


def comment(text: str, indent: str = "") -> str:
    text = plain(" ".join(text.split()))
    if len(indent) + len(text) <= 125:
        return f"{indent}/** {text} */\n"
    return f"{indent}/**\n{wrap(text, 132, f'{indent} * ')}\n{indent} */\n"


def checked(call: Call, field: Field) -> str:
    """The expression for the value of a field."""
    value = name_of(field) if field in positional(call) else f"options.{name_of(field)}"
    noun = call.name.rpartition("_")[2]
    if field.type == GRANTS:
        return f"checkGrants({value})"
    if field.name in CHECKS:
        return CHECKS[field.name].format(value, noun)
    if field.optional:
        return value
    if field.type.name == "string":
        return f"checkText({value}, '{noun if noun in ('consumer', 'channel') else value}')"
    return f"checkMap({value}, 'The {value}')" if field.type.name == "Limits" else value


def method(call: Call) -> str:
    name, first = camel(call.name), subject(call)
    known = ", ".join(f"'{name_of(field)}'" for field in optional(call))
    writes = [f"      writer.{camel(field.name)}({checked(call, field)});\n" for field in call.arguments if field.name not in ("database", "collection")]
    fill = f"(writer) => {{\n{''.join(writes)}    }}" if writes else "() => {}"
    field = returned(call)
    result = f", asField('{field.name}', {TESTS[field.type.name]})" if field else ", withNodes" if call.name == "list_operations" else ""
    request = f"'{name}', Type.{call.request.name}"
    scope = {"collection": "collection, options", "database": f"undefined, inDatabase('{name}', database, options)"}
    arguments = f"{request}, {scope[first[0]] if first else 'undefined, options'}"
    if call.scope == "node":
        send = f"askNode(this.#sender, {request}, options"
    elif second := next((field for field in call.arguments if field.name == call.second_database), None):
        send = f"writeAcross(this.#sender, {'options?.' if second.optional else ''}{name_of(second)}, {arguments}"
    else:
        send = f"this.#sender.{'write' if call.request.is_write else 'read'}({arguments}"
    parameters = ", ".join([*first, *map(name_of, positional(call)), "options = none"])
    return f"{comment(summary(call.request.help), '  ')}  async {name}({parameters}) {{\n    return await {send}, [{known}], {fill}{result});\n  }}\n"


def methods(table: Table) -> str:
    by_count: dict[int, list[str]] = {}
    for call in table.calls:
        by_count.setdefault(len(subject(call)) + len(positional(call)) + 1, []).append(camel(call.name))
    counts = "".join(f"  {count}: `\n{wrap(' '.join(names), 120, '    ')}`,\n" for count, names in sorted(by_count.items()))
    body = "\n".join(map(method, table.calls))
    return f"""
const {{ EventEmitter }} = require('node:events');
const {{ types }} = require('node:util');
const {{ askNode, withNodes, inDatabase, writeAcross, checkGrants }} = require('./calls');
const {{ checkMap, checkName, checkText }} = require('./names');
const {{ none }} = require('./request');
const {{ asField }} = require('./results');
const {{ Type }} = require('./wire/messages');

const isBoolean = (value) => typeof value === 'boolean';
const isObject = (value) => typeof value === 'object' && value !== null;

/** The administrative methods of `NexaClient`. */
class Administration extends EventEmitter {{
  #sender;

  /** @param {{object}} sender of the client */
  constructor(sender) {{
    super();
    this.#sender = sender;
  }}

{body}}}

/** The methods by their number of parameters, for `limitArguments`. */
const PARAMETER_COUNTS = {{
{counts}}};

module.exports = {{ Administration, PARAMETER_COUNTS }};
"""


def typescript(type: Type) -> str:
    parts = [typescript(argument) for argument in type.arguments]
    if type.name == "union":
        return " | ".join(parts)
    if parts:
        return f"{parts[0]}[]" if type.name == "array" else f"Record<string, {parts[0]}>"
    return (SCALARS | TYPES)[type.name]


def type_of(field: Field) -> str:
    return FIELD_TYPES.get(field.name) or typescript(field.type)


def interface(head: str, help: str, fields: Fields, is_options: bool = False) -> str:
    members = "".join(f"{comment(field.help, '  ')}  {name_of(field) if is_options else field.name}{'?' * field.optional}: {type_of(field)};\n"
                      for field in fields)
    return f"{comment(help)}export interface {head} {{\n{members}}}\n"


def declaration(call: Call) -> tuple[list[str], str]:
    """The interfaces of a call's options and result, and the signature of its method."""
    name, interfaces = camel(call.name), []
    options = "NodeOptions" if call.scope == "node" else "WriteOptions" if call.request.is_write else "ReadOptions"
    if optional(call):
        base, options = options, OPTIONS.get(call.name, f"{pascal(call.name)}Options")
        interfaces.append(interface(f"{options} extends {base}", f"The options of `{name}`.", optional(call), is_options=True))
    field = returned(call)
    result = type_of(field) if field else RECORDS.get(call.name, "AnyDocument")
    if call.name in RECORDS and not isinstance(call.result, Type):
        has_node = call.scope == "node" and call.name != "list_operations"
        interfaces.append(interface(result, f"The result of `{name}`.", call.result + (NODE,) * has_node))
    parameters = [f"{first}: string" + (" | undefined" if (own := call.request.field(first)) and own.optional and first == "collection" else "")
                  for first in subject(call)]
    parameters += [f"{name_of(field)}: {type_of(field)}" for field in positional(call)]
    parameters.append(f"options{'?' * all(field.optional for field in optional(call))}: {options}")
    return interfaces, f"{comment(summary(call.request.help), '  ')}  {name}({', '.join(parameters)}): Promise<{result}>;\n"


def declarations(table: Table) -> str:
    blocks = []
    for definition in table.call_types:
        name = TYPES.get(definition.name)
        if name and definition.values:
            blocks.append(f"{comment(definition.help)}export type {name} = {' | '.join(map(repr, definition.values))};\n")
        elif name:
            blocks.append(interface(name, definition.help, definition.fields + (NODE,) * (name == "RunningOperation")))
    parts = [declaration(call) for call in table.calls if call.name not in OVERRIDDEN]
    blocks += [block for interfaces, _ in parts for block in interfaces]
    signatures = "".join(signature for _, signature in parts)
    return "\n".join([
        "import { AnyDocument } from './documents';\nimport { IndexDescription } from './indexes';\n"
        "import { NodeOptions, ReadOptions, WriteOptions } from './options';\n",
        *blocks,
        f"/** The administrative methods of `NexaClient`. */\nexport class Administration {{\n  protected constructor();\n{signatures}}}\n",
    ])
