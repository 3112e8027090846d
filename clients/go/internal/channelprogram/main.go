// Command channelprogram is the test program for ingest channels; see "The test program" in
// clients/conformance/README.md.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"nexadb.example/nexadb"
)

type object = nexadb.M

type click struct {
	N    int    `nexadb:"n"`
	Kind string `nexadb:"kind"`
	User string `nexadb:"user"`
	Text string `nexadb:"text"`
}

var (
	ctx      = context.Background()
	text     = strings.Repeat("x", 100)
	errUsage = errors.New("usage: write URI NAME COUNT | rate URI plain|channel COUNT")
)

func main() {
	if len(os.Args) != 5 {
		check(errUsage)
	}
	mode, name, count := os.Args[1], os.Args[3], must(strconv.Atoi(os.Args[4]))
	client := must(nexadb.Connect(ctx, os.Args[2]))
	defer client.Close()
	switch {
	case mode == "write":
		write(client, name, count)
	case mode == "rate" && (name == "plain" || name == "channel"):
		fmt.Printf("%.6f\n", rate(client, name == "plain", count).Seconds())
	default:
		check(errUsage)
	}
}

func check(err error) {
	if errors.Is(err, nexadb.ErrChannelFenced) {
		fmt.Println("fenced")
		os.Exit(3)
	} else if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func write(client *nexadb.Client, name string, count int) {
	config := nexadb.ChannelConfig{DeadLetters: "rejects", BatchSize: 30}
	channel := must(nexadb.NewCollection[object](client, "events").OpenChannel(ctx, name, config))
	last, totals := 0, nexadb.WithCollection("totals")
	if offset, ok := channel.Offset(); ok {
		last = must(strconv.Atoi(offset))
	}
	fmt.Println("opened", last)
	for n := last + 1; n <= count; n++ {
		check(channel.Insert(object{"channel": name, "n": n}))
		key := fmt.Sprint(name, "-", n%7)
		check(channel.Add(nexadb.UpdateOp(key, object{"$inc": object{"sum": n}}, totals, nexadb.WithUpsert(true))))
		if n%50 == 0 {
			check(channel.Add(nexadb.UpdateOp("absent", object{"$inc": object{"sum": 1}}, totals)))
		}
		check(channel.Advance(ctx, strconv.Itoa(n)))
	}
	check(channel.Close(ctx))
	fmt.Println("done")
}

func rate(client *nexadb.Client, isPlain bool, count int) time.Duration {
	clicks := nexadb.NewCollection[click](client, "rate")
	document := func(n int) click { return click{n, "click", "user-" + strconv.Itoa(n%1000), text} }
	if isPlain {
		writer, start := clicks.BulkWriter(), time.Now()
		for n := 1; n <= count; n++ {
			check(writer.Insert(ctx, document(n)))
		}
		must(writer.Flush(ctx))
		return time.Since(start)
	}
	channel := must(clicks.OpenChannel(ctx, "rate-"+nexadb.NewObjectID().String(), nexadb.ChannelConfig{}))
	start := time.Now()
	for n := 1; n <= count; n++ {
		check(channel.Insert(document(n)))
		check(channel.Advance(ctx, strconv.Itoa(n)))
	}
	check(channel.Close(ctx))
	return time.Since(start)
}
