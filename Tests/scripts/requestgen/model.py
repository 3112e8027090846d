"""The request table after validation. Sources/Protocol/NexaWire/Table/README.md describes each part."""

from __future__ import annotations

from dataclasses import dataclass


class TableError(Exception):
    """A mistake in the table. The message starts with its location."""


@dataclass(frozen=True)
class Type:
    """A primitive, `array`, `map`, `union`, or the capitalized name of a `Definition`."""

    name: str
    arguments: tuple[Type, ...] = ()

    def __str__(self) -> str:
        if self.name == "union":
            return " | ".join(map(str, self.arguments))
        return f"{self.name}<{self.arguments[0]}>" if self.arguments else self.name


#: The type of a user's grants. Clients refuse an empty map, which a node of release 1.1.0 takes for all databases.
GRANTS = Type("map", (Type("DatabaseRole"),))


@dataclass(frozen=True)
class Field:
    name: str
    type: Type
    help: str
    optional: bool


Fields = tuple[Field, ...]


@dataclass(frozen=True)
class Definition:
    """A named type: an enumeration (`values`), an alias or an object (`fields`)."""

    name: str
    help: str
    values: tuple[str, ...] = ()
    alias: Type | None = None
    fields: Fields = ()


#: The alternative schemas of an HTTP body, by media type.
Content = dict[str, tuple[str, ...]]


@dataclass(frozen=True)
class HTTPResponse:
    help: str
    headers: tuple[str, ...]
    content: Content


@dataclass(frozen=True)
class Route:
    method: str
    path: str
    id: str
    tag: str
    help: str
    notes: str
    parameters: tuple[str, ...]
    body: Content
    body_required: bool
    #: Further names of its body fields.
    synonyms: dict[str, tuple[str, ...]]
    #: Parameters and body fields without effect.
    tolerated: tuple[str, ...]
    responses: dict[str, HTTPResponse]
    errors: tuple[int, ...]
    public: bool
    probe: bool


@dataclass(frozen=True)
class Statement:
    """An entry of the shell's help."""

    topic: str
    usage: str
    help: str


@dataclass(frozen=True)
class Message:
    name: str
    byte: int


@dataclass(frozen=True)
class Rule:
    """`field` is refused without `other`, if that is required, and otherwise with it."""

    field: str
    other: str
    is_required: bool


@dataclass(frozen=True)
class Request(Message):
    group: str
    permission: str
    runs: str
    access: str | None
    help: str
    fields: Fields
    #: The fields of its `access` that it does not define itself.
    common: Fields
    compact: tuple[str, ...]
    variants: dict[str, tuple[str, ...]]
    legacy_fields: tuple[str, ...]
    #: Further fields that released clients send, and what becomes of each.
    tolerated: dict[str, str]
    rules: tuple[Rule, ...]
    strict: bool
    open: bool
    legacy: bool
    #: A step of a move: it gets a Swift struct, and no code in the clients.
    step: bool
    response: Type | Fields | None
    example: str
    returns: str | None
    shell: tuple[Statement, ...]
    routes: tuple[Route, ...]

    @property
    def is_write(self) -> bool:
        return self.access == "write"

    def field(self, name: str) -> Field | None:
        return next((field for field in self.fields + self.common if field.name == name), None)


@dataclass(frozen=True)
class Call:
    """An administrative method that every client has."""

    name: str
    request: Request
    #: `cluster`, `node`, `database` or `collection`.
    scope: str
    #: The fields of the request, without `op_id` and those that the scope provides.
    arguments: Fields
    #: No field: it returns nothing. One: that field's value. Several: a record of them.
    result: Type | Fields
    #: The argument that names another database, which must be on the same cluster.
    second_database: str | None

    @property
    def required(self) -> Fields:
        return tuple(field for field in self.arguments if not field.optional)

    @property
    def options(self) -> Fields:
        return tuple(field for field in self.arguments if field.optional)


@dataclass(frozen=True)
class Table:
    requests: tuple[Request, ...]
    calls: tuple[Call, ...]
    #: The oldest release that clients connect to, as in `(1, 1, 0)`.
    oldest_node: tuple[int, ...]
    responses: tuple[Message, ...]
    snapshot_requests: tuple[Message, ...]
    peer_requests: tuple[Message, ...]
    peer_responses: tuple[Message, ...]
    types: dict[str, Definition]
    access: dict[str, Fields]
    #: The fields that the server indexes, with their synonyms.
    indexed: dict[str, tuple[str, ...]]
    #: The lists of `[tolerated]` in fields.toml and in http.toml.
    tolerated: dict[str, tuple[str, ...]]
    #: Further names of the parameters and body fields of every route.
    http_synonyms: dict[str, tuple[str, ...]]
    #: The routes that send no single request.
    other_routes: tuple[Route, ...]
    path_parameters: dict[str, str]

    @property
    def messages(self) -> tuple[Message, ...]:
        return self.requests + self.responses + self.snapshot_requests + self.peer_requests + self.peer_responses

    @property
    def client_requests(self) -> list[Request]:
        """The requests that get constants and builders."""
        return [request for request in self.requests if not request.legacy and not request.step]

    @property
    def routes(self) -> list[Route]:
        return [route for request in self.requests for route in request.routes] + list(self.other_routes)

    @property
    def call_types(self) -> list[Definition]:
        """The named types that the arguments and results of calls refer to, directly or not."""
        pending = [field.type for call in self.calls for field in call.arguments]
        for call in self.calls:
            pending += [call.result] if isinstance(call.result, Type) else [field.type for field in call.result]
        names = set()
        while pending:
            type = pending.pop()
            pending += type.arguments
            if (definition := self.types.get(type.name)) and type.name not in names:
                names.add(type.name)
                pending += [definition.alias] if definition.alias else [field.type for field in definition.fields]
        return [definition for name, definition in self.types.items() if name in names]

    def has_document(self, type: Type) -> bool:
        """Whether a value contains user data, which clients may encode ahead of the request."""
        parts = list(type.arguments)
        if definition := self.types.get(type.name):
            parts = [definition.alias] if definition.alias else [field.type for field in definition.fields]
        return type.name == "document" or any(map(self.has_document, parts))
