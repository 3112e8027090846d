// Command bench measures reads by key, through pipelines and through concurrent calls of Get.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"nexadb.example/nexadb"
)

const (
	keyCount      = 10000
	pipelineCount = 4
	pipelineDepth = 1024
	callerCount   = 256
)

type document struct {
	ID   string `nexadb:"_id"`
	Name string `nexadb:"name"`
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: bench ADDRESS SECONDS")
	}
	duration, err := time.ParseDuration(os.Args[2] + "s")
	check(err)
	uri := os.Args[1]
	if !strings.Contains(uri, "://") {
		uri = "nexadb://" + uri
	}
	ctx := context.Background()
	client, err := nexadb.Connect(ctx, uri)
	check(err)
	defer client.Close()
	documents := nexadb.NewCollection[document](client, "bench")
	var keys [keyCount]string
	for i := range keys {
		keys[i] = fmt.Sprint("k", i*7919%keyCount)
	}

	var pipelines [pipelineCount]*nexadb.Pipeline[document]
	for i := range pipelines {
		pipelines[i] = documents.Pipeline()
	}
	pipelined := rate(pipelineCount, duration, func(worker, next int) int {
		p := pipelines[worker]
		p.Reset()
		for i := 0; i < pipelineDepth; i++ {
			p.Get(keys[(next+i)%keyCount])
		}
		check(p.Exec(ctx))
		for i := 0; i < pipelineDepth; i++ {
			check(p.Err(i))
		}
		return pipelineDepth
	})
	concurrent := rate(callerCount, duration, func(_, next int) int {
		key := keys[next%keyCount]
		found, err := documents.Get(ctx, key)
		if check(err); found.ID != key {
			log.Fatalf("reading %s returned %s", key, found.ID)
		}
		return 1
	})
	fmt.Printf("{\"pipelined_reads_per_s\": %.0f, \"concurrent_reads_per_s\": %.0f}\n", pipelined, concurrent)
}

// rate returns the reads per second of several goroutines. read gets the index of its first key
// and returns how many it has read.
func rate(workers int, duration time.Duration, read func(worker, next int) int) float64 {
	var total atomic.Int64
	var isOver atomic.Bool
	var group sync.WaitGroup
	started := time.Now()
	time.AfterFunc(duration, func() { isOver.Store(true) })
	for worker := 0; worker < workers; worker++ {
		group.Add(1)
		go func(worker int) {
			defer group.Done()
			count := 0
			for !isOver.Load() {
				count += read(worker, worker*keyCount/workers+count)
			}
			total.Add(int64(count))
		}(worker)
	}
	group.Wait()
	return float64(total.Load()) / time.Since(started).Seconds()
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
