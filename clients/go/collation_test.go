package nexadb

import (
	"context"
	"errors"
	"testing"
)

func TestCollationIgnoresCase(t *testing.T) {
	t.Parallel()
	ctx, c := context.Background(), NewCollection[M](connect(t), uniqueName())
	caseless := Collation{Locale: "en", Strength: 2}
	index := try(c.CreateIndex(ctx, Sort{"email"}, WithUnique(), WithCollation(caseless)))(t)
	equal(t, index.Collation, caseless)
	try(c.Insert(ctx, M{"email": "Ann@x"}))(t)
	_, err := c.Insert(ctx, M{"email": "ann@X"})
	equal(t, errors.Is(err, ErrDuplicateKey), true)
	filter := M{"email": "ANN@X"}
	equal(t, try(c.Count(ctx, filter))(t), 0)
	equal(t, try(c.Count(ctx, filter, WithCollation(caseless)))(t), 1)
	equal(t, len(try(c.FindAll(ctx, filter, WithCollation(caseless)))(t)), 1)
	models := []WriteModel{DeleteManyModel(filter, WithCollation(caseless))}
	equal(t, try(c.BulkWrite(ctx, models))(t).Deleted, 1)
}
