package nexadb

import (
	"context"
	"runtime"

	"nexadb.example/nexadb/internal/codec"
)

var errCursorClosed = newError(ErrClosed, "the cursor was closed")

// A stream reads a result that is one array, or a series of chunks. The node sends at most two
// chunks ahead of the reader, so a slow reader neither fills memory nor delays other requests.
type stream struct {
	r      *request
	conn   *conn
	waiter *waiter
	id     uint64
	isOver bool
	closed chan struct{} // nil unless a goroutine waits for the context
}

// open makes one attempt, and returns the first documents.
func (s *stream) open(ctx context.Context, c *conn) ([]codec.Raw, error) {
	s.conn, s.waiter, s.isOver = c, newWaiter(), false
	if err := s.r.submit(ctx, c, s.waiter); err != nil {
		s.isOver = true
		return nil, err
	}
	documents, err := s.next(ctx)
	if err == nil {
		_ = s.r.leaveStreamQueue(nil)
	}
	return documents, err
}

// next returns the next documents, which may be none. It sets isOver at the end and on an error.
func (s *stream) next(ctx context.Context) ([]codec.Raw, error) {
	var part struct {
		Stream    uint64      `nexadb:"stream"`
		Documents []codec.Raw `nexadb:"documents"`
	}
	// A slow reader always finds a chunk waiting, and would otherwise never notice.
	if err := expired(ctx, s.r.deadline); err != nil {
		s.close()
		return nil, err
	}
	f, err := s.r.await(ctx, s.conn, s.waiter)
	if err == nil && f.kind == responseStreamStart {
		if err = decodeResponse(f.payload, &part); err == nil {
			s.id = part.Stream
			f, err = s.r.await(ctx, s.conn, s.waiter)
		}
	}
	switch {
	case err != nil, f.kind == responseStreamEnd:
	case f.kind == responseSuccess:
		err = decodeResponse(f.payload, &part.Documents)
	case f.kind == responseStreamChunk:
		if err = decodeResponse(f.payload, &part); err == nil {
			s.conn.grant(s.waiter, s.id)
			return part.Documents, nil
		}
	default:
		err = unexpected(f)
	}
	s.close()
	return part.Documents, err
}

func (s *stream) close() {
	if s.conn != nil && !s.isOver {
		s.conn.abandon(s.waiter, errCursorClosed)
		if s.closed != nil {
			close(s.closed)
		}
	}
	s.isOver = true
}

// releaseWith ends the stream on the node when ctx is done, even if nobody reads it. Otherwise a few
// abandoned cursors would take all the streams of the shared connection.
func (s *stream) releaseWith(ctx context.Context) {
	if ctx.Done() == nil {
		return
	}
	s.closed = make(chan struct{})
	go func() {
		select {
		case <-ctx.Done():
			s.conn.abandon(s.waiter, contextError(ctx))
		case <-s.closed:
		case <-s.conn.closed:
		}
	}()
}

// readAll returns a whole result. A retry starts over, because nothing has been handed out.
func readAll[T any](ctx context.Context, r *request) ([]T, error) {
	var all []codec.Raw
	err := r.run(ctx, func(c *conn) (err error) {
		s := stream{r: r}
		for all, err = s.open(ctx, c); !s.isOver; {
			var more []codec.Raw
			more, err = s.next(ctx)
			all = append(all, more...)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return decodeDocuments[T](all)
}

// A Cursor iterates over the result of a query, within the context of that query. If the context
// has no deadline, Config.Timeout applies to each chunk. A cursor is not safe for concurrent use.
//
// Reading to the end, an error, All, Collect and the end of the context close it; otherwise call
// Close. The garbage collector closes a forgotten cursor eventually.
type Cursor[T any] struct {
	ctx     context.Context
	stream  *stream
	unread  []codec.Raw
	current T
	err     error
	isCut   bool // it was closed before its end
}

func openCursor[T any](ctx context.Context, r *request) *Cursor[T] {
	r.isOpenEnded = true
	c := &Cursor[T]{ctx: ctx, stream: &stream{r: r}}
	c.err = r.run(ctx, func(conn *conn) (err error) {
		c.unread, err = c.stream.open(ctx, conn)
		return err
	})
	if c.err == nil && !c.stream.isOver {
		runtime.SetFinalizer(c, (*Cursor[T]).Close)
		c.stream.releaseWith(ctx)
		if r.tx != nil {
			r.tx.adopt(c.stream.waiter)
		}
	}
	return c
}

// Next advances to the next document, and reports whether there is one. Check Err after the last.
// On a cursor that was closed before its end, Next fails with ErrClosed.
func (c *Cursor[T]) Next() bool {
	s := c.stream
	if c.isCut && c.err == nil {
		c.err = errCursorClosed
	}
	for c.err == nil && len(c.unread) == 0 && !s.isOver {
		s.r.deadline = s.r.client.deadline(c.ctx)
		if c.unread, c.err = s.next(c.ctx); c.err != nil && s.r.tx != nil {
			s.r.tx.fail(c.err, false)
		}
	}
	if c.err == nil && len(c.unread) > 0 {
		if s.r.command == CommandAggregate {
			c.current, c.err = decodeRow[T](c.unread[0])
		} else {
			c.current, c.err = decodeDocument[T](c.unread[0])
		}
		if c.unread = c.unread[1:]; c.err == nil {
			return true
		}
	}
	c.Close()
	return false
}

// Value returns the document that Next advanced to.
func (c *Cursor[T]) Value() T { return c.current }

// Err returns the error that ended the cursor, if any.
func (c *Cursor[T]) Err() error { return c.err }

// Close releases the cursor on the node. It may be called more than once.
func (c *Cursor[T]) Close() {
	c.isCut = c.isCut || len(c.unread) > 0 || !c.stream.isOver
	c.stream.close()
	c.unread = nil
}

// All returns an iterator, an iter.Seq2[T, error], over the remaining documents. An error is its
// last element. The cursor is closed when the loop ends.
func (c *Cursor[T]) All() func(yield func(T, error) bool) {
	return func(yield func(T, error) bool) {
		defer c.Close()
		for c.Next() {
			if !yield(c.current, nil) {
				return
			}
		}
		if c.err != nil {
			var zero T
			yield(zero, c.err)
		}
	}
}

// Collect returns the remaining documents.
func (c *Cursor[T]) Collect() ([]T, error) {
	documents := []T{}
	for c.Next() {
		documents = append(documents, c.current)
	}
	if c.err != nil {
		return nil, c.err
	}
	return documents, nil
}
