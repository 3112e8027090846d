package nexadb

import (
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"nexadb.example/nexadb/internal/codec"
)

// A Command is the type of a request.
type Command byte

// A spec describes a request of the protocol.
type spec struct {
	name       string
	isWrite    bool
	isInternal bool // it changes the state of a connection
	fields     []string
}

func (s *spec) has(field string) bool { return contains(s.fields, field) }

// isIdempotent reports whether a write needs no op_id to be sent again.
func (c Command) isIdempotent() bool {
	return c == CommandCreateConsumer || c == CommandAdvanceConsumer || c == CommandDropConsumer ||
		c == CommandOpenChannel || c == CommandChannelWrite || c == CommandDropChannel
}

// depthMax is the node's limit for the nesting of a payload. The client enforces it, because a
// write that the node cannot parse aborts all transactions of the shared connection.
const depthMax = 100

// A request is one operation, which may be sent several times. Its fields are encoded once, so
// that every attempt is the same write. The first mistake in building it is kept in err.
type request struct {
	client   *Client
	topology *topology // the cluster of the current attempt
	tx       *Tx
	command  Command
	spec     *spec
	defaults []Option // of its collection
	depth    int      // the levels that enclose its object in the payload

	// database repeats that field, and toDatabase the destination of a rename. Both may be empty.
	database, toDatabase string

	names      []string
	body       []byte
	err        error
	preference ReadPreference
	node       string // the address of the only node that may serve it; empty for any
	opID       []byte
	isInsert   bool // an unset key of "data" is generated
	// textKeyAt is the offset of "data" in body if a verbatim client has to add a key; otherwise 0.
	textKeyAt int
	keyType   codec.KeyType // of the document that an upsert by filter inserts
	// returnsDocument is set for a write by filter that responds with the document.
	returnsDocument bool

	place    *streamPlace // nil unless it waits for a stream
	deadline time.Time    // zero for none
	// isOpenEnded withholds the deadline from the node, where it would end a whole stream.
	isOpenEnded bool
	// reportsProgress gives the node an earlier deadline, so that its response arrives in time.
	reportsProgress bool

	progress
}

// clone returns a copy to which fields can be added.
func (r *request) clone() *request {
	c := *r
	c.names, c.body = append([]string(nil), r.names...), append([]byte(nil), r.body...)
	return &c
}

func (r *request) reject(format string, args ...any) *request {
	if r.err == nil {
		r.err = newError(ErrValidation, format, args...)
	}
	return r
}

// set adds a field that the request must have in the protocol.
func (r *request) set(name string, value any) *request {
	if !r.spec.has(name) {
		return r.reject("%s has no field %q%s", r.spec.name, name, suggestion(name, r.spec.fields))
	}
	return r.add(name, value)
}

// setName adds the name of an index, a consumer or a channel.
func (r *request) setName(name string) *request {
	if name == "" {
		r.reject("the name is empty")
	}
	return r.set("name", name)
}

// setNew adds the document of an insert.
func (r *request) setNew(document any) *request {
	r.isInsert = true
	offset := len(r.body) + len("\xa4data")
	if r.set("data", document); r.err != nil || r.client != nil && !r.client.config.Verbatim || !codec.LacksTextKey(document) {
		return r
	}
	// A verbatim node would generate an ObjectID. An Op does not know its client yet.
	if r.client == nil {
		r.textKeyAt = offset
	} else {
		r.body = codec.WithTextKey(r.body, offset)
	}
	return r
}

