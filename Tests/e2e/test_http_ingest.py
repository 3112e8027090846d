"""What log shippers need of HTTP: compressed bodies, a true status, and channels."""
import gzip
import json
import shutil
import socket
import subprocess

import pytest

from rig.gateway import Http
from rig.waiting import wait_until

LINES = {"Content_Type": "application/x-ndjson"}
NODE_OPTIONS = ("--http-port", "0", "--max-frame", "1MiB")


def zstd(data, *options):
    if not shutil.which("zstd"):
        pytest.skip("zstd is not installed")
    return subprocess.run(["zstd", "-c", *options], input=data, capture_output=True, check=True).stdout


@pytest.fixture(params=["gzip", "zstd"])
def coding(request):
    return request.param


def compress(coding, data):
    return gzip.compress(data) if coding == "gzip" else zstd(data)


def lines(numbers):
    return "".join(json.dumps({"n": n, "text": f"line {n * 7919} of a log"}) + "\n" for n in numbers).encode()


def numbers(api, name):
    return sorted(json.loads(line)["n"] for line in api("GET", f"/collections/{name}", Accept="application/x-ndjson")[1].splitlines())


def test_compressed_lines_may_exceed_a_frame(api, name, coding):
    body = compress(coding, lines(range(20_000))) + compress(coding, lines(range(20_000, 40_000)))
    status, result = api("POST", f"/collections/{name}/bulk", body, Content_Encoding=coding, **LINES)
    assert (status, result["count"]) == (201, 40_000) and numbers(api, name) == list(range(40_000))


@pytest.mark.parametrize("size", [10, 128 << 10, 700_000])
def test_any_route_takes_a_compressed_body(api, name, coding, size):
    document = {"s": "x" * (size - 9)}
    assert api("PUT", f"/collections/{name}/k", compress(coding, json.dumps(document).encode()), Content_Encoding=coding.upper())[0] == 201
    assert api("GET", f"/collections/{name}/k")[1]["document"]["s"] == document["s"]


@pytest.mark.parametrize("filler, headers", [(b" ", {}), (b"x", LINES)])
def test_the_limits_apply_to_the_inflated_body(node, name, coding, filler, headers):
    status, problem = Http(node)("POST", f"/collections/{name}/bulk", compress(coding, filler * (8 << 20)), Content_Encoding=coding, **headers)
    assert status == 413 and "max-frame" in problem["detail"]


def test_lines_are_bounded_by_the_compressed_size(node, name):
    status, problem = Http(node)("POST", f"/collections/{name}/bulk", zstd((b" " * 99_999 + b"\n") * 1000), Content_Encoding="zstd", **LINES)
    assert status == 413 and "1000 times" in problem["detail"]


def test_a_large_zstd_window_is_refused(node, name):
    status, problem = Http(node)("POST", f"/collections/{name}/bulk", zstd(lines(range(9)), "--long=27"), Content_Encoding="zstd", **LINES)
    assert status == 400 and "8 MiB" in problem["detail"]


@pytest.mark.parametrize("damage", [lambda body: body[:-3], lambda body: body[:-1] + bytes([body[-1] ^ 1]), lambda body: body + b"more", bytes.upper])
def test_a_damaged_body_is_refused(node, name, coding, damage):
    status, problem = Http(node)("POST", f"/collections/{name}/bulk", damage(compress(coding, lines(range(50)))), Content_Encoding=coding, **LINES)
    assert status == 400 and coding in problem["detail"] and problem["count"] == 0


@pytest.mark.parametrize("path, coding", [("/collections/c", "br"), ("/collections/c", "gzip, gzip"), ("/auth/login", "gzip")])
def test_other_codings_are_refused(node, path, coding):
    api = Http(node)
    assert api("POST", path, gzip.compress(b"{}"), Content_Encoding=coding)[0] == 415
    assert "identity" in api.last.headers["Accept-Encoding"]


def test_a_rejected_line_fails_the_request_and_the_others_are_stored(api, name):
    path, body = f"/collections/{name}/bulk", lines([1]) + b"{oops\n" + lines([2])
    assert api("POST", path, body, **LINES)[0] == 422
    status, problem = api("POST", path + "?strict=true", body, **LINES)
    assert (status, problem["code"], problem["count"], problem["errors"][0]["index"]) == (422, "DOCUMENTS_REJECTED", 2, 1)
    assert api("POST", path + "?strict=true", lines([3]), **LINES)[0] == 201
    status, problem = api("POST", path + "?atomic=false&ordered=false", [7, {"n": 4}])
    assert (status, problem["count"], problem["error_count"]) == (422, 1, 1)
    assert numbers(api, name) == [1, 1, 2, 2, 3, 4]


@pytest.mark.parametrize("query, headers", [
    ("strict=false", LINES), ("channel=c", {**LINES, "Accept": "application/x-ndjson"}),
    ("channel=c", {}), ("dead_letters=d", LINES), ("channel=", LINES), ("strict=maybe", LINES)])
