package nexadb

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"nexadb.example/nexadb/internal/codec"
)

// The runners for the files in clients/conformance, whose README describes their notation.

func loadCases(t *testing.T, name string) (cases []M) {
	decoder := json.NewDecoder(bytes.NewReader(must(os.ReadFile("../conformance/" + name))))
	decoder.UseNumber()
	ok(t, decoder.Decode(&cases))
	return cases
}

func text(v any) string   { s, _ := v.(string); return s }
func list(v any) []any    { l, _ := v.([]any); return l }
func object(v any) M      { m, _ := v.(M); return m }
func integer(v any) int   { return must(strconv.Atoi(fmt.Sprint(v))) }
func float(v any) float64 { return must(strconv.ParseFloat(fmt.Sprint(v), 64)) }

var kinds = map[string]error{
	"Connection": ErrConnection, "UnknownOutcome": ErrUnknownOutcome, "Protocol": ErrProtocol,
	"Authentication": ErrAuthentication, "Timeout": ErrTimeout, "ServerSelection": ErrServerSelection,
	"DuplicateKey": ErrDuplicateKey, "Conflict": ErrConflict, "Validation": ErrValidation,
	"NotLeader": ErrNotLeader, "Overloaded": ErrOverloaded, "TooLarge": ErrTooLarge, "Server": ErrServer,
	"TransactionAborted": ErrTransactionAborted, "HistoryLost": ErrHistoryLost,
	"Closed": ErrClosed, "ChannelFenced": ErrChannelFenced, "ChannelGap": ErrChannelGap,
	"BulkWrite": ErrIncompleteWrite, "IncompleteWrite": ErrIncompleteWrite,
}

func TestURIs(t *testing.T) {
	for _, c := range loadCases(t, "uris.json") {
		t.Run(text(c["description"]), func(t *testing.T) {
			config, err := ParseConfig(text(c["uri"]))
			if c["valid"] == false {
				fails(t, err, ErrConfig)
				message := strings.ToLower(err.Error())
				if !strings.Contains(message, strings.ToLower(text(c["mentions"]))) || strings.Contains(message, "secret") {
					t.Fatalf("%q must mention %q and not the password", err, c["mentions"])
				}
				return
			}
			ok(t, err)
			var hosts []string
			for _, host := range list(c["hosts"]) {
				hosts = append(hosts, net.JoinHostPort(text(object(host)["host"]), fmt.Sprint(object(host)["port"])))
			}
			equal(t, config.Hosts, hosts)
			equal(t, []any{config.TLS, config.Username, string(config.Password), config.Database},
				[]any{c["tls"], text(c["username"]), text(c["password"]), text(c["database"])})
			defaults := must(ParseConfig("nexadb://localhost"))
			defaults.TLS = config.TLS
			for name, field := range config.options() {
				want, isGiven := object(c["options"])[name]
				if !isGiven {
					want = optionText(name, defaults.options()[name])
				}
				equal(t, name+"="+optionText(name, field), fmt.Sprint(name, "=", want))
			}
			warnings := 0
			config.Logf = func(string, ...any) { warnings++ }
			_, _ = config.resolve() // the files that a case names do not exist
			equal(t, warnings, integer(c["warnings"]))
		})
	}
}

func optionText(name string, field any) string {
	switch value := reflect.ValueOf(field).Elem().Interface(); {
	case name == "compress":
		return map[any]string{true: "lz4", false: "none"}[value]
	case value == Majority:
		return "majority"
	case strings.HasSuffix(name, "MS"):
		return fmt.Sprint(value.(time.Duration).Milliseconds())
	case strings.HasSuffix(name, "Seconds"):
		return fmt.Sprint(value.(time.Duration).Seconds())
	default:
		return fmt.Sprint(value)
	}
}

func TestCases(t *testing.T) {
	t.Parallel()
	client := connect(t)
	for _, c := range loadCases(t, "cases.json") {
		t.Run(text(c["name"]), func(t *testing.T) {
			runner{t: t, client: client, saved: M{"$c": uniqueName(), "$d": uniqueName()}}.steps(c["steps"])
		})
	}
}

