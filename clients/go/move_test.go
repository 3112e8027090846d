package nexadb

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// move runs the tool until the database is on the target.
func move(t testing.TB, database, source, target string) {
	t.Helper()
	launch(t, "run", "move", database, "--host", source, "--to", target)
}

var plusOne = M{"$inc": M{"n": 1}}

// A shop is a database of its own on the source, whose collection "items" has k0 to k9.
type shop struct {
	t                    *testing.T
	name, source, target string
}

func newShop(t *testing.T, source, target string) shop {
	s := shop{t, uniqueName(), source, target}
	fill(t, s.items(), 10)
	return s
}

// items returns the collection through a new client that knows only the source.
func (s shop) items(changes ...func(*Config)) *Collection[item] {
	return NewCollection[item](open(s.t, "nexadb://"+s.source+"/"+s.name, changes...), "items")
}

func (s shop) leave()    { move(s.t, s.name, s.source, s.target) }
func (s shop) comeBack() { move(s.t, s.name, s.target, s.source) }

func TestMoves(t *testing.T) {
	t.Parallel()
	source, target := startNode(t), startNode(t)
	for name, test := range map[string]func(*testing.T, shop){
		"every kind of call follows":           everyCallFollows,
		"work is exact there and back":         workIsExact,
		"a lagging consumer gets every change": aLaggingConsumerCatchesUp,
		"a write in doubt stays":               aWriteInDoubtStays,
		"a commit in doubt stays":              aCommitInDoubtStays,
		"nothing spans clusters":               nothingSpansClusters,
		"a cluster may have two names":         aClusterMayHaveTwoNames,
		"a directory's redirect is remembered": aRedirectFromADirectoryIsRemembered,
		"an unreachable cluster is forgotten":  anUnreachableClusterIsForgotten,
	} {
		test := test
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newShop(t, source, target))
		})
	}
}

func everyCallFollows(t *testing.T, s shop) {
	notes := NewCollection[M](s.items().client, "notes")
	try(notes.Insert(ctx, M{"body": "red mug", "vector": Vector{1, 0}}))(t)
	try(notes.CreateIndex(ctx, Sort{"body"}, WithTextIndex(TextIndex{})))(t)
	s.leave()
	asNotes := func(c *Collection[item]) *Collection[M] { return NewCollection[M](c.client, "notes", c.defaults...) }
	database := WithDatabase(s.name)
	calls := []func(*Collection[item]){
		func(c *Collection[item]) { equal(t, try(c.Get(ctx, "k3"))(t).N, 3) },
		func(c *Collection[item]) { ok(t, c.Put(ctx, "k3", item{N: 3})) },
		func(c *Collection[item]) { equal(t, len(try(c.Find(ctx, nil, WithBatchSize(2)).Collect())(t)), 10) },
		func(c *Collection[item]) {
			equal(t, try(Aggregate[item](ctx, c, []M{{"$count": "n"}}).Collect())(t)[0].N, 10)
		},
		func(c *Collection[item]) { equal(t, len(try(asNotes(c).TextSearch(ctx, "mug"))(t)), 1) },
		func(c *Collection[item]) { equal(t, len(try(asNotes(c).VectorSearch(ctx, Vector{1, 0}))(t)), 1) },
		func(c *Collection[item]) {
			equal(t, try(c.client.ListCollections(ctx, database))(t), []string{"items", "notes"})
		},
		func(c *Collection[item]) { try(c.CreateIndex(ctx, Sort{"n"}))(t) },
		func(c *Collection[item]) { equal(t, try(c.UpdateMany(ctx, M{}, M{"seen": true}))(t).Matched, 10) },
		func(c *Collection[item]) {
			w := c.BulkWriter()
			ok(t, w.Add(ctx, PutOp("k4", item{N: 4})))
			equal(t, try(w.Flush(ctx))(t).Written, 1)
		},
		func(c *Collection[item]) {
			p := c.Pipeline()
			p.Get("k1")
			p.Get("k2")
			ok(t, p.Exec(ctx))
			equal(t, try(p.Result(1))(t).N, 2)
		},
		func(c *Collection[item]) {
			w := try(c.OpenChannel(ctx, "feed", ChannelConfig{}))(t)
			ok(t, w.Add(PutOp("k5", item{N: 5})))
			ok(t, w.Advance(ctx, "1"))
			ok(t, w.Close(ctx))
		},
		func(c *Collection[item]) { ok(t, increment(c, new(int))) },
		func(c *Collection[item]) {
			ok(t, c.client.View(ctx, func(tx *Tx) error { return errOf(c.In(tx).Get(ctx, "k6")) }))
		},
		func(c *Collection[item]) {
			stream := try(c.Watch(ctx, WithLive(), WithFilter(M{"_id": "k7"})))(t)
			defer stream.Close()
			equal(t, try(stream.Next(within(t, patience)))(t).Key, "k7")
		},
	}
	for _, call := range calls {
		for _, c := range []*Collection[item]{s.items(), NewCollection[item](open(t, "nexadb://"+s.source), "items", database)} {
			// The first call is redirected, and the second is routed.
			call(c)
			equal(t, c.client.router.ownerOf(s.name).nodes[0].address, s.target)
			call(c)
			ok(t, c.client.Transact(ctx, func(*Tx) error { return nil }))
			equal(t, contains(try(c.client.ListDatabases(ctx))(t), s.name), false)
			c.client.Close()
			fails(t, errOf(c.Get(ctx, "k0")), ErrClosed)
		}
	}
	equal(t, try(s.items().Get(ctx, "k0"))(t).N, 4)
}

