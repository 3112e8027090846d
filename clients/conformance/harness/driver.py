"""The client under test, as its driver offers it on standard input and output."""

import itertools
import json
import os
import sys
import threading
from concurrent.futures import Future
from typing import Any

#: Only a failing test reaches it.
STEP_SECONDS = 120

Fields = dict[str, Any]


class ClientError(Exception):
    """An error that the client has reported. `code` is the node's, if it has one."""

    def __init__(self, step: Fields, code: str | None, message: str) -> None:
        super().__init__(f"{step}: {code}: {message}")
        self.code, self.message = code, message


class Driver:
    """Sends steps from any thread, and matches the replies with them."""

    def __init__(self, lacks: set[str]) -> None:
        self.lacks, self.has_ended = lacks, False
        self.numbers = itertools.count(1)
        self._pending: dict[int, tuple[Fields, Future[Any]]] = {}
        self._lock = threading.Lock()
        threading.Thread(target=self._read_replies, daemon=True).start()

    def start(self, step: Fields) -> Future[Any]:
        future: Future[Any] = Future()
        with self._lock:
            assert not self.has_ended, "the driver has ended"
            number = next(self.numbers)
            self._pending[number] = step, future
            print(json.dumps({"id": number, **step}), flush=True)
        return future

    def _read_replies(self) -> None:
        try:
            # Not sys.stdin, whose lock this thread would hold while the interpreter exits.
            for line in os.fdopen(os.dup(sys.stdin.fileno()), "rb"):
                reply = json.loads(line)
                step, future = self._pending.pop(reply["id"])
                if error := reply.get("error"):
                    future.set_exception(ClientError(step, error.get("code") or None, error["message"]))
                else:
                    future.set_result(reply.get("result"))
        finally:
            with self._lock:
                self.has_ended = True
                for _, future in self._pending.values():
                    future.set_exception(EOFError("the driver has ended"))


class Client:
    """One client object of the driver."""

    def __init__(self, driver: Driver, uri: str) -> None:
        self._driver, self._number, self._is_closed = driver, next(driver.numbers), False
        self._streams: list[Stream] = []
        self.do("connect", uri=uri)

    def start(self, op: str, **arguments: Any) -> Future[Any]:
        if "maxAttempts" in self._driver.lacks:
            arguments.pop("maxAttempts", None)
        return self._driver.start({"client": self._number, "op": op, **arguments})

    def do(self, op: str, **arguments: Any) -> Any:
        return self.start(op, **arguments).result(STEP_SECONDS)

    def fails(self, op: str, **arguments: Any) -> ClientError:
        try:
            result = self.do(op, **arguments)
        except ClientError as error:
            return error
        raise AssertionError(f"{op} {arguments} has succeeded with {result!r}")

    def counter(self, **arguments: Any) -> int:
        """The value of the counter that `INCREMENT` raises."""
        return self.do(**READ, **arguments)["n"]

    def watch(self, collection: str, **arguments: Any) -> "Stream":
        stream = Stream(self, next(self._driver.numbers))
        self.do("openStream", stream=stream.number, collection=collection, **arguments)
        self._streams.append(stream)
        return stream

    def close(self) -> None:
        if not self._is_closed:
            self._is_closed = True
            for stream in self._streams:
                stream.close()
            self.do("close")


class Stream:
    def __init__(self, client: Client, number: int) -> None:
        self._client, self.number, self._is_closed = client, number, False

    def next(self) -> Fields:
        return self._client.do("next", stream=self.number)

    def keys(self, count: int) -> list[str]:
        return [self.next()["key"] for _ in range(count)]

    def ack(self) -> None:
        self._client.do("ack", stream=self.number)

    def close(self) -> None:
        if not self._is_closed:
            self._is_closed = True
            self._client.do("closeStream", stream=self.number)


READ: Fields = {"op": "get", "collection": "items", "key": "k0"}
INCREMENT: Fields = {"op": "update", "collection": "items", "key": "k0", "updates": {"$inc": {"n": 1}}}


def transaction(*steps: Fields, **options: Any) -> Fields:
    return {"op": "transaction", "steps": steps, **options}


def call(name: str, arguments: Fields | None = None, **scope: str) -> Fields:
    return {"op": "call", "call": name, "arguments": arguments or {}, **scope}
