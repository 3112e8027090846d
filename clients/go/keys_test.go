package nexadb

import (
	"math"
	"testing"
	"time"
)

// orderedKeys has each type of key, in key order.
var orderedKeys = []any{
	int64(math.MinInt64), int64(0), must(ParseDecimal("0.1")), 1.5, int64(7), uint64(math.MaxUint64), math.Inf(1), "7",
	objectKey, []byte{}, []byte("7"), false, true, time.Unix(7, 5e8).UTC(), UUID{15: 7}, ObjectID{11: 7},
}

// objectKey has its fields in another order than a map would.
var objectKey = D{{Key: "z", Value: "x"}, {Key: "a", Value: []any{nil, D{{Key: "y", Value: int64(1)}, {Key: "b", Value: true}}}}}

// argument returns a key as the calls by key take it.
func argument(key any) any {
	if _, isObject := key.(D); isObject {
		return M{"_id": key}
	}
	return key
}

func TestAKeyKeepsItsTypeInRequestsResultsAndEvents(t *testing.T) {
	c := fresh[M](t)
	stream := try(c.Watch(ctx))(t)
	defer stream.Close()
	var ops []Op
	var arguments []any
	for n, key := range orderedKeys {
		ops = append(ops, PutOp(argument(key), M{"vector": Vector{float32(n), 1}}))
		arguments = append(arguments, argument(key))
	}
	batch := try(c.Batch(ctx, ops))(t)
	equal(t, batch.IDValues, orderedKeys)
	equal(t, batch.IDs[2:], []string{"Decimal128('0.1')", "Double('1.5')", "Long('7')",
		"Long('18446744073709551615')", "Double('+Inf')", "7",
		`Object({"z": "x", "a": [null, {"y": Long('1'), "b": Boolean('true')}]})`, "Binary('')", "Binary('37')",
		"Boolean('false')", "Boolean('true')", "Date('1970-01-01T00:00:07.5Z')",
		"UUID('00000000-0000-0000-0000-000000000007')", "ObjectId('000000000000000000000007')"})
	hits := try(c.VectorSearchLike(ctx, orderedKeys[0], WithMetric(MetricL2), WithLimit(20)))(t)
	equal(t, try(Distinct[any](ctx, c, "_id", nil))(t)[8], any(objectKey))
	many := try(c.GetManyValues(ctx, append(arguments, "missing")))(t)
	equal(t, many[len(arguments)], nil)
	pipeline := c.Pipeline()
	for n, key := range orderedKeys {
		equal(t, try(stream.Next(within(t, patience)))(t).KeyValue, key)
		if pipeline.GetValue(argument(key)); n > 0 {
			equal(t, hits[n-1].IDValue, key)
		}
	}
	ok(t, pipeline.Exec(ctx))
	for n, key := range orderedKeys {
		equal(t, try(pipeline.Result(n))(t)["_id"], key)
		equal(t, (*many[n])["_id"], key)
		equal(t, try(c.UpdateMany(ctx, M{}, M{"n": n}, WithStartAfter(key)))(t).Matched, int64(len(orderedKeys)-n-1))
		equal(t, try(c.Update(ctx, argument(key), M{"n": n}))(t)["_id"], key)
		ok(t, c.Delete(ctx, argument(key)))
		fails(t, errOf(c.Get(ctx, argument(key))), ErrNotFound)
		equal(t, try(c.UpdateOne(ctx, M{"_id": key}, M{"n": n}, WithUpsert(true)))(t).UpsertedIDValue, key)
	}
	for _, text := range batch.IDs {
		if text != "7" {
			fails(t, errOf(c.DeleteMany(ctx, M{}, WithStartAfter(text))), ErrValidation, "NextValue")
		}
	}
}

func TestAFilterIsNoKey(t *testing.T) {
	c := fresh[M](t)
	try(c.Insert(ctx, M{"_id": M{"a": 1}}))(t)
	for _, filter := range []any{M{"a": 1}, M{}, D{{Key: "a", Value: 1}}, M{"_id": M{"a": 1}, "b": 2}, struct{ A int }{1}} {
		pipeline := c.Pipeline()
		pipeline.GetValue(filter)
		for _, err := range []error{
			errOf(c.Get(ctx, filter)), c.Delete(ctx, filter), c.Put(ctx, filter, M{}), pipeline.Exec(ctx),
			errOf(c.Update(ctx, filter, M{"n": 1})), errOf(c.VectorSearchLike(ctx, filter)),
			errOf(c.GetManyValues(ctx, []any{"k", filter})), errOf(c.Batch(ctx, []Op{DeleteOp(filter)})),
		} {
			fails(t, err, ErrValidation, `M{"_id": object}`, "FindOne")
		}
		pipeline.Reset()
		pipeline.GetValue(M{"_id": M{"a": 1}})
		ok(t, pipeline.Exec(ctx))
		ok(t, pipeline.Err(0))
	}
	fails(t, c.Delete(ctx, M{"_id": M{"$gt": 0}}), ErrValidation)
}

