package nexadb

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestLateResponsesReachNobody(t *testing.T) {
	var sockets tap
	c := fresh[item](t, sockets.install)
	fill(t, c, 10)
	p := c.Pipeline()
	p.Get("k1")
	canceled, cancel := context.WithCancel(ctx)
	func() {
		sockets.hold.Lock()
		defer sockets.hold.Unlock()
		fails(t, errOf(c.Get(within(t, 20*time.Millisecond), "k2")), ErrTimeout)
		fails(t, p.Exec(within(t, 20*time.Millisecond)), context.DeadlineExceeded)
		go func() {
			for c.client.inFlight.Load() == 0 {
				time.Sleep(time.Millisecond)
			}
			cancel()
		}()
		fails(t, errOf(c.Get(canceled, "k3")), context.Canceled)
	}()
	fails(t, c.Delete(canceled, "k4"), ErrCanceled)
	p.Reset()
	p.Get("k5")
	ok(t, p.Exec(ctx))
	equal(t, try(p.Result(0))(t).N, 5)
	equal(t, try(c.Get(ctx, "k4"))(t).N, 4)
	eventually(t, "the late responses", isIdle(c.client))
}

func TestRandomDeadlinesNeverMismatchResponses(t *testing.T) {
	c := fresh[item](t, func(config *Config) { config.PoolSize = 2 })
	fill(t, c, 32)
	// The tickets wrap around during the test.
	first := try(c.client.topology.acquire(ctx, time.Time{}, Primary, ""))(t)
	first.mu.Lock()
	first.ticket = ticketMax - 100
	first.mu.Unlock()
	limits, random := make([]time.Duration, 100), seeded(t)
	if isSoak {
		limits = make([]time.Duration, 2000)
	}
	for i := range limits {
		limits[i] = time.Microsecond << random.Intn(16)
	}
	together(t, 32, func(n int) error {
		for _, limit := range append([]time.Duration{patience}, append(limits, patience)...) {
			ctx, cancel := context.WithTimeout(ctx, limit)
			got, err := c.Get(ctx, fmt.Sprint("k", n))
			cancel()
			if err == nil && got.N != n || err != nil && (limit == patience || !errors.Is(err, ErrTimeout)) {
				return fmt.Errorf("reading k%d returned %v, %v", n, got, err)
			}
		}
		return nil
	})
	eventually(t, "the late responses", isIdle(c.client))
}

func TestAWriteWhoseResponseIsLostIsAppliedOnce(t *testing.T) {
	var sockets tap
	c := fresh[item](t, sockets.install)
	fill(t, c, 1)
	sockets.loseAfter.Store(int32(CommandUpdate))
	equal(t, try(c.Update(ctx, "k0", M{"$inc": M{"n": 1}}))(t).N, 1)
	equal(t, sockets.loseAfter.Load(), 0)

	once := NewCollection[item](connect(t, sockets.install, func(c *Config) { c.RetryWrites = false }), c.Name())
	sockets.loseAfter.Store(int32(CommandUpdate))
	err := errOf(once.Update(ctx, "k0", M{"$inc": M{"n": 1}}))
	fails(t, err, ErrUnknownOutcome)
	equal(t, errors.Is(err, ErrConnection), false)
	equal(t, try(c.Get(ctx, "k0"))(t).N, 2)
}

func TestAWriteIsNotRetriedBeyondHalfTheWindow(t *testing.T) {
	info := &nodeInfo{Role: "leader", OpIDWindowSeconds: 600}
	for age, want := range map[time.Duration]bool{4 * time.Minute: true, 6 * time.Minute: false} {
		r := &request{spec: specs[CommandUpdate], opID: []byte{1}}
		r.progress = progress{attempts: 1, isSent: true, sentAt: time.Now().Add(-age)}
		for _, e := range []*Error{{Kind: ErrConnection}, codeError("WRITE_CONCERN_TIMEOUT", "leadership changed")} {
			_, isRetried := r.retryDelay(e, &Config{}, info)
			equal(t, isRetried, want)
		}
		_, isRetried := r.retryDelay(codeError("WRITE_CONCERN_TIMEOUT", "too slow"), &Config{}, info)
		equal(t, isRetried, false)
	}
}

