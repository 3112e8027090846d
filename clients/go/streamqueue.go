package nexadb

import (
	"context"
	"math"
	"strings"
	"sync"
	"time"
)

// A streamQueue holds, in FIFO order, the reads that a node refused because a connection has
// max-streams open streams.
//
// Only the first is retried, because the node runs a query up to its first chunk before it refuses
// it: at once, then whenever a stream ends or a backoff has passed. The streams may belong to calls
// that wait here, so after two refused retries it asks for an overflow connection. See "Streams"
// in clients/conformance/README.md.
type streamQueue struct {
	mu     sync.Mutex
	places []*streamPlace
}

// A streamPlace is the place of one read in a streamQueue.
type streamPlace struct {
	queue   *streamQueue
	wake    chan struct{}
	refusal *Error
	retries int
}

func isStreamLimit(e *Error) bool {
	return e.Code == "OVERLOADED" && strings.Contains(e.Message, "max-streams")
}

// signal wakes the first read.
func (q *streamQueue) signal() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.places) > 0 {
		signal(q.places[0].wake)
	}
}

func (q *streamQueue) join(refusal *Error) *streamPlace {
	q.mu.Lock()
	defer q.mu.Unlock()
	p := &streamPlace{queue: q, wake: make(chan struct{}, 1), refusal: refusal}
	q.places = append(q.places, p)
	return p
}

func (q *streamQueue) leave(p *streamPlace) {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := 0
	for q.places[i] != p {
		i++
	}
	if q.places = append(q.places[:i], q.places[i+1:]...); i == 0 && len(q.places) > 0 {
		signal(q.places[0].wake)
	}
}

func (p *streamPlace) isFirst() bool {
	p.queue.mu.Lock()
	defer p.queue.mu.Unlock()
	return p.queue.places[0] == p
}

// wait returns nil when the read should be sent again.
func (p *streamPlace) wait(ctx context.Context, deadline time.Time, overflow func()) error {
	retries := p.retries
	p.retries++
	if !p.isFirst() {
		return pause(ctx, deadline, math.MaxInt64, p.wake)
	} else if retries == 0 {
		return nil
	} else if retries > 1 {
		overflow()
	}
	return pause(ctx, deadline, backoff(retries, 20*time.Millisecond, time.Second), p.wake)
}

// leaveStreamQueue returns the error for a read that ends with err. A timeout in the queue becomes
// the refusal, which names the limit, and still matches ErrTimeout.
func (r *request) leaveStreamQueue(err error) error {
	p := r.place
	if p == nil {
		return err
	}
	r.place = nil
	p.queue.leave(p)
	if asError(err).Kind == ErrTimeout {
		return p.refusal.because(err)
	}
	return err
}
