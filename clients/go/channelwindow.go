package nexadb

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// A channelWindow holds the batches of a channel that are not acknowledged yet. Each has a
// goroutine, which ends with the batch. They are sent in order and settle in order, so the error
// that ends the writer is that of the first batch that failed.
type channelWindow struct {
	template *request // the fields that all batches share
	timeout  time.Duration
	ctx      context.Context // ends with the first failure, so that no later batch is retried
	cancel   context.CancelFunc

	// Only the writer uses these.
	sequence int64
	pending  []*channelBatch

	committed atomic.Pointer[Channel]
	failure   atomic.Pointer[error]
	conn      atomic.Pointer[conn]
	// hasGap holds new batches back until none is in flight, or each would overtake a resent one.
	hasGap atomic.Bool
}

// A channelBatch signals the progress of a batch to the next one.
type channelBatch struct {
	sent, settled chan struct{}
}

func newChannelWindow(template *request, opened Channel, timeout time.Duration) *channelWindow {
	w := &channelWindow{template: template, timeout: timeout}
	w.ctx, w.cancel = context.WithCancel(context.Background())
	opened.Sequence = 0
	w.committed.Store(&opened)
	return w
}

func (w *channelWindow) state() *Channel { return w.committed.Load() }

// err returns the error that has ended the writer, if any.
func (w *channelWindow) err() error {
	if err := w.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// wait returns when at most count batches are in flight.
func (w *channelWindow) wait(ctx context.Context, count int) error {
	for len(w.pending) > 0 && (len(w.pending) > count || w.hasGap.Load()) {
		select {
		case <-w.pending[0].settled:
			w.pending = w.pending[1:]
		case <-ctx.Done():
			return unknownOutcome(contextError(ctx))
		}
	}
	if len(w.pending) == 0 {
		w.hasGap.Store(false)
	}
	return w.err()
}

// next returns the request of the next batch, which must be pushed.
func (w *channelWindow) next() *request {
	w.sequence++
	return w.template.clone().set("sequence", w.sequence)
}

// push sends a batch in the background. Of ctx it uses only the values, which may have a trace.
func (w *channelWindow) push(ctx context.Context, r *request) {
	var previous *channelBatch
	if len(w.pending) > 0 {
		previous = w.pending[len(w.pending)-1]
	}
	b := &channelBatch{make(chan struct{}), make(chan struct{})}
	w.pending = append(w.pending, b)
	go w.commit(withValues{w.ctx, ctx}, r, b, previous)
}

type withValues struct {
	context.Context
	values context.Context
}

func (c withValues) Value(key any) any { return c.values.Value(key) }

// commit runs a batch. previous is nil only if all earlier batches are acknowledged.
func (w *channelWindow) commit(ctx context.Context, r *request, b, previous *channelBatch) {
	defer close(b.settled)
	var once sync.Once
	onSent := func() { once.Do(func() { close(b.sent) }) }
	if previous != nil {
		<-previous.sent
	}
	state, err := w.attempt(ctx, r, onSent)
	if onSent(); previous != nil {
		isEarly := asError(err).Kind == ErrChannelGap
		if isEarly {
			w.hasGap.Store(true)
		}
		if <-previous.settled; isEarly && w.err() == nil {
			state, err = w.attempt(ctx, r, onSent)
		}
	}
	if asError(err).Kind == ErrChannelGap {
		rollback := *asError(err)
		rollback.Message = "a failover rolled back acknowledged batches, so the channel must be opened again: " + rollback.Message
		err = &rollback
	}
	if err != nil {
		w.failure.CompareAndSwap(nil, &err)
		w.cancel()
	} else if state.Sequence > w.state().Sequence {
		w.committed.Store(&state)
	}
}

// attempt sends a batch with the usual retries. onSent is called whenever it has been queued.
func (w *channelWindow) attempt(ctx context.Context, batch *request, onSent func()) (state Channel, err error) {
	r := *batch
	if w.timeout > 0 {
		r.deadline = time.Now().Add(w.timeout)
	}
	err = r.run(ctx, func(c *conn) error {
		c = r.topology.prefer(w.conn.Load(), c)
		w.conn.Store(c)
		waiter := newWaiter()
		if err := r.submit(ctx, c, waiter); err != nil {
			return err
		}
		onSent()
		f, err := r.await(ctx, c, waiter)
		if err == nil && f.kind != responseSuccess {
			c.abandon(waiter, errCursorClosed)
			return unexpected(f)
		} else if err != nil {
			return err
		}
		return decodeResponse(f.payload, &state)
	})
	return state, err
}

// prefer returns usual while that is in the pool of the node of c, and otherwise c.
func (t *topology) prefer(usual, c *conn) *conn {
	t.mu.Lock()
	defer t.mu.Unlock()
	if contains(c.node.conns, usual) {
		return usual
	}
	return c
}
