package nexadb

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"
)

func TestReadmeTour(t *testing.T) {
	t.Parallel()
	program := os.Getenv("NEXA_GO_TOUR")
	if program == "" {
		t.Skip("test.sh builds the tour")
	}
	tour := exec.Command(program, "nexadb://"+sharedAddress(t)+"/tour")
	output, err := tour.CombinedOutput()
	want := regexp.MustCompile("(?s)```text\n(.*?)```").FindSubmatch(must(os.ReadFile("README.md")))[1]
	equal(t, string(output), string(want))
	ok(t, err)
}

func TestTheRevisionIsReadAndNeverWritten(t *testing.T) {
	type note struct {
		ID      string    `nexadb:"_id,omitempty"`
		Rev     uint64    `nexadb:"_rev"`
		Created time.Time `nexadb:"_created_at"`
		Text    string    `nexadb:"text"`
	}
	c := fresh[note](t)
	created := try(c.Create(ctx, note{Text: "one", Rev: 999}))(t)
	first := try(c.Get(ctx, created.ID))(t)
	if first != created || first.Rev == 0 || time.Since(first.Created).Abs() > time.Hour {
		t.Fatalf("the server's fields are missing: %+v", first)
	}
	first.Text = "two"
	ok(t, c.Put(ctx, first.ID, first, WithIfMatch(first.Rev)))
	fails(t, c.Put(ctx, first.ID, first, WithIfMatch(first.Rev)), ErrConflict)
	first.Text = "three"
	third := try(c.FindOneAndReplace(ctx, M{"_id": first.ID}, first, WithReturnAfter()))(t)
	equal(t, third.Rev > first.Rev && third.Created == first.Created, true)
	ok(t, c.Delete(ctx, third.ID, WithIfMatch(third.Rev)))
}

func TestTheTimesOfAStructAreStoredUnlessTheyAreZero(t *testing.T) {
	type note struct {
		Created time.Time  `nexadb:"_created_at"`
		Updated *time.Time `nexadb:"_updated_at"`
		N       int        `nexadb:"n"`
	}
	c := fresh[note](t)
	for _, unset := range []note{{}, {Created: time.Time{}.Local(), Updated: &time.Time{}}} {
		created := try(c.Create(ctx, unset))(t)
		equal(t, time.Since(created.Created).Abs() < time.Hour && created.Updated.Equal(created.Created), true)
	}
	then := time.Date(2019, 3, 1, 8, 0, 0, 1000, time.UTC)
	key := try(c.Insert(ctx, note{then, &then, 1}))(t)
	read := try(c.Get(ctx, key))(t)
	equal(t, read, note{then, &then, 1})
	equal(t, try(NewCollection[M](c.client, c.name).Get(ctx, key))(t)["_created_at"], "2019-03-01T08:00:00.000001Z")
	read.N++
	ok(t, c.Put(ctx, key, read))
	read = try(c.Get(ctx, key))(t)
	equal(t, read.Created.Equal(then) && time.Since(*read.Updated).Abs() < time.Hour, true)
	fails(t, errOf(c.Insert(ctx, note{Created: then.Add(time.Nanosecond)})), ErrValidation, "_created_at")

	type touched struct {
		Updated time.Time `nexadb:"_updated_at"`
	}
	partial := NewCollection[touched](c.client, c.name)
	ok(t, partial.Put(ctx, key, touched{*read.Updated}))
	equal(t, try(partial.Get(ctx, key))(t).Updated.After(*read.Updated), true)
}

func TestMistakesAreRefusedBeforeSending(t *testing.T) {
	var sockets tap
	c := fresh[item](t, sockets.install)
	fill(t, c, 2)
	written := sockets.written.Load()
	var none M
	for mention, err := range map[string]error{
		"filter is nil":      errOf(c.DeleteMany(ctx, none)),
		"M{} matches":        errOf(c.Batch(ctx, []Op{DeleteOp("k0", WithFilter(none))})),
		"omitempty":          errOf(c.DeleteMany(ctx, M{"$and": []item{{N: 1}}})),
		`"filters" is given`: errOf(c.DeleteMany(ctx, M{}, WithFilter(M{"n": 1}))),
		`no field "if_match`: errOf(c.DeleteOne(ctx, M{}, WithIfMatch(1))),
		`no field "limit"`:   errOf(c.Get(ctx, "k0", WithLimit(1))),
		"updates must be":    errOf(c.Update(ctx, "k0", none)),
		"use nexadb.Sort":    Aggregate[M](ctx, c, []M{{"$sort": M{"a": 1, "b": 1}}}).Err(),
		"a map has no order": errOf(c.Update(ctx, "k0", M{"$push": M{"a": M{"$sort": M{"a": 1, "b": 1}}}})),
		"given twice":        errOf(c.FindAll(ctx, nil, WithSort("n", "-n"))),
		"zero Op":            errOf(c.Batch(ctx, []Op{{}})),
		"read preference":    errOf(c.Get(ctx, "k0", WithReadPreference("closest"))),
		"for a write":        c.Delete(ctx, "k0", WithReadPreference(Nearest)),
		"be a default":       errOf(NewCollection[M](c.client, "c", WithLimit(1)).Count(ctx, nil)),
		"database must be":   c.client.DropDatabase(ctx, ""),
		"username must be":   c.client.DeleteUser(ctx, ""),
		"did you mean":       c.client.Do(ctx, CommandCompact, M{"colection": "c"}, nil),
		"not -5":             c.Delete(ctx, "k0", WithWriteConcern(-5)),
		"a Secret":           c.client.Do(ctx, CommandChangePassword, M{"username": "u", "new_password": Secret("s")}, nil),
		"shared connection":  c.client.Do(ctx, commandConnect, nil, nil),
	} {
		fails(t, err, ErrValidation, mention)
	}
	fails(t, errOf(c.Update(ctx, "k0", M{"big": make([]byte, 17<<20)})), ErrTooLarge, "max_frame")
	equal(t, sockets.written.Load(), written)
}

