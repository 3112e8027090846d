"""The message tables of NexaWire: `MessageType`, the rows of `MessageTable`, and `RequestField`."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable

from ..model import Request, Table
from ..text import SWIFT_HEADER, comma_lines, swift_name


def files(table: Table) -> dict[str, str]:
    return {
        "Sources/Protocol/NexaWire/Frame/MessageType.swift": message_type(table),
        "Sources/Protocol/NexaWire/Request/MessageRows.swift": rows(table),
        "Sources/Protocol/NexaWire/Request/RequestField.swift": request_field(table),
    }


def message_type(table: Table) -> str:
    messages = sorted(table.messages, key=lambda message: message.byte)
    cases = "\n".join(f"    case {swift_name(message.name)} = 0x{message.byte:02X}" for message in messages)
    steps = comma_lines(members(request.name for request in table.requests if request.step), " " * 12)
    return f"""{SWIFT_HEADER}
/// The type byte of a NEXA frame. `MessageTable` has the properties of each type.
public enum MessageType: UInt8, Sendable, CaseIterable {{
{cases}

    /// Whether a client may send it.
    package var isRequest: Bool {{ rawValue < 0x80 }}

    /// Whether it is a step of a move between clusters.
    package var isMoveStep: Bool {{
        switch self {{
        case
{steps}:
            true
        default: false
        }}
    }}
}}
"""


def members(names: Iterable[str]) -> list[str]:
    return [f".{swift_name(name)}" for name in names]


def row(table: Table, request: Request) -> str:
    need = {"none": "nothing", "write_data": "writeData"}.get(request.permission, request.permission)
    names = [field.name for field in request.fields + request.common] + list(request.legacy_fields)
    named = members(name for name in names if name in table.indexed and name not in request.compact)
    arguments = f'"{request.name}", .{need}, .{request.runs}'
    if request.is_write:
        arguments += ", isWrite: true"
    if request.compact:
        arguments += f", compact: [{', '.join(members(request.compact))}]"
    if named:
        arguments += f", fields: [\n{comma_lines(named, ' ' * 16)}\n{' ' * 12}]"
    if tolerated := members(name for name in request.tolerated if name in table.indexed):
        arguments += f", tolerated: [{', '.join(tolerated)}]"
    if others := [name for name in (*names, *request.tolerated) if name not in table.indexed]:
        arguments += f', others: "{" ".join(others)}"'
    if request.rules:
        rules = [f"FieldRule(.{swift_name(rule.field)}, {'requires' if rule.is_required else 'excludes'}: .{swift_name(rule.other)})"
                 for rule in request.rules]
        arguments += f", rules: [{', '.join(rules)}]"
    if request.open or request.strict:
        arguments += f", leniency: .{'open' if request.open else 'strict'}"
    return f"        case .{swift_name(request.name)}:\n            MessageRow({arguments})"


def rows(table: Table) -> str:
    cases = [row(table, request) for request in table.requests]
    for messages, properties in (
        (table.snapshot_requests, ".replication, .pool, leniency: .open"),
        (table.peer_requests, ".replication, .peers, leniency: .open"),
        (table.responses + table.peer_responses, ".never, .peers, leniency: .open"),
    ):
        cases += [f'        case .{swift_name(each.name)}: MessageRow("{each.name}", {properties})' for each in messages]
    body = "\n".join(cases)
    always = table.tolerated["always"]
    return f"""{SWIFT_HEADER}
extension MessageRow {{
    /// The fields that every request accepts.
    static var always: [RequestField] {{ [{', '.join(members(name for name in always if name in table.indexed))}] }}
    static var alwaysOthers: StaticString {{ "{' '.join(name for name in always if name not in table.indexed)}" }}
    /// The defaults of clients, which all but strict requests accept.
    static var defaults: [RequestField] {{
        [
{comma_lines(members(table.tolerated["defaults"]), ' ' * 12)}
        ]
    }}
}}

extension MessageType {{
    /// Called once for each type, to fill the table.
    func makeRow() -> MessageRow {{
        switch self {{
{body}
        }}
    }}
}}
"""


def lookup_cases(table: Table) -> dict[tuple[int, int], list[str]]:
    """The candidates for each length and first byte; canonical names come before synonyms."""
    candidates = [(name, f"field(.{swift_name(name)})") for name in table.indexed]
    candidates += [(each, f'synonym("{each}", .{swift_name(name)})') for name, synonyms in table.indexed.items() for each in synonyms]
    cases: dict[tuple[int, int], list[str]] = defaultdict(list)
    for name, call in candidates:
        cases[len(name), ord(name[0])].append(call)
    return dict(sorted(cases.items()))


def request_field(table: Table) -> str:
    cases = "\n".join(f"    case {swift_name(name)}" for name in table.indexed)
    names = "\n".join(f'        case .{swift_name(name)}: "{name}"' for name in table.indexed)
    candidates = lookup_cases(table)
    lookup = "\n".join(f"        case ({length}, 0x{first:02X}): return {' ?? '.join(calls)}" for (length, first), calls in candidates.items())
    return f"""{SWIFT_HEADER}
import CWire

/// A top-level field of a request that `RequestFields` indexes. Synonyms map to the same case.
public enum RequestField: UInt8, Sendable, CaseIterable {{
{cases}

    /// The name on the wire. Inlined so that `lookup` compares with constants.
    @inline(__always)
    package var name: StaticString {{
        switch self {{
{names}
        }}
    }}

    /// Returns the field with this name or synonym, or nil. A switch on the length and the first byte
    /// leaves few candidates to compare, and no String is allocated.
    @inline(__always)
    static func lookup(_ name: UnsafeRawBufferPointer) -> (field: RequestField, isSynonym: Bool)? {{
        guard name.count > 0, name.count <= {max(candidates)[0]} else {{ return nil }}
        let first = name[0]
        @inline(__always) func field(_ candidate: RequestField) -> (field: RequestField, isSynonym: Bool)? {{
            isEqual(name, candidate.name) ? (candidate, false) : nil
        }}
        @inline(__always) func synonym(_ text: StaticString, _ candidate: RequestField) -> (field: RequestField, isSynonym: Bool)? {{
            isEqual(name, text) ? (candidate, true) : nil
        }}
        switch (name.count, first) {{
{lookup}
        default: return nil
        }}
    }}

    @inline(__always)
    private static func isEqual(_ bytes: UnsafeRawBufferPointer, _ text: StaticString) -> Bool {{
        // With a constant count the comparison is two or three loads.
        bytes.count == text.utf8CodeUnitCount && memcmp(bytes.baseAddress!, text.utf8Start, text.utf8CodeUnitCount) == 0
    }}
}}
"""
