package codec

import (
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"time"

	"github.com/vmihailenco/msgpack/v5"
)

// Raw is an encoded value. Encoding trusts it, and decoding makes it a slice of the input.
type Raw []byte

var errNotUTF8 = errors.New("a string is not valid UTF-8")

// A pathError locates an error within a value.
type pathError struct {
	path string
	err  error
}

func (e *pathError) Error() string { return fmt.Sprintf("field %q: %v", e.path, e.err) }
func (e *pathError) Unwrap() error { return e.err }

// within prepends a field name or an array index to the path of err.
func within(segment any, err error) error {
	if inner, ok := err.(*pathError); ok {
		return &pathError{fmt.Sprint(segment, ".", inner.path), inner.err}
	}
	return &pathError{fmt.Sprint(segment), err}
}

// A method is the way in which a type is encoded or decoded.
type method uint8

const (
	byKind method = iota
	asRaw
	asTime
	asOrdered
	byMsgpack
	byText
	byBinary
	byConversion
)

// typeInfo is what reflection finds out about a type once.
type typeInfo struct {
	encode, decode method
	conversion     *conversion // for byConversion
	fields         []field
	byName         map[string]*field
	keyType        KeyType
	aliases        []alias
	rest           []int // the index of the inline map; nil if there is none
	err            error // the struct has no valid mapping
}

var typeInfos sync.Map

func infoOf(t reflect.Type) *typeInfo {
	if known, ok := typeInfos.Load(t); ok {
		return known.(*typeInfo)
	}
	info := &typeInfo{conversion: conversionOf(t)}
	info.encode, info.decode = methodsOf(t)
	if info.encode == byKind && info.decode == byKind {
		if err := checkBSONMethods(t); err != nil {
			info.encode, info.decode, info.conversion = byConversion, byConversion, &conversion{refusal: err}
		}
	}
	if t.Kind() == reflect.Struct {
		info.err = info.mapFields(t)
	}
	typeInfos.Store(t, info)
	return info
}

// methodsOf prefers text to binary, so that a value can be written in a filter by hand.
func methodsOf(t reflect.Type) (encode, decode method) {
	if conversionOf(t) != nil {
		return byConversion, byConversion
	}
	pointer := reflect.New(t).Interface()
	switch pointer.(type) {
	case *Raw:
		return asRaw, asRaw
	case *time.Time:
		return asTime, asTime
	case *D:
		return asOrdered, asOrdered
	case msgpack.CustomEncoder, msgpack.Marshaler:
		encode = byMsgpack
	case encoding.TextMarshaler:
		encode = byText
	case encoding.BinaryMarshaler:
		encode = byBinary
	}
	switch pointer.(type) {
	case msgpack.CustomDecoder, msgpack.Unmarshaler:
		decode = byMsgpack
	case encoding.TextUnmarshaler:
		decode = byText
	case encoding.BinaryUnmarshaler:
		decode = byBinary
	}
	return encode, decode
}

// HasField reports whether T is a struct, or a pointer to one, with a field of this stored name.
func HasField[T any](name string) bool {
	t := reflect.TypeOf((*T)(nil)).Elem()
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return infoOf(t).byName[name] != nil
}
