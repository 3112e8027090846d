'use strict';

/** The W3C trace context that a request carries, so that the node's span joins the caller's trace. */

const { ValidationError } = require('./errors');

const TRACEPARENT = /^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}(?=-|$)/;

/**
 * The option `traceparent` of a call or, without it, the context of OpenTelemetry's active span.
 * A malformed value is ignored, because it usually is the header of an incoming request.
 * @param {unknown} given
 * @param {object | undefined} api the module `@opentelemetry/api`
 * @returns {string | null}
 */
function traceparentOf(given, api) {
  if (given === undefined || given === null) return api === undefined ? null : activeTraceparent(api);
  if (typeof given !== 'string') {
    throw new ValidationError('traceparent must be a string, as in the HTTP header', { details: { field: 'traceparent' } });
  }
  // Only a version after 00 may append fields, which the node does not read.
  const known = TRACEPARENT.exec(given)?.[0] ?? null;
  return given.startsWith('00') && known !== given ? null : known;
}

function activeTraceparent({ context, trace }) {
  const span = trace.getSpanContext(context.active());
  if (span === undefined || !trace.isSpanContextValid(span)) return null;
  return `00-${span.traceId}-${span.spanId}-${span.traceFlags.toString(16).padStart(2, '0')}`.toLowerCase();
}

module.exports = { traceparentOf };