func TestTheNestingLimitIsThatOfTheNode(t *testing.T) {
	c := fresh[M](t)
	for levels, write := range map[int]func(M) error{
		depthMax - 1: func(document M) error { return errOf(c.Insert(ctx, document)) },
		depthMax - 3: func(document M) error { return errOf(c.InsertMany(ctx, []M{document})) },
	} {
		ok(t, write(nested(levels).(M)))
		err := write(nested(levels + 1).(M))
		fails(t, err, ErrValidation, "too deep")
		equal(t, asError(err).Details, nil)
	}
	// The node refuses what the client refuses.
	r := c.request(CommandCreate)
	r.depth = -1
	equal(t, asError(errOf(r.set("data", nested(depthMax)).with(nil).do(ctx))).Code, "BAD_PAYLOAD")
	equal(t, len(try(c.FindAll(ctx, nil))(t)), 2)
}

func TestReads(t *testing.T) {
	c := fresh[item](t)
	fill(t, c, 5)
	equal(t, try(c.GetMany(ctx, []string{"k1", "none"}))(t), map[string]item{"k1": {"k1", 1}})
	equal(t, try(c.GetMany(ctx, nil))(t), map[string]item{})
	equal(t, try(c.FindOne(ctx, nil, WithSort("-n")))(t), item{"k4", 4})
	fails(t, errOf(c.FindOne(ctx, M{"n": 9})), ErrNotFound)
	equal(t, try(Distinct[int](ctx, c, "n", M{"n": M{"$lt": 2}}))(t), []int{0, 1})
	fails(t, errOf(Distinct[string](ctx, c, "n", nil)), ErrDecode, `"n"`)
	rows := Aggregate[item](ctx, c, []M{{"$sort": Sort{"-n", "_id"}}, {"$limit": 1}})
	equal(t, try(rows.Collect())(t), []item{{"k4", 4}})
	equal(t, len(try(Aggregate[item](ctx, c, nil).Collect())(t)), 5)
	equal(t, try(c.Materialize(ctx, []M{{"$limit": 2}, {"$out": uniqueName()}}))(t), int64(2))
	try(c.Update(ctx, "k3", M{"n": "three"}))
	fails(t, errOf(c.Find(ctx, nil).Collect()), ErrDecode, `document "k3"`, `field "n"`)
}

func TestValidatorsRenamesAndTTLs(t *testing.T) {
	client, database := fresh[M](t).client, WithDatabase(uniqueName())
	a, b := NewCollection[M](client, "a", database), NewCollection[M](client, "b", database)
	ok(t, a.Declare(ctx, WithValidator(M{"$jsonSchema": M{"required": []string{"n"}}})))
	equal(t, asError(errOf(a.Insert(ctx, M{}))).Details["rule"], any("required"))
	try(a.CreateIndex(ctx, Sort{"at"}))(t)
	ok(t, a.AlterIndex(ctx, "at_1", 60))
	ok(t, b.Declare(ctx))
	ok(t, a.Rename(ctx, "b", WithDropTarget()))
	equal(t, *try(b.ListIndexes(ctx))(t)[0].ExpireAfter, 60)
	equal(t, try(b.Describe(ctx))(t).ValidationLevel, "strict")
	ok(t, b.Alter(ctx, WithValidator(M{})))
	try(b.Insert(ctx, M{}))(t)
}

