package codec

import (
	"bytes"
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"sort"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/vmihailenco/msgpack/v5"
)

// A Mode selects the rules for a value's role in a request.
type Mode uint8

const (
	// Plain adds no rule.
	Plain Mode = iota
	// Document omits the revision of the outermost struct, and its key and times if they are unset.
	Document
	// NewDocument is Document, and generates a key that the outermost struct leaves unset.
	NewDocument
	// Filter refuses to omit a field, which would drop a condition.
	Filter
)

func (m Mode) isDocument() bool { return m == Document || m == NewDocument }

// pointerChainMax ends a cycle that consists of pointers alone, and so adds no level.
const pointerChainMax = 32

type encoder struct {
	buf  bytes.Buffer
	out  *msgpack.Encoder
	mode Mode
	top  int // the levels that the outermost value may have
}

var encoders = sync.Pool{New: func() any {
	e := new(encoder)
	e.out = msgpack.NewEncoder(&e.buf)
	return e
}}

// Append appends the encoding of v, which may nest arrays and objects this many levels deep. Maps
// are written in key order, so equal values have equal encodings.
func Append(b []byte, v any, mode Mode, levels int) ([]byte, error) {
	e := encoders.Get().(*encoder)
	e.buf.Reset()
	e.mode, e.top = mode, levels
	err := e.value(reflect.ValueOf(v), levels)
	b = append(b, e.buf.Bytes()...)
	if e.buf.Cap() <= 1<<20 {
		encoders.Put(e)
	}
	return b, err
}

func (e *encoder) value(v reflect.Value, levels int) error {
	for hops := 0; v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface; hops++ {
		if hops == pointerChainMax {
			return errTooDeep
		}
		v = v.Elem()
	}
	if !v.IsValid() {
		return e.out.EncodeNil()
	}
	info := infoOf(v.Type())
	switch kind := v.Kind(); {
	case info.encode == byConversion:
		return e.foreign(v, info.conversion, levels)
	case info.encode != byKind:
		return e.custom(v, info.encode, levels)
	case kind == reflect.Bool:
		return e.out.EncodeBool(v.Bool())
	case v.CanInt():
		return e.out.EncodeInt(v.Int())
	case v.CanUint():
		return e.out.EncodeUint(v.Uint())
	case kind == reflect.Float32:
		return e.out.EncodeFloat32(float32(v.Float()))
	case kind == reflect.Float64:
		return e.out.EncodeFloat64(v.Float())
	case kind == reflect.String:
		return e.string(v.String())
	case (kind == reflect.Slice || kind == reflect.Map) && v.IsNil():
		return e.out.EncodeNil()
	case (kind == reflect.Slice || kind == reflect.Array) && v.Type().Elem().Kind() == reflect.Uint8:
		return e.out.EncodeBytes(addressable(v).Bytes())
	case levels == 0:
		return errTooDeep
	case kind == reflect.Slice || kind == reflect.Array:
		return e.array(v, levels)
	case kind == reflect.Map && v.Type().Key().Kind() == reflect.String:
		return e.object(v, levels)
	case kind == reflect.Struct:
		return e.structure(v, info, levels)
	}
	return fmt.Errorf("cannot encode %v", v.Type())
}

func (e *encoder) string(s string) error {
	if !utf8.ValidString(s) {
		return errNotUTF8
	}
	return e.out.EncodeString(s)
}

// Headers are written without checking for an error: a bytes.Buffer returns none.

func (e *encoder) array(v reflect.Value, levels int) error {
	_ = e.out.EncodeArrayLen(v.Len())
	for i := 0; i < v.Len(); i++ {
		if err := e.value(v.Index(i), levels-1); err != nil {
			return within(i, err)
		}
	}
	return nil
}

func (e *encoder) object(v reflect.Value, levels int) error {
	_ = e.out.EncodeMapLen(v.Len())
	return e.entries(v, nil, levels)
}

