package codec

import (
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"strings"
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
)

type field struct {
	name      string
	index     []int
	omitEmpty bool
	// value is set by the tag option "key=Name": that field gets a key, and this one its KeyText.
	value []int
}

// typeInfo is what reflection finds out about a type once.
type typeInfo struct {
	encode, decode method
	fields         []field
	byName         map[string]*field
	err            error // the struct has no valid mapping
}

var typeInfos sync.Map

func infoOf(t reflect.Type) *typeInfo {
	if known, ok := typeInfos.Load(t); ok {
		return known.(*typeInfo)
	}
	info := new(typeInfo)
	info.encode, info.decode = methodsOf(reflect.New(t).Interface())
	if t.Kind() == reflect.Struct {
		info.err = info.addFields(t, nil)
		info.byName = make(map[string]*field, len(info.fields))
		for i, f := range info.fields {
			if info.byName[f.name] != nil {
				info.err = fmt.Errorf("%v has two fields named %q", t, f.name)
			}
			info.byName[f.name] = &info.fields[i]
		}
		if info.err == nil && len(info.fields) == 0 && t.NumField() > 0 {
			info.err = fmt.Errorf("%v has no exported fields", t)
		}
	}
	typeInfos.Store(t, info)
	return info
}

// methodsOf prefers text to binary, so that a UUID can be a key and can be found by a filter.
func methodsOf(pointer any) (encode, decode method) {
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

func (info *typeInfo) addFields(t reflect.Type, parent []int) error {
	for i := 0; i < t.NumField(); i++ {
		f := t.Field(i)
		name, option, _ := strings.Cut(f.Tag.Get("nexadb"), ",")
		index := append(parent[:len(parent):len(parent)], i)
		var value []int
		if sibling, ok := t.FieldByName(strings.TrimPrefix(option, "key=")); ok && strings.HasPrefix(option, "key=") {
			option, value = "", append(parent[:len(parent):len(parent)], sibling.Index...)
		}
		switch {
		case option != "" && option != "omitempty":
			return fmt.Errorf("%v.%s has the unknown tag option %q", t, f.Name, option)
		case name == "-":
		case f.Anonymous && name == "" && f.Type.Kind() == reflect.Struct:
			if err := info.addFields(f.Type, index); err != nil {
				return err
			}
		case f.Anonymous && name == "" && f.Type.Kind() == reflect.Pointer:
			return fmt.Errorf("%v embeds the pointer %v: embed the value, or name it in a tag", t, f.Type)
		case f.IsExported():
			if name == "" {
				name = f.Name
			}
			info.fields = append(info.fields, field{name, index, option != "", value})
		case name != "":
			return fmt.Errorf("%v.%s has a tag but is not exported", t, f.Name)
		}
	}
	return nil
}

// HasField reports whether T is a struct, or a pointer to one, with a field of this stored name.
func HasField[T any](name string) bool {
	t := reflect.TypeOf((*T)(nil)).Elem()
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return infoOf(t).byName[name] != nil
}