type runner struct {
	t      *testing.T
	client *Client
	tx     *Tx
	saved  M
}

func (r runner) steps(steps any) {
	for _, each := range list(steps) {
		step := object(each)
		result, err := r.perform(step)
		if want := object(step["error"]); want != nil {
			kind := kinds[text(want["kind"])]
			if want["kind"] == nil && err != nil {
				kind = err.(*Error).Kind
			} else if kind == nil {
				r.t.Fatalf("%s returned %v, want the error %v", step["op"], err, want)
			}
			fails(r.t, err, kind, text(want["mentions"]))
			if want["code"] != nil {
				equal[any](r.t, asError(err).Code, want["code"])
			}
			if want["result"] != nil && !holds(r.value(want["result"]), generic(result)) {
				r.t.Fatalf("%s failed with the result %v, want %v", step["op"], result, want["result"])
			}
			continue
		}
		ok(r.t, err)
		result = generic(result)
		if want, has := step["expect"]; has && !holds(r.value(want), result) {
			r.t.Fatalf("%s returned %.500s, want %.500s", step["op"], fmt.Sprint(result), fmt.Sprint(want))
		}
		if name := text(step["save"]); name != "" && step["path"] != nil {
			r.saved[name] = object(result)[text(step["path"])]
		} else if name != "" {
			r.saved[name] = result
		}
	}
}

// generic turns a result into maps and slices of any.
func generic(v any) (result any) {
	must(0, codec.Decode(must(codec.Append(nil, v, codec.Plain, 150)), &result))
	return result
}

// value replaces the notations for values, and leaves those for expectations.
func (r runner) value(v any) any {
	switch v := v.(type) {
	case json.Number:
		if n, err := v.Int64(); err == nil {
			return n
		}
		return float(v)
	case string:
		if v == "$c" || v == "$d" {
			return r.saved[v]
		}
	case []any:
		values := make([]any, len(v))
		for i := range v {
			values[i] = r.value(v[i])
		}
		return values
	case M:
		values := M{}
		for name, each := range v {
			if special := r.special(name, each); special != nil {
				return special
			}
			values[name] = r.value(each)
		}
		return values
	}
	return v
}

func (r runner) special(name string, v any) (value any) {
	switch name {
	case "$int":
		if n, err := strconv.ParseInt(text(v), 10, 64); err == nil {
			return n
		}
		return must(strconv.ParseUint(text(v), 10, 64))
	case "$float":
		return float(v)
	case "$bin":
		return append([]byte{}, must(hex.DecodeString(text(v)))...)
	case "$vector":
		var vector Vector
		for _, x := range list(v) {
			vector = append(vector, float32(float(x)))
		}
		return vector
	case "$repeat":
		return strings.Repeat(text(list(v)[0]), integer(list(v)[1]))
	case "$nest":
		return nested(integer(v))
	case "$documents":
		documents := make([]any, integer(v))
		for i := range documents {
			documents[i] = M{"n": i}
		}
		return documents
	case "$ref":
		return r.saved[text(v)]
	}
	return nil
}

func nested(levels int) any {
	if levels == 0 {
		return int64(1)
	}
	return M{"a": nested(levels - 1)}
}

func holds(want, got any) bool {
	switch want := want.(type) {
	case float64:
		f, isFloat := got.(float64)
		return isFloat && (math.Float64bits(f) == math.Float64bits(want) || math.IsNaN(f) && math.IsNaN(want))
	case []any:
		matches := list(got) != nil && len(list(got)) == len(want)
		for i := 0; matches && i < len(want); i++ {
			matches = holds(want[i], list(got)[i])
		}
		return matches
	case M:
		for name, operand := range want {
			switch name {
			case "$any":
				return got != nil
			case "$like":
				return isLike(object(operand), object(got))
			case "$near":
				return math.Abs(float(operand)-float(got)) < 1e-5
			case "$count":
				return len(list(got)) == integer(operand)
			case "$unordered":
				return len(list(got)) == len(list(operand)) && found(list(operand), got) == len(list(operand))
			case "$contains":
				return found(list(operand), got) == len(list(operand))
			case "$lacks":
				return list(got) != nil && found(list(operand), got) == 0
			}
		}
		return len(object(got)) == len(want) && isLike(want, object(got))
	}
	return reflect.DeepEqual(want, got)
}

