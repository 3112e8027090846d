package nexadb

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"nexadb.example/nexadb/internal/codec"
)

// A call is a request to a scripted member, whose host name is its role.
type call struct {
	role    string
	command Command
	fields  M
	socket  net.Conn
	id      []byte
}

func (c *call) respond(kind byte, at position, payload any) {
	b := append([]byte(magic), kind, 0, 0, 0, 0, 0, 0)
	if c.id != nil {
		b[7] = flagRequestID | flagToken
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(append(b, c.id...), at.epoch), at.lsn)
	}
	b = must(codec.Append(b, payload, codec.Plain, depthMax))
	endFrame(b)
	_, _ = c.socket.Write(b)
}

func (c *call) succeed(payload M) { c.respond(responseSuccess, position{}, payload) }
func (c *call) fail(code string) {
	c.respond(responseError, position{}, M{"code": code, "error": "scripted"})
}

// A script plays a leader and a follower in memory, for responses that a real node gives only after
// a fault or at a certain moment. The test takes each call and responds to it.
type script struct {
	t        *testing.T
	items    *Collection[item]
	calls    chan *call
	refuses  atomic.Bool // logins
	refusals atomic.Int32
	// passesAll also hands the test STATUS and PING.
	passesAll    bool
	dialDeadline atomic.Pointer[time.Time] // of the latest dial that had one
}

func play(t *testing.T, hostsAndOptions string) *script {
	t.Parallel()
	s := &script{t: t, calls: make(chan *call, 100)}
	s.items = NewCollection[item](open(t, "nexadb://"+hostsAndOptions, func(config *Config) {
		config.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) {
			if deadline, ok := ctx.Deadline(); ok {
				s.dialDeadline.Store(&deadline)
			}
			client, server := net.Pipe()
			go s.serve(server, strings.Split(address, ":")[0])
			return client, nil
		}
	}), "items")
	return s
}

func (s *script) serve(socket net.Conn, role string) {
	for header := make([]byte, headerSize); errOf(io.ReadFull(socket, header)) == nil; {
		c := &call{role: role, command: Command(header[5]), socket: socket}
		body := make([]byte, binary.BigEndian.Uint32(header[8:]))
		if errOf(io.ReadFull(socket, body)) != nil {
			return
		} else if header[7]&flagRequestID != 0 {
			c.id, body = body[:4], body[4:]
		}
		if body[0]&0xf0 == 0x90 {
			// A compact request is an array.
			c.fields = M{"compact": body}
		} else if err := codec.Decode(body, &c.fields); err != nil {
			panic(err)
		}
		switch {
		case c.command == commandConnect && s.refuses.Load():
			s.refusals.Add(1)
			c.fail("UNAUTHENTICATED")
		case c.command == commandConnect:
			c.succeed(M{"version": Version, "node_id": role, "role_in_cluster": role, "epoch": 1, "features": c.fields["features"]})
		case (c.command == CommandStatus || c.command == CommandPing) && !s.passesAll || c.command == commandCancel:
			c.succeed(M{})
		default:
			s.calls <- c
		}
	}
}

func (s *script) next() *call {
	s.t.Helper()
	select {
	case c := <-s.calls:
		return c
	case <-time.After(patience):
		s.t.Fatal("timed out waiting for a request")
		return nil
	}
}

// start runs an operation in the background, and returns a function that waits for its error.
func (s *script) start(operation func() error) func() error {
	done := make(chan error, 1)
	go func() { done <- operation() }()
	return func() error {
		s.t.Helper()
		select {
		case err := <-done:
			return err
		case c := <-s.calls:
			s.t.Fatalf("unexpected request %#x: %v", c.command, c.fields)
			return nil
		}
	}
}

func (s *script) get(opts ...Option) func() error {
	return s.start(func() error { return errOf(s.items.Get(ctx, "k", opts...)) })
}

func (s *script) writeAt(at position, opts ...Option) *call {
	wait := s.start(func() error { return s.items.Delete(ctx, "k", opts...) })
	c := s.next()
	c.respond(responseSuccess, at, M{})
	ok(s.t, wait())
	return c
}

// readAfter takes a read, which must require a position.
func (s *script) readAfter(want position) *call {
	s.t.Helper()
	c := s.next()
	var got position
	if pair, _ := c.fields["after"].([]any); pair != nil {
		got = position{uint64(pair[0].(int64)), uint64(pair[1].(int64))}
	}
	equal(s.t, got, want)
	return c
}

func TestALostPositionOfAReadIsDropped(t *testing.T) {
	s := play(t, "leader,follower?readPreference=secondary")
	s.writeAt(position{1, 5})
	wait := s.get()
	s.readAfter(position{1, 5}).respond(responseSuccess, position{1, 9}, M{})
	ok(t, wait())
	wait = s.get()
	s.readAfter(position{1, 9}).fail("TOKEN_LOST")
	s.readAfter(position{1, 5}).succeed(M{})
	ok(t, wait())
}

func TestALostWriteIsReportedOnceAndSparesANewerOne(t *testing.T) {
	s := play(t, "leader,follower?readPreference=secondary")
	s.writeAt(position{1, 5})
	waitFirst, first := s.get(), s.readAfter(position{1, 5})
	waitSecond, second := s.get(), s.readAfter(position{1, 5})
	first.fail("TOKEN_LOST")
	fails(t, waitFirst(), ErrStaleRead, "TOKEN_LOST")
	wait := s.get()
	s.readAfter(position{}).succeed(M{})
	ok(t, wait())
	s.writeAt(position{2, 5})
	second.fail("TOKEN_LOST")
	s.readAfter(position{2, 5}).succeed(M{})
	ok(t, waitSecond())
}

