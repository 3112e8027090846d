package nexadb

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// searchInterval is how often nodes are asked for their role while none is suitable.
	searchInterval = 100 * time.Millisecond
	// refreshInterval is how often the role of a member and the member list are read.
	refreshInterval = 10 * time.Second
	// pollInterval replaces it for the list of a cluster with one member: if that one fails before
	// the client has heard of a second, no address leads to the new leader.
	pollInterval = 500 * time.Millisecond
	// roleInterval replaces it for the leader while the client is in use, because a deposed leader
	// still serves reads.
	roleInterval = time.Second
	// preferenceWait is how long a read waits for nodes that it may prefer and that are untried.
	preferenceWait = time.Second
	// growthLoad is the number of requests on each connection at which the pool grows.
	growthLoad  = 16
	replicasMax = 64
	// overflowMax limits the connections to a node beyond its pool.
	overflowMax = 64
	// resamplesMax limits the extra round-trip samples of a node.
	resamplesMax  = 20
	resamplePause = 100 * time.Millisecond

	// A silent connection gets a PING after 2 s. It is closed after 3 s if another node has taken
	// over its leadership, and otherwise after 8 s. Counting ticks instead of reading a clock keeps
	// a suspended client from blaming the node.
	tickInterval  = 250 * time.Millisecond
	pingTicks     = 8
	replacedTicks = 12
	lostTicks     = 32
)

// A topology owns the connections to one cluster, discovers the nodes and selects among them.
// A conn must not be closed while mu is held, because that calls forget.
type topology struct {
	config  *Config
	ctx     context.Context // done when the client is closed
	cancel  context.CancelFunc
	workers sync.WaitGroup
	session session
	outages atomic.Uint32 // counts the requests that found no node; each invalidates the routes here

	mu      sync.Mutex
	nodes   []*node
	members []string
	isInUse bool           // an operation has looked for a node since the leader's role was polled
	conns   map[*conn]bool // all open connections; true for those to close once they are idle
	changed chan struct{}  // closed and replaced when a probe ends

	identity     clusterIdentity
	replicas     []string // the latest list of read replicas
	usesReplicas bool     // they are in nodes only once a read may use them
}

func newTopology(config *Config, seeds []string) *topology {
	t := &topology{config: config, conns: map[*conn]bool{}, changed: make(chan struct{})}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	for _, address := range seeds {
		t.nodes = append(t.nodes, &node{address: address, isSeed: true})
	}
	t.spawn(t.monitor)
	return t
}

// spawn requires t.mu, so that close waits for every goroutine.
func (t *topology) spawn(work func()) {
	if t.ctx.Err() == nil {
		t.workers.Add(1)
		go func() {
			defer t.workers.Done()
			work()
		}()
	}
}

func (t *topology) close() {
	t.mu.Lock()
	t.cancel()
	conns := t.openConns()
	t.nodes = nil
	t.mu.Unlock()
	for c := range conns {
		c.close(errClientClosed)
	}
	t.workers.Wait()
}

func (t *topology) openConns() map[*conn]bool {
	conns := make(map[*conn]bool, len(t.conns))
	for c, isRetired := range t.conns {
		conns[c] = isRetired
	}
	return conns
}

// acquire returns a shared connection to a node that suits the preference or, unless address is
// empty, to the node with that address.
func (t *topology) acquire(ctx context.Context, deadline time.Time, preference ReadPreference, address string) (*conn, error) {
	wanted := string(preference)
	if address != "" {
		wanted = address
	}
	var started time.Time
	for {
		t.mu.Lock()
		t.isInUse = true
		n := t.choose(preference)
		if n != nil && address != "" {
			if n = nodeAt(t.nodes, address); n != nil && !n.isReady {
				n = nil
			}
		}
		if n != nil && (preference == Primary || !t.awaitsFirstProbe()) {
			c := leastLoaded(n.pool(t.config.PoolSize))
			if len(n.conns) < t.config.PoolSize && c.load.Load() >= growthLoad && !n.isShared &&
				!n.refusesLogin() && n.isDue(time.Now()) {
				t.probe(n)
			}
			t.mu.Unlock()
			return c, nil
		}
		now := time.Now()
		if started.IsZero() {
			started = now
		}
		var err error
		if n == nil {
			err = t.search(wanted, started, now)
		}
		changed := t.changed
		t.mu.Unlock()
		if err != nil {
			return nil, err
		}
		if err = pause(ctx, deadline, searchInterval/4, changed); err == errDeadline {
			t.mu.Lock()
			defer t.mu.Unlock()
			return nil, newError(ErrTimeout, "%s", t.explain(wanted, time.Since(started)))
		} else if err != nil {
			return nil, err
		}
	}
}