func workIsExact(t *testing.T, s shop) {
	items := s.items()
	client := items.client
	stream := try(items.Watch(ctx, WithConsumer("audit")))(t)
	defer stream.Close()
	live := try(s.items().Watch(ctx, WithLive(), WithFilter(M{"_id": "k0"})))(t)
	defer live.Close()
	accounts, feed := NewCollection[item](client, "accounts"), NewCollection[item](client, "feed")
	fill(t, accounts, 2)
	channel := try(feed.OpenChannel(ctx, "feed", ChannelConfig{BatchSize: 1}))(t)
	// Few of them match, so a change is long and writes less than a move can follow.
	const stockSize, matches = 2000, 20
	stock := NewCollection[item](client, "stock")
	stocked := make([]item, stockSize)
	for i := 0; i < stockSize; i += stockSize / matches {
		stocked[i].N = 1
	}
	try(stock.InsertMany(ctx, stocked))(t)
	var counts [4]atomic.Int64
	work := []func() error{
		func() error { return errOf(items.Update(ctx, "k0", plusOne)) },
		func() error {
			return client.Transact(ctx, func(tx *Tx) error {
				if _, err := accounts.In(tx).Update(ctx, "k0", M{"$inc": M{"n": -1}}); err != nil {
					return err
				}
				return errOf(accounts.In(tx).Update(ctx, "k1", plusOne))
			})
		},
		func() error {
			if err := channel.Insert(item{}); err != nil {
				return err
			}
			return channel.Advance(ctx, fmt.Sprint(counts[2].Load()))
		},
		func() error { return errOf(stock.UpdateMany(ctx, M{"n": M{"$gt": 0}}, plusOne)) },
	}
	var isOver atomic.Bool
	done := make(chan struct{})
	stop := func() {
		isOver.Store(true)
		<-done
	}
	defer stop()
	go func() {
		defer close(done)
		together(t, len(work), func(i int) (err error) {
			for ; err == nil && !isOver.Load(); counts[i].Add(1) {
				err = work[i]()
			}
			return err
		})
	}()
	seen, wait := 0, within(t, patience)
	catchUp := func(count int64) {
		for seen < int(count) {
			seen++
			equal(t, try(stream.Next(wait))(t).Document.N, seen)
		}
		ok(t, stream.Ack(ctx))
	}
	for _, step := range []func(){func() {}, s.leave, s.comeBack} {
		step()
		for i := range counts {
			goal := counts[i].Load() + 10
			eventually(t, "progress", func() bool { return counts[i].Load() >= goal || t.Failed() })
		}
		catchUp(counts[0].Load())
	}
	stop()
	ok(t, channel.Close(ctx))
	catchUp(counts[0].Load())
	equal(t, try(items.Get(ctx, "k0"))(t).N, seen)
	transfers := int(counts[1].Load())
	equal(t, try(accounts.FindAll(ctx, nil, WithSort("_id")))(t), []item{{"k0", -transfers}, {"k1", 1 + transfers}})
	equal(t, try(feed.Count(ctx, nil))(t), counts[2].Load())
	equal(t, try(stock.Count(ctx, M{"n": 1 + counts[3].Load()}))(t), matches)
	// The match is read while the counter runs, so it starts at any value.
	first := try(live.Next(wait))(t).Document.N
	equal(t, try(live.Next(wait))(t).Type, ChangeTypeReady)
	for n := first + 1; n <= seen; n++ {
		equal(t, try(live.Next(wait))(t).Document.N, n)
	}
}