func TestSlowDownDelaysWritesUntilItStops(t *testing.T) {
	var s session
	observe := func(flags uint16) time.Duration {
		s.delayedAt = time.Time{}
		s.observe(&frame{flags: flags}, true)
		return time.Duration(s.delay.Load()) / time.Millisecond
	}
	equal(t, []time.Duration{observe(flagSlowDown), observe(flagSlowDown), observe(0), observe(0)}, []time.Duration{1, 2, 1, 0})
}

func TestAFullQueueAndClose(t *testing.T) {
	var sockets tap
	c := fresh[item](t, sockets.install, func(config *Config) { config.MaxQueue = 1 })
	fill(t, c, 1)
	stream := try(c.Watch(ctx, WithOperations(ChangeTypeDelete)))(t)
	sockets.hold.Lock()
	written, outcome := sockets.written.Load(), make(chan error)
	go func() { outcome <- errOf(c.Insert(ctx, item{})) }()
	eventually(t, "the write to be sent", func() bool {
		return c.client.inFlight.Load() == 1 && sockets.written.Load() > written+40
	})
	fails(t, c.client.Ping(ctx), ErrQueueFull)
	go c.client.Close()
	fails(t, <-outcome, ErrUnknownOutcome, "closed")
	sockets.hold.Unlock()
	c.client.Close()
	fails(t, errOf(c.Insert(ctx, item{})), ErrClosed)
	fails(t, c.Find(ctx, nil).Err(), ErrClosed)
	fails(t, errOf(stream.Next(ctx)), ErrClosed)
	fails(t, c.client.Transact(ctx, func(*Tx) error { return nil }), ErrClosed)
}

func TestThePoolGrowsWithItsLoad(t *testing.T) {
	c := fresh[item](t, func(config *Config) { config.PoolSize = 2 })
	fill(t, c, 100)
	_, conns := ticketsInUse(c.client)
	equal(t, conns, 1)
	for i := 0; i < 16; i++ {
		defer c.Find(ctx, nil, WithBatchSize(1)).Close()
	}
	eventually(t, "a second connection", func() bool {
		ok(t, c.client.Ping(ctx))
		_, conns = ticketsInUse(c.client)
		return conns == 2
	})
}

func TestATransactionWithoutAStreamIsRetriedOnAnOverflowConnection(t *testing.T) {
	c := fresh[item](t)
	fill(t, c, 10)
	for i := 0; i < 16; i++ {
		defer c.Find(ctx, nil, WithBatchSize(1)).Close()
	}
	ok(t, c.client.View(ctx, func(tx *Tx) error {
		return errOf(c.In(tx).Find(ctx, nil, WithBatchSize(1)).Collect())
	}))
}

func TestReadsWithoutAnOverflowConnectionQueueUntilTheirContextEnds(t *testing.T) {
	client := open(t, "nexadb://"+startNode(t, "--max-streams", "1", "--max-connections", "1"))
	c := NewCollection[item](client, "c")
	fill(t, c, 10)
	held := c.Find(ctx, nil, WithBatchSize(1))
	ok(t, held.Err())
	queue := &held.stream.conn.streamQueue
	results := make(chan error)
	for i := 0; i < 3; i++ {
		go func() { results <- errOf(c.Find(ctx, nil, WithBatchSize(1)).Collect()) }()
		eventually(t, "the read to queue", func() bool {
			queue.mu.Lock()
			defer queue.mu.Unlock()
			return len(queue.places) == i+1
		})
	}
	err := c.Find(within(t, 1500*time.Millisecond), nil, WithBatchSize(1)).Err()
	fails(t, err, ErrOverloaded, "max-streams")
	fails(t, err, context.DeadlineExceeded)
	held.Close()
	for i := 0; i < 3; i++ {
		ok(t, <-results)
	}
	equal(t, len(queue.places), 0)
}

