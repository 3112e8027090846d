package nexadb

import (
	"context"
	"errors"
	"fmt"
	"testing"
)

func storedKeys(t *testing.T, c *Collection[M]) (keys string) {
	for _, document := range try(c.FindAll(context.Background(), nil))(t) {
		keys += document["_id"].(string)
	}
	return keys
}

func TestBulkWriteStopsOrContinuesAtAFailure(t *testing.T) {
	t.Parallel()
	ctx := context.Background()
	models := []WriteModel{
		InsertOneModel(M{"_id": "a", "n": 1}), InsertOneModel(M{"_id": "b", "n": 1}),
		UpdateManyModel(M{"n": 1}, M{"$inc": M{"n": 1}}),
		InsertOneModel(M{"_id": "c", "n": "text"}), InsertOneModel(M{"_id": "a"}), InsertOneModel(M{"_id": "d"}),
		UpdateManyModel(M{}, M{"$inc": M{"n": 1}}),
		UpdateOneModel(M{"_id": "e"}, M{"n": 9}, WithUpsert(true)),
		ReplaceOneModel(M{"n": 2}, M{"n": 7}, WithSort("-_id")),
		DeleteOneModel(M{"_id": "none"}), DeleteManyModel(M{"n": 2}),
	}
	for isOrdered, want := range map[bool]string{
		true:  "3 2 2 0 map[0:a 1:b 3:c] map[] 5 4:DUPLICATE abc",
		false: "4 3 3 1 map[0:a 1:b 3:c 5:d] map[7:e] 11 4:DUPLICATE 6:BAD_UPDATE bcde",
	} {
		c := NewCollection[M](connect(t), uniqueName())
		r, err := c.BulkWrite(ctx, models, WithOrdered(isOrdered))
		fails(t, err, ErrIncompleteWrite, "index 4")
		equal(t, errors.Is(err, ErrDuplicateKey), true)
		got := fmt.Sprint(r.Inserted, r.Matched, r.Modified, r.Deleted, r.InsertedIDs, r.UpsertedIDs, r.Acknowledged)
		for _, failure := range r.Errors {
			got += fmt.Sprintf(" %d:%s", failure.Index, failure.Code)
		}
		equal(t, got+" "+storedKeys(t, c), want)
	}
}

func TestBulkWriteNumbersInsertsAcrossBatches(t *testing.T) {
	c, models := fresh[M](t), make([]WriteModel, 2500)
	for i := range models {
		models[i] = InsertOneModel(M{"_id": fmt.Sprint("k", i%2499)})
	}
	r, err := c.BulkWrite(context.Background(), models)
	fails(t, err, ErrDuplicateKey, "index 2499")
	equal(t, r.Inserted, 2499)
	equal(t, r.InsertedIDs[2498], "k2498")
}

func TestAMistakeStopsABulkWriteBeforeItsFirstWrite(t *testing.T) {
	c, ctx, first := fresh[M](t), context.Background(), InsertOneModel(M{"_id": "a"})
	for _, mistake := range []WriteModel{{}, DeleteManyModel(nil), UpdateOneModel(M{}, nil), DeleteOneModel(M{}, WithUpsert(true))} {
		fails(t, errOf(c.BulkWrite(ctx, []WriteModel{first, mistake})), ErrValidation, "operation 1")
	}
	fails(t, errOf(c.BulkWrite(ctx, []WriteModel{first}, WithAtomic(true))), ErrValidation, "atomic")
	equal(t, try(c.BulkWrite(ctx, nil))(t).Acknowledged, 0)
	equal(t, storedKeys(t, c), "")
}

func TestABulkWriteInATransactionIsAtomic(t *testing.T) {
	c, ctx := fresh[M](t), context.Background()
	run := func(models ...WriteModel) error {
		return c.client.Transact(ctx, func(tx *Tx) error {
			return errOf(c.In(tx).BulkWrite(ctx, models, WithOrdered(false)))
		})
	}
	ok(t, run(InsertOneModel(M{"_id": "a"}), UpdateManyModel(M{}, M{"n": 1})))
	fails(t, run(InsertOneModel(M{"_id": "b"}), DeleteManyModel(M{"n": 1}), InsertOneModel(M{"_id": "b"})), ErrDuplicateKey)
	equal(t, storedKeys(t, c), "a")
}

func TestAnUpdateCanBeAPipeline(t *testing.T) {
	c, ctx := fresh[item](t), context.Background()
	fill(t, c, 3)
	double := M{"$pipeline": []M{{"$set": M{"n": M{"$multiply": []any{"$n", 2}}}}}}
	equal(t, try(c.UpdateMany(ctx, M{}, double))(t).Modified, 2)
	equal(t, try(c.Update(ctx, "k1", double))(t).N, 4)
	equal(t, try(c.BulkWrite(ctx, []WriteModel{UpdateOneModel(M{"_id": "k2"}, double)}))(t).Modified, 1)
	equal(t, try(c.FindOneAndUpdate(ctx, M{"n": 8}, double, WithReturnAfter()))(t), item{"k2", 16})
	fails(t, errOf(c.UpdateOne(ctx, M{}, M{"$pipeline": []M{{"$group": M{"_id": nil}}}})), ErrValidation, "$group")
}