func TestCatalog(t *testing.T) {
	client := fresh[M](t).client
	database := uniqueName()
	ok(t, client.CreateDatabase(ctx, database))
	equal(t, contains(try(client.ListDatabases(ctx))(t), database), true)
	c := NewCollection[item](client, "items", WithDatabase(database))
	ok(t, c.Declare(ctx))
	fill(t, c, 100)
	equal(t, try(client.ListCollections(ctx, WithDatabase(database)))(t), []string{"items"})
	equal(t, try(c.Stats(ctx))(t).DocumentsCount, 100)
	equal(t, try(client.DatabaseStats(ctx, WithDatabase(database)))(t).CollectionsCount, 1)
	equal(t, len(try(c.SplitPoints(ctx, 4))(t)) < 4, true)

	index := try(c.CreateIndex(ctx, Sort{"-n"}, WithUnique(), WithName("by_n")))(t)
	equal(t, index.State, IndexStateReady)
	fails(t, errOf(c.Insert(ctx, item{N: 1})), ErrDuplicateKey)
	equal(t, try(c.Explain(ctx, M{"n": 1}))(t).Plan.Index, "by_n")
	ok(t, c.DropIndex(ctx, "by_n"))
	try(c.CreateIndex(ctx, Sort{"at"}, WithExpireAfter(time.Hour)))(t)
	equal(t, *try(c.ListIndexes(ctx))(t)[0].ExpireAfter, 3600)
	equal(t, try(c.CreateIndex(ctx, Sort{"-n", Geo2DSphere("loc")}))(t).Name, "n_-1_loc_2dsphere")

	var operations struct {
		Truncated *bool `nexadb:"truncated"`
	}
	ok(t, client.Do(ctx, CommandListOperations, nil, &operations))
	equal(t, *operations.Truncated, false)
	fails(t, client.Do(ctx, 0x5f, nil, nil), ErrServer, "UNKNOWN_TYPE")
	ok(t, client.DropDatabase(ctx, database))
	equal(t, try(c.Count(ctx, nil))(t), 0)
}

func TestSearch(t *testing.T) {
	type article struct {
		ID     string `nexadb:"_id"`
		Body   string `nexadb:"body"`
		Vector Vector `nexadb:"vector"`
	}
	c := fresh[article](t)
	mug := article{"mug", "a red mug", Vector{1, 0}}
	try(c.InsertMany(ctx, []article{mug, {"pot", "a blue pot", Vector{0, 1}}}))(t)
	try(c.CreateIndex(ctx, Sort{"body"}, WithTextIndex(TextIndex{})))(t)
	try(c.CreateIndex(ctx, Sort{"vector"}, WithVectorIndex(VectorIndex{Metric: MetricCosine, Dimensions: 2})))(t)
	equal(t, try(c.VectorSearch(ctx, Vector{1, 0.1}, WithLimit(1), WithEffort(EffortThorough)))(t)[0].Document, mug)
	equal(t, try(c.VectorSearch(ctx, Vector{1, 0.1}, WithEffortPercent(100)))(t)[0].Document, mug)
	fails(t, errOf(c.VectorSearch(ctx, Vector{1, 0.1}, WithEffortPercent(101))), ErrValidation, "effort")
	hits := try(c.TextSearch(ctx, "mugs", WithHighlight(HighlightOptions{})))(t)
	equal(t, hits[0].Highlights, []Highlight{{"body", "a red mug", [][]int64{{6, 9}}}})
	two := 2.0
	hits = try(c.HybridSearch(ctx, "pot", Vector{1, 0}, WithWeights(FusionWeights{Text: &two})))(t)
	equal(t, []any{hits[0].ID, hits[0].Text.Rank, hits[0].Vector.Rank, hits[1].Text},
		[]any{"pot", int64(1), int64(2), (*Ranking)(nil)})
}

func TestBulkWriterNumbersItsFailures(t *testing.T) {
	c := fresh[item](t)
	for _, isOrdered := range []bool{true, false} {
		writer := c.BulkWriter(WithOrdered(isOrdered))
		fails(t, writer.Add(ctx, DeleteOp("")), ErrValidation, "operation 0")
		var err error
		for i := 0; i < 2500 && err == nil; i++ {
			err = writer.Insert(ctx, item{fmt.Sprint(isOrdered, i%1200), i})
		}
		equal(t, err != nil, isOrdered)
		result, err := writer.Flush(ctx)
		fails(t, err, ErrIncompleteWrite, "index 1200")
		fails(t, err, ErrDuplicateKey)
		equal(t, result.Written, 1200)
		equal(t, result.Failed, map[bool]int64{true: 1, false: 1300}[isOrdered])
	}
}

