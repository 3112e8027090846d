package codec

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"math/big"
	"reflect"
	"strings"
	"sync"
	"time"
)

// sampleKey has the form of the keys that a node generates.
const sampleKey = "01hzx3k9v7q2m4ts"

var (
	// objectIDSeed is the five bytes that identify this process.
	objectIDSeed = random(make([]byte, 5))
	// The counter starts below 2^23, which leaves at least as many ids for each second.
	objectIDs = Sequence{FirstCounter: binary.BigEndian.Uint32(random(make([]byte, 4))) >> 9}
)

func random(b []byte) []byte {
	if _, err := rand.Read(b); err != nil {
		panic(err)
	}
	return b
}

// NewObjectID returns the current second, a random value of the process and a counter.
func NewObjectID() (id ObjectID) {
	seconds, counter := objectIDs.Next(uint32(time.Now().Unix()))
	binary.BigEndian.PutUint32(id[8:], counter)
	binary.BigEndian.PutUint32(id[:], seconds)
	copy(id[4:9], objectIDSeed)
	return id
}

// newUUID returns a UUID of version 4.
func newUUID() (id UUID) {
	random(id[:])
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	return id
}

// A KeyType is the type that a struct declares for "_id". The zero value accepts every key.
type KeyType struct {
	declared reflect.Type
	isText   func() bool // whether it reads a string; nil for the zero value
}

// keyTypeFor tries the type once, and only when it is asked: it may refer to its own struct.
func keyTypeFor(t reflect.Type) KeyType {
	var once sync.Once
	var isText bool
	return KeyType{t, func() bool {
		once.Do(func() {
			isText = t.Kind() == reflect.String ||
				t.Kind() != reflect.Interface && Decode(AppendString(nil, sampleKey), reflect.New(t).Interface()) == nil
		})
		return isText
	}}
}

// KeyTypeOf returns the KeyType of T, which may be a pointer.
func KeyTypeOf[T any]() KeyType { return infoOf(pointee(reflect.TypeOf((*T)(nil)).Elem())).keyType }

func pointee(t reflect.Type) reflect.Type {
	for hops := 0; t.Kind() == reflect.Pointer && hops < pointerChainMax; hops++ {
		t = t.Elem()
	}
	return t
}

// Generate returns a new key that the type can read, or nil if it can read the one that the node
// would choose: a string, or on a verbatim connection an ObjectID.
func (k KeyType) Generate(isVerbatim bool) (any, error) {
	switch t := k.declared; {
	case t == nil || t.Kind() == reflect.Interface || t.Kind() == reflect.String && !isVerbatim:
		return nil, nil
	case t == reflect.TypeOf(ObjectID{}):
		return NewObjectID(), nil
	case t == reflect.TypeOf(UUID{}):
		return newUUID(), nil
	case infoOf(t).conversion != nil && infoOf(t).conversion.generate != nil:
		return infoOf(t).conversion.generate(), nil
	case !k.isText():
		return nil, fmt.Errorf("a key of type %v cannot be generated", t)
	case isVerbatim:
		return NewObjectID().String(), nil
	}
	return nil, nil
}

// LacksTextKey reports whether document is a struct whose key is unset and must be a string.
func LacksTextKey(document any) bool {
	v := reflect.ValueOf(document)
	for hops := 0; (v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface) && hops < pointerChainMax; hops++ {
		v = v.Elem()
	}
	if v.Kind() != reflect.Struct {
		return false
	}
	info := infoOf(v.Type())
	key := info.byName["_id"]
	return info.encode == byKind && info.err == nil && key != nil && key.isUnset(fieldAt(v, key.index)) && info.keyType.isText()
}

// WithTextKey returns a copy of b in which the object at an offset has a new string as its key.
func WithTextKey(b []byte, offset int) []byte {
	s := scanner{data: b, pos: offset}
	_, n := s.next()
	keyed := AppendObjectHeader(append(make([]byte, 0, len(b)+32), b[:offset]...), int(n+1))
	return append(AppendString(AppendString(keyed, "_id"), NewObjectID().String()), b[s.pos:]...)
}

// NamesKey reports whether an encoded filter, update or replacement determines the key of a
// document that an upsert inserts. In doubt it is false.
func NamesKey(raw []byte) bool {
	s := scanner{data: raw}
	k, n := s.next()
	for ; n > 0 && (k == mapKind || k == arrayKind); n-- {
		name := "$and"
		if k == mapKind {
			name = string(s.key())
		}
		switch value := s.skip(); name {
		case "$and", "$set", "$setOnInsert", "$pipeline":
			if NamesKey(value) {
				return true
			}
		case "$or":
			if NamesKey(onlyElement(value)) {
				return true
			}
		default:
			if (name == "_id" || strings.HasPrefix(name, "_id.")) && isOneValue(value) {
				return true
			}
		}
	}
	return false
}

// isOneValue reports whether a condition is a value, an equality or a list of one value.
func isOneValue(condition []byte) bool {
	if k, _ := (&scanner{data: condition}).next(); k != mapKind {
		return isLiteral(condition)
	}
	return isLiteral(condition) || find(condition, "$eq") != nil ||
		isLiteral(onlyValue(find(condition, "$in"))) || isLiteral(onlyValue(find(condition, "$all")))
}

// isLiteral reports whether raw begins with a value that is neither an object of operators nor a
// regular expression.
func isLiteral(raw []byte) bool {
	s := scanner{data: raw}
	switch k, n := s.next(); {
	case k == mapKind && n > 0:
		name := string(s.key())
		return name == "$ref" || !strings.HasPrefix(name, "$")
	case k == extKind:
		return s.tail(n)[0] != regexType
	}
	return len(raw) > 0
}

// onlyElement returns the element of an array that has exactly one, or nil.
func onlyElement(raw []byte) []byte {
	s := scanner{data: raw}
	if k, n := s.next(); k != arrayKind || n != 1 {
		return nil
	}
	return s.skip()
}

// onlyValue returns the first element of an array whose elements are all equal, or nil.
func onlyValue(raw []byte) []byte {
	s := scanner{data: raw}
	k, n := s.next()
	if k != arrayKind || n == 0 {
		return nil
	}
	first := s.skip()
	for ; n > 1; n-- {
		if other := s.skip(); !bytes.Equal(first, other) && !areEqualNumbers(first, other) {
			return nil
		}
	}
	return first
}

// areEqualNumbers compares integers and floats by their exact values.
func areEqualNumbers(left, right []byte) bool {
	a, b := exactNumber(left), exactNumber(right)
	return a != nil && b != nil && a.Cmp(b) == 0
}

// exactNumber returns nil for a value that is neither an integer nor a finite float.
func exactNumber(raw []byte) *big.Rat {
	var value any
	if Decode(raw, &value) != nil {
		return nil
	}
	switch number := reflect.ValueOf(value); {
	case number.CanInt():
		return new(big.Rat).SetInt64(number.Int())
	case number.CanUint():
		return new(big.Rat).SetUint64(number.Uint())
	case number.CanFloat():
		return new(big.Rat).SetFloat64(number.Float())
	}
	return nil
}

// isUnset reports whether the value of a field is missing, omitted or null.
func (f *field) isUnset(v reflect.Value) bool {
	return !v.IsValid() || f.omits(v) || (v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface) && v.IsNil()
}
