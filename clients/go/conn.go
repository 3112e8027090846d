package nexadb

import (
	"context"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"nexadb.example/nexadb/internal/codec"
)

const (
	// A request id is a ticket, which identifies a waiter, followed by the index of the request
	// in the waiter's batch. A pipeline therefore costs one table entry per batch.
	indexBits    = 10
	batchSizeMax = 1 << indexBits
	ticketMax    = 1<<(32-indexBits) - 1

	bufferSize = 64 << 10
	// retainedSizeMax is the largest buffer that is kept for reuse.
	retainedSizeMax = 1 << 20
	// outputSizeMax is the amount of unwritten requests at which senders wait.
	outputSizeMax = 4 << 20
	// backlogSizeMax is the amount of unread change events at which the socket is no longer read.
	backlogSizeMax = 1 << 20
	// initialCredit is the number of chunks that a node sends without being asked.
	initialCredit = 2
)

// A conn multiplexes requests on one socket. One goroutine writes whatever the senders have
// queued, and another hands responses to waiters.
//
// A ticket stays in use until its last response has arrived, even if its waiter has given up, so a
// late response never reaches another request.
type conn struct {
	socket  net.Conn
	node    *node
	info    *nodeInfo // immutable
	onClose func(*conn, error)

	load        atomic.Int32 // len(waiters)
	quietTicks  atomic.Int32 // ticks of the monitor with waiters and without input
	flush       chan struct{}
	closed      chan struct{}
	streamQueue streamQueue

	mu      sync.Mutex
	unpause sync.Cond // backlog has shrunk, or err is set
	output  []byte
	drained chan struct{} // closed when the writer takes output; nil while no sender waits
	waiters map[uint32]*waiter
	ticket  uint32
	backlog int
	err     error
}

// A waiter receives the responses to one request, or to a batch of them.
type waiter struct {
	wake   chan struct{} // may be signaled spuriously
	timer  *time.Timer
	ticket uint32
	// isSubscription keeps the ticket in use after SUCCESS.
	isSubscription bool

	// Guarded by conn.mu while the ticket is in use.
	frames  []frame // unread responses; of a batch, one per request
	missing int     // the responses that a batch still lacks; 0 for a single request
	arena   []byte  // the payloads of a batch
	credit  int
	err     error // follows frames; once it is set, responses are dropped
}

func newWaiter() *waiter { return &waiter{wake: make(chan struct{}, 1)} }

func (w *waiter) signal() { signal(w.wake) }

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func newConn(socket net.Conn, n *node, info *nodeInfo, onClose func(*conn, error)) *conn {
	c := &conn{
		socket: socket, node: n, info: info, onClose: onClose, waiters: map[uint32]*waiter{},
		flush: make(chan struct{}, 1), closed: make(chan struct{}),
	}
	c.unpause.L = &c.mu
	return c
}

// send queues the frames for w. If it returns an error, nothing was sent.
func (c *conn) send(ctx context.Context, deadline time.Time, w *waiter, frames []byte) error {
	if err := expired(ctx, deadline); err != nil {
		return err
	}
	c.mu.Lock()
	for c.err == nil && len(c.output) >= outputSizeMax {
		if c.drained == nil {
			c.drained = make(chan struct{})
		}
		drained := c.drained
		c.mu.Unlock()
		if err := pause(ctx, deadline, time.Second, drained); err != nil {
			return err
		}
		c.mu.Lock()
	}
	defer c.mu.Unlock()
	if c.err != nil {
		return c.err
	} else if len(c.waiters) >= ticketMax/2 {
		return newError(ErrQueueFull, "%s has not responded to %d requests", c.node.address, len(c.waiters))
	}
	w.err, w.credit = nil, initialCredit
	c.enqueue(w, frames)
	return nil
}

// enqueue requires c.mu. A request without a response has no waiter.
func (c *conn) enqueue(w *waiter, frames []byte) {
	for c.ticket = c.ticket%ticketMax + 1; c.waiters[c.ticket] != nil; {
		c.ticket = c.ticket%ticketMax + 1
	}
	if w != nil {
		w.ticket, c.waiters[c.ticket] = c.ticket, w
		c.load.Add(1)
	}
	stampFrames(frames, c.ticket<<indexBits)
	c.output = append(c.output, frames...)
	signal(c.flush)
}

