"""The limits of the HTTP gateway on connections: how many, how long idle, and what a stop of the node does to them."""
import http.client
import json
import os
import signal
import socket
import time

import pytest

from rig.gateway import STATUS, Http, opened, until_end

TEXT = "x" * (12 << 20)


def asked(node):
    peer = opened(node)
    peer.sendall(STATUS + b"\r\n")
    return peer


def downloading(node, fields=""):
    """A connection on which an answer has begun that is larger than the buffers of both sockets."""
    Http(node)("POST", "/collections/c", {"_id": "large", "text": TEXT})
    peer = socket.socket()
    peer.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 << 10)
    peer.settimeout(15)
    peer.connect(("127.0.0.1", node.http_port))
    peer.sendall(f"GET /collections/c/large HTTP/1.1\r\nHost: localhost\r\n{fields}\r\n".encode())
    assert peer.recv(12, socket.MSG_PEEK) == b"HTTP/1.1 200"
    return peer


def is_whole(peer) -> bool:
    answer = http.client.HTTPResponse(peer)
    answer.begin()
    return TEXT in json.dumps(json.loads(answer.read()))


def test_beyond_the_limit_a_connection_waits_until_another_ends(make_node):
    node = make_node("node", "--http-port", "0", "--http-max-connections", "2").start()
    first = asked(node)
    assert first.recv(12) == b"HTTP/1.1 200"
    second = asked(node)
    assert second.recv(12) == b"HTTP/1.1 200"
    with first, second, asked(node) as third:
        before = node.processor_seconds()
        third.settimeout(1.5)
        with pytest.raises(TimeoutError):
            third.recv(12)
        assert node.processor_seconds() - before < 0.4, "the node is busy while the connection waits"
        first.close()
        third.settimeout(10)
        assert third.recv(12) == b"HTTP/1.1 200"


def test_only_a_connection_whose_client_does_nothing_is_idle(make_node):
    node = make_node("node", "--http-port", "0", "--http-idle-timeout", "1s").start()
    with downloading(node) as slow, opened(node) as silent, asked(node) as answered:
        assert until_end(silent) == b"" and until_end(answered).startswith(b"HTTP/1.1 200")
        time.sleep(0.5)
        assert is_whole(slow)


def test_a_response_that_is_sent_in_pieces_has_its_length_and_no_body_for_head(make_node, rng):
    node = make_node("node", "--http-port", "0").start()
    api, text = Http(node), rng.randbytes(1_500_000).hex()
    api("POST", "/collections/c", {"_id": "large", "text": text})
    request = "{} /collections/c/large HTTP/1.1\r\nHost: localhost\r\n{}\r\n"
    with opened(node) as peer:
        peer.sendall((request.format("HEAD", "") + request.format("GET", "Connection: close\r\n")).encode())
        *heads, body = until_end(peer).split(b"\r\n\r\n")
    assert len(heads) == 2 and json.loads(body)["document"]["text"] == text
    for head in heads:
        assert head.startswith(b"HTTP/1.1 200") and b"content-length: %d" % len(body) in head.lower().splitlines()


def test_a_slow_client_gets_all_of_its_last_answer(make_node):
    with downloading(make_node("node", "--http-port", "0").start(), "Connection: close\r\n") as slow:
        time.sleep(1.5)
        assert is_whole(slow)


@pytest.mark.parametrize("fields", ["", "Connection: close\r\n"])
def test_a_client_that_closes_its_sending_side_gets_all_of_its_response(make_node, fields):
    with downloading(make_node("node", "--http-port", "0").start(), fields) as slow:
        slow.shutdown(socket.SHUT_WR)
        assert is_whole(slow) and until_end(slow) == b""


def test_the_admin_port_responds_to_a_client_that_closes_its_sending_side(make_node):
    with socket.create_connection(("127.0.0.1", make_node("node").start().admin_port), timeout=5) as peer:
        peer.sendall(b"GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n" * 3)
        peer.shutdown(socket.SHUT_WR)
        assert until_end(peer).count(b"HTTP/1.1 200") == 3


def test_a_stop_closes_idle_connections_and_finishes_requests_and_answers(make_node):
    node = make_node("node", "--http-port", "0", "--shutdown-timeout", "60s").start()
    with downloading(node) as slow, asked(node) as idle, opened(node) as sending:
        sending.sendall(b"POST /collections/c HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n")
        assert sending.recv(1 << 16).startswith(b"HTTP/1.1 100") and idle.recv(12) == b"HTTP/1.1 200"
        os.kill(node.pid, signal.SIGTERM)
        until_end(idle)
        os.kill(node.pid, signal.SIGTERM)
        sending.sendall(b"{}")
        assert until_end(sending).startswith((b"HTTP/1.1 201", b"HTTP/1.1 503"))
        assert is_whole(slow)
        assert node.wait(20) == 0, "the node does not wait for clients that keep their connections"
