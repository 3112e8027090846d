package nexadb

import (
	"context"
	"sync"
	"time"

	"nexadb.example/nexadb/internal/codec"
)

var (
	idleWaiters  = sync.Pool{New: func() any { return newWaiter() }}
	frameBuffers = sync.Pool{New: func() any { return new([]byte) }}
)

// submit sends one attempt of the request.
func (r *request) submit(ctx context.Context, c *conn, w *waiter) error {
	buffer := frameBuffers.Get().(*[]byte)
	b := r.appendObject(beginFrame((*buffer)[:0], r.command, r.flags(c.info)), c.info, r.traceParent(ctx))
	if cap(b) <= retainedSizeMax {
		*buffer = b
		defer frameBuffers.Put(buffer)
	}
	// The node would close the connection instead of reading it.
	if size := len(b) - headerSize; size > c.info.MaxFrame {
		return codeError("TOO_LARGE", "the request has %d bytes, above %d (max_frame)", size, c.info.MaxFrame)
	}
	if endFrame(b); c.info.hasLZ4 {
		b = compressFrame(b)
	}
	if r.spec.isWrite && !r.isInDoubt {
		r.sentAt = time.Now()
	}
	err := c.send(ctx, r.deadline, w, b)
	r.isSent = err == nil
	return err
}

func (r *request) traceParent(ctx context.Context) string {
	if r.client == nil || r.client.config.TraceParent == nil {
		return ""
	}
	return r.client.config.TraceParent(ctx)
}

// await returns the next response, checked. If there is none, it abandons w.
func (r *request) await(ctx context.Context, c *conn, w *waiter) (frame, error) {
	f, err := c.receive(ctx, r.deadline, w, false)
	if err != nil {
		c.abandon(w, err)
		return f, err
	}
	if r.topology != nil {
		r.topology.session.observe(&f, r.spec.isWrite)
	}
	return f, f.err()
}

// roundTrip makes one attempt of a request that has one response.
func (r *request) roundTrip(ctx context.Context, c *conn) (frame, error) {
	w := idleWaiters.Get().(*waiter)
	if err := r.submit(ctx, c, w); err != nil {
		return frame{}, err
	}
	f, err := r.await(ctx, c, w)
	switch f.kind {
	case 0:
	case responseSuccess, responseError, responseNotFound, responseDuplicate, responsePong:
		idleWaiters.Put(w)
	case responseStreamStart:
		c.abandon(w, errCursorClosed)
		err = codeError("RESULT_TOO_LARGE", "the result of %s is a stream, which needs a cursor", r.spec.name)
	default:
		c.abandon(w, errCursorClosed)
		err = unexpected(f)
	}
	return f, err
}

func unexpected(f frame) error {
	return newError(ErrProtocol, "a response of type %#02x does not fit its request", f.kind)
}

// do runs a request that has one response, and returns its payload.
func (r *request) do(ctx context.Context) (payload []byte, err error) {
	err = r.run(ctx, func(c *conn) error {
		f, err := r.roundTrip(ctx, c)
		payload = f.payload
		return err
	})
	return payload, err
}

// decodeResponse decodes a checked value whose shape the protocol defines.
func decodeResponse(payload []byte, target any) error {
	return decodeResponseBy(codec.Decode, payload, target)
}

func decodeResponseBy(decode func([]byte, any) error, payload []byte, target any) error {
	if codec.IsNull(payload) {
		return newError(ErrProtocol, "a response lacks its result")
	} else if err := decode(payload, target); err != nil {
		return newError(ErrProtocol, "unexpected response").because(err)
	}
	return nil
}

// decodeDocument decodes a checked document into a type of the application.
func decodeDocument[T any](raw []byte) (T, error) { return decodeBy[T](codec.DecodeDocument, raw) }

// decodeRow decodes a row of an aggregation, whose "_id" is a value like any other.
func decodeRow[T any](raw []byte) (T, error) { return decodeBy[T](codec.Decode, raw) }

func decodeBy[T any](decode func([]byte, any) error, raw []byte) (T, error) {
	var document, zero T
	if !codec.IsObject(raw) {
		return zero, newError(ErrProtocol, "a document is not an object")
	} else if err := decode(raw, &document); err != nil {
		var key struct {
			ID any `nexadb:"_id"`
		}
		_ = codec.Decode(raw, &key) // any value fits
		return zero, newError(ErrDecode, "document %#v", key.ID).because(err)
	}
	return document, nil
}

func decodeDocuments[T any](raws []codec.Raw) ([]T, error) {
	documents := make([]T, len(raws))
	for i, raw := range raws {
		var err error
		if documents[i], err = decodeDocument[T](raw); err != nil {
			return nil, err
		}
	}
	return documents, nil
}

// result runs a request and decodes its response.
func result[R any](ctx context.Context, r *request) (value R, err error) {
	payload, err := r.do(ctx)
	if err == nil {
		err = decodeResponse(payload, &value)
	}
	return value, err
}

// resultField runs a request and decodes one field of its response.
func resultField[R any](ctx context.Context, r *request, name string) (value R, err error) {
	fields, err := result[map[string]codec.Raw](ctx, r)
	if err == nil {
		err = decodeResponse(fields[name], &value)
	}
	return value, err
}

// resultDocument runs a request whose response is a document.
func resultDocument[T any](ctx context.Context, r *request) (document T, err error) {
	payload, err := r.do(ctx)
	if err != nil {
		return document, err
	}
	return decodeDocument[T](payload)
}