// control queues a request whose fields are integers, and drops its response. It requires c.mu.
func (c *conn) control(command Command, fields map[string]uint64) {
	if c.err != nil {
		return
	}
	b := codec.AppendObjectHeader(beginFrame(nil, command, 0), len(fields))
	for name, value := range fields {
		b = codec.AppendUint(codec.AppendString(b, name), value)
	}
	endFrame(b)
	if command == commandCursorCredit {
		c.enqueue(nil, b)
	} else {
		c.enqueue(&waiter{err: ErrCanceled}, b)
	}
}

// notify is control for callers that do not hold c.mu.
func (c *conn) notify(command Command, fields map[string]uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.control(command, fields)
}

// grant allows the stream of w to send one more chunk.
func (c *conn) grant(w *waiter, stream uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waiters[w.ticket] == w {
		w.credit++
		c.control(commandCursorCredit, map[string]uint64{"stream": stream, "credit": 1})
	}
}

// receive returns the next response for w. For a batch it waits for all, and leaves them in
// w.frames. If the operation expires first, the ticket stays in use.
func (c *conn) receive(ctx context.Context, deadline time.Time, w *waiter, isBatch bool) (frame, error) {
	if !deadline.IsZero() {
		if w.timer == nil {
			w.timer = time.AfterFunc(time.Until(deadline), w.signal)
		} else {
			w.timer.Reset(time.Until(deadline))
		}
		defer w.timer.Stop()
	}
	for {
		c.mu.Lock()
		if len(w.frames) > 0 && w.missing == 0 {
			f := w.frames[0]
			if !isBatch {
				c.pop(w)
			}
			c.mu.Unlock()
			return f, nil
		}
		err := w.err
		c.mu.Unlock()
		if err == nil {
			err = expired(ctx, deadline)
		}
		if err != nil {
			return frame{}, err
		}
		select {
		case <-w.wake:
		case <-ctx.Done():
		}
	}
}

func (c *conn) pop(w *waiter) {
	if w.frames[0].kind == responseChangeEvent {
		c.backlog -= headerSize + len(w.frames[0].payload)
		c.unpause.Signal()
	}
	if w.frames[0] = (frame{}); len(w.frames) == 1 {
		w.frames = w.frames[:0]
	} else {
		w.frames = w.frames[1:]
	}
}

// abandon cancels a single request, and drops its present and future responses. The waiter must not
// be used for another request.
func (c *conn) abandon(w *waiter, reason error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waiters[w.ticket] == w && w.err == nil {
		c.control(commandCancel, map[string]uint64{"request_id": uint64(w.ticket) << indexBits})
	}
	w.err, w.frames = reason, nil
	w.signal()
}

// close fails all waiters with reason. They still get the responses that have arrived.
func (c *conn) close(reason error) {
	c.mu.Lock()
	if c.err != nil {
		c.mu.Unlock()
		return
	}
	c.err = reason
	c.mu.Unlock()
	// The topology learns first, so that a retry does not select this connection.
	c.onClose(c, reason)
	c.mu.Lock()
	for _, w := range c.waiters {
		if w.err == nil {
			w.err = reason
			w.signal()
		}
	}
	if c.drained != nil {
		close(c.drained)
	}
	c.waiters, c.output, c.drained = nil, nil, nil
	c.unpause.Signal()
	c.mu.Unlock()
	close(c.closed)
	c.streamQueue.signal()
	closeSocket(c.socket)
}

func (c *conn) lost(cause error) error {
	return newError(ErrConnection, "%s", c.node.address).because(cause)
}

func (c *conn) writeLoop() {
	var spare []byte
	for {
		select {
		case <-c.flush:
		case <-c.closed:
			return
		}
		if c.load.Load() > 1 {
			// Runnable callers get to add their requests to this system call.
			runtime.Gosched()
		}
		c.mu.Lock()
		output := c.output
		c.output = spare[:0]
		if c.drained != nil {
			close(c.drained)
			c.drained = nil
		}
		c.mu.Unlock()
		for rest := output; len(rest) > 0; {
			piece := rest
			if len(rest) > 4*bufferSize {
				// A node that takes a long upload is not silent.
				piece = rest[:4*bufferSize]
				c.quietTicks.Store(0)
			}
			if _, err := c.socket.Write(piece); err != nil {
				c.close(c.lost(err))
				return
			}
			rest = rest[len(piece):]
		}
		if spare = output; cap(spare) > retainedSizeMax {
			spare = nil
		}
	}
}