func TestAMapKeepsTheOrderOfItsKey(t *testing.T) {
	c := fresh[M](t)
	try(c.CreateIndex(ctx, Sort{"u"}, WithUnique(), WithSparse()))(t)
	text := try(c.Insert(ctx, M{"_id": objectKey, "u": 1, "user_id": M{"_id": M{}}}))(t)
	equal(t, text[:13], `Object({"z": `)
	read := try(c.FindOne(ctx, nil))(t)
	equal(t, []any{read["_id"], read["id"], read["user_id"]}, []any{objectKey, nil, M{"_id": M{}}})
	equal(t, try(c.Find(ctx, nil).Collect())(t), []M{read})
	ok(t, c.Put(ctx, M{"_id": read["_id"]}, read))
	equal(t, try(c.Count(ctx, nil))(t), 1)

	equal(t, asError(errOf(c.Insert(ctx, M{"u": 1}))).Details["id"], any(objectKey))
	batch, _ := c.InsertMany(ctx, []M{{"u": 1}}, WithAtomic(false))
	equal(t, batch.Errors[0].IDValue, any(objectKey))
	rows := try(Aggregate[M](ctx, c, []M{{"$group": M{"_id": M{"u": "$u"}}}}).Collect())(t)
	equal(t, rows, []M{{"_id": M{"u": int64(1)}}})
}

func TestAnIncompleteWriteResumesAfterAnObject(t *testing.T) {
	c := fresh[M](t)
	key := func(n int64) D { return D{{Key: "z", Value: n}, {Key: "a", Value: "x"}} }
	documents := make([]M, 1000)
	for n := range documents {
		documents[n] = M{"_id": key(int64(n))}
	}
	documents[999]["n"] = "text"
	try(c.InsertMany(ctx, documents))(t)
	equal(t, try(c.SplitPointValues(ctx, 2))(t)[0].(D)[0].Key, "z")
	done, err := c.UpdateMany(ctx, M{}, M{"$inc": M{"n": 1}})
	fails(t, err, ErrIncompleteWrite)
	equal(t, done.NextValue, any(key(done.Modified-1)))
	equal(t, try(c.DeleteMany(ctx, M{}, WithStartAfter(done.NextValue)))(t).Deleted, 1000-done.Modified)
}

