package nexadb

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// A cluster has three members, each with a client that reaches only that member.
type cluster struct {
	nodes   []*testNode
	clients []*Client
}

var portsUsed atomic.Int64

// nextPort returns a port of the private block NEXA_TEST_PORTS=FIRST-LAST, which no other process
// takes while its node is down. Without a block it returns 0, and the kernel chooses.
func nextPort() int64 {
	var first, last int64
	if _, err := fmt.Sscanf(os.Getenv("NEXA_TEST_PORTS"), "%d-%d", &first, &last); err != nil {
		return 0
	}
	return first + portsUsed.Add(1)%(last-first+1)
}

func startCluster(t *testing.T) *cluster {
	c := new(cluster)
	var members []string
	var listeners []net.Listener
	for i := 1; i <= 3; i++ {
		listener := must(net.Listen("tcp", fmt.Sprint("127.0.0.1:", nextPort())))
		n := &testNode{name: fmt.Sprint("n", i), port: fmt.Sprint(listener.Addr().(*net.TCPAddr).Port)}
		c.nodes, listeners = append(c.nodes, n), append(listeners, listener)
		members = append(members, n.name+"="+n.address())
	}
	for i, n := range c.nodes {
		n.flags = []string{"--node-name", n.name, "--members", strings.Join(members, ","), "--failover-timeout", "1s"}
		if i > 0 {
			n.flags = append(n.flags, "--follow", c.nodes[0].address())
		}
		t.Cleanup(n.kill)
		listeners[i].Close()
		n.start(t)
		c.clients = append(c.clients, open(t, "nexadb://"+n.address()+"?readPreference=nearest", only(n)))
	}
	return c
}

type replication struct {
	Role      string `nexadb:"role"`
	Leader    string `nexadb:"leader"`
	Followers []struct {
		State string `nexadb:"state"`
	} `nexadb:"followers"`
}

// settle returns the leader, once both followers stream from it and can vote.
func (c *cluster) settle(t *testing.T) (leader *testNode) {
	eventually(t, "a leader with two followers", func() bool {
		var leaders []string
		streaming := 0
		for i, n := range c.nodes {
			var status struct {
				Replication replication `nexadb:"replication"`
			}
			// A member that started with an empty disk votes once it has caught up.
			file, _ := os.ReadFile(filepath.Join(n.directory, "data", "coordination"))
			if c.clients[i].Do(within(t, time.Second), CommandStatus, nil, &status) != nil || len(file) < 32 || file[31]>>6 == 1 {
				return false
			} else if status.Replication.Role != "leader" {
				leaders = append(leaders, status.Replication.Leader)
				continue
			}
			leader = n
			for _, follower := range status.Replication.Followers {
				if follower.State == "streaming" {
					streaming++
				}
			}
		}
		return streaming == 2 && len(leaders) == 2 && leaders[0] == leader.address() && leaders[1] == leaders[0]
	})
	return leader
}

func (c *cluster) switchover(t *testing.T) {
	eventually(t, "a switchover", func() bool {
		leader := c.settle(t)
		return nodeCommand("switchover", leader.address(), "--to", without(c.nodes, leader)[0].name).Run() == nil
	})
}

func TestCluster(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	// Each client knows one member at first, and discovers the others.
	uri := func(t *testing.T) string { return "nexadb://" + without(c.nodes, c.settle(t))[0].address() }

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
		c.switchover(t)
		try(NewCollection[item](open(t, uri(t)), items.Name()).Update(ctx, "k0", M{"n": 7}))(t)
		var served string
		ok(t, client.View(ctx, func(tx *Tx) error {
			got, err := items.In(tx).Get(ctx, "k0")
			served = fmt.Sprint(got.N, " from ", tx.conn.node.address)
			return err
		}))
		equal(t, served, "7 from "+c.settle(t).address())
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
	c := new(cluster)
	start := func(name string, flags ...string) *testNode {
		n := startNode(t, append(flags, "--node-name", name, "--failover-timeout", "1s")...)
		n.name, c.nodes = name, append(c.nodes, n)
		c.clients = append(c.clients, open(t, "nexadb://"+n.address()+"?readPreference=nearest", only(n)))
		return n
	}
	first := start("n1")
	client := open(t, "nexadb://"+first.address())
	items := NewCollection[item](client, "items")
	fill(t, items, 1)
	for _, name := range []string{"n2", "n3"} {
		n := start(name, "--follow", first.address())
		eventually(t, name+" to be added", func() bool {
			return nodeCommand("cluster", "add", first.address(), "--name", name, "--address", n.address()).Run() == nil
		})
	}
	c.settle(t)
	// The client is idle, so only its monitor can learn of them.
	eventually(t, "the client to know another member", func() bool {
		client.topology.mu.Lock()
		defer client.topology.mu.Unlock()
		return len(client.topology.members) > 1
	})
	first.kill()
	equal(t, try(items.Update(ctx, "k0", M{"$inc": M{"n": 1}}))(t).N, 1)
}

func (c *cluster) countThrough(t *testing.T, client *Client, failovers int) {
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
			ok(t, leader.process.Process.Signal(syscall.SIGSTOP))
		} else {
			leader.kill()
		}
		catchUp(counts[0].Load()+3, counts[1].Load()+10)
		leader.kill()
		leader.start(t)
	}
	stop()
	catchUp(counts[0].Load(), counts[1].Load())
	equal(t, try(items.FindAll(ctx, nil, WithSort("_id"), WithReadConcern(ReadConcernLinearizable)))(t),
		[]item{{"k0", int(counts[0].Load())}, {"k1", 1 + int(counts[1].Load())}})
}

func only(n *testNode) func(*Config) {
	return func(config *Config) {
		dial := config.DialContext
		config.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			if address != n.address() {
				return nil, errors.New("this client reaches only " + n.name)
			}
			return dial(ctx, network, address)
		}
	}
}
