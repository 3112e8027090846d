package nexadb

import (
	"context"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"
)

const (
	throttleMin = time.Millisecond
	throttleMax = 250 * time.Millisecond
)

// opIDs issues the idempotency keys of a client, which are valid on every cluster.
type opIDs struct {
	id      [16]byte
	counter atomic.Uint64
}

func (s *opIDs) next() []byte {
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, 24), s.id[:]...), s.counter.Add(1))
}

// A session is the state that connects the requests of one client to one cluster.
type session struct {
	delay atomic.Int64 // the time.Duration that each write waits while a node asks to slow down

	mu        sync.Mutex
	seen      position // the latest in any response; reads must observe it
	written   position // the latest of a write
	delayedAt time.Time
}

// require makes reads observe a position that stands for writes on another cluster.
func (s *session) require(p position) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.seen.before(p) {
		s.seen = p
	}
	if s.written.before(p) {
		s.written = p
	}
}

// readPosition returns the position that a read must observe.
func (s *session) readPosition() position {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.seen
}

// forget drops a position that a failover has rolled back, and reports whether it was that of the
// latest write. Any other position stays required: the error may arrive after a newer write.
func (s *session) forget(lost position) (wasWrite bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if wasWrite = s.written == lost; wasWrite {
		s.written = position{}
	}
	if s.seen == lost {
		s.seen = s.written
	}
	return wasWrite
}

// observe records the position of a response. The delay of writes doubles with SLOW_DOWN and halves
// without it, at most once per delay.
func (s *session) observe(f *frame, isWrite bool) {
	isSlowed, delay := f.flags&flagSlowDown != 0, time.Duration(s.delay.Load())
	adjusts := isWrite && (isSlowed || delay > 0)
	if f.flags&flagToken == 0 && !adjusts {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.seen.before(f.position) {
		s.seen = f.position
	}
	if isWrite && s.written.before(f.position) {
		s.written = f.position
	}
	if !adjusts || time.Since(s.delayedAt) < delay {
		return
	}
	switch {
	case isSlowed && delay < throttleMin:
		delay = throttleMin
	case isSlowed && 2*delay <= throttleMax:
		delay *= 2
	case !isSlowed && delay > throttleMin:
		delay /= 2
	case !isSlowed:
		delay = 0
	}
	s.delay.Store(int64(delay))
	s.delayedAt = time.Now()
}

func (s *session) throttle(ctx context.Context, deadline time.Time) error {
	if delay := s.delay.Load(); delay > 0 {
		return pause(ctx, deadline, time.Duration(delay), nil)
	}
	return nil
}
