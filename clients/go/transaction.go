package nexadb

import (
	"context"
	"errors"
	"sync"
	"time"
)

var errTransactionEnded = newError(ErrClosed, "the transaction has ended")

// A Tx is one attempt of a transaction. Collection.In makes calls part of it. It is valid until
// the function that received it returns, and is safe for concurrent use until then.
type Tx struct {
	client   *Client
	number   uint64
	deadline time.Time

	beginOpts  []Option
	retryToken []byte

	// binding orders BEGIN before the statements and ABORT, and guards these until they are set.
	binding  sync.Mutex
	conn     *conn // nil before BEGIN
	topology *topology
	database string // of the first statement

	mu        sync.Mutex
	running   int
	cursors   []*waiter
	hasWrites bool
	hasEnded  bool
	// failure is the first error after which the attempt must not commit. It decides the outcome,
	// whatever the application does with it.
	failure error
}

// Transact runs fn in a serializable transaction, and commits if it returns nil.
//
// After a conflict, a failover or a move it runs fn again, until the deadline of ctx or
// Config.Timeout, so fn must have no effects outside the transaction. A write that fails aborts the
// transaction, even if fn ignores the error. The transaction commits at most once; if that cannot
// be determined, the error is ErrUnknownOutcome. Options: WithWriteConcern,
// WithWriteConcernTimeout, WithDurability.
func (c *Client) Transact(ctx context.Context, fn func(tx *Tx) error, opts ...Option) error {
	return c.transact(ctx, fn, nil, opts)
}

// View runs fn in a read-only transaction, which sees one snapshot and never conflicts. After a
// failover it runs fn again. Options: WithReadPreference, WithMaxStaleness.
func (c *Client) View(ctx context.Context, fn func(tx *Tx) error, opts ...Option) error {
	return c.transact(ctx, fn, append([]Option{{"read_only", true}}, opts...), nil)
}

func (c *Client) transact(ctx context.Context, fn func(*Tx) error, beginOpts, commitOpts []Option) error {
	if err := c.request(commandCommit).with(commitOpts).err; err != nil {
		return err
	}
	deadline := c.deadline(ctx)
	var retryToken []byte
	for attempts, moves := 1, 0; ; attempts++ {
		tx := &Tx{client: c, deadline: deadline, beginOpts: beginOpts, retryToken: retryToken}
		tx.number = c.transactions.Add(1)
		// Once a database has moved, only the first statement tells where to begin.
		if !c.router.hasRoutes.Load() {
			if err := tx.begin(ctx); err != nil {
				return err
			}
		} else if err := c.request(commandBegin).with(beginOpts).err; err != nil {
			return err
		} else if c.topology.ctx.Err() != nil {
			return errClientClosed
		}
		err, failure := tx.attempt(ctx, fn, commitOpts)
		if err == nil || !c.isTransient(failure) {
			return err
		}
		if token, ok := asError(failure).Details["retry"].([]byte); ok {
			retryToken = token
		}
		delay := retryAfter(failure) + backoff(attempts, time.Millisecond, 50*time.Millisecond)
		if asError(failure).Kind == ErrMoved {
			moves++
			delay = redirectDelay(moves)
		}
		if !hasTime(deadline, delay) {
			return failure
		} else if err := pause(ctx, deadline, delay, nil); err != nil {
			return err
		}
	}
}

// isTransient reports whether another attempt may succeed, and this one has not committed.
func (c *Client) isTransient(err error) bool {
	switch e := asError(err); e.Code {
	case "TRANSACTION_CONFLICT", "TRANSACTION_LOST", "NOT_LEADER", "STALE_READ", "OVERLOADED", "SHUTTING_DOWN",
		"MOVED":
		return true
	case "UNAUTHENTICATED":
		return c.config.hasCredentials()
	default:
		return e.Kind == ErrConnection
	}
}

