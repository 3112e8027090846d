package nexadb

import (
	"testing"
	"time"
)

func TestQueueingDoesNotRaiseTheRoundTrip(t *testing.T) {
	n := node{conns: []*conn{{}}}
	for _, step := range [][2]time.Duration{{10, 10}, {20, 12}, {500, 12}, {3, 3}} {
		if n.measured(step[0]); n.roundTrip != step[1] {
			t.Errorf("after %v: got %v, want %v", step[0], n.roundTrip, step[1])
		}
		n.conns[0].load.Add(1)
	}
}

func TestANodeThatSeemsFarIsMeasuredAgain(t *testing.T) {
	// Every sample exceeds a threshold of 0.
	topology := play(t, "leader?localThresholdMS=0").items.client.topology
	c := try(topology.acquire(ctx, time.Now().Add(patience), Primary, ""))(t)
	eventually(t, "the extra samples", func() bool {
		topology.mu.Lock()
		defer topology.mu.Unlock()
		return c.node.resamples == resamplesMax
	})
}
