package nexadb

import (
	"bytes"
	"math"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"nexadb.example/nexadb/internal/codec"
	"nexadb.example/nexadb/internal/lz4"
)

type audit struct {
	By string `nexadb:"by"`
}

type everything struct {
	audit
	ID       string             `nexadb:"_id"`
	Small    int8               `nexadb:"small"`
	Large    uint64             `nexadb:"large"`
	Ratio    float32            `nexadb:"ratio"`
	Pointer  *string            `nexadb:"pointer"`
	Bytes    []byte             `nexadb:"bytes"`
	Fixed    [2]byte            `nexadb:"fixed"`
	Items    []item             `nexadb:"items"`
	Lookup   map[string]float64 `nexadb:"lookup"`
	At       time.Time          `nexadb:"at"`
	Wait     time.Duration      `nexadb:"wait"`
	Address  netip.Addr         `nexadb:"address"`
	Vector   Vector             `nexadb:"embedding"`
	Any      any                `nexadb:"any"`
	Skipped  int                `nexadb:"-"`
	Untagged bool
}

func sample() everything {
	word := strings.Repeat("é", 40)
	return everything{
		audit{"import"}, "k", -128, math.MaxUint64, 0.1, &word, []byte{}, [2]byte{1, 2}, []item{{"", -70000}},
		map[string]float64{"x": 0.1}, time.Date(1901, 2, 3, 4, 5, 6, 7, time.UTC), time.Hour,
		netip.MustParseAddr("192.0.2.1"), Vector{1, -0.5},
		[]any{int64(1), float32(2), nil, M{}, time.Unix(5, 6).UTC(), msgpack.RawMessage{0xd4, 7, 9}}, 0, true,
	}
}

func convert[T any](v any) (T, error) {
	document, err := decodeDocument[struct{ V T }](must(msgpack.Marshal(M{"_id": "k", "V": v})))
	return document.V, err
}

func TestStructsRoundTrip(t *testing.T) {
	c := fresh[*everything](t)
	want := sample()
	try(c.Insert(ctx, &want))(t)
	equal(t, try(c.Get(ctx, "k"))(t), &want)
	equal(t, try(c.Count(ctx, M{"by": "import", "address": "192.0.2.1", "at": want.At}))(t), 1)
}

func TestNumbersAreDecodedExactly(t *testing.T) {
	equal(t, try(convert[int8](3.0))(t), 3)
	equal(t, try(convert[int64](-0x1p63))(t), math.MinInt64)
	equal(t, try(convert[float64](int64(-1<<53)))(t), -(1 << 53))
	equal(t, try(convert[float32](0.1))(t), 0.1)
	equal(t, try(convert[any](int8(5)))(t), any(int64(5)))
	equal(t, try(convert[Vector]([]any{1, 0.5}))(t), Vector{1, 0.5})
	for _, err := range []error{
		errOf(convert[int8](128)), errOf(convert[uint](-1)), errOf(convert[int64](uint64(1 << 63))),
		errOf(convert[int](1.5)), errOf(convert[int64](0x1p63)), errOf(convert[uint64](0x1p64)),
		errOf(convert[int](math.NaN())), errOf(convert[float32](1e300)), errOf(convert[float64](1<<53 + 1)),
		errOf(convert[float64](uint64(math.MaxUint64))), errOf(convert[float32](-(1<<24 + 1))),
		errOf(convert[string](5)), errOf(convert[[2]int]([]int{1})), errOf(convert[Vector]([]byte{1})),
		errOf(convert[time.Time]("soon")),
	} {
		fails(t, err, ErrDecode, `document "k"`, `field "V"`)
	}
	fails(t, errOf(convert[[]item]([]M{{}, {"n": "x"}})), ErrDecode, `"V.1.n"`, "a string into int")
}

func TestValuesThatCannotBeStoredAreRefused(t *testing.T) {
	cycle := M{}
	cycle["again"] = cycle
	var loop any
	loop = &loop
	for mention, value := range map[string]any{
		"chan int":           []any{make(chan int)},
		"map[int]int":        map[int]int{1: 1},
		"UTF-8":              "\xff",
		"too deep":           cycle,
		`"v": the nesting`:   loop,
		"malformed":          msgpack.RawMessage{0xc1},
		"no exported fields": struct{ hidden int }{1},
		"embeds the pointer": struct{ *audit }{},
		"omitemtpy": struct {
			A int `nexadb:"a,omitemtpy"`
		}{},
		"two fields": struct {
			A, B int `nexadb:"a"`
		}{},
	} {
		fails(t, InsertOp(M{"v": value}).err, ErrValidation, mention, `field "v`)
	}
}

func TestMutatedInputNeverPanics(t *testing.T) {
	random, valid := seeded(t), must(codec.Append(nil, sample(), codec.Plain, depthMax))
	rounds, accepted := 5000, 0
	if isSoak {
		rounds *= 20
	}
	for i := 0; i < rounds; i++ {
		data := append([]byte{}, valid...)
		data[random.Intn(len(data))] = byte(random.Intn(256))
		if codec.Check(data) == nil {
			accepted++
			_ = codec.Decode(data, new(everything))
			ok(t, codec.Decode(data, new(any)))
		}
		if codec.Check(valid[:random.Intn(len(valid))]) == nil {
			t.Fatal("a truncated value passed the check")
		}
	}
	if accepted == 0 || accepted == rounds {
		t.Fatalf("%d of %d mutations passed the check", accepted, rounds)
	}
}

func TestLZ4RoundTripsAndRejectsCorruption(t *testing.T) {
	random := seeded(t)
	for i := 0; i < 300; i++ {
		data, alphabet := make([]byte, random.Intn(1<<random.Intn(18))), 1<<random.Intn(9)
		for j := range data {
			data[j] = byte(random.Intn(alphabet))
		}
		block := lz4.Append(nil, data)
		equal(t, bytes.Equal(try(lz4.Decompress(block, len(data)))(t), data), true)
		if errOf(lz4.Decompress(block, len(data)+1)) == nil || errOf(lz4.Decompress(block[:len(block)-1], len(data))) == nil {
			t.Fatal("a wrong size or a truncated block was accepted")
		}
		block[random.Intn(len(block))] = byte(random.Intn(256))
		if out, err := lz4.Decompress(block, len(data)); err == nil {
			equal(t, len(out), len(data))
		}
	}
}
