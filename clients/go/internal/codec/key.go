package codec

import (
	"fmt"
	"reflect"
	"regexp"
)

var typedKeyText = regexp.MustCompile(`^(Long|UUID|ObjectId)\('[0-9a-f-]+'\)$`)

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
	}
	return "", fmt.Errorf("a %T is not a key", key)
}

// IsTypedKeyText reports whether text is the KeyText of a key that is not a string.
func IsTypedKeyText(text string) bool { return typedKeyText.MatchString(text) }

// IsKey reports whether an encoded value is a non-empty string, an integer, a UUID or an ObjectID.
func IsKey(raw []byte) bool {
	switch k, n := (&scanner{data: raw}).next(); k {
	case stringKind:
		return n > 0
	case extKind:
		return new(UUID).UnmarshalMsgpack(raw) == nil || new(ObjectID).UnmarshalMsgpack(raw) == nil
	default:
		return k == uintKind || k == negativeKind
	}
}

// keys decodes a key into value and its KeyText into text, or an array of keys into two slices.
func (s *scanner) keys(text, value reflect.Value) error {
	if err := s.decode(value); err != nil {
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
		var err error
		if texts[i], err = KeyText(key); err != nil {
			return within(i, err)
		}
	}
	text.Set(reflect.ValueOf(texts))
	return nil
}
