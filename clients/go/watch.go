package nexadb

import (
	"context"
	"runtime"
	"time"

	"nexadb.example/nexadb/internal/codec"
)

// heartbeatInterval keeps the resume token of an idle stream within the log that nodes retain.
const heartbeatInterval = 5 * time.Second

// The types of events that every change stream gets, whatever WithOperations says.
const (
	ChangeTypeDropCollection   ChangeType = "dropCollection"
	ChangeTypeRenameCollection ChangeType = "renameCollection"
	ChangeTypeDropDatabase     ChangeType = "dropDatabase"
)

// ChangeTypeReady follows the first matches of a live query.
const ChangeTypeReady ChangeType = "ready"

const changeTypeHeartbeat ChangeType = "heartbeat"

// A ChangeCause says why a live query reports an insert or delete that was not written as one.
type ChangeCause string

// The values of ChangeCause.
const (
	ChangeCauseInitial ChangeCause = "initial" // the document matched at the start
	ChangeCauseUpdate  ChangeCause = "update"  // an update made it enter or leave the result
)

// A Change is a committed write.
type Change[T any] struct {
	Type       ChangeType
	Database   string
	Collection string
	Key        string // empty for a drop or rename
	KeyValue   any    // the key in its own type
	// ToDatabase and ToCollection are the new names after a rename.
	ToDatabase, ToCollection string
	// Document is the result of an insert or update.
	Document      *T
	UpdatedFields M        // the top-level fields that an update changed
	RemovedFields []string // and those that it removed
	// TruncatedArrays has the new lengths of the arrays that only lost trailing elements. They are
	// not in UpdatedFields.
	TruncatedArrays map[string]int
	Time            time.Time
	LSN             uint64 // the log position of the write; its _rev only in a database that has never moved
	ResumeToken     []byte // for WithResumeAfter
	// Before is the document before an update or delete, if the collection has WithBeforeImages.
	Before *T
	Cause  ChangeCause // empty outside a live query
}

type changeEvent struct {
	Type      ChangeType `nexadb:"operationType"`
	Namespace struct {
		Database   string `nexadb:"db"`
		Collection string `nexadb:"coll"`
	} `nexadb:"ns"`
	To struct {
		Database   string `nexadb:"db"`
		Collection string `nexadb:"coll"`
	} `nexadb:"to"`
	Key struct {
		ID    string `nexadb:"_id,key=Value"`
		Value any    `nexadb:"-"`
	} `nexadb:"documentKey"`
	Document codec.Raw   `nexadb:"fullDocument"`
	Before   codec.Raw   `nexadb:"fullDocumentBeforeChange"`
	Cause    ChangeCause `nexadb:"cause"`
	Update   struct {
		Updated   M        `nexadb:"updatedFields"`
		Removed   []string `nexadb:"removedFields"`
		Truncated []struct {
			Field string `nexadb:"field"`
			Size  int    `nexadb:"newSize"`
		} `nexadb:"truncatedArrays"`
	} `nexadb:"updateDescription"`
	Timestamp float64 `nexadb:"timestamp"`
	LSN       uint64  `nexadb:"lsn"`
	Token     []byte  `nexadb:"resume_token"`
}

// A ChangeStream delivers committed writes in order. If its node fails or its database moves, it
// resumes on another without missing or repeating one. It has its own connection, so a slow reader
// delays nothing else, and it must be closed. It is not safe for concurrent use: interrupt Next by
// its context.
type ChangeStream[T any] struct {
	// template is encoded once, so that a later change of the filter does not affect a resumption.
	template *request
	consumer *consumerPosition // nil without WithConsumer

	token    []byte
	conn     *conn // nil while it is not subscribed
	waiter   *waiter
	failures int
	wasStale bool // the last node had stopped receiving changes, and might be selected again
	search   *historySearch
	movedTo  *topology // the cluster that continues the stream, until it has been asked
	err      error
}

// A historySearch lasts from HISTORY_LOST to the next subscription, across calls of Next.
type historySearch struct {
	topology *topology
	lost     error
	asked    map[string]bool
	waited   time.Duration // for the current node, in attempts that their context interrupted
}

// Watch subscribes to the changes of the collection from now on. The deadline of ctx, or else
// Config.Timeout, bounds this call and not the stream.
//
// Options: WithFilter, WithEventFilter, WithProjection, WithLive, WithBeforeImages,
// WithOperations, WithReadPreference, and WithResumeAfter or WithConsumer.
func (c *Collection[T]) Watch(ctx context.Context, opts ...Option) (*ChangeStream[T], error) {
	if c.tx != nil {
		return nil, codeError("UNSUPPORTED", "a change stream cannot be part of a transaction")
	}
	return watch[T](ctx, c.request(commandSubscribeChanges), opts)
}

