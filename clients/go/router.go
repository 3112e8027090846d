package nexadb

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	clustersMax = 256
	routesMax   = 100_000
)

// A router has a topology for each cluster, and remembers which one owns a moved database. See
// "Moved databases" in docs/reference/protocol.md.
type router struct {
	home      *topology // the configured cluster, which is asked for every database without a route
	hasRoutes atomic.Bool
	routes    sync.Map // from a database to its route; changed only under mu

	mu         sync.Mutex
	clusters   []*topology
	routeCount int
}

// A route is the latest redirect for a database.
type route struct {
	owner      *topology
	generation int64
	outages    uint32 // of the owner at that time; a later one invalidates the route
}

func (r *router) lookUp(database string) (route, bool) {
	stored, _ := r.routes.Load(database)
	known, ok := stored.(route)
	return known, ok && known.outages == known.owner.outages.Load()
}

// ownerOf returns the cluster to ask for a database.
func (r *router) ownerOf(database string) *topology {
	if r.hasRoutes.Load() {
		if known, ok := r.lookUp(database); ok {
			return known.owner
		}
	}
	return r.home
}

// follow learns from a MOVED, and returns the cluster that it names. A redirect is outdated if a
// later move is known. It then changes no route, or reads could return to a stale copy.
//
// from is the cluster that refused a request, or nil if the node may lag. The supposed owner itself
// is always believed, because the name may stand for a new database by now.
func (r *router) follow(e *Error, from *topology) (target *topology, isOutdated bool, err error) {
	database, _ := e.Details["database"].(string)
	listed, _ := e.Details["cluster"].([]any)
	var addresses []string
	for _, each := range listed {
		text, _ := each.(string)
		if address, err := parseHost(text); err == nil && !contains(addresses, address) {
			if addresses = append(addresses, address); len(addresses) == replicasMax {
				break
			}
		}
	}
	if database == "" || addresses == nil {
		return nil, false, newError(ErrProtocol, "a redirect lacks its target: %s", e.Message)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if target, err = r.clusterAt(addresses); err != nil {
		return nil, false, err
	}
	epoch, _ := e.Details["epoch"].(int64)
	lsn, _ := e.Details["lsn"].(int64)
	target.session.require(position{uint64(epoch), uint64(lsn)})
	generation, _ := e.Details["generation"].(int64)
	if e.Details["history"] == true {
		return target, false, nil
	} else if known, ok := r.lookUp(database); ok && generation < known.generation && known.owner != from {
		return target, true, nil
	}
	r.remember(database, route{target, generation, target.outages.Load()})
	return target, false, nil
}

// clusterOf returns the cluster that is known to have a node, or else the configured one.
func (r *router) clusterOf(address string) *topology {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, t := range r.clusters {
		if t.has(address) {
			return t
		}
	}
	return r.home
}

// clusterAt returns the cluster that has one of the addresses, or a new one. It requires r.mu.
func (r *router) clusterAt(addresses []string) (*topology, error) {
	if r.home.ctx.Err() != nil {
		return nil, errClientClosed
	}
	for _, t := range r.clusters {
		if t.claim(addresses) {
			return t, nil
		}
	}
	if len(r.clusters) == clustersMax {
		return nil, codeError("UNSUPPORTED", "a client can use at most %d clusters", clustersMax)
	}
	t := newTopology(r.home.config, addresses)
	r.clusters = append(r.clusters, t)
	return t, nil
}

// remember requires r.mu. It may evict any other route, which one redirect restores.
func (r *router) remember(database string, to route) {
	if _, isKnown := r.routes.Load(database); !isKnown && r.routeCount < routesMax {
		r.routeCount++
	} else if !isKnown {
		r.routes.Range(func(other, _ any) bool {
			r.routes.Delete(other)
			return false
		})
	}
	r.routes.Store(database, to)
	r.hasRoutes.Store(true)
}

// close ends the configured cluster first, after which no other is added.
func (r *router) close() {
	r.home.close()
	r.mu.Lock()
	clusters := r.clusters
	r.mu.Unlock()
	for _, t := range clusters[1:] {
		t.close()
	}
}

func (t *topology) has(address string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return nodeAt(t.nodes, address) != nil
}

// claim reports whether one of the addresses is of this cluster, and then adds the others.
func (t *topology) claim(addresses []string) (isOwn bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, n := range t.nodes {
		isOwn = isOwn || contains(addresses, n.address)
	}
	if isOwn {
		for _, address := range addresses {
			t.discover(address, false)
		}
	}
	return isOwn
}

// isSame reports whether two topologies are of one cluster. A redirect may name a known cluster by
// other addresses, such as 127.0.0.1 for localhost.
func (t *topology) isSame(other *topology) bool {
	if t == other {
		return true
	}
	id := t.clusterID()
	return id != "" && id == other.clusterID()
}

// clusterID returns the id of the cluster or of its only node; empty if it is not known yet.
func (t *topology) clusterID() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if leader := leaderOf(t.nodes); leader != nil && leader.info.isSingle() {
		return leader.info.ID
	}
	return t.identity.pinned
}