func TestUpdateManyReportsItsProgress(t *testing.T) {
	c := fresh[item](t)
	fill(t, c, 600)
	try(c.Update(ctx, "k99", M{"n": "last"}))
	result, err := c.UpdateMany(ctx, M{}, M{"$inc": M{"n": 1000}})
	fails(t, err, ErrIncompleteWrite)
	fails(t, err, ErrValidation)
	equal(t, try(c.Count(ctx, M{"n": M{"$gte": 1000}}))(t), result.Modified)
	ok(t, c.Delete(ctx, "k99"))
	rest := try(c.UpdateMany(ctx, M{}, M{"$inc": M{"n": 1000}}, WithStartAfter(result.Next)))(t)
	equal(t, result.Modified+rest.Modified, 599)
}

func TestPipeline(t *testing.T) {
	var sockets tap
	c := NewCollection[item](fresh[M](t, sockets.install).client, "items", WithDatabase(uniqueName()))
	fill(t, c, 2500)
	p := c.Pipeline()
	ok(t, p.Exec(ctx))
	for round := 0; round < 2; round++ {
		p.Reset()
		for i := round; i < 2500; i++ {
			p.Get(fmt.Sprint("k", i))
		}
		missing := p.Get("none")
		fails(t, p.Err(0), ErrValidation, "not been executed")
		sockets.loseAfter.Store(int32(CommandRead))
		ok(t, p.Exec(ctx))
		for i := 0; i < missing; i++ {
			equal(t, try(p.Result(i))(t).N, i+round)
		}
		fails(t, p.Err(missing), ErrNotFound)
	}
	p.Get("")
	fails(t, p.Exec(ctx), ErrValidation, "key 2500")
}

// The count includes all goroutines, so this test is not parallel.
func TestPipelineAllocatesNothingPerRead(t *testing.T) {
	c := NewCollection[item](connect(t), uniqueName())
	fill(t, c, 1)
	p := c.Pipeline()
	allocations := testing.AllocsPerRun(5, func() {
		for p.Reset(); p.Len() < 1000; {
			p.Get("k0")
		}
		ok(t, p.Exec(ctx))
		ok(t, p.Err(999))
	})
	if allocations > 50 {
		t.Fatalf("1,000 reads took %v allocations", allocations)
	}
}

func TestAnUnreadCursorBlocksNothingAndIsCollected(t *testing.T) {
	c := fresh[item](t)
	fill(t, c, 1000)
	cursor := c.Find(ctx, nil, WithBatchSize(10))
	equal(t, cursor.Next(), true)
	equal(t, len(try(c.Find(ctx, nil, WithBatchSize(10)).Collect())(t)), 1000)
	equal(t, isIdle(c.client)(), false)
	equal(t, cursor.Next(), true)
	try(c.Watch(ctx))(t)
	eventually(t, "the cursor and the change stream to be closed", func() bool {
		runtime.GC()
		tickets, conns := ticketsInUse(c.client)
		return tickets == 0 && conns == 1
	})
}

func TestACanceledCursorEndsWithItsChunk(t *testing.T) {
	c := fresh[item](t)
	fill(t, c, 100)
	canceled, cancel := context.WithCancel(ctx)
	cursor := c.Find(canceled, nil, WithBatchSize(1))
	equal(t, cursor.Next(), true)
	eventually(t, "the next chunk", func() bool {
		cursor.stream.conn.mu.Lock()
		defer cursor.stream.conn.mu.Unlock()
		return len(cursor.stream.waiter.frames) > 0
	})
	cancel()
	equal(t, cursor.Next(), false)
	fails(t, cursor.Err(), ErrCanceled)
	eventually(t, "the stream to end", isIdle(c.client))
}

func TestTheEndOfItsContextReleasesAnUnreadCursor(t *testing.T) {
	c := fresh[item](t)
	fill(t, c, 100)
	canceled, cancel := context.WithCancel(ctx)
	cursor := c.Find(canceled, nil, WithBatchSize(1))
	equal(t, isIdle(c.client)(), false)
	cancel()
	eventually(t, "the stream to end", isIdle(c.client))
	fails(t, errOf(cursor.Collect()), ErrCanceled)
}

func TestLargeResultsAndCompression(t *testing.T) {
	var sockets tap
	c := fresh[M](t, sockets.install, func(config *Config) { config.Compress = true })
	filler := strings.Repeat("0123456789abcdef", 1<<16)
	for i := 0; i < 17; i++ {
		try(c.Insert(ctx, M{"text": filler}))(t)
	}
	equal(t, sockets.written.Load() < 1<<20, true)
	for _, client := range []*Client{c.client, connect(t)} {
		documents := try(NewCollection[M](client, c.Name()).FindAll(ctx, nil))(t)
		equal(t, len(documents) == 17 && documents[16]["text"] == filler, true)
	}
	fails(t, c.client.Do(ctx, CommandQuery, M{"collection": c.Name()}, nil), ErrTooLarge, "cursor")
	ok(t, c.Drop(ctx))
}
