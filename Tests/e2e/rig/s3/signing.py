"""AWS Signature Version 4, independent of the product's. It canonicalizes the decoded request, as S3 does."""
import dataclasses
import hashlib
import hmac
import re
import time

from .messages import Refusal, Request, target

ACCESS_KEY: str = "NEXADBTESTKEY"
SECRET_KEY: str = "test/secret+of/nexadb"
REGION: str = "eu-test-1"
AUTHORIZATION: re.Pattern[str] = re.compile(
    r"AWS4-HMAC-SHA256 Credential=([^/]+)/\d{8}/([^/]+)/s3/aws4_request, ?SignedHeaders=([^,]+), ?Signature=(\w+)")


def scope(request: Request) -> list[str]:
    return [request.headers["x-amz-date"][:8], REGION, "s3", "aws4_request"]


def signature(request: Request, names: list[str], secret: str) -> str:
    path, _, query = target(request.path, request.query).partition("?")
    headers: str = "".join(f"{name}:{' '.join(request.headers[name].split())}\n" for name in names)
    canonical: str = "\n".join([request.method, path, query, headers, ";".join(names), request.headers["x-amz-content-sha256"]])
    text: str = "\n".join(["AWS4-HMAC-SHA256", request.headers["x-amz-date"], "/".join(scope(request)),
                           hashlib.sha256(canonical.encode()).hexdigest()])
    key: bytes = b"AWS4" + secret.encode()
    for part in [*scope(request), text]:
        key = hmac.digest(key, part.encode(), "sha256")
    return key.hex()


def signed(request: Request, access_key: str = ACCESS_KEY, secret: str = SECRET_KEY) -> Request:
    """`request` must have a Host header."""
    headers: dict[str, str] = {**request.headers, "x-amz-date": time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()),
                               "x-amz-content-sha256": hashlib.sha256(request.body).hexdigest()}
    result: Request = dataclasses.replace(request, headers=headers)
    names: list[str] = sorted(name for name in headers if name == "host" or name.startswith("x-amz-"))
    headers["authorization"] = (f"AWS4-HMAC-SHA256 Credential={access_key}/{'/'.join(scope(result))}, "
                                f"SignedHeaders={';'.join(names)}, Signature={signature(result, names, secret)}")
    return result


def verify(request: Request, secrets: dict[str, str], session_token: str | None = None) -> None:
    """Raises S3's refusal. Unlike S3, it does not accept an unsigned payload."""
    match: re.Match[str] | None = AUTHORIZATION.fullmatch(request.headers.get("authorization", ""))
    if not match:
        raise Refusal(403, "AccessDenied")
    names: list[str] = sorted(match[3].split(";"))
    required: set[str] = {"host", "x-amz-date", "x-amz-content-sha256", *(name for name in request.headers if name.startswith("x-amz-"))}
    if not required <= set(names) <= set(request.headers):
        raise Refusal(403, "AccessDenied", Message="headers are missing or not signed")
    if match[2] != REGION:
        raise Refusal(400, "AuthorizationHeaderMalformed", Region=REGION)
    if match[1] not in secrets:
        raise Refusal(403, "InvalidAccessKeyId")
    if match[4] != signature(request, names, secrets[match[1]]):
        raise Refusal(403, "SignatureDoesNotMatch")
    if request.headers.get("x-amz-security-token") != session_token:
        raise Refusal(400, "ExpiredToken")
    if request.headers["x-amz-content-sha256"] != hashlib.sha256(request.body).hexdigest():
        raise Refusal(400, "XAmzContentSHA256Mismatch")
