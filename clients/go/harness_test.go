package nexadb

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"reflect"
	"sync"
	"testing"
	"time"

	"nexadb.example/nexadb/internal/codec"
)

// The driver for the shared tests: see "The harness" in clients/conformance/README.md.

func TestMoves(t *testing.T)          { drive(t, "moves") }
func TestAdministration(t *testing.T) { drive(t, "administration") }

// A driver has the clients, writers and streams of the steps, by their kind and number.
type driver struct {
	t       *testing.T
	objects sync.Map
}

func drive(t *testing.T, suite string) {
	t.Parallel()
	harness := exec.Command("../conformance/harness.sh", suite)
	harness.Stderr = os.Stderr
	replies, steps := must(harness.StdinPipe()), json.NewDecoder(must(harness.StdoutPipe()))
	steps.UseNumber()
	ok(t, harness.Start())
	d := &driver{t: t}
	for steps.More() {
		var step M
		ok(t, steps.Decode(&step))
		go func() {
			reply := M{"id": step["id"]}
			if result, err := d.perform(nil, object(runner{}.value(step))); err == nil {
				reply["result"] = generic(result)
			} else if code := asError(err).Code; code != "" {
				reply["error"] = M{"code": code, "message": err.Error()}
			} else {
				reply["error"] = M{"code": nil, "message": err.Error()}
			}
			// A pipe serializes its writes. One fails only if the harness has ended.
			_, _ = replies.Write(append(must(json.Marshal(reply)), '\n'))
		}()
	}
	ok(t, harness.Wait())
}

func (d *driver) perform(tx *Tx, step M) (any, error) {
	name := func(kind any) string { return fmt.Sprint(kind, " ", step["client"], " ", step["stream"]) }
	if step["op"] == "connect" {
		d.objects.Store(step["client"], open(d.t, text(step["uri"])))
		return nil, nil
	}
	client, _ := d.objects.Load(step["client"])
	var scope []Option
	if step["database"] != nil {
		scope = append(scope, WithDatabase(text(step["database"])))
	}
	c := NewCollection[M](client.(*Client), text(step["collection"]), scope...)
	if tx != nil {
		c = c.In(tx)
	}
	stored, _ := d.objects.Load(name("stream"))
	stream, _ := stored.(*ChangeStream[M])
	key, filter := text(step["key"]), object(step["filters"])
	switch step["op"] {
	case "close":
		return nil, c.client.Close()
	case "get":
		return orNull(c.Get(ctx, key))
	case "getMany":
		return pipelined(c, list(step["keys"]))
	case "create":
		return c.Create(ctx, object(step["data"]))
	case "update":
		return orNull(c.Update(ctx, key, object(step["updates"])))
	case "count":
		return c.Count(ctx, filter)
	case "find":
		_, opts := partition(stepOptions(step), "database")
		return c.Find(ctx, filter, opts...).Collect()
	case "updateMany":
		return updated(c.UpdateMany(ctx, filter, object(step["updates"])))
	case "pages":
		return pages(c, filter, integer(step["size"]), nil)
	case "aggregate":
		return Aggregate[M](ctx, c, try(convert[[]M](step["pipeline"]))(d.t)).Collect()
	case "textSearch":
		return c.TextSearch(ctx, text(step["text"]))
	case "vectorSearch":
		return c.VectorSearch(ctx, try(convert[Vector](step["vector"]))(d.t))
	case "createIndex":
		return c.CreateIndex(ctx, Sort{text(step["field"])})
	case "transaction":
		return d.transact(c.client, step)
	case "feed":
		return nil, d.feed(c, name("feed"), key, step["last"] == true)
	case "load":
		return nil, d.load(c, name("load"), key, step["last"] == true)
	case "openStream":
		stream, err := c.Watch(ctx, streamOptions(step)...)
		d.objects.Store(name("stream"), stream)
		return nil, err
	case "next":
		change, err := stream.Next(ctx)
		return M{"operation": change.Type, "key": change.KeyValue, "document": change.Document}, err
	case "ack":
		return nil, stream.Ack(ctx)
	case "closeStream":
		stream.Close()
		return nil, nil
	case "call":
		return administer(c, step)
	}
	return nil, fmt.Errorf("unknown op %v", step["op"])
}