// begin pins the attempt to a connection. BEGIN is retried like a read.
func (tx *Tx) begin(ctx context.Context) error {
	client, opts := tx.client, tx.beginOpts
	r := client.request(commandBegin).set("txn", tx.number)
	if r.database = tx.database; tx.retryToken != nil {
		r.set("retry", tx.retryToken)
	}
	r.with(opts).deadline = tx.deadline
	if find(opts, "read_only") == nil {
		r.preference = Primary
	} else if r.preference == Primary || client.config.ReadConcern == ReadConcernLinearizable {
		// Otherwise a former leader would serve a stale snapshot.
		r.set("require_leader", true).preference = Primary
	}
	return r.run(ctx, func(c *conn) error {
		_, err := r.roundTrip(ctx, c)
		if err != nil {
			tx.abortOn(c)
		} else {
			tx.conn, tx.topology = c, r.topology
		}
		return err
	})
}

// bind makes sure that the attempt has begun, on the cluster of a statement's database.
func (tx *Tx) bind(ctx context.Context, database string) error {
	tx.binding.Lock()
	defer tx.binding.Unlock()
	if tx.database == "" {
		tx.database = database
	}
	if tx.conn == nil {
		tx.mu.Lock()
		hasEnded := tx.hasEnded
		tx.mu.Unlock()
		if hasEnded {
			return errTransactionEnded
		} else if err := tx.begin(ctx); err != nil {
			return err
		}
	}
	if database == tx.database || tx.conn.info.HasDirectory || tx.client.router.ownerOf(database).isSame(tx.topology) {
		return nil
	}
	owner, err := tx.client.locate(ctx, tx.deadline, database)
	if err == nil && !owner.isSame(tx.topology) {
		err = spansClusters("a transaction", tx.database, database)
	}
	return err
}

// moved returns the error for a MOVED. It is transient only for the first statement's database.
func (tx *Tx) moved(e *Error) error {
	if _, _, err := tx.client.router.follow(e, tx.topology); err != nil {
		return err
	} else if database, _ := e.Details["database"].(string); database != tx.database {
		return spansClusters("a transaction", tx.database, database)
	}
	return e
}

func (tx *Tx) abort() {
	tx.binding.Lock()
	defer tx.binding.Unlock()
	if tx.conn != nil {
		tx.abortOn(tx.conn)
	}
}

func (tx *Tx) abortOn(c *conn) { c.notify(commandAbort, map[string]uint64{"txn": tx.number}) }

// attempt returns the error for the application, and the one that decides about a retry.
func (tx *Tx) attempt(ctx context.Context, fn func(*Tx) error, opts []Option) (err, failure error) {
	isCommitted := false
	defer func() {
		// Also if fn panics.
		if tx.end(); !isCommitted {
			tx.abort()
		}
	}()
	err = fn(tx)
	isRunning, failure := tx.end()
	switch {
	case err != nil:
		return err, failure
	case failure != nil:
		return aborted("an earlier request failed: " + describe(failure)), failure
	case isRunning:
		return aborted("its function returned while requests were running"), nil
	}
	err = tx.commit(ctx, opts)
	isCommitted = err == nil
	return err, err
}

func aborted(reason string) error { return codeError("TRANSACTION_ABORTED", "%s", reason) }

// end closes the cursors and rejects further statements.
func (tx *Tx) end() (isRunning bool, failure error) {
	tx.mu.Lock()
	defer tx.mu.Unlock()
	for _, w := range tx.cursors {
		tx.conn.abandon(w, errTransactionEnded)
	}
	tx.cursors, tx.hasEnded = nil, true
	return tx.running > 0, tx.failure
}

func (tx *Tx) adopt(cursor *waiter) {
	tx.mu.Lock()
	defer tx.mu.Unlock()
	tx.cursors = append(tx.cursors, cursor)
}

// fail records the error of a statement if it is fatal. A read may fail; a write may not.
func (tx *Tx) fail(err error, isWrite bool) {
	tx.mu.Lock()
	defer tx.mu.Unlock()
	if tx.failure == nil && (isWrite && err != errNoDocument || tx.client.isTransient(err)) {
		tx.failure = err
	}
}