func aLaggingConsumerCatchesUp(t *testing.T, s shop) {
	items := s.items()
	try(items.client.CreateConsumer(ctx, "mail"))(t)
	for _, step := range []func(){s.leave, s.comeBack, s.leave, func() {}} {
		try(items.Update(ctx, "k0", plusOne))(t)
		step()
	}
	for n := 1; n <= 4; n++ {
		// Each change is read by a new stream, which starts at the acknowledged one.
		stream := try(items.Watch(ctx, WithConsumer("mail")))(t)
		equal(t, try(stream.Next(within(t, patience)))(t).Document.N, n)
		equal(t, items.client.router.ownerOf(s.name) == items.client.topology, false)
		ok(t, stream.Ack(ctx))
		stream.Close()
	}
}

// A barrier fails the new connections to one address while it is closed.
type barrier struct {
	address  string
	isClosed atomic.Bool
}

func (b *barrier) install(config *Config) {
	dial := config.DialContext
	config.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		if address == b.address && b.isClosed.Load() {
			return nil, errors.New("connection refused")
		}
		return dial(ctx, network, address)
	}
}

// inDoubt loses the response to an increment of k0, and lets the client retry only after a change
// stream has told it of the move.
func (s shop) inDoubt(lost Command, write func(*Collection[item]) error) {
	t, sockets, gate := s.t, new(tap), &barrier{address: s.source}
	items := s.items(sockets.install, gate.install)
	stream := try(items.Watch(ctx))(t)
	defer stream.Close()
	gate.isClosed.Store(true)
	sockets.loseAfter.Store(int32(lost))
	outcome := make(chan error, 1)
	go func() { outcome <- write(items) }()
	equal(t, try(stream.Next(within(t, patience)))(t).Document.N, 1)
	s.leave()
	try(s.items().Update(ctx, "k1", plusOne))(t)
	equal(t, try(stream.Next(within(t, patience)))(t).Key, "k1")
	equal(t, len(outcome), 0)
	gate.isClosed.Store(false)
	ok(t, <-outcome)
	equal(t, try(items.Get(ctx, "k0"))(t).N, 1)
}

func aWriteInDoubtStays(_ *testing.T, s shop) {
	s.inDoubt(CommandUpdate, func(c *Collection[item]) error { return errOf(c.Update(ctx, "k0", plusOne)) })
}

func aCommitInDoubtStays(_ *testing.T, s shop) {
	s.inDoubt(commandCommit, func(c *Collection[item]) error { return increment(c, new(int)) })
}

func nothingSpansClusters(t *testing.T, s shop) {
	stays, follows := newShop(t, s.source, s.target), newShop(t, s.source, s.target)
	s.leave()
	follows.leave()
	both := func(client *Client, first, second string) error {
		return client.Transact(ctx, func(tx *Tx) (err error) {
			for _, name := range []string{first, second} {
				if err == nil {
					err = errOf(NewCollection[item](client, "items", WithDatabase(name)).In(tx).Update(ctx, "k0", plusOne))
				}
			}
			return err
		})
	}
	for _, names := range [][2]string{{s.name, stays.name}, {stays.name, s.name}} {
		client := s.items().client
		for i := 0; i < 2; i++ {
			err := both(client, names[0], names[1])
			fails(t, err, ErrServer, `"`+s.name+`"`, `"`+stays.name+`"`, "cannot span clusters")
			equal(t, asError(err).Code, "UNSUPPORTED")
		}
	}
	fails(t, s.items().Rename(ctx, "other", WithToDatabase(stays.name)), ErrServer, "cannot span clusters")
	fails(t, s.items().client.RenameDatabase(ctx, s.name, uniqueName()), ErrServer, "cannot span clusters")
	fails(t, stays.items().Rename(ctx, "other", WithToDatabase(s.name)), ErrMoved, s.name)
	// The client has yet to learn that the second database is on the same cluster.
	ok(t, both(s.items().client, s.name, follows.name))
	for each, want := range map[shop]int{s: 1, follows: 1, stays: 0} {
		equal(t, try(each.items().Get(ctx, "k0"))(t).N, want)
	}
	ok(t, s.items().Rename(ctx, "other", WithToDatabase(follows.name)))
}