func isLike(want, got M) bool {
	for name, each := range want {
		value, has := got[name]
		if isAbsent := object(each)["$absent"] == true; has == isAbsent || has && !holds(each, value) {
			return false
		}
	}
	return got != nil
}

func found(wanted []any, got any) (count int) {
	for _, want := range wanted {
		for _, each := range list(got) {
			if holds(want, each) {
				count++
				break
			}
		}
	}
	return count
}

func stepOptions(step M) (opts []Option) {
	for name, v := range step {
		switch name {
		case "upsert":
			opts = append(opts, WithUpsert(v == true))
		case "ifMatch":
			opts = append(opts, WithIfMatch(uint64(integer(v))))
		case "limit":
			opts = append(opts, WithLimit(integer(v)))
		case "skip":
			opts = append(opts, WithSkip(integer(v)))
		case "batchSize":
			opts = append(opts, WithBatchSize(integer(v)))
		case "projection":
			opts = append(opts, WithProjection(object(v)))
		case "atomic":
			opts = append(opts, WithAtomic(v == true))
		case "ordered":
			opts = append(opts, WithOrdered(v == true))
		case "metric":
			opts = append(opts, WithMetric(Metric(text(v))))
		case "database":
			opts = append(opts, WithDatabase(text(v)))
		case "exact":
			opts = append(opts, WithExact())
		case "beforeImages":
			opts = append(opts, WithBeforeImages(v == true))
		case "live":
			opts = append(opts, WithLive())
		case "consumer":
			opts = append(opts, WithConsumer(text(step["collection"])))
		case "return":
			if v == "after" {
				opts = append(opts, WithReturnAfter())
			}
		case "sort":
			path := text(v)
			for field, direction := range object(v) {
				path = map[int]string{1: "", -1: "-"}[integer(direction)] + field
			}
			opts = append(opts, WithSort(path))
		case "filters":
			if contains([]string{"vectorSearch", "watch", "create", "put", "update", "delete"}, text(step["op"])) {
				opts = append(opts, WithFilter(object(v)))
			}
		}
	}
	return opts
}

func orNull(document M, err error) (any, error) {
	if errors.Is(err, ErrNotFound) {
		return nil, nil
	}
	return document, err
}

func updated(result WriteResult, err error) (any, error) {
	counts := M{"matched": result.Matched, "modified": result.Modified}
	if result.UpsertedID != "" {
		counts["upsertedId"] = result.UpsertedID
	}
	return counts, err
}

func deleted(result WriteResult, err error) (any, error) { return result.Deleted, err }