// leastLoadedBeside returns a connection to the node of c, which may be an overflow connection.
func (t *topology) leastLoadedBeside(c *conn) *conn {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(c.node.conns) == 0 {
		return c
	}
	return leastLoaded(c.node.conns)
}

// overflow opens another connection in the background, unless the limit is reached.
func (t *topology) overflow(n *node) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(n.conns) < t.config.PoolSize+overflowMax && !n.refusesLogin() {
		n.overflows = true
		t.probe(n)
	}
}

// choose returns a node of the client's cluster for a read preference, or nil. It requires t.mu.
func (t *topology) choose(preference ReadPreference) *node {
	if preference != Primary && !t.usesReplicas {
		t.usesReplicas = true
		t.updateReplicas()
	}
	if !t.identity.isSettled {
		if t.settle(); !t.identity.isSettled {
			return nil
		}
	}
	return choose(t.nodes, preference, t.config.LocalThreshold)
}

// otherThan returns a known node whose address is not in asked, a ready one first, or nil.
func (t *topology) otherThan(asked map[string]bool) (other *node) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, n := range t.nodes {
		if !asked[n.address] && (other == nil || n.isReady && !other.isReady) {
			other = n
		}
	}
	for _, listed := range t.replicas {
		if address, err := parseHost(listed); other == nil && err == nil && !asked[address] {
			other = &node{address: address, isReplica: true}
		}
	}
	return other
}

// settle pins the cluster id if the seeds have had their time, and drops the nodes that differ.
func (t *topology) settle() {
	now := time.Now()
	if !t.identity.settle(t.nodes, now) {
		return
	}
	for _, n := range t.nodes {
		if n.info == nil {
			continue
		} else if err := t.identity.mismatch(n.address, n.info); err != nil {
			t.retire(n)
			n.fail(err, now)
		}
	}
}

// awaitsFirstProbe reports whether a node was discovered so recently that its role is unknown.
func (t *topology) awaitsFirstProbe() bool {
	for _, n := range t.nodes {
		if n.probedAt.IsZero() && n.isProbing && !n.isReplica && time.Since(n.polledAt) < preferenceWait {
			return true
		}
	}
	return false
}

// search probes the nodes that are due, or returns why an operation should stop looking.
func (t *topology) search(wanted string, started, now time.Time) error {
	if t.ctx.Err() != nil {
		return errClientClosed
	}
	var refusal error
	isAnyReady := false
	for _, n := range t.nodes {
		isAnyReady = isAnyReady || n.isReady
		if n.refusesLogin() && n.probedAt.After(started) {
			refusal = n.err
		} else if n.isDue(now) && !n.isReplica {
			t.probe(n)
		}
	}
	if refusal != nil && !isAnyReady {
		return refusal
	}
	if waited := now.Sub(started); waited > t.config.ServerSelectionTimeout {
		return newError(ErrServerSelection, "%s", t.explain(wanted, waited))
	}
	return nil
}

func (t *topology) explain(wanted string, waited time.Duration) string {
	var states []string
	for _, n := range t.nodes {
		state := "no response yet"
		if n.isReady {
			state = "ready as " + n.info.Role
		} else if n.err != nil {
			state = describe(n.err)
		}
		states = append(states, n.address+": "+state)
	}
	if t.identity.conflict != "" {
		states = []string{t.identity.conflict}
	}
	return "found no " + wanted + " node in " + waited.Round(time.Millisecond).String() +
		": " + strings.Join(states, "; ")
}

// open returns a new connection that is in no pool. It is closed with the client at the latest.
func (t *topology) open(ctx context.Context, n *node) (*conn, error) {
	socket, info, err := dial(ctx, t.config, n.address)
	if err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() != nil {
		closeSocket(socket)
		return nil, errClientClosed
	} else if err := t.identity.mismatch(n.address, info); err != nil {
		closeSocket(socket)
		return nil, err
	}
	c := newConn(socket, n, info, t.forget)
	t.conns[c] = false
	t.spawn(c.readLoop)
	t.spawn(c.writeLoop)
	return c, nil
}