func aClusterMayHaveTwoNames(t *testing.T, s shop) {
	stays := newShop(t, s.source, s.target)
	items := NewCollection[item](open(t, "nexadb://"+strings.Replace(s.source, "127.0.0.1", "localhost", 1)+"/"+s.name), "items")
	for _, step := range []func(){s.leave, s.comeBack} {
		step()
		try(items.Get(ctx, "k0"))(t)
	}
	equal(t, len(items.client.router.clusters), 3)
	other := NewCollection[item](items.client, "items", WithDatabase(stays.name))
	for _, both := range [][]*Collection[item]{{items, other}, {other, items}} {
		ok(t, items.client.Transact(ctx, func(tx *Tx) error {
			if _, err := both[0].In(tx).Update(ctx, "k0", plusOne); err != nil {
				return err
			}
			return errOf(both[1].In(tx).Update(ctx, "k0", plusOne))
		}))
	}
	ok(t, items.Rename(ctx, "other", WithToDatabase(stays.name)))
}

// directory plays a cluster that knows where a database is without having had it, so it has no
// position. It returns its address, and counts its redirects.
func directory(t *testing.T, database, owner string, generation int64, redirects *atomic.Int64) string {
	return withDirectory(t, func(c *call) {
		redirects.Add(1)
		c.respond(responseError, position{}, redirectTo(database, owner, generation))
	})
}

// withDirectory plays a node that has a directory, and returns its address.
func withDirectory(t *testing.T, respond func(*call)) string {
	listener := try(net.Listen("tcp", "127.0.0.1:0"))(t)
	s, done := &script{t: t, calls: make(chan *call, 100), hasDirectory: true}, make(chan struct{})
	t.Cleanup(func() {
		listener.Close()
		close(done)
	})
	go func() {
		for socket, err := listener.Accept(); err == nil; socket, err = listener.Accept() {
			go s.serve(socket, "single")
		}
	}()
	go func() {
		for {
			select {
			case <-done:
				return
			case c := <-s.calls:
				if c.command == commandBegin {
					c.succeed(M{})
				} else if c.id != nil && c.command != commandAbort {
					respond(c)
				}
			}
		}
	}()
	return listener.Addr().String()
}

func TestAClusterWithADirectoryGetsASecondDatabaseUnchecked(t *testing.T) {
	t.Parallel()
	var redirects, refusals atomic.Int64
	elsewhere := withDirectory(t, func(*call) { t.Error("the redirect of a second database was followed") })
	owner := withDirectory(t, func(c *call) {
		if c.fields["to"] == "far" || c.fields["database"] == "far" {
			refusals.Add(1)
			c.respond(responseError, position{}, redirectTo("far", elsewhere, 0))
		} else {
			c.succeed(M{"count": 0})
		}
	})
	client := open(t, "nexadb://"+directory(t, "shop", owner, 0, &redirects))
	both := func(second string) error {
		return client.Transact(ctx, func(tx *Tx) error {
			ok(t, errOf(NewCollection[item](client, "items", WithDatabase("shop")).In(tx).Count(ctx, nil)))
			return errOf(NewCollection[item](client, "items", WithDatabase(second)).In(tx).Count(ctx, nil))
		})
	}
	ok(t, client.RenameDatabase(ctx, "shop", "new"))
	ok(t, both("new"))
	fails(t, client.RenameDatabase(ctx, "shop", "far"), ErrMoved)
	equal(t, asError(both("far")).Code, "UNSUPPORTED")
	equal(t, []int64{redirects.Load(), refusals.Load()}, []int64{1, 2})
}

func aRedirectFromADirectoryIsRemembered(t *testing.T, s shop) {
	for _, generations := range [][]int64{{0}, {3}, {2, 0}} {
		for _, first := range []func(c *Collection[item], name string){
			func(c *Collection[item], _ string) { ok(t, c.Put(ctx, "k", item{})) },
			func(c *Collection[item], name string) { ok(t, c.client.CreateDatabase(ctx, name)) },
			func(c *Collection[item], _ string) {
				ok(t, c.client.Transact(ctx, func(tx *Tx) error { return c.In(tx).Put(ctx, "k", item{}) }))
			},
			func(c *Collection[item], name string) {
				ok(t, shop{t: t, name: name, source: s.target}.items().Put(ctx, "k", item{}))
				try(c.Watch(ctx))(t).Close()
			},
		} {
			var redirects atomic.Int64
			fresh := shop{t: t, name: uniqueName(), source: s.target}
			for i := len(generations) - 1; i >= 0; i-- {
				fresh.source = directory(t, fresh.name, fresh.source, generations[i], &redirects)
			}
			items := fresh.items()
			first(items, fresh.name)
			ok(t, items.Put(ctx, "later", item{N: 1}))
			equal(t, try(items.Get(ctx, "later"))(t).N, 1)
			equal(t, redirects.Load(), int64(len(generations)))
		}
	}
}