// Watch is Collection.Watch for the database of WithDatabase or Config.Database, or else for all.
func (c *Client) Watch(ctx context.Context, opts ...Option) (*ChangeStream[M], error) {
	return watch[M](ctx, c.request(commandSubscribeChanges), opts)
}

func watch[T any](ctx context.Context, r *request, opts []Option) (*ChangeStream[T], error) {
	start, opts := partition(opts, "resume_after", consumerOption)
	if len(start) > 1 {
		r.reject("a change stream takes WithResumeAfter or WithConsumer, and only once")
	}
	if r.set("heartbeat_ms", heartbeatInterval.Milliseconds()).with(opts); r.err != nil {
		return nil, r.err
	}
	if deadline := r.client.deadline(ctx); !deadline.IsZero() {
		// One deadline covers the consumer and every node that is asked.
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}
	live, _ := partition(opts, "live")
	s := &ChangeStream[T]{template: r}
	s.token, _ = find(start, "resume_after").([]byte)
	if name, ok := find(start, consumerOption).(string); ok {
		database, _ := partition(opts, "database")
		s.consumer = &consumerPosition{client: r.client, name: name, defaults: append(database, r.defaults...)}
		create := s.consumer.request(CommandCreateConsumer, live...)
		var err error
		if s.token, err = resultField[[]byte](ctx, create, "resume_token"); err != nil {
			return nil, err
		}
	}
	if err := s.subscribe(ctx); err != nil {
		return nil, err
	}
	runtime.SetFinalizer(s, (*ChangeStream[T]).Close)
	return s, nil
}

func (s *ChangeStream[T]) subscribe(ctx context.Context) error {
	r := s.template.clone()
	if s.token != nil {
		r.set("resume_after", s.token)
	}
	if s.wasStale {
		r.preference = PrimaryPreferred
	}
	if s.search != nil {
		return s.askOthers(ctx, r)
	} else if s.movedTo != nil {
		r.topology, r.moves, s.movedTo = s.movedTo, 1, nil
	}
	var last *node
	err := r.run(ctx, func(shared *conn) error {
		// Dialing a frozen leader would take ConnectTimeout to fail. A PING detects it sooner.
		ping := r.client.request(CommandPing).with(nil)
		ping.topology, ping.deadline = r.topology, r.deadline
		if _, err := ping.roundTrip(ctx, shared); err != nil {
			return err
		}
		last = shared.node
		c, err := r.dial(ctx, last)
		if err != nil {
			if stop := expired(ctx, r.deadline); stop != nil {
				return stop
			} else if asError(err).Details == nil && err != errClientClosed {
				r.isSent, err = true, shared.lost(err)
			}
			return err
		}
		return s.subscribeOn(ctx, r, c)
	})
	if asError(err).Kind == ErrHistoryLost && last != nil {
		s.search = &historySearch{topology: r.topology, lost: err, asked: map[string]bool{last.address: true}}
		return s.askOthers(ctx, r)
	}
	return err
}

// askOthers subscribes on the first node that still has the position.
func (s *ChangeStream[T]) askOthers(ctx context.Context, r *request) error {
	r.topology = s.search.topology
	for search := s.search; ; {
		n := r.topology.otherThan(search.asked)
		if n == nil {
			return search.lost
		}
		started := time.Now()
		r.deadline = r.client.deadline(ctx)
		c, err := r.dial(ctx, n)
		if err == nil {
			err = s.subscribeOn(ctx, r, c)
		}
		if err == nil || asError(err).Kind == ErrClosed {
			return err
		}
		deadline, _ := ctx.Deadline()
		stop, limit := expired(ctx, deadline), r.client.config.ConnectTimeout
		if search.waited += time.Since(started); stop == nil || limit > 0 && search.waited >= limit {
			search.asked[n.address], search.waited = true, 0
		}
		if stop != nil {
			return stop
		}
	}
}

// dial opens a connection that is in no pool, within the deadline of the request.
func (r *request) dial(ctx context.Context, n *node) (*conn, error) {
	if !r.deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, r.deadline)
		defer cancel()
	}
	return r.topology.open(ctx, n)
}

// subscribeOn makes c the connection of the stream, or closes it.
func (s *ChangeStream[T]) subscribeOn(ctx context.Context, r *request, c *conn) (err error) {
	w := newWaiter()
	w.isSubscription = true
	var f frame
	var start changeEvent
	if err = r.submit(ctx, c, w); err == nil {
		f, err = r.await(ctx, c, w)
	}
	if err == nil {
		err = decodeEvent(f, responseSuccess, &start)
	}
	if err != nil {
		c.close(errCursorClosed)
		return err
	}
	s.conn, s.waiter, s.token, s.search = c, w, start.Token, nil
	return nil
}

func decodeEvent(f frame, kind byte, event *changeEvent) error {
	if f.kind != kind {
		return unexpected(f)
	} else if err := decodeResponse(f.payload, event); err != nil || event.Token != nil {
		return err
	}
	return newError(ErrProtocol, "a change event has no resume token")
}

