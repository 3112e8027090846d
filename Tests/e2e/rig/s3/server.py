"""The part of S3 that NexaDB uses, in memory, with AWS's rules and errors."""
import base64
import calendar
import hashlib
import re
import ssl
import time
import uuid
from dataclasses import dataclass, field, replace
from email.utils import formatdate
from pathlib import Path
from xml.etree import ElementTree

from .listener import Exchange, Listener, head
from .messages import Refusal, Request, Response, document, elements
from .signing import ACCESS_KEY, SECRET_KEY, verify

PART_SIZE_MIN: int = 5 << 20


@dataclass
class Stored:
    content: bytes
    headers: dict[str, str]


@dataclass
class Upload:
    start: Request
    parts: dict[int, tuple[str, bytes]] = field(default_factory=dict)


def etag_of(content: bytes) -> str:
    return f'"{hashlib.sha256(content).hexdigest()[:32]}"'


class Server(Listener):
    def __init__(self, certificate: tuple[Path, Path] | None = None) -> None:
        """`certificate` is a certificate and its key, for TLS."""
        tls: ssl.SSLContext | None = None
        if certificate:
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(*certificate)
            self.trust = ssl.create_default_context(cafile=certificate[0])
            self.trust.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        super().__init__(tls)
        self.secrets: dict[str, str] = {ACCESS_KEY: SECRET_KEY}
        self.session_token: str | None = None
        # Seconds by which this server's clock is ahead.
        self.clock_offset: float = 0
        # The conditional headers that PutObject honours.
        self.conditions: set[str] = {"if-match", "if-none-match"}
        # Like some versions of Ceph, it matches an ETag only without quotes.
        self.unquotes_etags: bool = False
        self.has_object_lock: bool = False
        self.buckets: dict[str, dict[str, Stored]] = {}
        self.uploads: dict[str, Upload] = {}

    def serve(self, exchange: Exchange) -> None:
        exchange.receive()
        try:
            verify(exchange.request, self.secrets, self.session_token)
            self.check_time_and_digest(exchange.request)
            with self.lock:
                response: Response = self.answer(exchange.request)
        except Refusal as refusal:
            response = refusal.response
        response.headers["date"] = self.date()
        exchange.connection.sendall(head(response) + response.body)

    def check_time_and_digest(self, request: Request) -> None:
        signed_at: int = calendar.timegm(time.strptime(request.headers["x-amz-date"], "%Y%m%dT%H%M%SZ"))
        if abs(signed_at - time.time() - self.clock_offset) > 900:
            raise Refusal(403, "RequestTimeTooSkewed")
        if "content-md5" in request.headers:
            if request.headers["content-md5"] != base64.b64encode(hashlib.md5(request.body).digest()).decode():
                raise Refusal(400, "BadDigest")
        elif request.operation == "DeleteObjects" or (self.has_object_lock and request.method == "PUT"):
            raise Refusal(400, "InvalidRequest", Message="Content-MD5 is required")

    def date(self) -> str:
        return formatdate(time.time() + self.clock_offset, usegmt=True)

    def answer(self, request: Request) -> Response:
        if request.operation == "CreateBucket":
            self.buckets.setdefault(request.bucket, {})
            return Response(200)
        if request.bucket not in self.buckets:
            raise Refusal(404, "NoSuchBucket")
        objects: dict[str, Stored] = self.buckets[request.bucket]
        match request.operation:
            case "GetObject":
                return get(request, objects)
            case "ListObjectsV2":
                return list_objects(request.query, objects)
            case "PutObject":
                headers: dict[str, str] = {name: request.headers[name] for name in self.conditions & set(request.headers)}
                if self.unquotes_etags and "if-match" in headers:
                    headers["if-match"] = f'"{headers["if-match"]}"'
                check_conditions(replace(request, headers=headers), objects)
                return Response(200, headers={"etag": self.store(request, request.body, etag_of(request.body))})
            case "DeleteObject":
                objects.pop(request.key, None)
                return Response(204)
            case "DeleteObjects":
                for key in ElementTree.fromstring(request.body).iterfind("{*}Object/{*}Key"):
                    objects.pop(key.text or "", None)
                return document("DeleteResult", "")
            case "CreateMultipartUpload":
                name: str = f"{uuid.uuid4()}+/="
                self.uploads[name] = Upload(request)
                return document("InitiateMultipartUploadResult", elements(UploadId=name))
            case "ListMultipartUploads":
                keys: list[str] = [upload.start.key for upload in self.uploads.values() if upload.start.bucket == request.bucket]
                return document("ListMultipartUploadsResult", "".join(f"<Upload>{elements(Key=key)}</Upload>" for key in keys))
            case "UploadPart" | "CompleteMultipartUpload" | "AbortMultipartUpload":
                return self.continue_upload(request)
        raise Refusal(501, "NotImplemented")

    def store(self, request: Request, content: bytes, etag: str) -> str:
        metadata: dict[str, str] = {name: value for name, value in request.headers.items() if name.startswith("x-amz-meta-")}
        self.buckets[request.bucket][request.key] = Stored(content, {**metadata, "etag": etag, "last-modified": self.date()})
        return etag

    def continue_upload(self, request: Request) -> Response:
        upload: Upload | None = self.uploads.get(request.query["uploadId"])
        if not upload or upload.start.path != request.path:
            raise Refusal(404, "NoSuchUpload")
        if request.method == "PUT":
            etag: str = etag_of(request.body)
            upload.parts[int(request.query["partNumber"])] = (etag, request.body)
            return Response(200, headers={"etag": etag})
        response: Response = Response(204)
        if request.method == "POST":
            etag = self.store(upload.start, assemble(upload, request.body), etag_of(request.body))
            response = document("CompleteMultipartUploadResult", elements(ETag=etag))
        del self.uploads[request.query["uploadId"]]
        return response


