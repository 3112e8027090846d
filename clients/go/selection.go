package nexadb

import (
	"math/rand"
	"time"
)

// A node is what the client knows about one address. All fields but the address are guarded by
// topology.mu.
type node struct {
	address string
	isSeed  bool

	isReplica bool      // known only from the list of read replicas; no operation waits for it
	conns     []*conn   // the pool, and behind its first PoolSize the overflow connections
	info      *nodeInfo // of the latest CONNECT
	isReady   bool      // it has a connection, and nothing has contradicted info
	isProbing bool
	overflows bool // the running probe adds its connection even to a full pool
	isShared  bool // the address leads to several nodes, so the pool does not grow
	roundTrip time.Duration
	resamples int
	failures  int
	probedAt  time.Time // when the latest probe ended
	polledAt  time.Time
	retryAt   time.Time
	err       error // why it is not ready, or why the latest probe failed
}

// leaderOf returns the ready node that leads the newest epoch, or nil.
func leaderOf(nodes []*node) (leader *node) {
	for _, n := range nodes {
		if n.isReady && n.info.leads() && (leader == nil || n.info.Epoch > leader.info.Epoch) {
			leader = n
		}
	}
	return leader
}

// choose returns a node for a read preference, or nil. A node without a cluster suits all of them.
func choose(nodes []*node, preference ReadPreference, threshold time.Duration) *node {
	leader := leaderOf(nodes)
	if preference == Primary || preference == PrimaryPreferred && leader != nil {
		return leader
	}
	candidates := make([]*node, 0, 8)
	var fastest time.Duration
	for _, n := range nodes {
		if n.isReady && (n.info.Role != "leader" || preference == Nearest) {
			if len(candidates) == 0 || n.roundTrip < fastest {
				fastest = n.roundTrip
			}
			candidates = append(candidates, n)
		}
	}
	near := candidates[:0]
	for _, n := range candidates {
		if n.roundTrip <= fastest+threshold {
			near = append(near, n)
		}
	}
	if len(near) == 0 {
		if preference == SecondaryPreferred {
			return leader
		}
		return nil
	}
	// The less loaded of two random choices.
	first, second := near[rand.Intn(len(near))], near[rand.Intn(len(near))]
	if leastLoaded(second.conns).load.Load() < leastLoaded(first.conns).load.Load() {
		return second
	}
	return first
}

// nodeAt returns the node with an address, or nil.
func nodeAt(nodes []*node, address string) *node {
	for _, n := range nodes {
		if n.address == address {
			return n
		}
	}
	return nil
}

// measured updates the round-trip time. Noise only adds time, so a shorter sample counts in full. A
// longer one is ignored while requests queue, or one idle node would displace all busy ones.
func (n *node) measured(sample time.Duration) {
	load := 0
	for _, c := range n.conns {
		load += int(c.load.Load())
	}
	if n.roundTrip == 0 || sample < n.roundTrip {
		n.roundTrip = sample
	} else if load <= 1 {
		n.roundTrip += (sample - n.roundTrip) / 5
	}
}

// pool returns the connections that serve any request.
func (n *node) pool(size int) []*conn {
	if len(n.conns) > size {
		return n.conns[:size]
	}
	return n.conns
}

func leastLoaded(conns []*conn) *conn {
	best := conns[0]
	for _, c := range conns[1:] {
		if c.load.Load() < best.load.Load() {
			best = c
		}
	}
	return best
}

// fail takes the node out of selection until a later probe succeeds.
func (n *node) fail(err error, now time.Time) {
	n.isReady, n.err = false, err
	n.failures++
	n.retryAt = now.Add(retryAfter(err) + backoff(n.failures, 40*time.Millisecond, 500*time.Millisecond))
}

// isDue reports whether an operation that finds no suitable node should probe this one.
func (n *node) isDue(now time.Time) bool {
	if n.isReady {
		return now.Sub(n.probedAt) >= searchInterval
	}
	return !now.Before(n.retryAt)
}

// refusesLogin reports whether the latest login failed. Nodes count failures and lock the user out,
// so only an operation that has no connection repeats it.
func (n *node) refusesLogin() bool { return n.err != nil && asError(n.err).Kind == ErrAuthentication }

// isDueInBackground reports whether the monitor should probe the node.
func (n *node) isDueInBackground(now time.Time) bool {
	age := now.Sub(n.probedAt)
	if n.refusesLogin() {
		return false
	} else if n.isReady {
		return !n.info.isSingle() && age >= refreshInterval
	}
	return n.isDue(now) && (age >= refreshInterval || age >= time.Duration(n.failures)*pollInterval)
}