def test_an_option_that_cannot_apply_is_refused(node, name, query, headers):
    assert Http(node)("POST", f"/collections/{name}/bulk?{query}", b"[{}]", **headers)[0] == 400
    assert numbers(Http(node), name) == []


def test_an_interrupted_upload_is_continued(node, api, name):
    path, body = f"/collections/{name}/bulk?channel=log", lines(range(9_000))
    with socket.create_connection(("127.0.0.1", node.http_port)) as cut:
        head = f"POST {path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-ndjson\r\nContent-Length: {len(body)}\r\n\r\n"
        cut.sendall(head.encode() + body[:len(body) // 2])
        wait_until(lambda: [each["written"] for each in api("GET", f"/channels?collection={name}")[1]["channels"]] == [4000], "four batches")
    results = [api("POST", path, each, **LINES)[1] for each in (body, body, body + lines([9_000]))]
    assert [(each["skipped"], each["count"]) for each in results] == [(4000, 5000), (9000, 0), (9000, 1)]
    for other in (lines(range(1, 9_500)), body):
        status, problem = Http(node)("POST", path, other, **LINES)
        assert status == 409 and "does not begin with the 9001 lines" in problem["detail"]
    assert numbers(api, name) == list(range(9_001))


@pytest.mark.parametrize("bad, status", [(b"{oops\n", 400), (b'{"_id": "a", "n": -1}\n', 409)])
def test_an_upload_stops_before_a_bad_line_or_keeps_it_as_a_dead_letter(node, name, bad, status):
    path = f"/collections/{name}/bulk?channel=log"
    body = b'{"_id": "a", "n": 0}\n' + lines(range(1, 1500)) + bad + b"\n" + lines([1500])
    stopped = Http(node)("POST", path, body, **LINES)
    assert (stopped[0], stopped[1]["index"], stopped[1]["count"]) == (status, 1500, 1000)
    api = Http(node)
    code, result = api("POST", f"{path}&dead_letters={name}_dead", body + b"\xff\n", **LINES)
    assert (code, result["count"], [each["index"] for each in result["errors"]]) == (200, 501, [1500, 1502])
    records = [each["record"] for each in api("GET", f"/collections/{name}_dead")[1]["documents"]]
    assert len(records) == 2 and records[0] in ("{oops", {"_id": "a", "n": -1})
    assert numbers(api, name) == list(range(1501))


def test_the_retry_of_a_strict_upload_fails_again(api, name):
    path, body = f"/collections/{name}/bulk?channel=log&dead_letters=dead&strict=true", lines([1]) + b"{oops\n" + lines([2])
    for count in (2, 0):
        status, problem = api("POST", path, body, **LINES)
        assert (status, problem["count"], problem["error_count"]) == (422, count, 1)


@pytest.mark.parametrize("query, expected", [("", 422), ("?channel=log&dead_letters=dead", 200), ("?channel=log&dead_letters=dead&strict=true", 422)])
def test_json_that_is_no_storable_document_fails_alone(api, name, query, expected):
    bad = [b"null", b"42", b'"s"', b"[1]", *(b'{"a":' + b"[" * depth + b"]" * depth + b"}" for depth in (98, 99, 100))]
    body = b"".join(lines([n]) + line + b"\n" for n, line in enumerate(bad))
    status, result = api("POST", f"/collections/{name}/bulk{query}", body, **LINES)
    assert (status, [each["index"] for each in result["errors"]]) == (expected, list(range(1, 14, 2)))
    assert numbers(api, name) == list(range(7))


def test_a_growing_file_is_uploaded_at_any_length(node, name):
    body = lines(range(3))
    for length in range(1, len(body) + 1):
        mark = b"\xef\xbb\xbf" * (length % 2)
        status, result = Http(node)("POST", f"/collections/{name}/bulk?channel=log&dead_letters={name}_dead", mark + body[:length], **LINES)
        assert status == (201 if body[:length].endswith((b"}", b"\n")) else 400), result
    assert numbers(Http(node), name) == [0, 1, 2] and numbers(Http(node), name + "_dead") == []


def test_a_program_keeps_the_owner_and_the_sequence(api, name):
    path = f"/channels/counts?collection={name}"
    batch = {"owner": api("PUT", path)[1]["owner"], "sequence": 1, "source_offset": "17",
             "operations": [{"op": "update", "key": "k", "updates": {"$inc": {"n": 1}}, "upsert": True}]}
    assert [api("POST", path, batch)[1]["repeated"] for _ in range(2)] == [False, True]
    assert api("PUT", path)[1]["source_offset"] == "17"
    status, problem = api("POST", path, {**batch, "sequence": 2})
    assert (status, problem["code"]) == (409, "CHANNEL_FENCED")
    assert api("POST", f"/collections/{name}/bulk?channel=counts", lines([5]), **LINES)[0] == 409
    assert api("DELETE", path)[1]["dropped"] and api("DELETE", "/channels/counts")[0] == 400
    assert numbers(api, name) == [1]
