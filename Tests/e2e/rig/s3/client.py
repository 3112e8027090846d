"""The tests' own access to a bucket."""
import contextlib
import http.client
import ssl
import uuid
from xml.etree import ElementTree

from .messages import Request, Response, target
from .signing import ACCESS_KEY, SECRET_KEY, signed


class Endpoint:
    """Something on loopback that speaks S3."""

    port: int
    # For an endpoint with TLS, the context that trusts it.
    trust: ssl.SSLContext | None = None
    administrator: tuple[str, str] = (ACCESS_KEY, SECRET_KEY)

    @property
    def url(self) -> str:
        return f"{'https' if self.trust else 'http'}://127.0.0.1:{self.port}"

    def send(self, request: Request) -> Response:
        """Sends the request as it is, on a connection of its own."""
        connection: http.client.HTTPConnection = (
            http.client.HTTPSConnection("127.0.0.1", self.port, timeout=60, context=self.trust) if self.trust
            else http.client.HTTPConnection("127.0.0.1", self.port, timeout=60))
        with contextlib.closing(connection):
            connection.request(request.method, request.target, request.body or None, request.headers)
            answer: http.client.HTTPResponse = connection.getresponse()
            return Response(answer.status, answer.read(), {name.lower(): value for name, value in answer.getheaders()})

    def call(self, method: str, path: str, query: dict[str, str] | None = None, body: bytes = b"") -> bytes:
        """A request that has to succeed."""
        request: Request = Request(method, target(path, query or {}), {"host": f"127.0.0.1:{self.port}"}, body)
        response: Response = self.send(signed(request, *self.administrator))
        assert response.status in (200, 204), (method, path, response)
        return response.body

    def bucket(self) -> "Bucket":
        """Creates a bucket with a new name."""
        name: str = f"test-{uuid.uuid4().hex[:12]}"
        self.call("PUT", f"/{name}")
        return Bucket(self, name)


class Bucket:
    def __init__(self, endpoint: Endpoint, name: str) -> None:
        self.endpoint: Endpoint = endpoint
        self.name: str = name

    def url(self, path: str = "") -> str:
        return f"s3://{self.name}/{path}"

    def sizes(self, prefix: str = "") -> dict[str, int]:
        """The objects whose keys start with `prefix`, sorted."""
        found: dict[str, int] = {}
        query: dict[str, str] = {"list-type": "2", "prefix": prefix}
        while True:
            page: ElementTree.Element = ElementTree.fromstring(self.endpoint.call("GET", f"/{self.name}", query))
            found |= {entry.findtext("{*}Key", ""): int(entry.findtext("{*}Size", "")) for entry in page.iterfind("{*}Contents")}
            if page.findtext("{*}IsTruncated") != "true":
                return dict(sorted(found.items()))
            query["continuation-token"] = page.findtext("{*}NextContinuationToken", "")

    def get(self, key: str) -> bytes:
        return self.endpoint.call("GET", f"/{self.name}/{key}")

    def put(self, key: str, content: bytes) -> None:
        self.endpoint.call("PUT", f"/{self.name}/{key}", body=content)

    def delete(self, key: str) -> None:
        self.endpoint.call("DELETE", f"/{self.name}/{key}")

    def unfinished_uploads(self) -> list[str]:
        """The keys of multipart uploads that were neither completed nor aborted."""
        page: ElementTree.Element = ElementTree.fromstring(self.endpoint.call("GET", f"/{self.name}", {"uploads": ""}))
        return [upload.findtext("{*}Key", "") for upload in page.iterfind("{*}Upload")]
