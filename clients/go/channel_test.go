package nexadb

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"testing"
)

// A channelCase runs the steps of a case of channels.json.
type channelCase struct {
	client  *Client
	events  *Collection[M]
	channel *ChannelWriter[M]
	input   io.Writer // of the proxy
	output  *bufio.Reader
}

func TestChannels(t *testing.T) {
	for _, c := range loadCases(t, "channels.json") {
		c := c
		t.Run(text(c["name"]), func(t *testing.T) {
			t.Parallel()
			port := strings.Split(sharedAddress(t), ":")[1]
			proxy := exec.Command("python3", "-I", "-S", "../conformance/channel_proxy.py", text(c["fault"]), port)
			input, output := must(proxy.StdinPipe()), bufio.NewReader(must(proxy.StdoutPipe()))
			ok(t, proxy.Start())
			t.Cleanup(func() {
				input.Close()
				ok(t, proxy.Wait())
			})
			port = strings.TrimSpace(try(output.ReadString('\n'))(t))
			client := open(t, "nexadb://127.0.0.1:"+port+"/"+uniqueName()+"?poolSize=3")
			r := &channelCase{client: client, events: NewCollection[M](client, "events"), input: input, output: output}
			for _, step := range list(c["steps"]) {
				step := object(runner{t: t}.value(step))
				result, err := r.run(step)
				if want := object(step["error"]); want != nil {
					fails(t, err, kinds[text(want["kind"])], text(want["mentions"]))
				} else if want, isChecked := step["expect"]; err != nil || isChecked && fmt.Sprint(result) != fmt.Sprint(want) {
					t.Fatalf("%v: got %v and the error %v", step, result, err)
				}
			}
		})
	}
}

func (r *channelCase) run(step M) (result any, err error) {
	number := func(name string) int {
		if step[name] == nil {
			return 0
		}
		return integer(step[name])
	}
	w, target := r.channel, WithCollection(text(step["collection"]))
	switch step["op"] {
	case "open":
		config := ChannelConfig{DeadLetters: text(step["deadLetters"]), BatchSize: number("batchSize"), BatchBytes: number("batchBytes")}
		r.channel, err = r.events.OpenChannel(ctx, "main", config)
	case "insert":
		if step["collection"] != nil {
			return nil, w.Add(InsertOp(step["data"], target))
		}
		err = w.Insert(object(step["data"]))
	case "put":
		err = w.Add(PutOp(step["key"], step["data"]))
	case "update":
		err = w.Add(UpdateOp(step["key"], object(step["updates"]), target, WithUpsert(step["upsert"] == true)))
	case "delete":
		err = w.Add(DeleteOp(step["key"]))
	case "reject":
		err = w.Reject(step["record"], text(step["reason"]))
	case "advance":
		err = w.Advance(ctx, strings.Repeat(text(step["offset"]), orDefault(number("repeat"), 1)))
	case "fill":
		for i := 0; i < number("count") && err == nil; i++ {
			err = w.Insert(M{"text": strings.Repeat("x", number("bytes"))})
		}
	case "load":
		for n := number("first"); n <= number("last") && err == nil; n++ {
			must(0, w.Insert(M{"n": n}))
			must(0, w.Add(UpdateOp("all", M{"$inc": M{"sum": n}}, WithCollection("totals"), WithUpsert(true))))
			err = w.Advance(ctx, fmt.Sprint(n))
		}
	case "flush":
		err = w.Flush(ctx)
	case "close":
		err = w.Close(ctx)
	case "steal":
		return r.events.OpenChannel(ctx, "main", ChannelConfig{})
	case "drop":
		return r.events.DropChannel(ctx, "main")
	case "list":
		var lines []string
		for _, channel := range must(r.events.ListChannels(ctx)) {
			lines = append(lines, channel.Name+" "+*channel.SourceOffset)
		}
		return lines, nil
	case "state":
		if offset, ok := w.Offset(); ok {
			result = offset
		}
		return []any{result, w.Written(), w.Rejected()}, nil
	case "count":
		return NewCollection[M](r.client, text(step["collection"])).Count(ctx, object(step["filters"]))
	case "batches":
		must(fmt.Fprintln(r.input))
		return strings.TrimSpace(must(r.output.ReadString('\n'))), nil
	default:
		panic(step["op"])
	}
	return nil, err
}

func TestAChannelBoundsItsBatchesInFlightAndSurvivesACanceledCall(t *testing.T) {
	var p tap
	c := fresh[item](t, p.install)
	w := try(c.OpenChannel(ctx, "main", ChannelConfig{BatchSize: 1, InFlight: 2}))(t)
	canceled, cancel := context.WithCancel(ctx)
	cancel()
	p.hold.Lock()
	var errs [3]error
	for i := range errs {
		must(0, w.Insert(item{N: i}))
		errs[i] = w.Advance(canceled, fmt.Sprint(i))
	}
	p.hold.Unlock()
	ok(t, errs[0])
	ok(t, errs[1])
	fails(t, errs[2], context.Canceled)
	ok(t, w.Advance(ctx, "2"))
	ok(t, w.Close(ctx))
	offset, _ := w.Offset()
	equal(t, []any{offset, w.Written(), try(c.Count(ctx, nil))(t)}, []any{"2", int64(3), int64(3)})
}

func TestARecordThatCannotBeEncodedCanBeRejected(t *testing.T) {
	w := try(fresh[M](t).OpenChannel(ctx, "main", ChannelConfig{DeadLetters: uniqueName()}))(t)
	fails(t, w.Insert(M{"f": func() {}}), ErrValidation)
	fails(t, w.Reject(func() {}, "a function"), ErrValidation)
	ok(t, w.Reject([]byte{0xff}, "a function"))
	ok(t, w.Advance(ctx, "1"))
	ok(t, w.Close(ctx))
	equal(t, [2]int64{w.Written(), w.Rejected()}, [2]int64{0, 1})
}

func TestAnInvalidConfigOrATransactionOpensNoChannel(t *testing.T) {
	c := fresh[M](t)
	owner := try(c.OpenChannel(ctx, "main", ChannelConfig{}))(t)
	fails(t, errOf(c.OpenChannel(ctx, "main", ChannelConfig{InFlight: -1})), ErrValidation, "InFlight:-1")
	fails(t, c.client.Transact(ctx, func(tx *Tx) error {
		return errOf(c.In(tx).OpenChannel(ctx, "main", ChannelConfig{}))
	}), ErrServer, "transaction")
	ok(t, owner.Advance(ctx, "1"))
	ok(t, owner.Close(ctx))
}
