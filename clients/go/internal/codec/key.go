package codec

import (
	"bytes"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/vmihailenco/msgpack/v5"
)

// KeyDepthMax is the node's limit for the nesting of a key.
const KeyDepthMax = 32

// subtypedType is the extension for binary data with a BSON subtype, such as a legacy UUID.
const subtypedType = 100

var typedKeyText = regexp.MustCompile(
	`^((Long|UUID|ObjectId|Double|Decimal128|Boolean|Date|Binary|Extension)\('[\w.:+-]*'\)|Object\(\{.*\}\))$`)

// KeyText returns a string key as it is, and another one with its type: "7" for the integer 7 would
// be the key of another document.
func KeyText(key any) (string, error) {
	switch key := key.(type) {
	case nil:
		return "", nil
	case string:
		return key, nil
	case int64, uint64:
		return fmt.Sprintf("Long('%d')", key), nil
	case UUID:
		return fmt.Sprintf("UUID('%v')", key), nil
	case ObjectID:
		return fmt.Sprintf("ObjectId('%v')", key), nil
	case float32, float64:
		return fmt.Sprintf("Double('%v')", key), nil
	case Decimal:
		return fmt.Sprintf("Decimal128('%v')", key), nil
	case bool:
		return fmt.Sprintf("Boolean('%v')", key), nil
	case time.Time:
		return fmt.Sprintf("Date('%s')", key.UTC().Format(time.RFC3339Nano)), nil
	case []byte:
		return fmt.Sprintf("Binary('%x')", key), nil
	case msgpack.RawMessage:
		return fmt.Sprintf("Extension('%x')", []byte(key)), nil
	case D:
		return "Object(" + nestedText(key) + ")", nil
	}
	return "", fmt.Errorf("a %T is not a key", key)
}

// nestedText shows a value within a key, where any type may stand.
func nestedText(value any) string {
	var parts []string
	switch value := value.(type) {
	case nil:
		return "null"
	case string:
		return strconv.Quote(value)
	case D:
		for _, field := range value {
			parts = append(parts, strconv.Quote(field.Key)+": "+nestedText(field.Value))
		}
		return "{" + strings.Join(parts, ", ") + "}"
	case []any:
		for _, element := range value {
			parts = append(parts, nestedText(element))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	}
	if text, err := KeyText(value); err == nil {
		return text
	}
	return fmt.Sprint(value)
}

// IsTypedKeyText reports whether text is the KeyText of a key that is not a string.
func IsTypedKeyText(text string) bool { return typedKeyText.MatchString(text) }

// IsKey reports whether an encoded value has a type that a key may have, and is neither the empty
// string nor a float that is NaN. The node checks the rest, such as the fields of an object.
func IsKey(raw []byte) bool {
	s := scanner{data: raw}
	switch k, n := s.next(); k {
	case stringKind:
		return n > 0
	case float32Kind:
		return !math.IsNaN(float64(math.Float32frombits(uint32(n))))
	case float64Kind:
		return !math.IsNaN(math.Float64frombits(n))
	case extKind:
		return new(UUID).UnmarshalMsgpack(raw) == nil || new(ObjectID).UnmarshalMsgpack(raw) == nil ||
			s.tail(n)[0] == timestampType || s.tail(n)[0] == subtypedType || new(Decimal).UnmarshalMsgpack(raw) == nil
	default:
		return k != invalidKind && k != nilKind && k != arrayKind
	}
}

// WrappedKey returns the value of an encoded object whose only field is "_id", or else nil.
func WrappedKey(raw []byte) []byte {
	s := scanner{data: raw}
	if k, n := s.next(); k != mapKind || n != 1 || string(s.key()) != "_id" {
		return nil
	}
	return s.skip()
}

// UnwrapKeys replaces each object of an encoded array by its WrappedKey, in place, and returns the
// new size. It fails for an object that has none.
func UnwrapKeys(array []byte) (size int, ok bool) {
	s := scanner{data: array}
	_, n := s.next()
	for size = s.pos; n > 0; n-- {
		key := s.skip()
		if IsObject(key) {
			if key = WrappedKey(key); key == nil {
				return 0, false
			}
		}
		size += copy(array[size:], key)
	}
	return size, true
}

// DecodeKeys is Decode for a key or an array of keys. In an empty interface an object is a D,
// because the order of its fields is a part of the key.
func DecodeKeys(data []byte, target any) error {
	return (&scanner{data: data, keyAt: everywhere}).into(target)
}

// DecodeDocument is Decode for a stored document, whose key is decoded as by DecodeKeys.
func DecodeDocument(data []byte, target any) error {
	return (&scanner{data: data, keyAt: notSearched}).into(target)
}

// Values of scanner.keyAt that are no offsets. No field begins at 0, which stands for no key.
const (
	everywhere  = -1
	notSearched = -2
)

// isKeyAt reports whether the object at an offset is the key of the document. The document is
// searched at most once, and only if it has an object whose name ends in "_id".
func (s *scanner) isKeyAt(offset int) bool {
	if s.keyAt == notSearched && bytes.HasSuffix(s.data[:offset], []byte("_id")) {
		s.keyAt = len(s.data) - len(find(s.data, "_id"))
	}
	return s.keyAt == everywhere || offset > 0 && offset == s.keyAt
}

// WithoutKeyCopy removes the "id" that the response to an insert may have in front of "_id". It is
// never a field of the document, which begins with "_id". The result shares the bytes of response.
func WithoutKeyCopy(response []byte) []byte {
	s := scanner{data: response}
	k, n := s.next()
	if k != mapKind || n < 2 || string(s.key()) != "id" {
		return response
	}
	s.skip()
	fields := response[s.pos:]
	if string(s.key()) != "_id" {
		return response
	}
	return append(AppendObjectHeader(response[:0], int(n-1)), fields...)
}

// keys decodes a key into value and its KeyText into text, or an array of keys into two slices.
func (s *scanner) keys(text, value reflect.Value) error {
	keyAt := s.keyAt
	s.keyAt = everywhere
	err := s.decode(value)
	if s.keyAt = keyAt; err != nil {
		return err
	}
	keys, isList := value.Interface().([]any)
	if !isList || text.Kind() == reflect.String {
		one, err := KeyText(value.Interface())
		text.SetString(one)
		return err
	}
	texts := make([]string, len(keys))
	for i, key := range keys {
		if texts[i], err = KeyText(key); err != nil {
			return within(i, err)
		}
	}
	text.Set(reflect.ValueOf(texts))
	return nil
}
