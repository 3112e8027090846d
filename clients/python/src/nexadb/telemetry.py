"""Traces and metrics with OpenTelemetry, if `opentelemetry-api` is installed: a span for each operation, and a metric of its
duration. Names and units follow the semantic conventions for database clients.

`NexaClient(..., telemetry=True)` activates it. To use your own providers, add an `OpenTelemetryListener` as a listener.
Documents, filters and keys are never recorded.
"""

from __future__ import annotations

import time
from functools import partial
from typing import Any

from .errors import ConfigurationError, NexaError
from .events import CommandEvent, ConnectionEvent

#: The limits of the duration histogram in seconds. An SDK's defaults are for milliseconds, which are too large here.
BUCKETS = (0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1.0, 5.0, 10.0)


class OpenTelemetryListener:
    def __init__(self, tracer_provider: Any = None, meter_provider: Any = None):
        try:
            from opentelemetry import metrics, trace
        except ImportError:
            raise ConfigurationError("telemetry needs the package opentelemetry-api: pip install opentelemetry-api") from None
        self._kind = trace.SpanKind.CLIENT
        self._failed = trace.Status(trace.StatusCode.ERROR)
        self._tracer = trace.get_tracer("nexadb", tracer_provider=tracer_provider)
        meter = metrics.get_meter("nexadb", meter_provider=meter_provider)
        histogram = partial(meter.create_histogram, "db.client.operation.duration", "s", "Duration of database client operations.")
        try:
            self._duration = histogram(explicit_bucket_boundaries_advisory=BUCKETS)
        except TypeError:
            # Versions before 1.30 do not support this argument.
            self._duration = histogram()

    def start(self, operation: str, collection: str | None) -> tuple[Any, str | None]:
        """Starts the span of an operation. Returns it and its `traceparent`, which is None without an SDK or a parent."""
        attributes = {"db.system.name": "nexadb", "db.operation.name": operation}
        span = self._tracer.start_span(_span_name(operation, collection), kind=self._kind, attributes=attributes)
        context = span.get_span_context()
        return span, f"00-{context.trace_id:032x}-{context.span_id:016x}-{context.trace_flags:02x}" if context.is_valid else None

    def __call__(self, event: CommandEvent | ConnectionEvent, span: Any = None) -> None:
        """Records an operation that has ended: in `span` from `start`, or in a new one."""
        if not isinstance(event, CommandEvent):
            return
        attributes: dict[str, str | int] = {
            "db.system.name": "nexadb",
            "db.operation.name": event.operation,
            "db.namespace": event.database,
        }
        if event.collection is not None:
            attributes["db.collection.name"] = event.collection
        if event.address is not None:
            attributes["server.address"], attributes["server.port"] = event.address
        if event.error is not None:
            attributes["error.type"] = type(event.error).__name__
            if isinstance(event.error, NexaError):
                attributes["db.response.status_code"] = event.error.code
        self._duration.record(event.seconds, attributes)
        end = time.time_ns()
        if span is None:
            name = _span_name(event.operation, event.collection)
            span = self._tracer.start_span(name, kind=self._kind, attributes=attributes, start_time=end - int(event.seconds * 1e9))
        else:
            span.set_attributes(attributes)
        if event.attempts > 1:
            span.set_attribute("db.nexadb.attempts", event.attempts)
        if event.error is not None:
            span.set_status(self._failed)
        span.end(end)


def _span_name(operation: str, collection: str | None) -> str:
    return f"{operation} {collection}" if collection else operation
