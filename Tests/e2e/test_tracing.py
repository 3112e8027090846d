"""The node's spans: their parents, attributes and sampling, as OpenTelemetry's own libraries see them."""
import json
import time
import urllib.request

import pytest
from opentelemetry import trace
from opentelemetry.proto.trace.v1.trace_pb2 import Span, Status
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

from rig import wire
from rig.node import DIRECT, Node
from rig.otlp import Receiver, attributes
from rig.plain import PlainClient, Refused

TRACER = TracerProvider(shutdown_on_exit=False).get_tracer("test")


class Caller:
    """A span of the SDK, and the header that its propagator writes."""

    def __init__(self):
        span, carrier = TRACER.start_span("caller"), {}
        TraceContextTextMapPropagator().inject(carrier, trace.set_span_in_context(span))
        self.header, self.trace_id, self.span_id = carrier["traceparent"], span.context.trace_id, span.context.span_id

    def is_parent_of(self, span: Span) -> bool:
        return (int.from_bytes(span.trace_id), int.from_bytes(span.parent_span_id)) == (self.trace_id, self.span_id)


@pytest.fixture(scope="module")
def receiver():
    with Receiver() as one:
        yield one.start()


@pytest.fixture(scope="module")
def node(tmp_path_factory, receiver):
    with Node(tmp_path_factory.mktemp("traced") / "node", "--otlp-endpoint", receiver.url, "--trace-sample-ratio", "0",
              "--trace-service-name", "orders-db", "--http-port", "0") as one:
        yield one
        assert one.stop() == 0


def http(node, method, path, body=None, **headers):
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(f"http://127.0.0.1:{node.http_port}{path}", data, {"Content-Type": "application/json", **headers},
                                     method=method)
    with DIRECT.open(request, timeout=30) as response:
        return response.read()


def test_a_query_continues_the_trace_without_its_values(node, receiver, name):
    caller = Caller()
    with PlainClient(node.port) as db:
        db.batch(name, documents=[{"_id": f"classified-{n}", "city": "classified", "n": n} for n in range(20)])
        before = time.time_ns()
        assert len(db.query(name, {"city": "classified", "n": {"$lt": 5}}, traceparent=caller.header)) == 5
        db.update(name, "classified-1", {"city": "classified too"}, traceparent=caller.header)
        with pytest.raises(Refused):
            db.create(name, {"_id": "classified-1"}, traceparent=caller.header)
        after, port = time.time_ns(), db.wire.socket.getsockname()[1]
    query, update, refused = receiver.wait_for(caller.trace_id, 3)
    assert [span.name for span in (query, update, refused)] == [f"{kind} {name}" for kind in ("QUERY", "UPDATE", "CREATE")]
    assert all(map(caller.is_parent_of, (query, update, refused))) and len({query.span_id, update.span_id, refused.span_id}) == 3
    assert query.flags == 0x300 | int(caller.header[-2:], 16)
    # The node converts its monotonic clock to the time of day once for a batch.
    assert before - 10**9 < query.start_time_unix_nano < query.end_time_unix_nano < after + 10**9
    found = attributes(query)
    assert found.items() >= {
        "db.system.name": "nexadb", "db.operation.name": "QUERY", "db.namespace": "default", "db.collection.name": name,
        "db.response.returned_rows": 5, "nexadb.documents_examined": 20, "client.address": "127.0.0.1", "client.port": port}.items()
    assert '"$lt": ?' in found["db.query.text"] and "scan" in found["nexadb.plan"]
    for span in (query, update):
        phases = sum(attributes(span).get(f"nexadb.{phase}_ms", 0) for phase in ("queue", "execute", "disk", "replication"))
        assert phases == pytest.approx((span.end_time_unix_nano - span.start_time_unix_nano) / 1e6)
        assert span.status.code == Status.STATUS_CODE_UNSET and "error.type" not in attributes(span)
    assert attributes(update)["nexadb.disk_ms"] > 0
    assert refused.status.code == Status.STATUS_CODE_ERROR
    assert attributes(refused).items() >= {"error.type": "DUPLICATE", "db.response.status_code": "DUPLICATE"}.items()
    post = receiver.posts[-1]
    assert (post.path, post.headers["Content-Type"]) == ("/v1/traces", "application/x-protobuf")
    resource = attributes(post.decoded().resource_spans[0].resource)
    assert resource["service.name"] == "orders-db" and resource["service.instance.id"] == (node.data / "node-id").read_text().strip()
    for post in receiver.posts:
        assert b"classified" not in post.body
        known = post.decoded()
        known.DiscardUnknownFields()
        assert known.ByteSize() == len(post.body)


def test_http_passes_the_header_to_every_request(node, receiver, name):
    caller, path = Caller(), f"/collections/{name}"
    http(node, "POST", path, {"_id": "a", "title": "red mug"}, traceparent=caller.header)
    http(node, "POST", f"{path}/indexes", {"keys": {"title": "text"}}, traceparent=caller.header)
    assert b"red mug" in http(node, "POST", f"{path}/text_search", {"text": "mug"}, traceparent=caller.header)
    assert b"red mug" in http(node, "POST", f"{path}/query", {}, traceparent=caller.header, Accept="application/x-ndjson")
    assert b"red mug" in http(node, "GET", f"{path}/a", traceparent="not a traceparent")
    assert b"red mug" in http(node, "GET", f"{path}/a", traceparent=caller.header)

    def exported():
        """Without the logins of the gateway's new connections."""
        return [span for span in receiver.requests(caller.trace_id) if span.name != "CONNECT"]
    node.wait_until(lambda: len(exported()) >= 5, "five spans")
    spans = sorted(exported(), key=lambda span: span.start_time_unix_nano)
    assert [span.name.split()[0] for span in spans] == ["CREATE", "CREATE_INDEX", "TEXT_SEARCH", "QUERY", "READ"]
    assert all(caller.is_parent_of(span) and attributes(span)["client.address"] == "127.0.0.1" for span in spans)