// hold makes a write of several steps one statement: the attempt cannot commit before release is
// called, nor after that if *err is set. Outside a transaction, tx is nil.
func (tx *Tx) hold(err *error) (release func()) {
	if tx == nil {
		return func() {}
	}
	tx.mu.Lock()
	defer tx.mu.Unlock()
	tx.running++
	return func() {
		if *err != nil {
			tx.fail(*err, true)
		}
		tx.mu.Lock()
		defer tx.mu.Unlock()
		tx.running--
	}
}

// run makes the only attempt of a statement.
func (tx *Tx) run(ctx context.Context, r *request, attempt func(*conn) error) (err error) {
	tx.mu.Lock()
	if tx.hasEnded {
		err = errTransactionEnded
	} else if err = tx.failure; err != nil && !tx.client.isTransient(err) {
		err = aborted("an earlier request failed: " + describe(err))
	}
	if err != nil {
		tx.mu.Unlock()
		return err
	}
	tx.running++
	tx.hasWrites = tx.hasWrites || r.spec.isWrite
	tx.mu.Unlock()
	isFatal := r.spec.isWrite
	defer func() {
		if err != nil {
			tx.fail(err, isFatal)
		}
		tx.mu.Lock()
		defer tx.mu.Unlock()
		tx.running--
	}()
	if r.err != nil {
		return r.err
	} else if err := tx.bind(ctx, r.databaseName()); err != nil {
		isFatal = true
		return err
	} else if err := tx.client.enter(); err != nil {
		return err
	}
	defer tx.client.leave()
	r.topology, r.deadline = tx.topology, tx.deadline
	if err = attempt(tx.conn); err != nil {
		r.observe(tx.conn, asError(err))
		if isStreamLimit(asError(err)) {
			tx.topology.overflow(tx.conn.node)
		} else if e := asError(err); e.Kind == ErrMoved {
			err, isFatal = tx.moved(e), true
		}
	}
	return err
}

func (tx *Tx) commit(ctx context.Context, opts []Option) error {
	if tx.conn == nil {
		// It had no statement.
		return nil
	}
	r := tx.client.request(commandCommit).set("txn", tx.number).with(opts)
	if r.topology, r.deadline = tx.topology, tx.deadline; tx.hasWrites {
		r.opID = tx.client.opIDs.next()
		if err := tx.topology.session.throttle(ctx, tx.deadline); err != nil {
			return err
		}
	} else {
		// Its position is that of a read, and an unanswered attempt is simply run again.
		r.spec = &spec{name: r.spec.name, fields: r.spec.fields}
		r.preference = Nearest
	}
	_, err := r.roundTrip(ctx, tx.conn)
	if err == nil {
		return nil
	}
	e := asError(err)
	r.observe(tx.conn, e)
	isUnknown := errors.Is(e, ErrUnknownOutcome) || e.Code == "STORAGE_FAILED" || e.Code == "TIMEOUT"
	if tx.hasWrites && (r.isInDoubt || isUnknown) {
		return tx.resolve(ctx, r, opts, err)
	} else if e.Kind == ErrMoved {
		return tx.moved(e)
	}
	return err
}

// resolve asks the leader for the outcome of a COMMIT. It returns nil if that has committed, and
// TRANSACTION_LOST if it has not and never will.
func (tx *Tx) resolve(ctx context.Context, commit *request, opts []Option, err error) error {
	for failures := 1; commit.isDeduplicated(tx.conn.info); failures++ {
		r := tx.client.request(commandCommit).with(opts)
		r.topology = tx.topology
		r.opID, r.deadline, r.sentAt, r.isInDoubt = commit.opID, tx.deadline, commit.sentAt, true
		_, problem := r.do(ctx)
		if problem == nil || asError(problem).Kind == ErrTransactionLost {
			return problem
		}
		delay := backoff(failures, 10*time.Millisecond, 250*time.Millisecond)
		if stop := pause(ctx, tx.deadline, delay, nil); stop != nil {
			err = newError(asError(stop).Kind, "COMMIT failed with %s", describe(err)).because(stop)
			break
		} else if tx.client.topology.ctx.Err() != nil {
			break
		}
	}
	return unknownOutcome(err)
}
