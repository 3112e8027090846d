// Documents, search, types, validators and transactions on the Go client: go_client PORT.
// The node has no users. The program panics where a result is wrong.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"

	"nexadb.example/nexadb"
)

type M = nexadb.M

type Ware struct {
	ID     string        `nexadb:"_id,omitempty"`
	Title  string        `nexadb:"title"`
	Stock  int           `nexadb:"stock"`
	Loc    []float64     `nexadb:"loc,omitempty"`
	Vector nexadb.Vector `nexadb:"vector,omitempty"`
}

var ctx = context.Background()

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func errOf[T any](_ T, err error) error { return err }

func equal[T any](got, want T) {
	if !reflect.DeepEqual(got, want) {
		panic(fmt.Sprintf("%v instead of %v", got, want))
	}
}

func documents(wares *nexadb.Collection[Ware]) {
	must(wares.InsertMany(ctx, []Ware{
		{"mug", "Red mug", 3, []float64{12.5, 41.9}, nexadb.Vector{1, 0}},
		{"pot", "Blue teapot", 8, []float64{14.5, 40.7}, nexadb.Vector{0, 1}},
	}))
	equal(must(wares.Update(ctx, "mug", M{"$inc": M{"stock": 2}})).Stock, 5)
	equal(errors.Is(errOf(wares.Get(ctx, "cup")), nexadb.ErrNotFound), true)
	equal(must(wares.Find(ctx, nil, nexadb.WithSort("-stock")).Collect())[0].ID, "pot")
	total := []M{{"$group": M{"_id": nil, "Total": M{"$sum": "$stock"}}}}
	equal(must(nexadb.Aggregate[struct{ Total int }](ctx, wares, total).Collect())[0].Total, 13)
	pipeline := wares.Pipeline()
	read := pipeline.Get("pot")
	check(pipeline.Exec(ctx))
	equal(must(pipeline.Result(read)).Stock, 8)
}

func search(wares *nexadb.Collection[Ware]) {
	caseless := nexadb.WithCollation(nexadb.Collation{Locale: "en", Strength: 2})
	must(wares.CreateIndex(ctx, nexadb.Sort{"title"}, nexadb.WithUnique(), caseless))
	must(wares.CreateIndex(ctx, nexadb.Sort{"title"}, nexadb.WithTextIndex(nexadb.TextIndex{})))
	must(wares.CreateIndex(ctx, nexadb.Sort{nexadb.Geo2DSphere("loc")}))
	equal(errors.Is(errOf(wares.Insert(ctx, Ware{Title: "RED MUG"})), nexadb.ErrDuplicateKey), true)
	equal(must(wares.Count(ctx, M{"title": "red MUG"}, caseless)), 1)
	equal(must(wares.VectorSearch(ctx, nexadb.Vector{0.9, 0.1}, nexadb.WithLimit(1)))[0].ID, "mug")
	equal(must(wares.TextSearch(ctx, "teapots"))[0].ID, "pot")
	equal(must(wares.HybridSearch(ctx, "mugs", nexadb.Vector{1, 0}))[0].Document.Stock, 5)
	equal(must(wares.FindAll(ctx, M{"loc": M{"$nearSphere": []int{14, 41}}}))[0].ID, "pot")
}

func transactions(client *nexadb.Client, wares *nexadb.Collection[Ware]) {
	changes := must(wares.Watch(ctx))
	defer changes.Close()
	order := func(tx *nexadb.Tx) error {
		must(wares.In(tx).Update(ctx, "pot", M{"$inc": M{"stock": -1}}))
		return errOf(nexadb.NewCollection[M](client, "orders").In(tx).Insert(ctx, M{"_id": "only"}))
	}
	check(client.Transact(ctx, order))
	equal(errors.Is(client.Transact(ctx, order), nexadb.ErrDuplicateKey), true)
	equal(must(changes.Next(ctx)).Key, "pot")
	equal(must(wares.Get(ctx, "pot")).Stock, 7)
}

func types(client *nexadb.Client) {
	typed, price := nexadb.NewCollection[M](client, "typed"), must(nexadb.ParseDecimal("19.90"))
	check(typed.Declare(ctx, nexadb.WithValidator(M{"$jsonSchema": M{"required": []string{"price"}}})))
	var refusal *nexadb.Error
	equal(errors.As(errOf(typed.Insert(ctx, M{})), &refusal) && refusal.Details["rule"] == "required", true)
	for _, key := range []any{int64(7), "7", nexadb.UUID{15: 7}, nexadb.ObjectID{11: 7}} {
		must(typed.BulkWrite(ctx, []nexadb.WriteModel{nexadb.InsertOneModel(M{"_id": key, "price": price})}))
		found := must(typed.Get(ctx, key))
		equal([]any{found["_id"], found["price"]}, []any{key, price})
	}
	check(typed.Rename(ctx, "renamed"))
	equal(must(nexadb.NewCollection[M](client, "renamed").Describe(ctx)).ValidationLevel, "strict")
}

func main() {
	client := must(nexadb.Connect(ctx, "nexadb://127.0.0.1:"+os.Args[1]))
	defer client.Close()
	wares := nexadb.NewCollection[Ware](client, "wares")
	documents(wares)
	search(wares)
	transactions(client, wares)
	types(client)
}