def test_the_compact_form_and_strict_requests_take_the_field(node, receiver, name):
    caller = Caller()
    field = {"traceparent": caller.header}
    with PlainClient(node.port) as db:
        assert "traceparent" in db.wire.connect(dialect="plain", features=["compact", "traceparent"])["features"]
        db.create(name, {"_id": "a", "title": "mug", "vector": [1.0, 0.0]})
        db.call(wire.CREATE_INDEX, {"collection": name, "keys": {"title": "text"}})
        handle = db.call(wire.BIND, {"collection": name})
        assert db.call(wire.READ, [handle, "a", field])["title"] == "mug"
        assert db.call(wire.HYBRID_SEARCH, {"collection": name, "text": "mug", "vector": [1.0, 0.0], **field})
        assert db.call(wire.EXPLAIN, {"collection": name, "text": "mug", **field})
        assert db.call(wire.COMPACT, {"collection": name, **field})
    names = {span.name for span in receiver.wait_for(caller.trace_id, 4)}
    assert names == {f"{kind} {name}" for kind in ("READ", "HYBRID_SEARCH", "EXPLAIN", "COMPACT")}


def test_long_names_are_cut_between_characters(node, receiver, name):
    caller = Caller()
    with node.wire() as link:
        for field in ("€" * 3000, "x" + "€" * 3000):
            link.ask(wire.QUERY, {"collection": name, "filters": {field: 1}, "traceparent": caller.header})
            link.ask(wire.READ, {"collection": field, "key": "a", "traceparent": caller.header})
    assert all(span.ByteSize() < 16 << 10 for span in receiver.wait_for(caller.trace_id, 4))


def test_a_long_wait_is_a_child_span(cluster, receiver):
    nodes = cluster(2, "--otlp-endpoint", receiver.url, "--trace-sample-ratio", "0")
    caller = Caller()
    nodes[1].freeze()
    with nodes[0].wire() as link:
        response = link.ask(wire.CREATE, {"collection": "c", "data": {}, "w": 2, "wtimeout_ms": 200, "traceparent": caller.header})
    (request,) = receiver.wait_for(caller.trace_id)
    assert attributes(request)["error.type"] == response.code
    children = [span for span in receiver.spans(caller.trace_id) if span.kind == Span.SPAN_KIND_INTERNAL]
    assert {"disk", "replication"} & {span.name for span in children}
    for child in children:
        assert child.parent_span_id == request.span_id
        assert request.start_time_unix_nano <= child.start_time_unix_nano < child.end_time_unix_nano <= request.end_time_unix_nano
        assert (child.end_time_unix_nano - child.start_time_unix_nano) / 1e6 == attributes(request)[f"nexadb.{child.name}_ms"]


def test_an_unsampled_parent_is_respected_and_a_malformed_one_ignored(make_node):
    trace_id, span_id = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
    valid = f"00-{trace_id}-{span_id}-01"
    continued = [valid, f"00-{trace_id}-{span_id}-09", "cc" + valid[2:], "cc" + valid[2:] + "-future"]
    unsampled = [f"00-{trace_id}-{span_id}-00", f"00-{trace_id}-{span_id}-02"]
    malformed = ["", valid[:-1], valid + "-future", "ff" + valid[2:], "cc" + valid[2:] + "0", valid.upper(), valid.replace("-", "_"),
                 valid.replace(trace_id, "0" * 32), valid.replace(span_id, "0" * 16), valid[:-1] + "g", 7, None, {"a": 1}]
    with Receiver() as receiver:
        node = make_node("node", "--otlp-endpoint", receiver.start().url, "--trace-sample-ratio", "1").start()
        with PlainClient(node.port) as db:
            for collection, values in {"continued": continued, "unsampled": unsampled, "malformed": malformed}.items():
                db.create(collection, {}, traceparent=unsampled[0])
                assert all(db.get(collection, "a", traceparent=value) is None for value in values)
        assert node.stop() == 0
    spans = receiver.requests()
    assert [span.name for span in spans] == ["READ continued"] * len(continued) + ["READ malformed"] * len(malformed)
    assert {(span.trace_id.hex(), span.parent_span_id.hex(), span.flags) for span in spans[:len(continued)]} == {(trace_id, span_id, 0x301)}
    roots = spans[len(continued):]
    assert len({span.trace_id for span in roots} - {bytes.fromhex(trace_id)}) == len(malformed)
    assert all(len(span.trace_id) == 16 and not span.parent_span_id and span.status.code == Status.STATUS_CODE_UNSET for span in roots)


@pytest.mark.parametrize(("ratio", "least", "most"), [("0", 0, 0), ("0.25", 700, 1300), ("1", 4000, 4000)])
def test_the_ratio_samples_requests_without_a_parent(make_node, ratio, least, most):
    """The bounds of 0.25 are 11 standard deviations from the mean. The last spans leave at shutdown."""
    with Receiver() as receiver:
        node = make_node("node", "--otlp-endpoint", receiver.start().url, "--trace-sample-ratio", ratio).start()
        with node.wire() as link:
            for _ in range(8):
                link.raw(wire.request(wire.READ, {"collection": "c", "key": "a"}) * 500)
                assert all(link.recv().type == wire.NOT_FOUND for _ in range(500))
        assert node.stop() == 0
    assert least <= len(receiver.requests()) <= most
    assert len({post.client_port for post in receiver.posts}) <= 1
