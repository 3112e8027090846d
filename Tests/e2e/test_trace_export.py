"""The exporter of traces with receivers that are dead, slow, refusing or behind TLS, and its settings."""
import re
import time

import pytest
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceResponse

from rig import wire
from rig.certificates import Authority
from rig.node import metric, tool
from rig.otlp import Receiver, Response

WARNING = "cannot export all traces"
EXPORTED, FAILURES = "nexadb_trace_spans_exported_total", "nexadb_trace_export_failures_total"
REJECTED, QUEUE_FULL = (f'nexadb_trace_spans_dropped_total{{reason="{reason}"}}' for reason in ("rejected", "queue_full"))


@pytest.fixture
def receiver():
    with Receiver() as one:
        yield one


def start(make_node, url, *options):
    return make_node("node", "--otlp-endpoint", url, "--trace-sample-ratio", "0", *options).start()


def read(node, trace_id: int, count: int = 1):
    with node.wire() as link:
        link.raw(wire.request(wire.READ, {"collection": "c", "key": "a", "traceparent": f"00-{trace_id:032x}-{1:016x}-01"}) * count)
        assert all(link.recv().type == wire.NOT_FOUND for _ in range(count))


def test_spans_wait_for_a_receiver_that_is_down(make_node, receiver):
    node = start(make_node, receiver.url)
    read(node, 1)
    node.wait_until(lambda: metric(node, FAILURES) >= 2, "a failed retry")
    (warning,) = [line for line in node.output().splitlines() if WARNING in line]
    assert "Connection refused" in warning and receiver.url in warning
    receiver.start().wait_for(1)


def test_temporary_failures_are_retried_no_sooner_than_asked(make_node, receiver):
    receiver.script += [Response(0), Response(503), Response(429, headers={"Retry-After": "2"})]
    receiver.responds.clear()
    node = start(make_node, receiver.start().url)
    read(node, 1)
    node.wait_until(lambda: receiver.posts, "the first attempt")
    began = time.monotonic()
    receiver.responds.set()
    (span,) = receiver.wait_for(1)
    # Without Retry-After, the three pauses add up to 1.75 s at most.
    assert time.monotonic() - began >= 2
    assert len(receiver.posts) == 4 and len({post.body for post in receiver.posts}) == 1
    node.wait_until(lambda: metric(node, EXPORTED) == len(receiver.spans()), "the counter")
    assert (metric(node, FAILURES), metric(node, REJECTED)) == (3, 0)


def test_rejected_spans_are_counted_and_not_sent_again(make_node, receiver):
    partial = ExportTraceServiceResponse(partial_success={"rejected_spans": 1, "error_message": "too old"})
    # The body of the first is a google.rpc.Status with a code and a message.
    receiver.script += [Response(400, b"\x08\x03\x12\x0eunknown tenant"), Response(200, partial.SerializeToString()),
                        Response(headers={"Connection": "close"})]
    node = start(make_node, receiver.start().url)
    for trace_id in (1, 2, 3, 4):
        read(node, trace_id)
        node.wait_until(lambda count=trace_id: len(receiver.posts) == count, "the next batch")
    assert [int.from_bytes(post.spans()[0].trace_id) for post in receiver.posts] == [1, 2, 3, 4]
    node.wait_until(lambda: metric(node, EXPORTED) == len(receiver.spans()) - 1, "the counter")
    assert (metric(node, FAILURES), metric(node, REJECTED)) == (1, len(receiver.posts[0].spans()) + 1)
    assert "HTTP 400 Bad Request: unknown tenant" in node.output()


def test_a_silent_receiver_delays_neither_requests_nor_shutdown(make_node, receiver):
    receiver.responds.clear()
    node = start(make_node, receiver.start().url)
    read(node, 1)
    node.wait_until(lambda: receiver.posts, "the first batch")
    for _ in range(10):
        read(node, 2, 1000)
    node.wait_until(lambda: metric(node, QUEUE_FULL) == 10_000 - 8_192, "the overflow of the queue")
    assert node.stop() == 0
    assert WARNING in node.output()


def test_tls_and_headers_from_a_file_that_changes(make_node, tmp_path):
    authority, headers = Authority(tmp_path), tmp_path / "headers"
    headers.write_text("# the vendor's key\r\nAuthorization: Bearer expired\r\n\r\nX-Tenant:a:b\r\n")
    with Receiver(authority.sign("receiver")) as receiver:
        receiver.script.append(Response(401))
        node = start(make_node, receiver.start().url + "/otlp/", "--otlp-tls-ca", str(authority.ca), "--otlp-headers-file", str(headers))
        headers.write_text("Authorization: Bearer rotated\n")
        read(node, 1)
        node.wait_until(lambda: WARNING in node.output(), "the warning")
        read(node, 2)
        receiver.wait_for(2)
        assert [(post.path, post.headers["Authorization"], post.headers["X-Tenant"]) for post in receiver.posts] == [
            ("/otlp/v1/traces", "Bearer expired", "a:b"), ("/otlp/v1/traces", "Bearer rotated", None)]
        assert node.stop() == 0 and "Bearer" not in node.output()

        node = start(make_node, receiver.url, "--otlp-tls-ca", str(Authority(tmp_path, "other").ca))
        read(node, 3)
        node.wait_until(lambda: re.search(f"{WARNING}.*TLS.*certificate", node.output()), "the warning")
        assert len(receiver.posts) == 2


def test_mistakes_in_the_settings_stop_the_start(tmp_path, receiver):
    (tmp_path / "bare").write_text("X-Tenant: a\nBearer hunter2\n")
    (tmp_path / "reserved").write_text("Content-Length: 1\n")
    endpoint = ("--otlp-endpoint", receiver.url)
    for options, expected in [
        (("--otlp-endpoint", receiver.url.removeprefix("http://")), "http[s]://HOST"),
        (("--otlp-endpoint", receiver.url.replace("http", "grpc")), "http[s]://HOST"),
        ((*endpoint, "--trace-sample-ratio", "1%"), "0 to 1"),
        ((*endpoint, "--trace-sample-ratio", "nan"), "0 to 1"),
        (("--otlp-headers-file", str(tmp_path / "bare")), "otlp-headers-file needs otlp-endpoint"),
        ((*endpoint, "--otlp-tls-ca", "ca.pem"), "https://"),
        ((*endpoint, "--otlp-headers-file", str(tmp_path / "missing")), "missing: No such file"),
        ((*endpoint, "--otlp-headers-file", str(tmp_path / "bare")), "bare:2: a line of otlp-headers-file must be NAME: VALUE"),
        ((*endpoint, "--otlp-headers-file", str(tmp_path / "reserved")), "cannot set Content-Length"),
    ]:
        done = tool("serve", "--data-dir", str(tmp_path / "data"), "--port", "0", "--admin-port", "off", *options)
        assert done.returncode != 0 and expected in done.stderr and "hunter2" not in done.stderr, options