// add encodes a field. It refuses the values that the node would take for a default or for "all".
func (r *request) add(name string, value any) *request {
	if contains(r.names, name) {
		return r.reject("%q is given twice, or is not an option of this call", name)
	}
	if r.names == nil {
		r.names, r.body = make([]string, 0, 6), make([]byte, 0, 64)
	}
	r.names, r.body = append(r.names, name), codec.AppendString(r.body, name)
	mode := codec.Plain
	switch name {
	case "key", "like":
		var err error
		if r.body, err = appendKey(r.body, value); err != nil {
			return r.reject("invalid %s: %v", name, err)
		}
		return r
	case "start_after":
		if text, ok := value.(string); ok && codec.IsTypedKeyText(text) {
			return r.reject("%s is the string form of a key: continue after WriteResult.NextValue", text)
		}
	case "collection", "database", "username":
		text, _ := value.(string)
		if text == "" || !utf8.ValidString(text) {
			return r.reject("the %s must be a non-empty UTF-8 string", name)
		} else if name == "database" {
			r.database = text
		}
		r.body = codec.AppendString(r.body, text)
		return r
	case "to", "to_database":
		if name == "to_database" || r.command == CommandRenameDatabase {
			r.toDatabase, _ = value.(string)
		}
	case "w":
		if w, _ := value.(WriteConcern); w < 0 {
			return r.reject("the write concern must be a number of nodes or Majority, not %d", w)
		}
	case "data":
		if mode = codec.Document; r.isInsert {
			mode = codec.NewDocument
		}
	case "filters", "event_filters", "pipeline":
		mode = codec.Filter
	}
	start := len(r.body)
	var err error
	if r.body, err = codec.Append(r.body, value, mode, depthMax-1-r.depth); err != nil && r.err == nil {
		r.err = newError(ErrValidation, "cannot encode %s", name).because(err)
	} else if (name == "filters" || name == "event_filters") && !codec.IsObject(r.body[start:]) {
		r.reject("the filter is nil or not an object; M{} matches all documents")
	} else if (name == "data" || name == "updates") && !codec.IsObject(r.body[start:]) {
		r.reject("%s must be a struct or a map, and not nil", name)
	} else if name == "databases" && r.err == nil && grantsNothing(r.body[start:]) {
		r.reject("databases is nil or empty: a restricted user needs at least one grant")
	}
	return r
}

// grantsNothing reports whether encoded grants are null or empty. A node takes null for no
// restriction.
func grantsNothing(encoded []byte) bool {
	var grants M
	return codec.Decode(encoded, &grants) == nil && len(grants) == 0
}

var (
	errNoKey = errors.New("a key must be a non-empty UTF-8 string, a number but NaN, an object, " +
		"binary data, a bool, a time, a UUID or an ObjectID")
	errFilterAsKey = errors.New(`an object is a key only as M{"_id": object}; ` +
		"a filter needs FindOne, UpdateOne, ReplaceOne or DeleteOne")
)

// appendKey encodes a key as a document would have it in "_id". It takes an object only within
// {"_id": ...}, so that a filter in place of a key is an error and not a miss.
func appendKey(b []byte, key any) ([]byte, error) {
	if text, ok := key.(string); ok && text != "" && utf8.ValidString(text) {
		return codec.AppendString(b, text), nil
	}
	extended, err := codec.Append(b, key, codec.Plain, 1+codec.KeyDepthMax)
	if err != nil {
		return b, fmt.Errorf("%w: %v", errNoKey, err)
	}
	if raw := extended[len(b):]; codec.IsObject(raw) {
		if raw = codec.WrappedKey(raw); raw == nil {
			return b, errFilterAsKey
		}
		extended = append(extended[:len(b)], raw...)
	}
	if !codec.IsKey(extended[len(b):]) {
		return b, errNoKey
	}
	return extended, nil
}

// setKeys adds an array of keys, with the rule of appendKey for objects.
func (r *request) setKeys(keys any) *request {
	start := len(r.body) + len("\xa4keys")
	if r.set("keys", keys); r.err == nil {
		size, ok := codec.UnwrapKeys(r.body[start:])
		if !ok {
			return r.reject("invalid key: %v", errFilterAsKey)
		}
		r.body = r.body[:start+size]
	}
	return r
}

// where adds the filter of a read, for which nil means all documents.
func (r *request) where(filter M) *request {
	if filter == nil {
		filter = M{}
	}
	return r.set("filters", filter)
}

