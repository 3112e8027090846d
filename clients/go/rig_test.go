package nexadb

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"net"
	"os"
	"os/exec"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// patience bounds every wait. It is only reached when a test fails.
const patience = 2 * time.Minute

var (
	ctx    = context.Background()
	isSoak = os.Getenv("NEXA_SOAK") == "1"

	shared      string
	startShared sync.Once
	collections atomic.Int64
)

func TestMain(m *testing.M) {
	process := exec.Command("../../Tests/e2e/launcher.sh")
	process.Stderr = os.Stderr
	launcher.requests, launcher.responses = must(process.StdinPipe()), bufio.NewReader(must(process.StdoutPipe()))
	must(0, process.Start())
	code := m.Run()
	launcher.requests.Close()
	must(0, process.Wait())
	os.Exit(code)
}

// must is for the steps that set a test up; try is for the calls under test.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// try returns a function, because a call with several results cannot have further arguments.
func try[T any](value T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		ok(t, err)
		return value
	}
}

func errOf[T any](_ T, err error) error { return err }

func ok(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T any](t testing.TB, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %#v, want %#v", got, want)
	}
}

func fails(t testing.TB, err, kind error, mentions ...string) {
	t.Helper()
	if !errors.Is(err, kind) {
		t.Fatalf("got the error %v, want %v", err, kind)
	}
	for _, text := range mentions {
		if !strings.Contains(err.Error(), text) {
			t.Fatalf("the error %q does not mention %q", err, text)
		}
	}
}

func eventually(t testing.TB, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

func within(t testing.TB, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(ctx, d)
	t.Cleanup(cancel)
	return ctx
}

func seeded(t testing.TB) *rand.Rand {
	seed, err := strconv.ParseInt(os.Getenv("NEXA_TEST_SEED"), 10, 64)
	if err != nil {
		seed = 1
	}
	t.Logf("NEXA_TEST_SEED=%d", seed)
	return rand.New(rand.NewSource(seed))
}

// together runs work in several goroutines, and fails the test with their errors.
func together(t testing.TB, count int, work func(i int) error) {
	t.Helper()
	errs := make(chan error)
	for i := 0; i < count; i++ {
		go func(i int) { errs <- work(i) }(i)
	}
	for i := 0; i < count; i++ {
		if err := <-errs; err != nil {
			t.Error(err)
		}
	}
}

// The launcher starts the nodes, and kills them when its input ends: Tests/e2e/rig/launcher.py.
var launcher struct {
	sync.Mutex
	requests  io.WriteCloser
	responses *bufio.Reader
}

// launch sends a request to the launcher, and returns its results.
func launch(t testing.TB, command string, arguments ...string) []string {
	t.Helper()
	launcher.Lock()
	defer launcher.Unlock()
	try(fmt.Fprintln(launcher.requests, strings.Join(append([]string{command}, arguments...), "\t")))(t)
	words := strings.Split(strings.TrimSuffix(try(launcher.responses.ReadString('\n'))(t), "\n"), "\t")
	if words[0] != "ok" {
		t.Fatal(words)
	}
	return words[1:]
}

// startNode returns the address of a node that is killed when the test ends.
func startNode(t testing.TB, flags ...string) string {
	address := launch(t, "node")[0]
	t.Cleanup(func() { launch(t, "kill", address) })
	launch(t, "start", append([]string{address}, flags...)...)
	return address
}

func sharedAddress(t testing.TB) string {
	startShared.Do(func() {
		shared = launch(t, "node")[0]
		launch(t, "start", shared)
	})
	return shared
}

// open returns a client that is patient enough for a loaded machine, unless the URI says otherwise.
func open(t testing.TB, uri string, changes ...func(*Config)) *Client {
	t.Helper()
	config := try(ParseConfig(uri))(t)
	if !strings.Contains(uri, "MS=") {
		config.Timeout, config.ServerSelectionTimeout = patience, patience
	}
	for _, change := range changes {
		change(config)
	}
	client := try(NewClient(config))(t)
	t.Cleanup(func() { client.Close() })
	return client
}

func connect(t testing.TB, changes ...func(*Config)) *Client {
	return open(t, "nexadb://"+sharedAddress(t), changes...)
}

func uniqueName() string { return fmt.Sprint("c", collections.Add(1)) }

// fresh returns an empty collection on the shared node, and lets the test run in parallel.
func fresh[T any](t *testing.T, changes ...func(*Config)) *Collection[T] {
	t.Parallel()
	return NewCollection[T](connect(t, changes...), uniqueName())
}

type item struct {
	ID string `nexadb:"_id,omitempty"`
	N  int    `nexadb:"n"`
}

// fill stores the documents k0, k1, ... with n = 0, 1, ...
func fill(t testing.TB, c *Collection[item], count int) {
	items := make([]item, count)
	for i := range items {
		items[i] = item{fmt.Sprint("k", i), i}
	}
	try(c.InsertMany(ctx, items))(t)
}

// A tap controls the sockets of a client. It can hold back or lose what the node sends.
type tap struct {
	hold sync.RWMutex
	// loseAfter is a command. The connection that next sends it is closed when a response arrives.
	loseAfter atomic.Int32
	// loseInstead is a command. The connection that next tries to send it is closed.
	loseInstead atomic.Int32
	written     atomic.Int64
}

type tappedSocket struct {
	net.Conn
	tap      *tap
	isDoomed atomic.Bool
}

func (p *tap) install(config *Config) {
	dial := config.DialContext
	config.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		socket, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &tappedSocket{Conn: socket, tap: p}, nil
	}
}

func (s *tappedSocket) Write(b []byte) (int, error) {
	s.tap.written.Add(int64(len(b)))
	if len(b) > headerSize && string(b[:len(magic)]) == magic {
		if s.tap.loseInstead.CompareAndSwap(int32(b[5]), 0) {
			s.Close()
		} else if s.tap.loseAfter.CompareAndSwap(int32(b[5]), 0) {
			s.isDoomed.Store(true)
		}
	}
	return s.Conn.Write(b)
}

func (s *tappedSocket) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	s.tap.hold.RLock()
	defer s.tap.hold.RUnlock()
	if s.isDoomed.Load() {
		s.Close()
		return 0, net.ErrClosed
	}
	return n, err
}

// ticketsInUse returns the number of requests that await a response, and of open connections.
func ticketsInUse(c *Client) (tickets, conns int) {
	c.topology.mu.Lock()
	defer c.topology.mu.Unlock()
	for conn := range c.topology.conns {
		tickets += int(conn.load.Load())
	}
	return tickets, len(c.topology.conns)
}

func isIdle(c *Client) func() bool {
	return func() bool {
		tickets, _ := ticketsInUse(c)
		return tickets == 0
	}
}