func anUnreachableClusterIsForgotten(t *testing.T, s shop) {
	s.target = startNode(t)
	items := s.items(func(config *Config) { config.ServerSelectionTimeout = time.Second })
	s.leave()
	eventually(t, "a read from the target", func() bool { return errOf(items.Get(ctx, "k1")) == nil })
	owner := items.client.router.ownerOf(s.name)
	s.comeBack()
	launch(t, "kill", s.target)
	eventually(t, "the connection to end", func() bool {
		owner.mu.Lock()
		defer owner.mu.Unlock()
		return len(owner.conns) == 0
	})
	equal(t, try(items.Update(ctx, "k1", plusOne))(t).N, 2)
	equal(t, items.client.router.ownerOf(s.name) == items.client.topology, true)
}

func TestFollowersOfTheTargetShowEarlierWrites(t *testing.T) {
	t.Parallel()
	c := cluster(launch(t, "cluster"))
	t.Cleanup(func() {
		for _, address := range c {
			launch(t, "kill", address)
		}
	})
	c.settle(t)
	s := newShop(t, startNode(t), strings.Join(c, ","))
	items := s.items(func(config *Config) { config.ReadPreference, config.WriteConcern = Secondary, 1 })
	try(items.Update(ctx, "k0", plusOne))(t)
	s.leave()
	for n := 1; n < 20; n++ {
		equal(t, try(items.Get(ctx, "k0"))(t).N, n)
		equal(t, items.client.router.ownerOf(s.name).session.readPosition() != position{}, true)
		try(items.Update(ctx, "k0", plusOne))(t)
	}
	ok(t, items.client.View(ctx, func(tx *Tx) error {
		equal(t, try(items.In(tx).Get(ctx, "k0"))(t).N, 20)
		equal(t, tx.conn.info.Role, "follower")
		return nil
	}))
	equal(t, items.client.topology.session.readPosition(), position{})
}

func redirectTo(database, address string, generation int64) M {
	return M{"code": "MOVED", "error": "moved", "database": database, "cluster": []any{address}, "generation": generation}
}

func TestRedirectsInACircleBackOffAndEndWithTheLast(t *testing.T) {
	t.Parallel()
	s := &script{t: t, calls: make(chan *call)}
	client := open(t, "nexadb://single/shop", func(config *Config) {
		config.DialContext = func(context.Context, string, string) (net.Conn, error) {
			client, server := net.Pipe()
			go s.serve(server, "single")
			return client, nil
		}
	})
	ok(t, client.Ping(ctx))
	outcome, limited := make(chan error), within(t, time.Second)
	go func() { outcome <- errOf(NewCollection[M](client, "c").Get(limited, "k")) }()
	for count := 0; ; count++ {
		select {
		case c := <-s.calls:
			c.respond(responseError, position{}, redirectTo("shop", []string{"other", "single"}[count%2], 1))
		case err := <-outcome:
			fails(t, err, ErrMoved)
			equal(t, count > 1 && count < 20, true)
			return
		}
	}
}

func TestTheRouterIsBoundedAndKeepsTheLatestMove(t *testing.T) {
	t.Parallel()
	r := &open(t, "nexadb://home", func(config *Config) {
		config.DialContext = func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }
	}).router
	follow := func(database, address string, generation int64) error {
		_, _, err := r.follow(&Error{Details: redirectTo(database, address, generation)}, nil)
		return err
	}
	ok(t, follow("shop", "host1", 2))
	ok(t, follow("shop", "home", 1))
	equal(t, r.ownerOf("shop") == r.clusters[1], true)
	fails(t, follow("shop", "not a host", 3), ErrProtocol)
	for i := 1; i < clustersMax; i++ {
		ok(t, follow("shop", fmt.Sprint("host", i), 3))
	}
	fails(t, follow("shop", "beyond", 3), ErrServer, "256 clusters")
	for i := 0; i < routesMax+10; i++ {
		r.remember(fmt.Sprint("d", i), route{owner: r.home})
	}
	count := 0
	r.routes.Range(func(_, _ any) bool { count++; return true })
	equal(t, count, routesMax)
}
