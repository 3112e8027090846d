"""The gateway reuses buffers and checks between the requests of a connection and of an event loop.
No request may see anything of another."""
import http.client
import json
import socket
import threading

import pytest

from rig.gateway import Http, basic, opened

NODE_OPTIONS = ("--http-port", "0", "--memory", "64MiB", "--durability", "os", "--auth", "auto", "--threads", "1")
ROOT = f"Authorization: {basic('root', 'root-secret')}"
#: Around the sizes at which a response changes its kind of buffer.
SIZES = [0, 1, 4_000, 8_100, 8_200, 16_000, 16_300, 16_400, 66_000, 1_100_000]


@pytest.fixture(scope="module")
def node(node):
    assert Http(node)("POST", "/users", {"username": "root", "password": "root-secret", "role": "admin"})[0] == 201
    return node


@pytest.fixture
def root(node):
    return Http(node, Authorization=basic("root", "root-secret"))


def request(method, path, *lines, host="localhost", body=""):
    length = [f"Content-Length: {len(body)}"] if body else []
    return "\r\n".join([f"{method} {path} HTTP/1.1", f"Host: {host}", *lines, *length, "", body]).encode()


def receive(stream):
    status = int(stream.readline().split()[1])
    headers = http.client.parse_headers(stream)
    return status, headers, json.loads(stream.read(int(headers["Content-Length"])))


def exchange(node, requests, mode):
    """The responses to requests on one connection."""
    with opened(node) as peer, peer.makefile("rb") as stream:
        peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if mode == "pipelined":
            peer.sendall(b"".join(requests))
            return [receive(stream) for _ in requests]
        responses = []
        for each in requests:
            step = 1 if mode == "split" else len(each)
            for start in range(0, len(each), step):
                peer.sendall(each[start:start + step])
            responses.append(receive(stream))
        return responses


MODES = pytest.mark.parametrize("mode", ["whole", "split", "pipelined"])


@MODES
def test_each_request_is_checked_with_its_own_credentials_and_host(node, root, name, mode):
    key = root("POST", "/users", {"username": name, "password": "secret", "role": "read"})[1]["api_key"]
    reader = f"Authorization: {basic(name, 'secret')}"
    steps = [
        (request("GET", "/users", ROOT), 200), (request("GET", "/users"), 401), (request("GET", "/users", ROOT), 200),
        (request("GET", "/users", reader), 403), (request("GET", "/users", ROOT), 200),
        (request("GET", "/users", ROOT, f"X-API-Key: {key}"), 403), (request("GET", "/users", ROOT), 200),
        (request("GET", "/users", "Authorization: ?"), 401), (request("GET", "/users", "Authorization: ?"), 401),
        (request("GET", "/users", ROOT, host="other.example"), 421), (request("GET", "/users", ROOT, host="other.example"), 421),
        (request("GET", "/users", ROOT), 200), (request("GET", "http://other.example/users", ROOT), 421),
        # The credentials change in a request that is refused before they are read.
        (request("GET", "/users", ROOT), 200), (request("GET", "/nothing", reader), 404), (request("GET", "/users", reader), 403),
    ]
    assert [status for status, _, _ in exchange(node, [each for each, _ in steps], mode)] == [status for _, status in steps]


@MODES
def test_options_end_with_their_request(node, name, mode):
    path = f"/collections/{name}"
    created, named, plain = exchange(node, [
        request("POST", path, ROOT, "X-Request-Id: mine", body='{"_id": "a"}'),
        request("GET", path + "/a?bare=true", ROOT, "X-Nexa-Database: elsewhere"),
        request("GET", path + "/a", ROOT),
    ], mode)
    assert (created[0], created[1]["X-Request-Id"]) == (201, "mine")
    assert named[0] == 404 and named[2]["request_id"] == named[1]["X-Request-Id"] != "mine"
    assert plain[0] == 200 and plain[2]["document"]["_id"] == "a"


def test_responses_stay_intact_while_other_connections_are_served(node, root, name, rng):
    texts = {str(index): chr(ord("a") + index) * size for index, size in enumerate(SIZES)}
    for key, text in texts.items():
        assert root("POST", f"/collections/{name}", {"_id": key, "text": text})[0] == 201
    keys = [rng.choices(list(texts), [40] * (len(texts) - 1) + [1], k=600) for _ in range(3)]
    peers = [opened(node, timeout=60) for _ in keys]
    # Each gets more than its socket holds, so its responses wait while those of the others are written.
    senders = [
        threading.Thread(target=peer.sendall, args=(b"".join(request("GET", f"/collections/{name}/{key}", ROOT) for key in own),))
        for peer, own in zip(peers, keys, strict=True)]
    for sender in senders:
        sender.start()
    streams = [peer.makefile("rb") for peer in peers]
    for row in zip(*keys, strict=True):
        for stream, key in zip(streams, row, strict=True):
            status, _, body = receive(stream)
            assert (status, body["document"]["_id"], body["document"]["text"] == texts[key]) == (200, key, True)
    for sender, stream, peer in zip(senders, streams, peers, strict=True):
        sender.join()
        stream.close()
        peer.close()


def test_a_response_does_not_wait_for_the_request_behind_it(node, root, name):
    assert root("POST", f"/collections/{name}", {"_id": "a"})[0] == 201
    with opened(node) as peer, peer.makefile("rb") as stream:
        peer.sendall(request("GET", f"/collections/{name}/a", ROOT) + request("POST", f"/collections/{name}", ROOT, body="{}")[:-1])
        assert receive(stream)[0] == 200
        peer.sendall(b"}")
        assert receive(stream)[0] == 201