// Next waits for the next change, until ctx is done; Config.Timeout does not apply. The stream
// remains usable after that, and after ErrDecode, which skips the change. Other errors end it, such
// as ErrHistoryLost if no reachable node has its position in the log any more, or ErrTooLarge for a
// change that exceeds a frame.
func (s *ChangeStream[T]) Next(ctx context.Context) (Change[T], error) {
	for s.err == nil {
		var event changeEvent
		err := s.read(ctx, &event)
		if err == nil {
			if s.consumer != nil {
				s.consumer.observe(&event)
			}
			if s.token, s.failures = event.Token, 0; event.Type != changeTypeHeartbeat {
				return newChange[T](&event)
			}
			continue
		} else if err := contextError(ctx); err != nil {
			return Change[T]{}, err
		}
		e := asError(err)
		if token, ok := e.Details["resume_token"].([]byte); ok && e.Code == "SUBSCRIPTION_LOST" {
			s.token = token
		} else if ok && e.Kind == ErrMoved {
			if s.movedTo, _, s.err = s.template.client.router.follow(e, nil); s.err == nil {
				s.token = token
			}
			continue
		}
		if s.disconnect(); !isResumable(e) || reportsMismatch(e) {
			s.err = err
			break
		}
		s.failures++
		s.wasStale = e.Details["reason"] == "stale"
		delay := backoff(s.failures, 20*time.Millisecond, 2*time.Second)
		if err := pause(ctx, time.Time{}, delay, nil); err != nil {
			return Change[T]{}, err
		}
	}
	return Change[T]{}, s.err
}

func (s *ChangeStream[T]) read(ctx context.Context, event *changeEvent) error {
	if err := contextError(ctx); err != nil {
		return err
	} else if s.conn == nil {
		if err := s.subscribe(ctx); err != nil {
			return err
		}
	}
	f, err := s.conn.receive(ctx, time.Time{}, s.waiter, false)
	if err != nil {
		return err
	} else if err = f.err(); err != nil {
		// No event follows an error, even if the context ends before it is handled.
		s.disconnect()
		return err
	}
	return decodeEvent(f, responseChangeEvent, event)
}

func isResumable(e *Error) bool {
	switch e.Kind {
	case ErrConnection, ErrServerSelection, ErrTimeout, ErrQueueFull, ErrOverloaded, ErrNotLeader,
		ErrMoved:
		return true
	}
	return e.Code == "SUBSCRIPTION_LOST" || e.Code == "SHUTTING_DOWN" || e.Code == "STALE_READ"
}

func newChange[T any](e *changeEvent) (Change[T], error) {
	change := Change[T]{
		Type: e.Type, Database: e.Namespace.Database, Collection: e.Namespace.Collection,
		Key: e.Key.ID, KeyValue: e.Key.Value,
		ToDatabase: e.To.Database, ToCollection: e.To.Collection,
		UpdatedFields: e.Update.Updated, RemovedFields: e.Update.Removed, ResumeToken: e.Token,
		Time: time.UnixMicro(int64(e.Timestamp*1e6 + 0.5)).UTC(), LSN: e.LSN, Cause: e.Cause,
	}
	for _, array := range e.Update.Truncated {
		if change.TruncatedArrays == nil {
			change.TruncatedArrays = map[string]int{}
		}
		change.TruncatedArrays[array.Field] = array.Size
	}
	var err error
	if change.Document, err = decodeOptional[T](e.Document); err == nil {
		change.Before, err = decodeOptional[T](e.Before)
	}
	return change, err
}

// decodeOptional returns nil for a document that the event lacks.
func decodeOptional[T any](raw codec.Raw) (*T, error) {
	if raw == nil {
		return nil, nil
	}
	document, err := decodeDocument[T](raw)
	if err != nil {
		return nil, err
	}
	return &document, nil
}

// All returns an iterator, an iter.Seq2[Change[T], error], that calls Next. An error is its last
// element. It does not close the stream.
func (s *ChangeStream[T]) All(ctx context.Context) func(yield func(Change[T], error) bool) {
	return func(yield func(Change[T], error) bool) {
		for {
			if change, err := s.Next(ctx); !yield(change, err) || err != nil {
				return
			}
		}
	}
}

// ResumeToken returns the position after the last change that Next returned. Store it to continue
// with WithResumeAfter after a restart.
func (s *ChangeStream[T]) ResumeToken() []byte { return append([]byte(nil), s.token...) }

// Close ends the stream. It may be called more than once.
func (s *ChangeStream[T]) Close() {
	s.disconnect()
	s.err = newError(ErrClosed, "the change stream was closed")
}

func (s *ChangeStream[T]) disconnect() {
	if s.conn != nil {
		s.conn.close(errCursorClosed)
		s.conn, s.waiter = nil, nil
	}
}
