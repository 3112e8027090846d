"""Requests and responses of the S3 API, as values."""
from dataclasses import dataclass, field
from urllib.parse import parse_qsl, unquote, urlencode
from urllib.parse import quote as percent_encode
from xml.sax.saxutils import escape

NAMESPACE: str = "http://s3.amazonaws.com/doc/2006-03-01/"


@dataclass
class Request:
    """Path-style. The names of headers are in lower case."""

    method: str
    target: str
    headers: dict[str, str] = field(default_factory=dict)
    body: bytes = b""

    @property
    def path(self) -> str:
        return unquote(self.target.partition("?")[0])

    @property
    def bucket(self) -> str:
        return self.path[1:].partition("/")[0]

    @property
    def key(self) -> str:
        return self.path[1:].partition("/")[2]

    @property
    def query(self) -> dict[str, str]:
        return dict(parse_qsl(self.target.partition("?")[2], keep_blank_values=True))

    @property
    def operation(self) -> str:
        """Its name in the S3 API, or empty."""
        selector: str = next((name for name in ("list-type", "delete", "uploads", "uploadId") if name in self.query), "")
        return {
            ("PUT", False, ""): "CreateBucket", ("GET", False, "list-type"): "ListObjectsV2", ("POST", False, "delete"): "DeleteObjects",
            ("GET", True, ""): "GetObject", ("PUT", True, ""): "PutObject", ("DELETE", True, ""): "DeleteObject",
            ("POST", True, "uploads"): "CreateMultipartUpload", ("PUT", True, "uploadId"): "UploadPart",
            ("POST", True, "uploadId"): "CompleteMultipartUpload", ("DELETE", True, "uploadId"): "AbortMultipartUpload",
            ("GET", False, "uploads"): "ListMultipartUploads",
        }.get((self.method, bool(self.key), selector), "")


@dataclass
class Response:
    status: int
    body: bytes = b""
    headers: dict[str, str] = field(default_factory=dict)


class Refusal(Exception):
    def __init__(self, status: int, code: str, **details: str) -> None:
        super().__init__(code)
        self.response: Response = Response(status, f"<Error>{elements(Code=code, **details)}</Error>".encode())


def target(path: str, query: dict[str, str]) -> str:
    """In the canonical form of SigV4."""
    return percent_encode(path) + ("?" + urlencode(sorted(query.items()), quote_via=percent_encode) if query else "")


def elements(**texts: object) -> str:
    return "".join(f"<{name}>{escape(str(text))}</{name}>" for name, text in texts.items())


def document(root: str, content: str) -> Response:
    return Response(200, f'<?xml version="1.0" encoding="UTF-8"?>\n<{root} xmlns="{NAMESPACE}">{content}</{root}>'.encode())
