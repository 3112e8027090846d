"""A proxy that makes an S3 endpoint unreliable, in ways that a correct client survives."""
import collections
import contextlib
import dataclasses
import random
import socket
import struct
from collections.abc import Callable
from typing import NoReturn
from xml.etree import ElementTree

from .client import Endpoint
from .listener import Exchange, Listener, head
from .messages import Refusal, Request, Response, document, elements, target
from .signing import ACCESS_KEY, SECRET_KEY, signed, verify

# Each fault, with the operations that it applies to; None for all. With cut_after, cut_header and
# cut_response the server has applied the request.
FAULTS: dict[str, tuple[str, ...] | None] = {
    "internal_error": None, "slow_down": None, "cut_before": None, "cut_request": None, "cut_after": None, "cut_header": None,
    "cut_response": None, "late_error": ("CompleteMultipartUpload", "DeleteObjects"), "empty_page": ("ListObjectsV2",),
}


@dataclasses.dataclass
class Rule:
    fault: str | Refusal
    when: Callable[[Request], bool]
    count: float
    hits: int = 0


class FaultProxy(Listener):
    """A test may change `rate`, `page_size` and `is_down` at any time."""

    def __init__(self, upstream: Endpoint, seed: int = 0, rate: float = 0, page_size: int | None = None) -> None:
        """`rate` is the share of requests that get a random fault."""
        super().__init__()
        self.upstream: Endpoint = upstream
        self.random: random.Random = random.Random(seed)
        self.rate: float = rate
        self.page_size: int | None = page_size
        # A total outage: every request's connection is reset.
        self.is_down: bool = False
        self.rules: list[Rule] = []
        self.injected: collections.Counter[str] = collections.Counter()
        # The operation and the key of every request.
        self.requests: list[tuple[str, str]] = []
        # The queries that the proxy's continuation tokens stand for.
        self.postponed: dict[str, dict[str, str]] = {}

    def inject(self, fault: str | Refusal, when: Callable[[Request], bool] = lambda _: True, count: float = 1) -> Rule:
        """Applies a fault to the next `count` matching requests. Set the rule's count to 0 to end it."""
        assert isinstance(fault, Refusal) or fault in FAULTS, fault
        self.rules.append(rule := Rule(fault, when, count))
        return rule

    def choose(self, request: Request) -> str | Refusal | None:
        possible: list[str] = [name for name, operations in FAULTS.items() if operations is None or request.operation in operations]
        with self.lock:
            self.requests.append((request.operation, request.key))
            fault: str | Refusal | None = None
            if self.is_down:
                fault = "cut_before"
            elif rule := next((r for r in self.rules if r.hits < r.count and (r.fault in possible or r.fault not in FAULTS) and r.when(request)), None):
                rule.hits += 1
                fault = rule.fault
            elif self.random.random() < self.rate:
                fault = self.random.choice(possible)
            if fault:
                self.injected[str(fault)] += 1
            return fault

    def serve(self, exchange: Exchange) -> None:
        fault: str | Refusal | None = self.choose(exchange.request)
        if fault == "cut_before":
            reset(exchange)
        exchange.receive(0.5 if fault == "cut_request" else 1)
        if fault == "cut_request":
            reset(exchange)
        response: Response = self.answer(exchange.request, fault)
        if fault == "cut_after":
            reset(exchange)
        whole: bytes = head(response) + response.body
        if fault in ("cut_header", "cut_response"):
            # An orderly close, which looks most like the end of a response.
            exchange.connection.sendall(whole[:whole.index(b"\n") + 1 if fault == "cut_header" else -1 - len(response.body) // 2])
            raise ConnectionAbortedError
        exchange.connection.sendall(whole)

    def answer(self, request: Request, fault: str | Refusal | None) -> Response:
        match fault:
            case Refusal():
                return fault.response
            case "internal_error":
                return Refusal(500, "InternalError").response
            case "slow_down":
                return Refusal(503, "SlowDown").response
            case "late_error":
                return Refusal(200, "InternalError").response
        if request.operation == "ListObjectsV2":
            # A changed query needs a new signature, which only a request with a valid one gets.
            with contextlib.suppress(Refusal):
                verify(request, {ACCESS_KEY: SECRET_KEY})
                return self.list_objects(request, is_empty=fault == "empty_page")
        return self.upstream.send(request)

    def list_objects(self, request: Request, is_empty: bool) -> Response:
        query: dict[str, str] = self.postponed.get(request.query.get("continuation-token", ""), request.query)
        if is_empty:
            return self.truncated_page([], query)
        response: Response = self.upstream.send(signed(dataclasses.replace(request, target=target(request.path, query))))
        if not self.page_size or response.status != 200:
            return response
        # The page is cut here because, with a small max-keys, SeaweedFS 4.18 ends a listing at a
        # run of emptied directories. NexaDB sends no max-keys.
        entries: list[tuple[str, str]] = [(entry.findtext("{*}Key", ""), entry.findtext("{*}Size", ""))
                                          for entry in ElementTree.fromstring(response.body).iterfind("{*}Contents")]
        if len(entries) <= self.page_size:
            return response
        rest: dict[str, str] = {name: value for name, value in query.items() if name != "continuation-token"}
        return self.truncated_page(entries[:self.page_size], {**rest, "start-after": entries[self.page_size - 1][0]})

    def truncated_page(self, entries: list[tuple[str, str]], rest: dict[str, str]) -> Response:
        with self.lock:
            self.postponed[token := f"page/{len(self.postponed)}+="] = rest
        contents: str = "".join(f"<Contents>{elements(Key=key, Size=size)}</Contents>" for key, size in entries)
        return document("ListBucketResult", elements(IsTruncated="true", NextContinuationToken=token) + contents)


def reset(exchange: Exchange) -> NoReturn:
    exchange.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    raise ConnectionResetError
