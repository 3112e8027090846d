package nexadb

import (
	"context"

	"nexadb.example/nexadb/internal/codec"
)

// A Collection reads and writes the documents of a collection as values of type T, which is a
// struct, a pointer to one, a D or a map. It is safe for concurrent use.
type Collection[T any] struct {
	client   *Client
	tx       *Tx
	name     string
	defaults []Option
	err      error
}

// NewCollection returns a handle, and sends nothing: the first write creates a collection.
//
// The options are defaults for its calls: WithDatabase, WithRevision, WithIncludeVector, and those
// that override Config. If T has the field "_rev", WithRevision is implied.
func NewCollection[T any](client *Client, name string, opts ...Option) *Collection[T] {
	c := &Collection[T]{client: client, name: name}
	allowed := append([]string{"database", "rev", "include_vector"}, transactionOptions...)
	var others []Option
	if c.defaults, others = partition(opts, allowed...); len(others) > 0 {
		c.err = newError(ErrValidation, "%q cannot be a default of a collection", others[0].name)
	} else if name := repeated(opts); name != "" {
		c.err = newError(ErrValidation, "%q is given twice", name)
	}
	if codec.HasField[T]("_rev") {
		c.defaults = append(c.defaults, WithRevision())
	}
	return c
}

// Name returns the name of the collection.
func (c *Collection[T]) Name() string { return c.name }

// In returns a handle whose calls are part of a transaction. The read preference, concerns and
// durability are then those of the transaction, and not the defaults of the collection.
func (c *Collection[T]) In(tx *Tx) *Collection[T] {
	bound := *c
	if bound.tx = tx; tx == nil || tx.client != c.client {
		bound.err = newError(ErrValidation, "the transaction is nil or belongs to another client")
	}
	return &bound
}

func (c *Collection[T]) request(command Command) *request {
	r := c.client.request(command)
	r.tx, r.defaults, r.err = c.tx, c.defaults, c.err
	return r.add("collection", c.name)
}

// Insert stores a new document and returns its key, as text if it is not a string; Create returns
// it in its own type. An existing key is ErrDuplicateKey.
func (c *Collection[T]) Insert(ctx context.Context, document T, opts ...Option) (string, error) {
	var key any
	payload, err := c.request(CommandCreate).setNew(document).set("return", "id").with(opts).do(ctx)
	if err == nil {
		err = decodeResponseBy(codec.DecodeKeys, payload, &key)
	}
	text, mismatch := codec.KeyText(key)
	if mismatch != nil {
		err = newError(ErrProtocol, "invalid response").because(mismatch)
	}
	return text, err
}

// Create is Insert, but returns the document as it was stored.
func (c *Collection[T]) Create(ctx context.Context, document T, opts ...Option) (T, error) {
	r := c.request(CommandCreate).setNew(document)
	revision, opts := partition(opts, "rev")
	if revision != nil || find(c.defaults, "rev") != nil {
		// The node honors it, although the request table does not list it.
		r.add("rev", true)
	}
	payload, err := r.with(opts).do(ctx)
	if err != nil {
		var zero T
		return zero, err
	}
	return decodeDocument[T](codec.WithoutKeyCopy(payload))
}

// Get returns the document with a key, or ErrNotFound. Like all calls by key, it takes an object
// only as M{"_id": object}, so that a filter in place of a key is ErrValidation.
func (c *Collection[T]) Get(ctx context.Context, key any, opts ...Option) (T, error) {
	return resultDocument[T](ctx, c.request(CommandRead).set("key", key).with(opts))
}

// GetMany reads up to 10,000 documents from one snapshot. The result lacks the missing keys.
func (c *Collection[T]) GetMany(ctx context.Context, keys []string, opts ...Option) (map[string]T, error) {
	return GetMany(ctx, c, keys, opts...)
}

// GetManyValues is GetMany for keys of any type, including those that a map cannot have. It
// returns the documents in the order of the keys, and nil for a missing one.
func (c *Collection[T]) GetManyValues(ctx context.Context, keys []any, opts ...Option) ([]*T, error) {
	raws, err := readMany(ctx, c, keys, opts)
	if err != nil {
		return nil, err
	}
	documents := make([]*T, len(keys))
	for i, raw := range raws {
		if raw != nil {
			documents[i] = new(T)
			if *documents[i], err = decodeDocument[T](raw); err != nil {
				return nil, err
			}
		}
	}
	return documents, nil
}