// probe connects to a node in the background to learn its role and the members of its cluster. The
// connection joins the pool if there is room. It requires t.mu.
func (t *topology) probe(n *node) {
	if n.isProbing {
		return
	}
	n.isProbing, n.polledAt = true, time.Now()
	t.spawn(func() {
		c, err := t.open(t.ctx, n)
		// The login is not timed: its password hash would put a new node outside the latency window.
		started := time.Now()
		if err == nil && !c.info.isSingle() {
			t.pollMembers(c)
		}
		elapsed := time.Since(started)
		t.mu.Lock()
		n.isProbing, n.probedAt = false, time.Now()
		if _, isOpen := t.conns[c]; err == nil && !isOpen {
			err = newError(ErrConnection, "the node closed the connection after CONNECT")
		} else if err == nil {
			err = t.identity.mismatch(n.address, c.info)
		}
		isKept := err == nil && contains(t.nodes, n) && t.admit(c, elapsed)
		if err != nil && n.isReady {
			// A node that refuses one more connection still serves those that it has.
			n.err = err
		} else if err != nil {
			n.fail(err, n.probedAt)
			if !n.isSeed && !n.isReplica && n.failures > 3 && !contains(t.members, n.address) {
				t.nodes = without(t.nodes, n)
			}
		}
		n.overflows = false
		t.settle()
		close(t.changed)
		t.changed = make(chan struct{})
		t.mu.Unlock()
		if c != nil && !isKept {
			c.close(errClientClosed)
		}
	})
}

// admit records a successful probe, and reports whether its connection joined the pool.
func (t *topology) admit(c *conn, elapsed time.Duration) bool {
	n := c.node
	if len(n.conns) > 0 && n.info.ID != c.info.ID {
		// All connections of a pool lead to one node. Another one replaces it, unless it leads.
		if n.isShared = true; n.isReady && n.info.leads() {
			return false
		}
		t.retire(n)
	}
	n.measured(elapsed)
	n.info, n.isReady, n.failures, n.err = c.info, true, 0, nil
	if !c.info.leads() {
		t.discover(c.info.Leader, false)
	}
	if len(n.conns) >= t.config.PoolSize && !n.overflows {
		return false
	}
	n.conns = append(n.conns, c)
	if len(n.conns) == 1 && !c.info.isSingle() {
		t.resample(c)
	}
	return true
}

// resample measures a node again while it could be outside the latency window. The first samples
// compete with other handshakes, and would otherwise stand until the next probe. It requires t.mu.
func (t *topology) resample(c *conn) {
	n := c.node
	if n.roundTrip <= t.config.LocalThreshold || n.resamples >= resamplesMax {
		return
	}
	n.resamples++
	t.spawn(func() {
		ping := &request{command: CommandPing, spec: specs[CommandPing], deadline: time.Now().Add(refreshInterval)}
		if pause(t.ctx, ping.deadline, resamplePause, nil) != nil {
			return
		}
		started := time.Now()
		if _, err := ping.roundTrip(t.ctx, c); err != nil {
			return
		}
		elapsed := time.Since(started)
		t.mu.Lock()
		defer t.mu.Unlock()
		n.measured(elapsed)
		t.resample(c)
	})
}

// pollMembers adds the members and read replicas that a node lists, and notices a deposed leader. A
// failure only delays their discovery.
func (t *topology) pollMembers(c *conn) {
	type entry struct {
		Address string `nexadb:"address"`
	}
	var status struct {
		Role        string `nexadb:"role_in_cluster"`
		Replication struct {
			Members  []entry `nexadb:"members"`
			Replicas []entry `nexadb:"replicas"`
		} `nexadb:"replication"`
	}
	r := &request{command: CommandStatus, spec: specs[CommandStatus], deadline: time.Now().Add(refreshInterval)}
	f, err := r.roundTrip(t.ctx, c)
	if err != nil || decodeResponse(f.payload, &status) != nil || len(status.Replication.Members) == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := c.node; contains(n.conns, c) && n.isReady && n.info.leads() && status.Role != "" && status.Role != "leader" {
		n.fail(newError(ErrNotLeader, "the node is no longer the leader"), time.Now())
		return
	}
	if c.node.isReplica && !c.info.leads() || t.identity.mismatch(c.node.address, c.info) != nil {
		return
	}
	t.members = nil
	for _, member := range status.Replication.Members {
		if n := t.discover(member.Address, false); n != nil {
			t.members = append(t.members, n.address)
		}
	}
	if c.info.leads() || leaderOf(t.nodes) == nil {
		t.replicas = nil
		for _, replica := range status.Replication.Replicas {
			if len(t.replicas) < replicasMax {
				t.replicas = append(t.replicas, replica.Address)
			}
		}
		t.updateReplicas()
	}
}