func TestALostResumeTokenSparesThePositionOfWrites(t *testing.T) {
	s := play(t, "leader")
	s.writeAt(position{1, 5})
	wait := s.start(func() error { return errOf(s.items.Watch(ctx, WithResumeAfter([]byte("old")))) })
	s.next().fail("TOKEN_LOST")
	fails(t, wait(), ErrStaleRead)
	wait = s.get()
	s.readAfter(position{1, 5}).succeed(M{})
	ok(t, wait())
}

func TestCorruptionIsRetriedOnTheLeader(t *testing.T) {
	s := play(t, "leader,follower?readPreference=secondary")
	wait := s.get()
	first := s.next()
	first.fail("CORRUPTION")
	second := s.next()
	second.succeed(M{})
	ok(t, wait())
	equal(t, []string{first.role, second.role}, []string{"follower", "leader"})

	wait = s.start(func() error { return s.items.Delete(ctx, "k") })
	first = s.next()
	first.fail("CORRUPTION")
	for retries := 0; retries < 5; retries++ {
		retry := s.next()
		equal(t, retry.fields["op_id"].([]byte), first.fields["op_id"].([]byte))
		retry.fail("CORRUPTION")
	}
	fails(t, wait(), ErrUnknownOutcome, "CORRUPTION")
}

func TestZeroOptionsMeanWhatTheyDoInConfig(t *testing.T) {
	s := play(t, "leader?w=1&maxStalenessSeconds=5")
	equal(t, s.writeAt(position{}).fields["w"], any(int64(1)))
	equal(t, s.writeAt(position{}, WithWriteConcern(0)).fields["w"], nil)
	wait, read := s.get(WithMaxStaleness(0)), s.next()
	read.succeed(M{})
	ok(t, wait())
	equal(t, read.fields["max_staleness_ms"], nil)
}

func TestAnInterruptedUpdateManyUpsertsOnlyIfNothingMatched(t *testing.T) {
	s := play(t, "leader")
	var result WriteResult
	wait := s.start(func() (err error) {
		result, err = s.items.UpdateMany(ctx, M{}, M{"n": 1}, WithUpsert(true))
		return err
	})
	var sent []any
	for _, response := range []M{{"next": "a"}, {"matched": 2, "next": "b"}, {"done": true}} {
		c := s.next()
		sent = append(sent, c.fields["start_after"], c.fields["upsert"])
		c.succeed(response)
	}
	ok(t, wait())
	equal(t, sent, []any{nil, true, "a", true, "b", nil})
	equal(t, result, WriteResult{Matched: 2})
}

func TestUpdateManyKeepsItsPlaceWhenItFails(t *testing.T) {
	s := play(t, "leader")
	var result WriteResult
	resume := func(ctx context.Context) func() error {
		return s.start(func() (err error) {
			result, err = s.items.UpdateMany(ctx, M{}, M{"n": 1}, WithStartAfter("a"))
			return err
		})
	}
	wait := resume(ctx)
	s.next().fail("READ_ONLY")
	fails(t, wait(), ErrReadOnly)
	equal(t, result.Next, "a")

	// The node uses up its time. On a loaded machine its response can miss the last second.
	eventually(t, "a response before the deadline", func() bool {
		limited := within(t, 4*time.Second)
		deadline, _ := limited.Deadline()
		wait, c := resume(limited), s.next()
		time.Sleep(time.Until(deadline) - 950*time.Millisecond)
		c.succeed(M{"matched": 1, "next": "b"})
		err := wait()
		fails(t, err, context.DeadlineExceeded)
		return errors.Is(err, ErrIncompleteWrite) && !errors.Is(err, ErrUnknownOutcome)
	})
	equal(t, result, WriteResult{Matched: 1, Next: "b", NextValue: "b"})
}

func TestABulkLoadThatFailsMidwayIsIncomplete(t *testing.T) {
	s := play(t, "leader")
	writer := s.items.BulkWriter()
	flush := func() error {
		if err := writer.Insert(ctx, item{}); err != nil {
			return err
		}
		return errOf(writer.Flush(ctx))
	}
	wait := s.start(flush)
	s.next().succeed(M{"count": 1})
	ok(t, wait())
	wait = s.start(flush)
	s.next().fail("READ_ONLY")
	err := wait()
	fails(t, err, ErrIncompleteWrite, "after 1 operations")
	fails(t, err, ErrReadOnly)
}

func TestARefusedLoginIsNotRepeatedWhileAConnectionWorks(t *testing.T) {
	s := play(t, "ann:old@leader?poolSize=2")
	s.writeAt(position{})
	s.refuses.Store(true)
	for i := 0; i < growthLoad; i++ {
		s.get()
		s.next()
	}
	client := s.items.client
	inspect := func(look func(*node) bool) bool {
		client.topology.mu.Lock()
		defer client.topology.mu.Unlock()
		return look(client.topology.nodes[0])
	}
	eventually(t, "the pool to try to grow", func() bool {
		ok(t, client.Ping(ctx))
		return s.refusals.Load() > 0
	})
	eventually(t, "the next probe to be due", func() bool {
		return inspect(func(n *node) bool { return !n.isProbing && n.isDue(time.Now()) })
	})
	ok(t, client.Ping(ctx))
	equal(t, inspect(func(n *node) bool { return n.isProbing || n.isDueInBackground(time.Now().Add(time.Hour)) }), false)
	equal(t, s.refusals.Load(), 1)
}