// entries writes the entries of a map, none of which may have a name that is taken.
func (e *encoder) entries(v reflect.Value, taken map[string]*field, levels int) error {
	keys := v.MapKeys()
	if len(keys) > 1 {
		sort.Slice(keys, func(i, j int) bool { return keys[i].String() < keys[j].String() })
	}
	for _, key := range keys {
		if taken[key.String()] != nil {
			return within(key.String(), errors.New("both the struct and its inline map have it"))
		} else if err := e.entry(key.String(), v.MapIndex(key), levels); err != nil {
			return err
		}
	}
	return nil
}

func (e *encoder) entry(name string, v reflect.Value, levels int) error {
	if v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	err := e.string(name)
	if name == "$sort" && !e.mode.isDocument() && v.Kind() == reflect.Map && v.Len() > 1 {
		err = errors.New("a map has no order: use nexadb.Sort")
	}
	if err == nil {
		err = e.value(v, levels-1)
	}
	if err != nil {
		return within(name, err)
	}
	return nil
}

func (e *encoder) structure(v reflect.Value, info *typeInfo, levels int) error {
	if info.err != nil {
		return info.err
	}
	isDocument := e.mode.isDocument() && levels == e.top
	type entry struct {
		name  string
		value reflect.Value
	}
	kept := make([]entry, 0, 32)
	for i := range info.fields {
		f := &info.fields[i]
		switch value := fieldAt(v, f.index); {
		case isDocument && f.name == "_id" && f.isUnset(value):
			if e.mode == NewDocument {
				key, err := info.keyType.Generate(false)
				if err != nil {
					return within(f.name, fmt.Errorf("%w: set it", err))
				} else if key != nil {
					kept = append(kept, entry{f.name, reflect.ValueOf(key)})
				}
			}
		case !value.IsValid(), isDocument && f.name == "_rev":
		case isDocument && (f.name == "_created_at" || f.name == "_updated_at") && isNoTime(value):
		case !f.omits(value):
			kept = append(kept, entry{f.name, value})
		case e.mode == Filter:
			return within(f.name, errors.New("omitempty would drop it from the filter"))
		}
	}
	var rest reflect.Value
	count := len(kept)
	if info.rest != nil {
		if rest = fieldAt(v, info.rest); rest.IsValid() {
			count += rest.Len()
		}
	}
	_ = e.out.EncodeMapLen(count)
	for _, each := range kept {
		if err := e.entry(each.name, each.value, levels); err != nil {
			return err
		}
	}
	if rest.IsValid() {
		return e.entries(rest, info.byName, levels)
	}
	return nil
}

// isNoTime reports whether v is nil or zero, which leaves the time of a document to the node.
func isNoTime(v reflect.Value) bool {
	if v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	if v = reflect.Indirect(v); !v.IsValid() || v.IsZero() {
		return true
	}
	t, ok := v.Interface().(time.Time)
	return ok && t.IsZero()
}

func (e *encoder) custom(v reflect.Value, how method, levels int) error {
	if how == asRaw {
		_, err := e.buf.Write(v.Bytes())
		return err
	}
	pointer := addressable(v).Addr().Interface()
	switch how {
	case asTime:
		return e.out.EncodeTime(*pointer.(*time.Time))
	case asOrdered:
		return e.ordered(*pointer.(*D), levels)
	case byText:
		text, err := pointer.(encoding.TextMarshaler).MarshalText()
		if err != nil {
			return err
		}
		return e.string(string(text))
	case byBinary:
		data, err := pointer.(encoding.BinaryMarshaler).MarshalBinary()
		if err != nil {
			return err
		}
		return e.out.EncodeBytes(data)
	}
	if v.Kind() == reflect.Slice && v.IsNil() {
		return e.out.EncodeNil()
	}
	// A payload that the node cannot parse would abort all transactions of the shared connection.
	start := e.buf.Len()
	if err := e.out.Encode(pointer); err != nil {
		return err
	}
	return check(e.buf.Bytes()[start:], levels)
}

func addressable(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return v
	}
	clone := reflect.New(v.Type()).Elem()
	clone.Set(v)
	return clone
}
