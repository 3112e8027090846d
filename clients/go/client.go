// Package nexadb is the official Go client of NexaDB, a replicated document database.
//
// A [Client] holds the connections to a node or a cluster, and a [Collection] reads and writes
// documents of one Go type. Both are safe for concurrent use; the requests of all goroutines are
// pipelined on shared connections.
//
//	client, err := nexadb.Connect(ctx, "nexadb://localhost")
//	...
//	defer client.Close()
//	users := nexadb.NewCollection[User](client, "users")
//	ann, err := users.Get(ctx, "ann")
//
// # Documents
//
// A document is a struct or a map with string keys, such as [M]. The tag `nexadb:"name"` names a
// field, `nexadb:"name,omitempty"` omits its zero or empty value, and `nexadb:"-"` skips it. The
// fields of an embedded struct are promoted. A field without this tag follows its bson tag. The key
// is the field "_id", and is generated if it is omitted. The field "_rev" of a struct is never
// written, and "_created_at" and "_updated_at" are written unless they are zero.
//
// A time.Time is stored as a timestamp and read in UTC. Other types can implement the interfaces of
// package msgpack, encoding.TextMarshaler or encoding.BinaryMarshaler, in that order of preference.
// A number that does not fit its Go type is [ErrDecode]; only a float64 is rounded, to a float32.
// In an interface value an integer is an int64, or a uint64 if it is larger.
//
// # Timeouts and retries
//
// An operation ends at the deadline of its context or, if there is none, after Config.Timeout.
// Until then it is retried as needed, so a failover is a pause. A write carries an idempotency key
// and is applied once. If its outcome cannot be determined, the error is [ErrUnknownOutcome].
package nexadb

import (
	"context"
	"crypto/rand"
	"sort"
	"sync/atomic"
	"time"

	"nexadb.example/nexadb/internal/codec"
)

// Version is the version of this package.
const Version = "1.1.0"

// A Client is a set of connections to a node or a cluster. It is safe for concurrent use, and a
// program needs only one. Every read observes the earlier writes of the same client.
type Client struct {
	config       *Config
	defaults     []Option
	topology     *topology // of the configured cluster
	router       router
	opIDs        opIDs
	inFlight     atomic.Int64
	transactions atomic.Uint64
}

// Connect returns a client for a connection string, once a node has responded. See ParseConfig.
func Connect(ctx context.Context, uri string) (*Client, error) {
	config, err := ParseConfig(uri)
	if err != nil {
		return nil, err
	}
	client, err := NewClient(config)
	if err != nil {
		return nil, err
	}
	if err := client.Ping(ctx); err != nil {
		client.Close()
		return nil, err
	}
	return client, nil
}

// NewClient returns a client without waiting for a connection. It copies config.
func NewClient(config *Config) (*Client, error) {
	if config == nil {
		return nil, newError(ErrConfig, "the Config is nil")
	}
	config, err := config.resolve()
	if err != nil {
		return nil, err
	}
	c := &Client{config: config}
	if _, err := rand.Read(c.opIDs.id[:]); err != nil {
		return nil, newError(ErrConfig, "no source of randomness").because(err)
	}
	use := func(isSet bool, o Option) {
		if isSet {
			c.defaults = append(c.defaults, o)
		}
	}
	use(config.ReadPreference != Primary, WithReadPreference(config.ReadPreference))
	use(config.ReadConcern != "", WithReadConcern(config.ReadConcern))
	use(config.MaxStaleness != 0, WithMaxStaleness(config.MaxStaleness))
	use(config.WriteConcern != 0, WithWriteConcern(config.WriteConcern))
	use(config.WriteConcernTimeout != 0, WithWriteConcernTimeout(config.WriteConcernTimeout))
	use(config.Durability != "", WithDurability(config.Durability))
	c.topology = newTopology(config, config.Hosts)
	c.router.home, c.router.clusters = c.topology, []*topology{c.topology}
	return c, nil
}

// Close closes all connections and waits for the client's goroutines. Operations in progress and
// later ones fail with ErrClosed, and writes that were sent with ErrUnknownOutcome. It always
// returns nil, and may be called more than once.
func (c *Client) Close() error {
	c.router.close()
	return nil
}

// Ping checks that a node responds.
func (c *Client) Ping(ctx context.Context, opts ...Option) error {
	_, err := c.request(CommandPing).with(opts).do(ctx)
	return err
}

// Do sends any request that has one response, and decodes that into result unless it is nil. The
// request reference lists the fields. Node selection, retries and defaults are as for other calls.
// A command that this package does not know is sent unchecked to the leader, and never retried.
//
// A batch with a failed operation, and a write by filter that stopped early, fill result and return
// ErrIncompleteWrite.
func (c *Client) Do(ctx context.Context, command Command, fields M, result any, opts ...Option) error {
	names := make([]string, 0, len(fields))
	for name := range fields {
		names = append(names, name)
	}
	sort.Strings(names)
	r := c.request(command)
	if r.spec == nil {
		r.spec = &spec{name: "the request", isWrite: true, fields: without(names, "op_id")}
	} else if r.spec.isInternal {
		r.reject("%s would change the state of a shared connection", r.spec.name)
	}
	all := make([]Option, 0, len(names)+len(opts))
	for _, name := range names {
		if name == "timeout_ms" || name == "op_id" || name == "after" || name == "txn" {
			r.reject("%q is set by the client", name)
		}
		all = append(all, Option{name, fields[name]})
	}
	all = append(all, opts...)
	r.returnsDocument = find(all, "return") != nil && find(all, "return") != "count"
	payload, err := r.with(all).do(ctx)
	if err != nil {
		return err
	} else if command == CommandCreate && fields["return"] != "id" {
		payload = codec.WithoutKeyCopy(payload)
	}
	if result != nil {
		err = codec.Decode(payload, result)
	}
	if failure := unfinished(command, payload); failure != nil || err == nil {
		return failure
	}
	return newError(ErrDecode, "the response to %s", r.spec.name).because(err)
}

// unfinished returns an error if a successful response reports that a part of a write is missing.
func unfinished(command Command, payload []byte) error {
	if command != CommandBatchWrite && command != CommandUpdateByFilter && command != CommandDeleteByFilter {
		return nil
	}
	var response struct {
		Errors []BatchError `nexadb:"errors"`
		Done   *bool        `nexadb:"done"`
	}
	if err := decodeResponse(payload, &response); err != nil {
		return err
	} else if response.Done != nil && !*response.Done {
		return newError(ErrIncompleteWrite, `the node stopped early: continue after the response's "next"`)
	}
	return incomplete(int64(len(response.Errors)), response.Errors)
}

func (c *Client) request(command Command) *request {
	return &request{client: c, topology: c.topology, command: command, spec: specs[command]}
}

// deadline returns when an operation that starts now must end; zero if never.
func (c *Client) deadline(ctx context.Context) time.Time {
	if deadline, ok := ctx.Deadline(); ok || c.config.Timeout == 0 {
		return deadline
	}
	return time.Now().Add(c.config.Timeout)
}

func (c *Client) enter() error {
	if c.inFlight.Add(1) > int64(c.config.MaxQueue) {
		c.leave()
		return newError(ErrQueueFull, "%d operations are in progress (maxQueue)", c.config.MaxQueue)
	}
	return nil
}

func (c *Client) leave() { c.inFlight.Add(-1) }
