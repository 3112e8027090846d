"""An OTLP/HTTP receiver on loopback that decodes with OpenTelemetry's own protobuf classes."""
import contextlib
import ssl
import threading
from collections import deque
from dataclasses import dataclass, field
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest
from opentelemetry.proto.trace.v1.trace_pb2 import Span

from .waiting import wait_until


def attributes(message) -> dict:
    return {each.key: getattr(each.value, each.value.WhichOneof("value")) for each in message.attributes}


@dataclass
class Response:
    """With the status 0, the connection is closed without a response."""
    status: int = 200
    body: bytes = b""
    headers: dict[str, str] = field(default_factory=dict)


@dataclass
class Post:
    path: str
    headers: Message
    body: bytes
    client_port: int
    status: int

    def decoded(self) -> ExportTraceServiceRequest:
        return ExportTraceServiceRequest.FromString(self.body)

    def spans(self) -> list[Span]:
        return [span for resource in self.decoded().resource_spans for scope in resource.scope_spans for span in scope.spans]


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self):
        receiver = self.server
        body = self.rfile.read(int(self.headers["Content-Length"]))
        response = receiver.script.popleft() if receiver.script else Response()
        receiver.posts.append(Post(self.path, self.headers, body, self.client_address[1], response.status))
        receiver.responds.wait()
        if not response.status:
            self.close_connection = True
            return
        self.send_response(response.status)
        for name, value in {"Content-Type": "application/x-protobuf", "Content-Length": len(response.body), **response.headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(response.body)

    def handle(self):
        with contextlib.suppress(OSError):  # the node gave up, or refused the certificate
            super().handle()

    def log_message(self, *_):
        pass


class Receiver(ThreadingHTTPServer):
    """Gives the responses in `script`, then 200. It holds them back while `responds` is clear. Its
    port is reserved at once, but refuses connections until `start`."""

    def __init__(self, identity: tuple[Path, Path] | None = None):
        super().__init__(("127.0.0.1", 0), Handler, bind_and_activate=False)
        self.server_bind()
        if identity:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*identity)
            self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.url = f"{'https' if identity else 'http'}://127.0.0.1:{self.server_address[1]}"
        self.posts: list[Post] = []
        self.script: deque[Response] = deque()
        self.responds = threading.Event()
        self.responds.set()
        self.thread = threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True)

    def start(self) -> "Receiver":
        self.server_activate()
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.responds.set()
        if self.thread.is_alive():
            self.shutdown()
        self.server_close()

    def requests(self, trace_id: int | None = None) -> list[Span]:
        """The accepted SERVER spans, of one trace or of all."""
        return [span for span in self.spans(trace_id) if span.kind == Span.SPAN_KIND_SERVER]

    def spans(self, trace_id: int | None = None) -> list[Span]:
        return [span for post in list(self.posts) if post.status == 200 for span in post.spans()
                if trace_id in (None, int.from_bytes(span.trace_id))]

    def wait_for(self, trace_id: int, count: int = 1) -> list[Span]:
        wait_until(lambda: len(self.requests(trace_id)) >= count, lambda: f"{count} spans, not {self.requests(trace_id)}", every=0.05)
        return self.requests(trace_id)