func readMany[K, T any](ctx context.Context, c *Collection[T], keys []K, opts []Option) ([]codec.Raw, error) {
	raws, err := result[[]codec.Raw](ctx, c.request(CommandMultiRead).setKeys(append([]K{}, keys...)).with(opts))
	if err == nil && len(raws) != len(keys) {
		return nil, newError(ErrProtocol, "%d keys have %d results", len(keys), len(raws))
	}
	return raws, err
}

// GetMany is Collection.GetMany for keys of any comparable type, such as []int64 or []ObjectID.
func GetMany[K comparable, T any](ctx context.Context, c *Collection[T], keys []K, opts ...Option) (map[K]T, error) {
	if !areHashable(keys) {
		return nil, newError(ErrValidation, "a map cannot have these keys: use GetManyValues")
	}
	raws, err := readMany(ctx, c, keys, opts)
	if err != nil {
		return nil, err
	}
	documents := make(map[K]T, len(keys))
	for i, raw := range raws {
		if raw != nil {
			if documents[keys[i]], err = decodeDocument[T](raw); err != nil {
				return nil, err
			}
		}
	}
	return documents, nil
}

// areHashable is false if keys would make a map panic: since Go 1.20, K may be an interface, which
// may hold a slice or a map. An empty map detects those, and hashes no string or integer.
func areHashable[K comparable](keys []K) (ok bool) {
	defer func() { _ = recover() }()
	var empty map[K]bool
	for _, key := range keys {
		delete(empty, key)
	}
	return true
}

// Update sets fields or applies update operators, and returns the result, or ErrNotFound.
// Options: WithUpsert, WithIfMatch.
func (c *Collection[T]) Update(ctx context.Context, key any, update M, opts ...Option) (T, error) {
	return resultDocument[T](ctx, c.request(CommandUpdate).set("key", key).set("updates", update).with(opts))
}

// Put creates or replaces the document with a key. It takes the options of PutOp.
func (c *Collection[T]) Put(ctx context.Context, key any, document T, opts ...Option) error {
	conditions, opts := partition(opts, "upsert", "if_match", "filters")
	r := c.request(CommandBatchWrite).set("atomic", true)
	_, err := r.setOperations([]Op{PutOp(key, document, conditions...)}).with(opts).do(ctx)
	return err
}

// Delete removes the document with a key, or returns ErrNotFound. Option: WithIfMatch.
func (c *Collection[T]) Delete(ctx context.Context, key any, opts ...Option) error {
	_, err := c.request(CommandDelete).set("key", key).with(opts).do(ctx)
	return err
}

// SplitPointValues is SplitPoints for keys of any type.
func (c *Collection[T]) SplitPointValues(ctx context.Context, count int, opts ...Option) ([]any, error) {
	var points []any
	raw, err := resultField[codec.Raw](ctx, c.request(CommandSplitPoints).set("count", count).with(opts), "points")
	if err == nil {
		err = decodeResponseBy(codec.DecodeKeys, raw, &points)
	}
	return points, err
}

// CreateIndex creates an index, or returns it if it exists. It waits for the build, however long
// that takes, until ctx is done; the node then continues to build.
//
// Options: WithName, WithUnique, WithSparse, WithFilter, WithExpireAfter, WithVectorIndex,
// WithTextIndex, WithCollation, WithWait.
func (c *Collection[T]) CreateIndex(ctx context.Context, keys Sort, opts ...Option) (Index, error) {
	for {
		r := c.request(CommandCreateIndex).set("keys", keys).with(opts)
		r.reportsProgress = true
		index, err := result[Index](ctx, r)
		if err == nil && index.State == IndexStateFailed {
			err = newError(ErrServer, "the build of index %s failed: %s", index.Name, index.Error)
		}
		if err != nil || index.State != IndexStateBuilding || find(opts, "wait") == false {
			return index, err
		}
	}
}