// databaseName returns the database that the request names or defaults to.
func (r *request) databaseName() string {
	if r.database != "" {
		return r.database
	} else if name := r.client.config.Database; name != "" {
		return name
	}
	return "default"
}

// isRouted reports whether the request goes to the owner of a database. Any other stays with the
// cluster that it was given, which by default is the configured one.
func (r *request) isRouted() bool {
	if r.node != "" {
		return false
	}
	switch r.command {
	case commandBegin:
		return r.database != ""
	case CommandCompact, CommandListChannels:
		return r.database != "" || contains(r.names, "collection")
	case commandCommit, CommandListDatabases, CommandLeaseSnapshot,
		CommandCreateUser, CommandAlterUser, CommandChangePassword, CommandDeleteUser:
		return false
	}
	return r.spec.has("database")
}

// redirect sends the next attempt to the cluster that a MOVED names, after the returned pause. An
// error ends the request.
func (r *request) redirect(e *Error) (delay time.Duration, _ error) {
	var from *topology
	if r.preference == Primary {
		from = r.topology
	}
	target, isOutdated, err := r.client.router.follow(e, from)
	if err != nil {
		return 0, err
	} else if !r.isRouted() || e.Details["database"] != r.databaseName() {
		return 0, e
	}
	if isOutdated {
		// Followers may lag, both here and there.
		if r.preference = Primary; r.client.router.ownerOf(r.databaseName()) == r.topology {
			target = r.topology
		}
	}
	// A cluster that had the op_id would have responded with its result.
	r.isInDoubt = r.isInDoubt && r.opID == nil
	r.topology, r.moved = target, e
	r.attempts, r.redirects = 0, 0
	_ = r.leaveStreamQueue(nil)
	r.moves++
	if delay = redirectDelay(r.moves); !hasTime(r.deadline, delay) {
		return 0, e
	}
	return delay, nil
}

// redirectDelay returns the pause after a number of redirects. Only the first is followed at once,
// because clusters point at each other until the target has adopted the database.
func redirectDelay(moves int) time.Duration {
	if moves == 1 {
		return 0
	}
	return backoff(moves-1, 10*time.Millisecond, 250*time.Millisecond)
}

// unreachable forgets the routes to a cluster in which the request found no node. It reports
// whether the request can still ask the configured cluster.
func (r *request) unreachable(e *Error) bool {
	home := r.client.topology
	if r.topology == home || e.Kind == ErrCanceled || e.Kind == ErrClosed {
		return false
	}
	r.topology.outages.Add(1)
	if r.moves > 0 || r.isInDoubt || !r.isRouted() || !hasTime(r.deadline, 0) {
		return false
	}
	r.topology = home
	return true
}

// locate returns the owner of a database by a read that follows its redirects. It is for a request
// with two databases, because a cluster that has never had the second would create it.
func (c *Client) locate(ctx context.Context, deadline time.Time, database string) (*topology, error) {
	r := c.request(CommandListCollections).set("database", database)
	r.deadline, r.preference = deadline, PrimaryPreferred
	// A refusal also comes from the owner.
	_, err := r.do(ctx)
	if code := asError(err).Code; err != nil && code != "NO_SUCH_DATABASE" && code != "FORBIDDEN" {
		return nil, err
	}
	return r.topology, nil
}

// checkDestination refuses a rename in a moved database if the new name leads to another cluster,
// where no request would find the documents. A node with a directory checks that itself.
func (r *request) checkDestination(ctx context.Context, node *nodeInfo) error {
	if r.toDatabase == "" || r.toDatabase == r.databaseName() || r.topology == r.client.topology || r.isInDoubt ||
		node.HasDirectory {
		return nil
	}
	from, err := r.client.locate(ctx, r.deadline, r.databaseName())
	if err != nil {
		return err
	}
	to, err := r.client.locate(ctx, r.deadline, r.toDatabase)
	if err == nil && !from.isSame(to) {
		err = spansClusters("a rename", r.databaseName(), r.toDatabase)
	}
	return err
}

func spansClusters(what, first, second string) error {
	return codeError("UNSUPPORTED", "%s cannot span clusters: the databases %q and %q are on different ones",
		what, first, second)
}