func (r runner) perform(written M) (any, error) {
	step := object(r.value(written))
	c := NewCollection[M](r.client, text(step["collection"]))
	if r.tx != nil {
		c = c.In(r.tx)
	}
	opts, key := stepOptions(step), step["key"]
	filter, update, data := object(step["filters"]), object(step["updates"]), object(step["data"])
	switch step["op"] {
	case "ping":
		return nil, r.client.Ping(ctx)
	case "create":
		return c.Create(ctx, data)
	case "get":
		return orNull(c.Get(ctx, key))
	case "update":
		return orNull(c.Update(ctx, key, update, opts...))
	case "delete":
		if err := c.Delete(ctx, key); !errors.Is(err, ErrNotFound) {
			return true, err
		}
		return false, nil
	case "query":
		return c.FindAll(ctx, filter, opts...)
	case "find":
		documents := []M{}
		var failure error
		c.Find(ctx, filter, opts...).All()(func(document M, err error) bool {
			documents, failure = append(documents, document), err
			return step["take"] != int64(len(documents))
		})
		return documents, failure
	case "count":
		return c.Count(ctx, filter)
	case "updateOne":
		return updated(c.UpdateOne(ctx, filter, update, opts...))
	case "updateMany":
		return updated(c.UpdateMany(ctx, filter, update, opts...))
	case "replaceOne":
		return updated(c.ReplaceOne(ctx, filter, data, opts...))
	case "deleteOne":
		return deleted(c.DeleteOne(ctx, filter, opts...))
	case "deleteMany":
		return deleted(c.DeleteMany(ctx, filter, opts...))
	case "findOneAndUpdate":
		return orNull(c.FindOneAndUpdate(ctx, filter, update, opts...))
	case "findOneAndReplace":
		return orNull(c.FindOneAndReplace(ctx, filter, data, opts...))
	case "findOneAndDelete":
		return orNull(c.FindOneAndDelete(ctx, filter, opts...))
	case "distinct":
		return Distinct[any](ctx, c, text(step["field"]), filter)
	case "createCollection":
		return nil, c.Declare(ctx, opts...)
	case "hasConsumer":
		consumers, err := r.client.ListConsumers(ctx)
		for _, consumer := range consumers {
			if consumer.Name == c.Name() {
				return true, err
			}
		}
		return false, err
	case "dropConsumer":
		return r.client.DropConsumer(ctx, c.Name())
	case "watch":
		if step["take"] != nil {
			return r.watch(c, step, written["steps"], opts)
		}
		// That of hostile.json.
		changes, err := c.Watch(ctx)
		if err != nil {
			return nil, err
		}
		defer changes.Close()
		change, err := changes.Next(ctx)
		if err != nil {
			return nil, err
		}
		return *change.Document, nil
	case "pages":
		return pages(c, filter, integer(step["size"]), opts)
	case "batch":
		return batch(c, step, opts)
	case "bulk":
		return bulk(c, step)
	case "bulkWrite":
		return bulkWrite(c, step, opts)
	case "vectorSearch":
		if like, has := step["like"]; has {
			return c.VectorSearchLike(ctx, text(like), opts...)
		}
		return c.VectorSearch(ctx, step["vector"].(Vector), opts...)
	case "createVectorIndex":
		index := VectorIndex{Metric: Metric(text(step["metric"])), Dimensions: int64(integer(step["dimensions"]))}
		return c.CreateIndex(ctx, Sort{"vector"}, WithVectorIndex(index))
	case "listCollections":
		return r.client.ListCollections(ctx)
	case "dropCollection":
		return nil, c.Drop(ctx, opts...)
	case "transaction":
		run := r.client.Transact
		if step["readOnly"] == true {
			run = r.client.View
		}
		return nil, run(ctx, func(tx *Tx) error {
			runner{r.t, r.client, tx, r.saved}.steps(written["steps"])
			return nil
		})
	case "withCursors":
		var held []*Cursor[M]
		for len(held) < integer(step["count"]) {
			cursor := c.Find(ctx, nil, WithBatchSize(1))
			defer cursor.Close()
			if held = append(held, cursor); !cursor.Next() {
				return nil, fmt.Errorf("cursor %d: %w", len(held), cursor.Err())
			}
		}
		r.steps(written["steps"])
		return nil, nil
	case "concurrently":
		var running sync.WaitGroup
		for i := 0; i < integer(step["times"]); i++ {
			running.Add(1)
			go func() {
				defer running.Done()
				r.steps(written["steps"])
			}()
		}
		running.Wait()
		return nil, nil
	case "repeat":
		for i := 0; i < integer(step["times"]); i++ {
			r.steps(written["steps"])
		}
		return nil, nil
	}
	return nil, fmt.Errorf("unknown op %v", step["op"])
}

