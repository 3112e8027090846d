// Covered queries, ordered documents and generated keys on the Go client: go_client PORT.
// The node has no users. The program panics where a result is wrong.
package main

import (
	"context"
	"fmt"
	"os"
	"reflect"

	"nexadb.example/nexadb"
)

type M = nexadb.M

type Sale struct {
	ID    nexadb.ObjectID `nexadb:"_id,omitempty"`
	Store int             `nexadb:"store"`
	Note  string          `nexadb:"note"`
}

var ctx = context.Background()

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func equal[T any](got, want T) {
	if !reflect.DeepEqual(got, want) {
		panic(fmt.Sprintf("%v instead of %v", got, want))
	}
}

func main() {
	client := must(nexadb.Connect(ctx, "nexadb://127.0.0.1:"+os.Args[1]+"/?readConcern=local"))
	defer client.Close()

	sales, key := nexadb.NewCollection[Sale](client, "sales"), nexadb.NewObjectID()
	must(sales.InsertMany(ctx, []Sale{{key, 1, "Gift"}, {Store: 2}}))
	equal(must(sales.Count(ctx, M{"_id": M{"$type": "objectId"}})), 2)
	equal(must(sales.FindAll(ctx, M{"note": nexadb.Regex{Pattern: "^g", Options: "i"}}))[0].ID, key)
	stats := must(sales.Stats(ctx, nexadb.WithScan(false)))
	equal([]any{stats.EstimatedCount, stats.CountIsExact}, []any{int64(2), true})

	must(sales.CreateIndex(ctx, nexadb.Sort{"store"}))
	explained := must(sales.Explain(ctx, M{"store": 1}, nexadb.WithProjection(M{"store": 1}), nexadb.WithHint("store_1")))
	equal([]any{explained.Plan.Covered, explained.DocumentsExamined}, []any{true, int64(0)})

	ordered := nexadb.NewCollection[nexadb.D](client, "ordered")
	fields := nexadb.D{{Key: "z", Value: "first"}, nexadb.E{Key: "a", Value: "second"}}
	must(ordered.Insert(ctx, nexadb.D{{Key: "_id", Value: "d"}, {Key: "inner", Value: fields}}))
	inner := map[string]any{}
	for _, field := range must(ordered.Get(ctx, "d")) {
		inner[field.Key] = field.Value
	}
	equal[any](inner["inner"], fields)
}