func TestSecretsAreNotPrinted(t *testing.T) {
	config := must(ParseConfig("nexadb://ann:hunter2@" + sharedAddress(t)))
	client := try(NewClient(config))(t)
	client.Close()
	printed := fmt.Sprintf("%v %+v %#v %q %+v %#v", config, config, config, config.Password, client, client)
	if printed += string(must(json.Marshal(config.Password))); strings.Contains(printed, "hunter2") {
		t.Fatal(printed)
	}
	fails(t, errOf(NewClient(&Config{})), ErrConfig, "ParseConfig")
}

// selfSigned writes a certificate for 127.0.0.1 and its key.
func selfSigned(t *testing.T) (certificate, key string) {
	private := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
	}
	template.Subject.CommonName = "test"
	write := func(kind string, der []byte) string {
		path := filepath.Join(t.TempDir(), "file.pem")
		ok(t, os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600))
		return path
	}
	return write("CERTIFICATE", must(x509.CreateCertificate(rand.Reader, template, template, &private.PublicKey, private))),
		write("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(private)))
}

func TestTLSAndLogin(t *testing.T) {
	t.Parallel()
	certificate, key := selfSigned(t)
	address := startNode(t, "--tls-cert", certificate, "--tls-key", key, "--tls-ca", certificate)
	identity := "?tlsCertFile=" + certificate + "&tlsKeyFile=" + key
	uri := func(user string) string {
		return "nexadbs://" + user + address + identity + "&tlsCAFile=" + certificate
	}

	// The first user ends the sessions that were opened before it.
	admin := open(t, uri("root:r00t@"))
	ok(t, admin.Ping(ctx))
	try(open(t, uri("")).CreateUser(ctx, "root", "r00t", WithRole(RoleAdmin)))(t)
	user := try(admin.CreateUser(ctx, "reader", "p@ss/w", WithRole(RoleRead)))(t)
	equal(t, try(admin.ListUsers(ctx))(t)["reader"].Role, RoleRead)

	for _, client := range []*Client{
		open(t, uri("reader:p%40ss%2Fw@")), open(t, uri(""), func(c *Config) { c.APIKey = Secret(user.APIKey) }),
	} {
		equal(t, try(NewCollection[M](client, "c").Count(ctx, nil))(t), 0)
		fails(t, errOf(NewCollection[M](client, "c").Insert(ctx, M{})), ErrPermission)
	}
	err := errOf(Connect(ctx, uri("reader:hunter2@")))
	fails(t, err, ErrAuthentication)
	equal(t, strings.Contains(err.Error(), "hunter2"), false)
	fails(t, errOf(open(t, uri("")).ListCollections(ctx)), ErrAuthentication)

	other, _ := selfSigned(t)
	distrustful := open(t, "nexadbs://root:r00t@"+address+identity+"&serverSelectionTimeoutMS=100&tlsCAFile="+other)
	eventually(t, "the handshake to fail", func() bool {
		err := distrustful.Ping(ctx)
		fails(t, err, ErrServerSelection, address)
		return strings.Contains(err.Error(), "x509")
	})
	ok(t, open(t, "nexadbs://root:r00t@"+address+identity+"&tlsInsecure=true", func(c *Config) { c.Logf = t.Logf }).Ping(ctx))
}

func TestTheTraceContextIsSent(t *testing.T) {
	const parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	c := fresh[item](t, func(c *Config) { c.TraceParent = func(context.Context) string { return parent } })
	fill(t, c, 1)
	r := c.request(CommandRead)
	equal(t, strings.Contains(string(r.appendObject(nil, &nodeInfo{}, r.traceParent(ctx))), parent), true)
}

func TestOnlyNodesFromTheOldestReleaseOnAreAccepted(t *testing.T) {
	for _, version := range []string{"1.1.0", "1.10.2", "1.2.0-rc1", "2.0.0"} {
		ok(t, checkVersion(version))
	}
	for _, version := range []string{"1.0.9", "0.3.0", "1", "new", ""} {
		fails(t, checkVersion(version), ErrProtocol, `"`+version+`"`, "1.1.0", "upgrade the nodes first")
	}
}