func (r runner) watch(c *Collection[M], step M, steps any, opts []Option) (any, error) {
	var operations []ChangeType
	for _, name := range list(step["operations"]) {
		operations = append(operations, ChangeType(text(name)))
	}
	if operations != nil {
		opts = append(opts, WithOperations(operations...))
	}
	changes, err := c.Watch(ctx, opts...)
	if err != nil {
		return nil, err
	}
	defer changes.Close()
	var events []M
	next := func() ChangeType {
		change := try(changes.Next(within(r.t, patience)))(r.t)
		events = append(events, summary(change))
		return change.Type
	}
	for isReady := step["live"] != true; !isReady; {
		isReady = next() == ChangeTypeReady
	}
	r.steps(steps)
	for len(events) < integer(step["take"]) {
		next()
	}
	if step["ack"] == true {
		err = changes.Ack(ctx)
	}
	return events, err
}

// summary returns a change in the notation of the cases.
func summary(change Change[M]) M {
	event := M{
		"operation": change.Type, "key": change.KeyValue, "document": change.Document,
		"before": change.Before, "cause": change.Cause, "updatedFields": change.UpdatedFields,
		"removedFields": change.RemovedFields, "truncatedArrays": change.TruncatedArrays,
	}
	for name, value := range object(generic(event)) {
		if value == nil || value == "" || reflect.DeepEqual(value, M{}) || reflect.DeepEqual(value, []any{}) {
			delete(event, name)
		}
	}
	return event
}

func pages(c *Collection[M], filter M, size int, opts []Option) (any, error) {
	all := []any{}
	for token := []byte{}; token != nil; {
		page, err := c.FindPage(ctx, filter, size, token, opts...)
		if err != nil {
			return nil, err
		}
		var keys []any
		for _, document := range page.Documents {
			keys = append(keys, document["_id"])
		}
		if token = page.Next; keys != nil {
			all = append(all, keys)
		}
	}
	return all, nil
}

func operations(step M) (ops []Op) {
	for _, each := range list(step["operations"]) {
		op := object(each)
		key, opts := text(op["key"]), stepOptions(op)
		ops = append(ops, map[any]Op{
			"create": InsertOp(op["data"], opts...), "put": PutOp(key, op["data"], opts...),
			"update": UpdateOp(key, object(op["updates"]), opts...), "delete": DeleteOp(key, opts...),
		}[op["op"]])
	}
	return ops
}

func batch(c *Collection[M], step M, opts []Option) (BatchResult, error) {
	if step["documents"] == nil {
		return c.Batch(ctx, operations(step), opts...)
	}
	var documents []M
	for _, document := range list(step["documents"]) {
		documents = append(documents, object(document))
	}
	return c.InsertMany(ctx, documents, opts...)
}

// bulk gets a batch size by flushing, because a BulkWriter has a fixed one.
func bulk(c *Collection[M], step M) (any, error) {
	var ops []Op
	for _, document := range list(step["documents"]) {
		ops = append(ops, InsertOp(document))
	}
	for i := 0; step["operations"] != nil && i < integer(step["times"]); i++ {
		ops = append(ops, operations(step)...)
	}
	writer := c.BulkWriter()
	for i, op := range ops {
		err := writer.Add(ctx, op)
		if size := step["batchSize"]; err == nil && size != nil && (i+1)%integer(size) == 0 {
			_, err = writer.Flush(ctx)
		}
		if err != nil {
			return nil, err
		}
	}
	result, err := writer.Flush(ctx)
	return result.Written, err
}

func bulkWrite(c *Collection[M], step M, opts []Option) (any, error) {
	var models []WriteModel
	for _, each := range list(step["operations"]) {
		op := object(each)
		models = append(models, map[any]WriteModel{
			"insertOne": InsertOneModel(op["data"]), "deleteOne": DeleteOneModel(object(op["filters"])),
			"updateOne": UpdateOneModel(object(op["filters"]), object(op["updates"])),
		}[op["op"]])
	}
	r, err := c.BulkWrite(ctx, models, opts...)
	return M{"inserted": r.Inserted, "matched": r.Matched, "modified": r.Modified, "deleted": r.Deleted, "errors": r.Errors}, err
}