// with completes the request: the options of the call, then the defaults that apply to it.
func (r *request) with(opts []Option) *request {
	for _, o := range opts {
		preference, ok := o.value.(ReadPreference)
		switch {
		case !ok || o.name != readPreferenceOption:
			r.set(o.name, o.value)
		case r.spec.isWrite || r.tx != nil || r.preference != "":
			r.reject("the read preference is given twice, or for a write or within a transaction")
		default:
			r.preference = preference
		}
	}
	for _, o := range opts {
		if reason := r.whyIgnored(o, opts); reason != "" {
			r.reject("the option %q of %s would have no effect: %s", o.name, r.spec.name, reason)
		}
	}
	if r.command == CommandUpdateByFilter && r.err == nil && find(opts, "upsert") == true {
		r.addDefaultKey()
	}
	r.fallBackOn(r.defaults)
	if r.client != nil {
		r.fallBackOn(r.client.defaults)
	}
	if r.preference == "" {
		r.preference = Primary
	} else if !contains(readPreferences, r.preference) {
		r.reject("the read preference must be one of %v", readPreferences)
	}
	return r
}

// withNode is with for a request that concerns one node.
func (r *request) withNode(opts []Option) *request {
	named, others := partition(opts, nodeOption)
	if r.with(others); named == nil {
		return r
	} else if len(named) > 1 || find(others, readPreferenceOption) != nil {
		return r.reject("the node is given twice, or together with a read preference")
	}
	address, err := parseHost(named[0].value.(string))
	if err != nil {
		return r.reject("invalid node: %s", describe(err))
	}
	// This preference makes the topology include read replicas.
	r.node, r.preference = address, Nearest
	r.topology = r.client.router.clusterOf(address)
	return r
}

// transactionOptions belong to a transaction as a whole, and not to its statements.
var transactionOptions = []string{
	"w", "wtimeout_ms", "durability", "read_concern", "max_staleness_ms", readPreferenceOption,
}

func (r *request) fallBackOn(defaults []Option) {
	for _, o := range defaults {
		switch {
		case r.tx != nil && contains(transactionOptions, o.name):
		case o.name == readPreferenceOption:
			if r.preference == "" && !r.spec.isWrite {
				r.preference = o.value.(ReadPreference)
			}
		case r.spec.has(o.name) && !contains(r.names, o.name) && r.whyIgnored(o, nil) == "":
			r.add(o.name, o.value)
		}
	}
}

// appendObject appends the fields as an object, with those that depend on the attempt.
func (r *request) appendObject(b []byte, info *nodeInfo, traceParent string) []byte {
	start, count := len(b), len(r.names)
	b = append(append(b, 0xde, 0, 0), r.body...)
	field := func(name string) []byte {
		count++
		return codec.AppendString(b, name)
	}
	if !r.deadline.IsZero() && !r.isOpenEnded && r.spec.has("timeout_ms") {
		left := time.Until(r.deadline)
		if r.reportsProgress {
			left -= responseTime(left)
		}
		// Zero would mean no limit.
		if left < time.Millisecond {
			left = time.Millisecond
		}
		b = codec.AppendUint(field("timeout_ms"), uint64(roundUp(left, time.Millisecond)))
	}
	if r.tx != nil {
		b = codec.AppendUint(field("txn"), r.tx.number)
	} else if !info.isSingle() && r.command != commandSubscribeChanges && r.spec.has("after") {
		if r.after = r.topology.session.readPosition(); r.after != (position{}) {
			b = codec.AppendUint(codec.AppendUint(append(field("after"), 0x92), r.after.epoch), r.after.lsn)
		}
	}
	if r.opID != nil {
		b = append(append(field("op_id"), 0xc4, byte(len(r.opID))), r.opID...)
	}
	if traceParent != "" && utf8.ValidString(traceParent) {
		b = codec.AppendString(field("traceparent"), traceParent)
	}
	b[start+1], b[start+2] = byte(count>>8), byte(count)
	return b
}

// responseTime is the part of the remaining time that is kept for a response with the progress.
func responseTime(left time.Duration) time.Duration {
	if left > 4*time.Second {
		return time.Second
	}
	return left / 4
}

// flags asks for the position of a response if a later read may go to a node that lacks it.
func (r *request) flags(info *nodeInfo) byte {
	if (r.spec.isWrite || r.preference != Primary) && r.tx == nil && !info.isSingle() {
		return flagToken
	}
	return 0
}