// updateReplicas adds the listed read replicas, and drops the others.
func (t *topology) updateReplicas() {
	if !t.usesReplicas {
		return
	}
	listed := map[*node]bool{}
	for _, address := range t.replicas {
		listed[t.discover(address, true)] = true
	}
	for _, n := range t.nodes {
		if n.isReplica && !listed[n] {
			t.retire(n)
			t.nodes = without(t.nodes, n)
		}
	}
}

// discover returns the node at an address that another node named, or nil if it is invalid.
func (t *topology) discover(address string, isReplica bool) *node {
	address, err := parseHost(address)
	if err != nil || t.ctx.Err() != nil {
		return nil
	}
	if n := nodeAt(t.nodes, address); n != nil {
		n.isReplica = n.isReplica && isReplica
		return n
	}
	n := &node{address: address, isReplica: isReplica}
	t.nodes = append(t.nodes, n)
	t.probe(n)
	return n
}

// retire empties the pool of a node. The requests in flight finish first.
func (t *topology) retire(n *node) {
	for _, c := range n.conns {
		t.conns[c] = true
	}
	n.conns, n.isReady = nil, false
}

func (t *topology) forget(c *conn, reason error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.conns, c)
	if n := c.node; contains(n.conns, c) {
		if n.conns = without(n.conns, c); len(n.conns) == 0 {
			n.isReady, n.err, n.retryAt = false, reason, time.Time{}
		}
	}
}

func without[T comparable](list []T, value T) (rest []T) {
	for _, each := range list {
		if each != value {
			rest = append(rest, each)
		}
	}
	return rest
}

// observe records what an error response says about the node that sent it.
func (t *topology) observe(c *conn, e *Error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch n := c.node; {
	case e.Code == "UNAUTHENTICATED":
		if t.config.hasCredentials() && contains(n.conns, c) {
			t.retire(n)
		}
	case e.Code == "NOT_LEADER" || e.Code == "SHUTTING_DOWN" || isDeposed(e):
		if n.isReady {
			n.fail(e, time.Now())
		}
		address, _ := e.Details["leader"].(string)
		if leader := t.discover(address, false); leader != nil && leader != n && leader != leaderOf(t.nodes) {
			t.probe(leader)
		}
	case e.Code == "STALE_READ" || e.Code == "CORRUPTION":
		// The leadership may be about to change.
		if !c.info.isSingle() && n.isDue(time.Now()) {
			t.probe(n)
		}
	}
}

// monitor keeps the roles and members current, also while the client is idle, and closes
// connections that have gone silent.
func (t *topology) monitor() {
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-t.ctx.Done():
			return
		}
		t.mu.Lock()
		now := time.Now()
		for _, n := range t.nodes {
			if n.isDueInBackground(now) {
				t.probe(n)
			} else if n.isReady && !n.isReplica && !n.info.isSingle() && len(t.members) < 2 &&
				now.Sub(n.polledAt) > pollInterval-tickInterval/2 {
				c := n.conns[0]
				n.polledAt = now
				t.spawn(func() { t.pollMembers(c) })
			}
		}
		if n := leaderOf(t.nodes); t.isInUse && n != nil && !n.info.isSingle() &&
			now.Sub(n.polledAt) > roleInterval-tickInterval/2 {
			c := n.conns[0]
			t.isInUse, n.polledAt = false, now
			t.spawn(func() { t.pollMembers(c) })
		}
		conns := t.openConns()
		t.mu.Unlock()
		for c, isRetired := range conns {
			switch ticks := c.tick(); {
			case isRetired && c.load.Load() == 0:
				c.close(newError(ErrConnection, "the connection to %s was replaced", c.node.address))
			case ticks == pingTicks:
				c.notify(CommandPing, nil)
			case ticks >= lostTicks, ticks > pingTicks && t.isReplaced(c.node) && ticks >= replacedTicks:
				silence := time.Duration(ticks) * tickInterval
				c.close(newError(ErrConnection, "%s has been silent for %v", c.node.address, silence))
			}
		}
	}
}

// isReplaced asks the other nodes who leads, and reports whether one has succeeded the silent node.
func (t *topology) isReplaced(silent *node) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, n := range t.nodes {
		if n != silent && !n.isReplica && n.isDue(time.Now()) {
			t.probe(n)
		}
	}
	leader := leaderOf(t.nodes)
	return leader != nil && silent.info != nil && silent.info.leads() && leader.info.Epoch > silent.info.Epoch
}
