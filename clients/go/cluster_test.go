package nexadb

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"
)

// A cluster is the addresses of its members.
type cluster []string

// settle returns the leader, once both followers stream from it and can vote.
func (c cluster) settle(t *testing.T) string { return launch(t, "settle", c...)[0] }

func TestCluster(t *testing.T) {
	t.Parallel()
	c := cluster(launch(t, "cluster", "--failover-timeout", "1s"))
	t.Cleanup(func() {
		for _, address := range c {
			launch(t, "kill", address)
		}
	})
	// Each client knows one member at first, and discovers the others.
	uri := func(t *testing.T) string { return "nexadb://" + without(c, c.settle(t))[0] }

	t.Run("followers show the client's own writes", func(t *testing.T) {
		client := open(t, uri(t)+"?readPreference=secondary&w=1&durability=os")
		items := NewCollection[item](client, uniqueName())
		p := items.Pipeline()
		p.Get("k")
		for i := 0; i < 100; i++ {
			ok(t, items.Put(ctx, "k", item{N: i}))
			if i%2 == 0 {
				equal(t, try(items.Get(ctx, "k"))(t).N, i)
			} else {
				ok(t, p.Exec(ctx))
				equal(t, try(p.Result(0))(t).N, i)
			}
		}
		ok(t, client.View(ctx, func(tx *Tx) error {
			equal(t, try(items.In(tx).Get(ctx, "k"))(t).N, 99)
			return nil
		}))
		for preference, want := range map[ReadPreference]string{Secondary: "follower", Primary: "leader"} {
			eventually(t, "a response from a "+want, func() bool {
				return object(try(client.Status(ctx, WithReadPreference(preference)))(t)["replication"])["role"] == want
			})
		}
	})

	t.Run("a view on the primary follows a switchover", func(t *testing.T) {
		client := open(t, uri(t))
		items := NewCollection[item](client, uniqueName())
		fill(t, items, 1)
		launch(t, "switchover", c...)
		try(NewCollection[item](open(t, uri(t)), items.Name()).Update(ctx, "k0", M{"n": 7}))(t)
		var served string
		ok(t, client.View(ctx, func(tx *Tx) error {
			got, err := items.In(tx).Get(ctx, "k0")
			served = fmt.Sprint(got.N, " from ", tx.conn.node.address)
			return err
		}))
		equal(t, served, "7 from "+c.settle(t))
	})

	t.Run("a client that only reads leaves a deposed leader", func(t *testing.T) {
		client := open(t, uri(t))
		try(client.Status(ctx))(t)
		launch(t, "switchover", c...)
		// Counting reads instead of time spares a slow machine. The idle refresh would take 500.
		for reads := 0; try(client.Status(ctx))(t)["role_in_cluster"] != "leader"; reads++ {
			if reads == 200 {
				t.Fatal("reads still go to the deposed leader")
			}
			time.Sleep(refreshInterval / 500)
		}
	})

	t.Run("counters and a change stream are exact through failovers", func(t *testing.T) {
		failovers := 5
		if isSoak {
			failovers = 15
		}
		c.countThrough(t, open(t, uri(t)), failovers)
	})
}

func TestMembersAddedAtRunTimeAreFound(t *testing.T) {
	t.Parallel()
	var c cluster
	start := func(name string, flags ...string) string {
		c = append(c, startNode(t, append(flags, "--node-name", name, "--failover-timeout", "1s")...))
		return c[len(c)-1]
	}
	first := start("n1")
	client := open(t, "nexadb://"+first)
	items := NewCollection[item](client, "items")
	fill(t, items, 1)
	for _, name := range []string{"n2", "n3"} {
		launch(t, "run", "cluster", "add", first, "--name", name, "--address", start(name, "--follow", first))
	}
	c.settle(t)
	// The client is idle, so only its monitor can learn of them.
	eventually(t, "the client to know another member", func() bool {
		client.topology.mu.Lock()
		defer client.topology.mu.Unlock()
		return len(client.topology.members) > 1
	})
	launch(t, "kill", first)
	equal(t, try(items.Update(ctx, "k0", M{"$inc": M{"n": 1}}))(t).N, 1)
}

func (c cluster) countThrough(t *testing.T, client *Client, failovers int) {
	items := NewCollection[item](client, uniqueName())
	fill(t, items, 2)
	stream := try(items.Watch(ctx))(t)
	defer stream.Close()
	var counts [2]atomic.Int64
	var isOver atomic.Bool
	done := make(chan struct{})
	stop := func() {
		isOver.Store(true)
		<-done
	}
	defer stop()
	go func() {
		defer close(done)
		together(t, 4, func(worker int) (err error) {
			for err == nil && !isOver.Load() {
				if worker == 0 {
					err = increment(items, new(int))
					counts[0].Add(1)
				} else {
					err = errOf(items.Update(ctx, "k1", M{"$inc": M{"n": 1}}))
					counts[1].Add(1)
				}
				// The pause spares the CPU; a write is still in flight at most failovers.
				time.Sleep(time.Millisecond)
			}
			return err
		})
	}()
	seen := map[string]int{"k0": 0, "k1": 1}
	catchUp := func(k0, k1 int64) {
		for wait := within(t, patience); seen["k0"] < int(k0) || seen["k1"] <= int(k1); {
			change := try(stream.Next(wait))(t)
			seen[change.Key]++
			equal(t, change.Document.N, seen[change.Key])
		}
	}
	for i := 0; i < failovers; i++ {
		leader := c.settle(t)
		// The second leader freezes instead of crashing, so its connections stay open.
		if i == 1 {
			launch(t, "freeze", leader)
		} else {
			launch(t, "kill", leader)
		}
		catchUp(counts[0].Load()+3, counts[1].Load()+10)
		launch(t, "kill", leader)
		launch(t, "start", leader)
	}
	stop()
	catchUp(counts[0].Load(), counts[1].Load())
	equal(t, try(items.FindAll(ctx, nil, WithSort("_id"), WithReadConcern(ReadConcernLinearizable)))(t),
		[]item{{"k0", int(counts[0].Load())}, {"k1", 1 + int(counts[1].Load())}})
}
