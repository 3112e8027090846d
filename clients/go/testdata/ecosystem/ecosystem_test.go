// Tests with MongoDB's driver and google/uuid. They are in testdata, so that the module depends on
// neither: test.sh builds them, and TestEcosystem runs them with the node in NEXA_GO_URI.
package ecosystem

import (
	"context"
	"encoding/hex"
	"errors"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/vmihailenco/msgpack/v5"
	"go.mongodb.org/mongo-driver/bson"
	"go.mongodb.org/mongo-driver/bson/primitive"

	"nexadb.example/nexadb"
)

type M = nexadb.M

var (
	ctx    = context.Background()
	client = must(nexadb.Connect(ctx, os.Getenv("NEXA_GO_URI")))
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func collection[T any](t *testing.T) *nexadb.Collection[T] {
	return nexadb.NewCollection[T](client, t.Name())
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

func fails(t *testing.T, err, kind error, mention string) {
	t.Helper()
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), mention) {
		t.Errorf("got the error %v, want %v with %q", err, kind, mention)
	}
}

type holder[V any] struct {
	Value V `bson:"v"`
}

// keeps checks the stored bytes of a value, that it is read back, and that a filter finds it.
func keeps[V any](t *testing.T, value V, stored string) {
	t.Helper()
	c := collection[holder[V]](t)
	must(0, c.Put(ctx, "k", holder[V]{value}))
	equal(t, hex.EncodeToString(must(collection[holder[msgpack.RawMessage]](t).Get(ctx, "k")).Value), stored)
	equal(t, must(c.FindAll(ctx, bson.M{"v": bson.D{{Key: "$eq", Value: value}}})), []holder[V]{{value}})
}

func TestValuesAreStoredAsTheirTypes(t *testing.T) {
	zeros := strings.Repeat("00", 11)
	keeps(t, primitive.ObjectID{11: 0xff}, "c70c61"+zeros+"ff")
	keeps(t, must(primitive.ParseDecimal128("12.50")), "c7146264313238e20400"+zeros+"3c30")
	keeps(t, must(primitive.ParseDecimal128("NaN")), "c7146264313238000000"+zeros+"007c")
	keeps(t, primitive.NewDecimal128(0xb040<<48, 0), "c7146264313238000000"+zeros+"40b0")
	keeps(t, primitive.DateTime(5000), "d6ff00000005")
	keeps(t, primitive.DateTime(-1), "c70cff3b8b87c0ffffffffffffffff")
	keeps(t, primitive.Binary{Data: []byte{7}}, "c40107")
	keeps(t, primitive.Binary{Subtype: 4, Data: make([]byte, 16)}, "d860"+zeros+"0000000000")
	keeps(t, primitive.Binary{Subtype: 0x80, Data: []byte{7}}, "d5648007")
	keeps(t, primitive.Regex{Pattern: "^a", Options: "i"}, "d6635e610069")
	keeps(t, bson.D{{Key: "z", Value: int64(1)}, {Key: "a", Value: true}}, "82a17a01a161c3")
	keeps(t, []bson.E{{Key: "z", Value: nil}}, "81a17ac0")
	keeps(t, bson.M{"a": "b"}, "81a161a162")
	keeps(t, bson.A{int64(1)}, "9101")
	keeps(t, uuid.UUID{15: 1}, "d860"+zeros+"0000000001")
	keeps(t, uuid.NullUUID{UUID: uuid.UUID{15: 1}, Valid: true}, "d860"+zeros+"0000000001")
	must(0, collection[M](t).Put(ctx, "k", M{"a": primitive.Null{}, "b": uuid.NullUUID{}}))
	equal(t, must(collection[M](t).Count(ctx, M{"a": M{"$type": "null"}, "b": M{"$type": "null"}})), 1)
}

type money struct{ Cents int }

func (money) MarshalBSON() ([]byte, error) { return nil, nil }

func TestValuesWithoutACounterpartAreRefusedByName(t *testing.T) {
	for name, value := range map[string]any{
		"Timestamp": primitive.Timestamp{T: 1}, "MinKey": primitive.MinKey{}, "MaxKey": primitive.MaxKey{},
		"Undefined": primitive.Undefined{}, "JavaScript": primitive.JavaScript("f"), "Symbol": primitive.Symbol("s"),
		"CodeWithScope": primitive.CodeWithScope{}, "DBPointer": primitive.DBPointer{}, "Raw": bson.Raw{5, 0, 0, 0, 0},
		"RawValue": bson.RawValue{}, "MarshalBSON": money{},
	} {
		fails(t, collection[M](t).Put(ctx, "k", M{"v": value}), nexadb.ErrValidation, name)
	}
}

