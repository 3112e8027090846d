"""An HTTP/1.1 server in threads of the test process, whose handler controls every byte."""
import contextlib
import http.client
import io
import socket
import socketserver
import ssl
import threading
from typing import Self

from .client import Endpoint
from .messages import Request, Response


class Exchange:
    """A request whose header has arrived."""

    def __init__(self, connection: socket.socket, stream: io.BufferedIOBase, line: bytes) -> None:
        self.connection: socket.socket = connection
        self.stream: io.BufferedIOBase = stream
        method, target, _ = line.decode().split(" ")
        self.request: Request = Request(method, target, {name.lower(): value for name, value in http.client.parse_headers(stream).items()})

    def receive(self, share: float = 1) -> None:
        """Reads this share of the body."""
        if self.request.headers.pop("expect", None):
            self.connection.sendall(b"HTTP/1.1 100 Continue\r\n\r\n")
        count: int = int(int(self.request.headers.get("content-length", 0)) * share)
        self.request.body = self.stream.read(count)
        if len(self.request.body) < count:
            raise ConnectionAbortedError


def head(response: Response) -> bytes:
    headers: dict[str, str] = {name: value for name, value in response.headers.items() if name not in ("transfer-encoding", "connection")}
    headers["content-length"] = str(len(response.body))
    return "".join([f"HTTP/1.1 {response.status} S3\r\n", *(f"{name}: {value}\r\n" for name, value in headers.items()), "\r\n"]).encode()


class Listener(Endpoint):
    """Serves within a `with` block."""

    host = "127.0.0.1"

    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        self.tls: ssl.SSLContext | None = tls
        self.lock: threading.Lock = threading.Lock()
        self.connection_count: int = 0
        self.is_open: bool = True
        self.server: socketserver.ThreadingTCPServer = socketserver.ThreadingTCPServer(
            (self.host, 0), lambda connection, *_: self.converse(connection))  # type: ignore[arg-type]
        self.server.daemon_threads = True
        self.server.socket.listen(128)
        self.port = self.server.server_address[1]

    def __enter__(self) -> Self:
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.is_open = False
        self.server.shutdown()
        self.server.server_close()

    def converse(self, connection: socket.socket) -> None:
        with self.lock:
            self.connection_count += 1
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with contextlib.suppress(OSError, http.client.HTTPException):
            if self.tls:
                connection = self.tls.wrap_socket(connection, server_side=True)
            with connection, connection.makefile("rb") as stream:
                while (line := stream.readline()) and self.is_open:
                    self.serve(Exchange(connection, stream, line))

    def serve(self, exchange: Exchange) -> None:
        """Answers one request. An OSError cuts the connection."""
        raise NotImplementedError
