package nexadb

import (
	"math"
	"testing"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"nexadb.example/nexadb/internal/codec"
)

func TestAnOrderedDocumentIsWrittenBackUnchanged(t *testing.T) {
	value := D{
		{Key: "z", Value: 1.0}, {Key: "10", Value: int64(1)}, {Key: "2", Value: float32(0.1)},
		{Key: "zero", Value: math.Copysign(0, -1)}, {Key: "big", Value: uint64(math.MaxUint64)},
		{Key: "at", Value: time.Unix(-1, 123456789).UTC()}, {Key: "price", Value: must(ParseDecimal("-0.00"))},
		{Key: "rule", Value: Regex{Pattern: "^a", Options: "im"}}, {Key: "id", Value: ObjectID{1}},
		// Package msgpack takes this extension for a time.
		{Key: "opaque", Value: msgpack.RawMessage("\xd6\x0d\x00\x00\x00\x01")},
		{Key: "list", Value: []any{D{{Key: "b", Value: nil}, {Key: "a", Value: D{}}}, []byte{}, []any{}}},
	}
	c := fresh[D](t)
	ok(t, c.Put(ctx, "k", D{{Key: "v", Value: value}, {Key: "old", Value: 1}}))
	document := try(c.Get(ctx, "k"))(t)
	equal[any](t, document.Get("v"), value)
	document.Set("n", 1)
	document.Set("n", 2)
	document.Delete("old")
	ok(t, c.Put(ctx, "k", document))

	stored := try(NewCollection[map[string]codec.Raw](c.client, c.name).Get(ctx, "k"))(t)
	equal(t, string(stored["v"]), string(must(codec.Append(nil, value, codec.Plain, 9))))
	equal(t, string(stored["v"][:13]), "\x8b\xa1z\xcb\x3f\xf0\x00\x00\x00\x00\x00\x00\xa2")
	equal(t, string(stored["n"])+string(stored["old"]), "\x02")
	equal(t, len(try(c.FindAll(ctx, M{"v": value}))(t)), 1)
	fails(t, c.Put(ctx, "k", D{{Key: "a"}, {Key: "a"}}), ErrValidation, `"a" occurs twice`)
	fails(t, c.Put(ctx, "k", nil), ErrValidation, "not nil")
}

func TestARegexHasItsOptionsInAlphabeticalOrder(t *testing.T) {
	equal(t, string(must(codec.Append(nil, Regex{Pattern: "^a", Options: "si"}, codec.Plain, 1))), "\xc7\x05\x63^a\x00is")
}