func TestAStructKeepsAKeyThatIsStoredAsAnotherNumber(t *testing.T) {
	type price struct {
		Currency string  `nexadb:"currency"`
		Amount   Decimal `nexadb:"amount"`
	}
	c := fresh[keyed[price]](t)
	for given, want := range map[string]string{
		"7.0": "7", "2.50": "2.5", "0.10": "0.1", "-Infinity": "-Infinity", "Infinity": "Infinity",
		"18446744073709551616": "18446744073709551616",
	} {
		key := keyed[price]{price{"EUR", must(ParseDecimal(given))}}
		equal(t, try(c.Create(ctx, key))(t).ID.Amount.String(), want)
		equal(t, try(GetMany(ctx, c, []keyed[price]{key}))(t)[key].ID.Amount.String(), want)
	}
	inexact := M{"_id": M{"amount": 0.1}}
	ok(t, c.Put(ctx, inexact, keyed[price]{}))
	fails(t, errOf(c.Get(ctx, inexact)), ErrDecode, "0.1 does not fit")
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
	for _, key := range []any{nil, "", math.NaN(), []int{7}, Regex{}, M{}, M{"_id": nil}} {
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
		ID *UUID `nexadb:"_id"`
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

func TestAnUpsertGeneratesAKeyOfTheDeclaredType(t *testing.T) {
	type order struct {
		Key *ObjectID `nexadb:"_id"`
		N   int       `nexadb:"n"`
	}
	c, upsert := fresh[order](t), WithUpsert(true)
	for round := 0; round < 2; round++ {
		try(c.UpdateOne(ctx, M{"n": 1}, M{"$set": M{"a": 1}}, upsert))(t)
		try(c.UpdateMany(ctx, M{"n": 2, "_id": M{"$ne": ObjectID{}}}, M{"a": 1}, upsert))(t)
		try(c.ReplaceOne(ctx, M{"n": 3}, order{N: 3}, upsert))(t)
		try(c.FindOneAndUpdate(ctx, M{"n": 4}, M{"$pipeline": []M{{"$set": M{"a": 1}}}}, upsert, WithReturnAfter()))(t)
		try(c.BulkWrite(ctx, []WriteModel{ReplaceOneModel(M{"n": 5}, order{N: 5}, upsert)}))(t)
		equal(t, len(try(c.FindAll(ctx, nil))(t)), 5)
	}
	for _, named := range []M{{"_id": ObjectID{1}}, {"_id": M{"$in": []ObjectID{{1}}}}, {"_id": M{"$in": []ObjectID{{1}, {1}}}}} {
		equal(t, try(c.UpdateOne(ctx, named, M{"n": 6}, upsert))(t).UpsertedIDValue, any(ObjectID{1}))
		ok(t, c.Delete(ctx, ObjectID{1}))
	}

	numbers := NewCollection[keyed[int]](c.client, c.name+"_numbers")
	fails(t, errOf(numbers.UpdateOne(ctx, M{"a": M{"_id": 1}}, M{"n": 1}, upsert)), ErrValidation, "cannot be generated")
	try(numbers.UpdateOne(ctx, M{"$and": []M{{"_id": M{"$eq": 1}}}}, M{"n": 1}, upsert))(t)
	try(numbers.UpdateOne(ctx, M{"n": 2}, M{"$setOnInsert": M{"_id": 2}}, upsert))(t)
	try(numbers.ReplaceOne(ctx, M{"n": 3}, keyed[int]{3}, upsert))(t)
	for _, named := range []M{{"_id": M{"$in": []int{4}}}, {"_id": M{"$all": []int{5}}}, {"$or": []M{{"_id": 6}}}, {"_id": M{"$in": []any{7, 7.0}}}} {
		try(numbers.UpdateOne(ctx, named, M{"n": 1}, upsert))(t)
	}
	for _, open := range []M{{"_id": M{"$in": []int{8, 9}}}, {"$or": []M{{"_id": 8}, {"n": 9}}}, {"_id": Regex{Pattern: "a"}}} {
		fails(t, errOf(numbers.UpdateOne(ctx, open, M{"n": 1}, upsert)), ErrValidation, "cannot be generated")
	}
	equal(t, try(numbers.FindAll(ctx, nil))(t), []keyed[int]{{1}, {2}, {3}, {4}, {5}, {6}, {7}})
}

func TestAFieldNamedIDIsNoKey(t *testing.T) {
	type external struct {
		ID *UUID `nexadb:"id"`
	}
	c := fresh[external](t)
	equal(t, try(c.Create(ctx, external{}))(t), external{})
	try(c.InsertMany(ctx, []external{{&UUID{1}}, {&UUID{1}}}))(t)
	equal(t, try(c.Count(ctx, M{"id": M{"$exists": true}, "_id": M{"$type": "string"}}))(t), 3)

	created := try(NewCollection[D](c.client, c.name).Create(ctx, D{{Key: "_id", Value: "k"}}))(t)
	equal(t, created, try(NewCollection[D](c.client, c.name).Get(ctx, "k"))(t))
	var response D
	ok(t, c.client.Do(ctx, CommandCreate, M{"collection": c.name, "data": M{}}, &response))
	equal(t, []any{response[0].Key, response.Get("id")}, []any{"_id", nil})
}

func TestAVerbatimClientReadsWhatItWroteAndGetsKeysOfTheDeclaredType(t *testing.T) {
	c := fresh[item](t, func(config *Config) { config.Verbatim = true })
	raw := NewCollection[D](c.client, c.name+"_raw")
	created := try(raw.Create(ctx, D{{Key: "n", Value: 1}}))(t)
	equal(t, created, D{{Key: "_id", Value: created[0].Value.(ObjectID)}, {Key: "n", Value: int64(1)}})

	equal(t, try(c.Create(ctx, item{N: 7}))(t).N, 7)
	equal(t, try(c.Insert(ctx, item{ID: "set"}))(t), "set")
	twice := InsertOp(item{})
	try(c.Batch(ctx, []Op{twice, twice}))(t)
	try(c.InsertMany(ctx, []item{{}}))(t)
	try(c.UpdateOne(ctx, M{"n": 8}, M{"a": 1}, WithUpsert(true)))(t)
	channel := try(c.OpenChannel(ctx, "source", ChannelConfig{}))(t)
	ok(t, channel.Insert(item{}))
	ok(t, channel.Advance(ctx, "1"))
	ok(t, channel.Close(ctx))
	equal(t, len(try(c.FindAll(ctx, nil))(t)), 7)
}
