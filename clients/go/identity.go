package nexadb

import (
	"sort"
	"strings"
	"time"
)

const (
	// seedWait is how long the other seeds have to respond after the first one.
	seedWait       = time.Second
	mismatchPhrase = "but this client uses cluster"
)

// A clusterIdentity decides which cluster a client uses: see "Cluster identity" in
// clients/conformance/README.md. It does no I/O, and is guarded by topology.mu.
type clusterIdentity struct {
	pinned    string // the cluster id; never changes once it is set
	source    string // a node that reported it
	isSettled bool   // nodes may be used
	conflict  string // describes a tie between clusters
	deadline  time.Time
}

// settle compares the latest probes of the nodes. It reports whether this call pinned an id.
func (c *clusterIdentity) settle(nodes []*node, now time.Time) bool {
	if c.pinned != "" {
		return false
	}
	ofSeeds, ofAll := map[string][]string{}, map[string][]string{}
	seeds, most, isComplete, hasSeedID := 0, 0, true, false
	for _, n := range nodes {
		if n.isSeed {
			seeds++
			isComplete = isComplete && !n.probedAt.IsZero()
		}
		if !n.isReady {
			continue
		}
		id := n.info.ClusterID
		ofAll[id] = append(ofAll[id], n.address)
		if n.isSeed {
			ofSeeds[id], hasSeedID = append(ofSeeds[id], n.address), hasSeedID || id != ""
			if len(ofSeeds[id]) > most {
				most = len(ofSeeds[id])
			}
		}
	}
	if len(ofAll) == 0 {
		return false
	} else if c.deadline.IsZero() {
		c.deadline = now.Add(seedWait)
	}
	if !isComplete && 2*most <= seeds && now.Before(c.deadline) {
		return false
	}
	if hasSeedID {
		c.elect(ofSeeds)
	} else {
		c.elect(ofAll)
	}
	return c.pinned != ""
}

// elect pins the id with the most addresses, unless there is a tie.
func (c *clusterIdentity) elect(votes map[string][]string) {
	delete(votes, "")
	var winners, nodes []string
	for id, addresses := range votes {
		if len(winners) == 0 || len(addresses) > len(votes[winners[0]]) {
			winners = []string{id}
		} else if len(addresses) == len(votes[winners[0]]) {
			winners = append(winners, id)
		}
		for _, address := range addresses {
			nodes = append(nodes, address+" is in "+id)
		}
	}
	c.isSettled, c.conflict = len(winners) < 2, ""
	if len(winners) == 1 {
		c.pinned, c.source = winners[0], votes[winners[0]][0]
	} else if !c.isSettled {
		sort.Strings(winners)
		sort.Strings(nodes)
		c.conflict = "the seeds belong to different clusters, " + strings.Join(winners, " and ") +
			" (" + strings.Join(nodes, ", ") + ")"
	}
}

// mismatch returns an error for a node that is known to be outside the pinned cluster.
func (c *clusterIdentity) mismatch(address string, info *nodeInfo) error {
	if c.pinned == "" || !info.isSingle() && (info.ClusterID == "" || info.ClusterID == c.pinned) {
		return nil
	}
	what := "belongs to cluster " + info.ClusterID
	if info.isSingle() {
		what = "is a standalone node"
	}
	return newError(ErrConnection, "%s %s, %s %s, first seen at %s", address, what, mismatchPhrase, c.pinned, c.source)
}

// reportsMismatch reports whether no node was found, and a known address leads to another cluster.
func reportsMismatch(e *Error) bool {
	return e.Kind != ErrConnection && strings.Contains(e.Message, mismatchPhrase)
}