def assemble(upload: Upload, listing: bytes) -> bytes:
    named: list[tuple[int, str]] = [(int(part.findtext("{*}PartNumber", "")), part.findtext("{*}ETag", ""))
                                    for part in ElementTree.fromstring(listing)]
    if not named or named != sorted(named) or any(number not in upload.parts or upload.parts[number][0] != etag for number, etag in named):
        raise Refusal(400, "InvalidPart")
    parts: list[bytes] = [upload.parts[number][1] for number, _ in named]
    if any(len(part) < PART_SIZE_MIN for part in parts[:-1]):
        raise Refusal(400, "EntityTooSmall")
    return b"".join(parts)


def check_conditions(request: Request, objects: dict[str, Stored]) -> None:
    stored: Stored | None = objects.get(request.key)
    if not stored and (request.method == "GET" or "if-match" in request.headers):
        raise Refusal(404, "NoSuchKey")
    if stored and ("if-none-match" in request.headers or request.headers.get("if-match") not in (None, stored.headers["etag"])):
        raise Refusal(412, "PreconditionFailed")


def get(request: Request, objects: dict[str, Stored]) -> Response:
    check_conditions(request, objects)
    stored: Stored = objects[request.key]
    wanted: re.Match[str] | None = re.fullmatch(r"bytes=(\d+)-(\d+)", request.headers.get("range", ""))
    if not wanted:
        return Response(200, stored.content, dict(stored.headers))
    first, last = int(wanted[1]), min(int(wanted[2]), len(stored.content) - 1)
    if first > last:
        raise Refusal(416, "InvalidRange")
    return Response(206, stored.content[first:last + 1], {**stored.headers, "content-range": f"bytes {first}-{last}/{len(stored.content)}"})


def list_objects(query: dict[str, str], objects: dict[str, Stored]) -> Response:
    after: str = base64.b64decode(query.get("continuation-token", "")).decode() or query.get("start-after", "")
    prefix: str = query.get("prefix", "")
    keys: list[str] = sorted(key for key in objects if key > after and key.startswith(prefix))
    page: list[str] = keys[:int(query.get("max-keys", 1000))]
    state: str = elements(IsTruncated="false") if page == keys else elements(
        IsTruncated="true", NextContinuationToken=base64.b64encode(page[-1].encode()).decode())
    return document("ListBucketResult", state + "".join(f"<Contents>{elements(Key=key, Size=len(objects[key].content))}</Contents>" for key in page))