func readError[V any](t *testing.T, stored any) error {
	must(0, collection[M](t).Put(ctx, "k", M{"v": stored}))
	_, err := collection[holder[V]](t).Get(ctx, "k")
	return err
}

func TestAValueThatWouldBeWrittenBackChangedIsNotRead(t *testing.T) {
	for name, err := range map[string]error{
		"DateTime":   readError[primitive.DateTime](t, time.Unix(1, 1000)),
		"ObjectID":   readError[primitive.ObjectID](t, strings.Repeat("a", 24)),
		"uuid.UUID":  readError[uuid.UUID](t, uuid.New().String()),
		"Decimal128": readError[primitive.Decimal128](t, 0.1),
		"Binary":     readError[primitive.Binary](t, nexadb.ObjectID{}),
		"Timestamp":  readError[primitive.Timestamp](t, M{"T": 1, "I": 2}),
	} {
		fails(t, err, nexadb.ErrDecode, name)
	}
}

type keyed[K any] struct {
	ID K   `bson:"_id,omitempty"`
	N  int `bson:"n"`
}

func generates[K comparable](t *testing.T, storedType string) {
	c := nexadb.NewCollection[keyed[K]](client, t.Name()+storedType)
	created := must(c.Create(ctx, keyed[K]{N: 1}))
	must(c.UpdateOne(ctx, M{"n": 2}, M{"$set": M{"n": 2}}, nexadb.WithUpsert(true)))
	must(c.ReplaceOne(ctx, M{"_id": created.ID}, created, nexadb.WithUpsert(true)))
	equal(t, must(c.Get(ctx, created.ID)), created)
	equal(t, must(nexadb.GetMany(ctx, c, []K{created.ID})), map[K]keyed[K]{created.ID: created})
	equal(t, len(must(c.FindAll(ctx, M{"_id": M{"$type": storedType}}))), 2)
}

func TestKeysAreGeneratedAndFound(t *testing.T) {
	generates[primitive.ObjectID](t, "objectId")
	generates[uuid.UUID](t, "uuid")
}

type Audit struct {
	CreatedBy string `bson:",omitempty"`
}

type Extra struct{ ExtraNote string }

type Owner struct {
	FullName string `bson:"name"`
}

type account struct {
	Audit     `bson:",inline"`
	*Extra    `bson:"inline"`
	Owner     // an object, unlike with nexadb tags
	FirstName string
	Credit    int64     `bson:"balance,minsize"`
	Password  string    `bson:"-"`
	Closed    time.Time `bson:",omitempty"`
	Previous  Owner     `bson:",omitempty"`
	Tags      []string  `bson:"tags,omitempty" json:"labels"`
	Rest      bson.M    `bson:",inline"`
}

func TestAStructHasTheFieldsThatTheDriverGivesIt(t *testing.T) {
	for _, value := range []account{
		{Closed: time.Time{}.Local()},
		{Audit{"import"}, &Extra{"note"}, Owner{"Ann"}, "A", 70, "hidden", time.Unix(5, 0), Owner{"Bo"}, []string{"x"}, bson.M{"more": 1.5}},
	} {
		var byDriver bson.D
		must(0, bson.Unmarshal(must(bson.Marshal(value)), &byDriver))
		must(0, collection[bson.D](t).Put(ctx, "driver", byDriver))
		must(0, collection[account](t).Put(ctx, "ours", value))
		read := must(collection[account](t).Get(ctx, "driver"))
		must(0, collection[account](t).Put(ctx, "driver", read))
		must(0, collection[bson.D](t).Put(ctx, "want", byDriver))
		fields := nexadb.WithProjection(M{"_id": 0, "_created_at": 0, "_updated_at": 0})
		all := must(collection[nexadb.D](t).FindAll(ctx, nil, fields, nexadb.WithSort("_id")))
		equal(t, len(all[2]), len(byDriver))
		equal(t, all[:2], []nexadb.D{all[2], all[2]})
	}
}
