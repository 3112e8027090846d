package nexadb

import (
	"math"
	"testing"
)

// orderedKeys has each type of key, in key order.
var orderedKeys = []any{int64(math.MinInt64), int64(0), int64(7), uint64(math.MaxUint64), "7", UUID{15: 7}, ObjectID{11: 7}}

func TestAKeyKeepsItsTypeInRequestsResultsAndEvents(t *testing.T) {
	c := fresh[M](t)
	stream := try(c.Watch(ctx))(t)
	defer stream.Close()
	var ops []Op
	for n, key := range orderedKeys {
		ops = append(ops, PutOp(key, M{"vector": Vector{float32(n), 1}}))
	}
	batch := try(c.Batch(ctx, ops))(t)
	equal(t, batch.IDValues, orderedKeys)
	equal(t, batch.IDs[2:], []string{"Long('7')", "Long('18446744073709551615')", "7",
		"UUID('00000000-0000-0000-0000-000000000007')", "ObjectId('000000000000000000000007')"})
	hits := try(c.VectorSearchLike(ctx, orderedKeys[0], WithMetric(MetricL2)))(t)
	pipeline := c.Pipeline()
	for n, key := range orderedKeys {
		equal(t, try(stream.Next(within(t, patience)))(t).KeyValue, key)
		if pipeline.GetValue(key); n > 0 {
			equal(t, hits[n-1].IDValue, key)
		}
	}
	ok(t, pipeline.Exec(ctx))
	for n, key := range orderedKeys {
		equal(t, try(pipeline.Result(n))(t)["_id"], key)
		equal(t, try(c.UpdateMany(ctx, M{}, M{"n": n}, WithStartAfter(key)))(t).Matched, int64(len(orderedKeys)-n-1))
		equal(t, try(c.Update(ctx, key, M{"n": n}))(t)["_id"], key)
		ok(t, c.Delete(ctx, key))
		fails(t, errOf(c.Get(ctx, key)), ErrNotFound)
		equal(t, try(c.UpdateOne(ctx, M{"_id": key}, M{"n": n}, WithUpsert(true)))(t).UpsertedIDValue, key)
	}
	fails(t, errOf(c.DeleteMany(ctx, M{}, WithStartAfter(batch.IDs[2]))), ErrValidation, "NextValue")
}

func TestAStructWithAnIntegerKey(t *testing.T) {
	type userID int32
	type user struct {
		ID userID `nexadb:"_id"`
	}
	c := fresh[user](t)
	equal(t, try(c.Insert(ctx, user{7}))(t), "Long('7')")
	equal(t, try(c.Get(ctx, userID(7)))(t), user{7})
	equal(t, try(GetMany(ctx, c, []userID{7, 8}))(t), map[userID]user{7: {7}})
	for _, key := range []any{nil, "", 1.5, true, []byte("7"), Decimal{}, M{}} {
		fails(t, c.Delete(ctx, key), ErrValidation, "key")
	}
	models := []WriteModel{InsertOneModel(user{8}), ReplaceOneModel(M{"_id": 9}, M{}, WithUpsert(true))}
	bulk := try(c.BulkWrite(ctx, models))(t)
	equal(t, []any{bulk.InsertedIDs[0], bulk.UpsertedIDs[1]}, []any{int64(8), int64(9)})
	for n := userID(100); n < 400; n++ {
		try(c.Insert(ctx, user{n}))(t)
	}
	points := try(c.SplitPointValues(ctx, 2))(t)
	equal(t, len(points), 1)
	try(c.Get(ctx, points[0]))(t)
}

type keyed[K any] struct {
	ID K `nexadb:"_id,omitempty"`
}

func TestAnUnsetKeyIsGeneratedInItsDeclaredType(t *testing.T) {
	c := fresh[keyed[ObjectID]](t)
	id := try(c.Create(ctx, keyed[ObjectID]{}))(t).ID
	try(c.InsertMany(ctx, make([]keyed[ObjectID], 2)))(t)
	ok(t, c.Put(ctx, id, keyed[ObjectID]{}))
	equal(t, len(try(c.FindAll(ctx, M{}))(t)), 3)

	type named struct {
		ID *UUID `nexadb:"id"`
	}
	uuids := NewCollection[named](c.client, c.name+"_uuids")
	created := try(uuids.Create(ctx, named{}))(t)
	equal(t, created.ID[6]>>4, byte(4))
	equal(t, try(uuids.Get(ctx, *created.ID))(t), created)
	texts := NewCollection[keyed[string]](c.client, c.name+"_texts")
	equal(t, len(try(texts.Create(ctx, keyed[string]{}))(t).ID), 16)

	numbers := NewCollection[keyed[int]](c.client, c.name+"_numbers")
	try(numbers.Insert(ctx, keyed[int]{7}))(t)
	fails(t, errOf(numbers.Create(ctx, keyed[int]{})), ErrValidation, "cannot be generated")
	equal(t, try(numbers.FindAll(ctx, M{}))(t), []keyed[int]{{7}})
}
