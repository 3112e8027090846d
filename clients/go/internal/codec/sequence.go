package codec

import "sync/atomic"

// A Sequence numbers the ObjectIDs of a process: the seconds, followed by a counter of 24 bits. The
// number only grows, so a counter that wraps carries into the seconds, and a clock that is set back
// has no effect.
type Sequence struct {
	// FirstCounter begins each second.
	FirstCounter uint32
	last         atomic.Uint64
}

// Next returns the seconds and the counter of a new ObjectID.
func (s *Sequence) Next(now uint32) (seconds, counter uint32) {
	least := uint64(now)<<24 | uint64(s.FirstCounter)
	for {
		last := s.last.Load()
		next := last + 1
		if next < least {
			next = least
		}
		if s.last.CompareAndSwap(last, next) {
			return uint32(next >> 24), uint32(next & 0xffffff)
		}
	}
}