// readLoop grows its buffer for bytes that have arrived, never for an announced length.
func (c *conn) readLoop() {
	input := make([]byte, 0, bufferSize)
	for {
		n, readErr := c.socket.Read(input[len(input):cap(input)])
		input = input[:len(input)+n]
		c.quietTicks.Store(0)
		used, err := c.dispatch(input)
		if err == nil && readErr != nil {
			err = c.lost(readErr)
		}
		if err != nil {
			c.close(err)
			return
		}
		switch rest := input[used:]; {
		case len(rest) == cap(input):
			input = append(make([]byte, 0, 2*len(rest)), rest...)
		case used > 0 && cap(input) > retainedSizeMax && len(rest) < bufferSize:
			input = append(make([]byte, 0, bufferSize), rest...)
		case used > 0:
			input = input[:copy(input, rest)]
		}
	}
}

// dispatch delivers the complete frames of input under one lock, and returns their size.
func (c *conn) dispatch(input []byte) (used int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var f frame
	var w *waiter
	for {
		size, err := f.parse(input[used:], c.info.MaxFrame, c.info.hasLZ4)
		if err != nil {
			return used, err
		} else if size == 0 {
			break
		}
		used += size
		if f.flags&flagRequestID == 0 {
			if f.kind == responseError {
				return used, newError(ErrConnection, "%s: %s", c.node.address, describe(f.err()))
			}
			return used, newError(ErrProtocol, "a response has no request id")
		}
		if w == nil || w.ticket != f.id>>indexBits {
			if w = c.waiters[f.id>>indexBits]; w == nil {
				continue
			}
		}
		isLast, err := c.deliver(w, &f)
		if err != nil {
			return used, err
		} else if isLast {
			delete(c.waiters, w.ticket)
			c.load.Add(-1)
			w = nil
		}
	}
	for c.backlog > backlogSizeMax && c.err == nil {
		c.unpause.Wait()
	}
	return used, nil
}

// deliver copies a response to its waiter, and reports whether it is the last one.
func (c *conn) deliver(w *waiter, f *frame) (bool, error) {
	index := int(f.id % batchSizeMax)
	if w.missing > 0 {
		if index >= len(w.frames) || w.frames[index].kind != 0 {
			return false, nil
		}
		start := len(w.arena)
		w.arena = append(w.arena, f.payload...)
		f.payload = w.arena[start:]
		w.frames[index] = *f
		if w.missing--; w.missing == 0 {
			w.signal()
		}
		return w.missing == 0, nil
	} else if index != 0 {
		return false, nil
	}
	isLast := false
	switch {
	case f.kind == responseChangeEvent && w.isSubscription:
		c.backlog += headerSize + len(f.payload)
	case f.kind == responseStreamChunk && w.credit > 0:
		w.credit--
	case f.kind == responseStreamChunk || len(w.frames) > 2*initialCredit && !w.isSubscription:
		// Only this request is at fault. The others are retried on a new connection.
		if w.err == nil {
			w.err = newError(ErrProtocol, "the node exceeded the credit of a stream")
			w.signal()
		}
		return false, newError(ErrConnection, "%s ignores flow control", c.node.address)
	default:
		isLast = f.kind != responseStreamStart && !(f.kind == responseSuccess && w.isSubscription)
		if f.kind == responseStreamEnd || f.kind == responseError && w.err != nil {
			c.streamQueue.signal()
		}
	}
	if w.err == nil {
		f.payload = append([]byte(nil), f.payload...)
		w.frames = append(w.frames, *f)
		w.signal()
	}
	return isLast, nil
}

// tick returns for how many ticks the node has sent nothing while it owed a response.
func (c *conn) tick() int32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.waiters) == 0 || c.backlog > backlogSizeMax {
		c.quietTicks.Store(0)
		return 0
	}
	return c.quietTicks.Add(1)
}

// expired returns an error if ctx is done or the deadline, unless it is zero, has passed.
func expired(ctx context.Context, deadline time.Time) error {
	if !deadline.IsZero() && time.Until(deadline) <= 0 {
		return errDeadline
	}
	return contextError(ctx)
}

// pause waits for at most d, or until event is ready. It fails if the operation has expired.
func pause(ctx context.Context, deadline time.Time, d time.Duration, event <-chan struct{}) error {
	if left := time.Until(deadline); !deadline.IsZero() && left < d {
		d = left
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-event:
	case <-ctx.Done():
	}
	return expired(ctx, deadline)
}