func pipelined(c *Collection[M], keys []any) ([]M, error) {
	p, documents := c.Pipeline(), make([]M, len(keys))
	for _, key := range keys {
		p.GetValue(key)
	}
	err := p.Exec(ctx)
	for i := 0; err == nil && i < len(keys); i++ {
		documents[i], err = p.Result(i)
	}
	return documents, err
}

func streamOptions(step M) (opts []Option) {
	if step["consumer"] != nil {
		opts = append(opts, WithConsumer(text(step["consumer"])))
	}
	if step["live"] == true {
		opts = append(opts, WithLive())
	}
	if step["eventFilters"] != nil {
		opts = append(opts, WithEventFilter(object(step["eventFilters"])))
	}
	return opts
}

// transact ignores maxAttempts, because only the deadline limits the attempts of this client.
func (d *driver) transact(client *Client, step M) (results []any, err error) {
	run := client.Transact
	if step["readOnly"] == true {
		run = client.View
	}
	err = run(ctx, func(tx *Tx) error {
		results = []any{}
		for _, each := range list(step["steps"]) {
			statement := M{"client": step["client"], "database": step["database"]}
			for name, value := range object(each) {
				statement[name] = value
			}
			result, err := d.perform(tx, statement)
			if err != nil {
				return err
			}
			results = append(results, result)
		}
		return nil
	})
	return results, err
}

func (d *driver) feed(c *Collection[M], name, key string, isLast bool) (err error) {
	stored, _ := d.objects.LoadAndDelete(name)
	channel, isOpen := stored.(*ChannelWriter[M])
	if !isOpen {
		if channel, err = c.OpenChannel(ctx, "main", ChannelConfig{BatchSize: 2}); err != nil {
			return err
		}
	}
	if err := channel.Insert(M{"_id": key}); err != nil {
		return err
	} else if err := channel.Advance(ctx, key); err != nil {
		return err
	} else if isLast {
		return channel.Close(ctx)
	}
	d.objects.Store(name, channel)
	return nil
}

// load flushes each document, because a BulkWriter has a fixed batch size.
func (d *driver) load(c *Collection[M], name, key string, isLast bool) error {
	writer, _ := d.objects.LoadOrStore(name, c.BulkWriter())
	if isLast {
		d.objects.Delete(name)
	}
	if err := writer.(*BulkWriter[M]).Add(ctx, PutOp(key, M{})); err != nil {
		return err
	}
	return errOf(writer.(*BulkWriter[M]).Flush(ctx))
}

// administer makes a call through its public method and options, which calls_gen_test.go names.
func administer(c *Collection[M], step M) (result any, err error) {
	call, fields := callMethods[text(step["call"])], M{}
	for name, value := range object(step["arguments"]) {
		fields[name] = value
	}
	method := reflect.ValueOf(c).MethodByName(call[0])
	if step["collection"] == nil || fields["all_databases"] == true {
		method = reflect.ValueOf(c.client).MethodByName(call[0])
		if step["database"] != nil {
			fields["database"] = step["database"]
		}
	}
	arguments := []reflect.Value{reflect.ValueOf(ctx)}
	for _, name := range call[1:] {
		arguments = append(arguments, asParameter(method.Type().In(len(arguments)), fields[name]))
		delete(fields, name)
	}
	for name, value := range fields {
		option, values := reflect.ValueOf(callOptions[name]), []reflect.Value(nil)
		if option.Type().NumIn() == 1 {
			values = append(values, asParameter(option.Type().In(0), value))
		}
		arguments = append(arguments, option.Call(values)[0])
	}
	results := method.Call(arguments)
	if err, _ = results[len(results)-1].Interface().(error); len(results) == 2 {
		result = results[0].Interface()
	}
	return result, err
}

// asParameter converts a value of a step to the type of a parameter.
func asParameter(wanted reflect.Type, value any) reflect.Value {
	switch wanted {
	case reflect.TypeOf(time.Second):
		return reflect.ValueOf(time.Duration(integer(value)) * time.Second)
	case reflect.TypeOf([]byte{}):
		return reflect.ValueOf(must(hex.DecodeString(text(value))))
	}
	target := reflect.New(wanted)
	must(0, codec.Decode(must(codec.Append(nil, value, codec.Plain, depthMax)), target.Interface()))
	return target.Elem()
}
