package codec

import (
	"encoding"
	"fmt"
	"math"
	"reflect"
	"time"

	"github.com/vmihailenco/msgpack/v5"
)

// Decode stores data, which must have passed Check, in the value that target points to. A number
// that the target cannot hold is an error, null is the zero value, and unknown fields are skipped.
func Decode(data []byte, target any) error { return (&scanner{data: data}).into(target) }

func (s *scanner) into(target any) error {
	v := reflect.ValueOf(target)
	if v.Kind() != reflect.Pointer || v.IsNil() {
		return fmt.Errorf("cannot decode into %T: it is not a pointer to a value", target)
	}
	return s.decode(v.Elem())
}

func (s *scanner) decode(v reflect.Value) error {
	if IsNull(s.data[s.pos:]) {
		s.pos++
		v.Set(reflect.Zero(v.Type()))
		return nil
	}
	t := v.Type()
	// Predeclared types have no methods, which spares most fields the lookup.
	var info *typeInfo
	if t.Kind() == reflect.Struct || t.PkgPath() != "" || t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Struct {
		if info = infoOf(t); info.decode == byConversion {
			return s.foreign(v, info.conversion)
		} else if info.decode != byKind {
			return s.custom(v, info.decode)
		}
	}
	switch {
	case t.Kind() == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		return s.decode(v.Elem())
	case t.Kind() == reflect.Interface && t.NumMethod() == 0:
		v.Set(reflect.ValueOf(s.dynamic()))
		return nil
	}
	isList := t.Kind() == reflect.Slice || t.Kind() == reflect.Array
	start := s.pos
	k, n := s.next()
	switch {
	case k == boolKind && t.Kind() == reflect.Bool:
		v.SetBool(n == 1)
	case k == stringKind && t.Kind() == reflect.String:
		v.SetString(string(s.tail(n)))
	case k >= uintKind && k <= float64Kind && (v.CanInt() || v.CanUint() || v.CanFloat()):
		if !setNumber(v, k, n) || s.isExact && k == float64Kind && isRounded(v, n) {
			return fmt.Errorf("%v does not fit in %v", number(k, n), t)
		}
	case isList && (k == arrayKind || k == binaryKind && t.Elem().Kind() == reflect.Uint8):
		return s.list(v, k, int(n))
	case k == mapKind && t.Kind() == reflect.Map && t.Key().Kind() == reflect.String:
		return s.object(v, int(n))
	case k == mapKind && t.Kind() == reflect.Struct:
		return s.structure(v, info, int(n), s.data[start:])
	default:
		return mismatch(k, t)
	}
	return nil
}

func mismatch(k kind, t reflect.Type) error {
	return fmt.Errorf("cannot decode %s into %v", kindNames[k], t)
}

func number(k kind, n uint64) any {
	switch {
	case k == float32Kind:
		return math.Float32frombits(uint32(n))
	case k == float64Kind:
		return math.Float64frombits(n)
	case k == uintKind && n > math.MaxInt64:
		return n
	}
	return int64(n)
}

// setNumber reports whether v holds the number exactly. Only a float64 is rounded, to a float32.
func setNumber(v reflect.Value, k kind, n uint64) bool {
	if k == float32Kind || k == float64Kind {
		f := math.Float64frombits(n)
		if k == float32Kind {
			f = float64(math.Float32frombits(uint32(n)))
		}
		switch {
		case v.CanFloat():
			v.SetFloat(f)
			return !v.OverflowFloat(f)
		case f != math.Trunc(f) || f < -0x1p63 || f >= 0x1p64:
			return false
		case f < 0:
			k, n = negativeKind, uint64(int64(f))
		default:
			k, n = uintKind, uint64(f)
		}
	}
	switch {
	case v.CanInt():
		v.SetInt(int64(n))
		return v.Int() == int64(n) && (k == negativeKind) == (int64(n) < 0)
	case v.CanUint():
		v.SetUint(n)
		return v.Uint() == n && k == uintKind
	case k == negativeKind:
		v.SetFloat(float64(int64(n)))
		return int64(v.Float()) == int64(n)
	}
	v.SetFloat(float64(n))
	return v.Float() < 0x1p64 && uint64(v.Float()) == n
}

func isRounded(v reflect.Value, bits uint64) bool {
	f := math.Float64frombits(bits)
	return v.CanFloat() && v.Float() != f && !math.IsNaN(f)
}

func (s *scanner) list(v reflect.Value, k kind, n int) error {
	if v.Kind() == reflect.Slice {
		v.Set(reflect.MakeSlice(v.Type(), n, n))
	} else if v.Len() != n {
		return fmt.Errorf("%d elements do not fit in %v", n, v.Type())
	}
	if k == binaryKind {
		copy(v.Bytes(), s.tail(uint64(n)))
		return nil
	}
	for i := 0; i < n; i++ {
		if err := s.decode(v.Index(i)); err != nil {
			return within(i, err)
		}
	}
	return nil
}

func (s *scanner) key() []byte {
	_, n := s.next()
	return s.tail(n)
}

func (s *scanner) object(v reflect.Value, n int) error {
	t := v.Type()
	if t == reflect.TypeOf(map[string]any(nil)) {
		v.Set(reflect.ValueOf(s.dynamicObject(n)))
		return nil
	}
	v.Set(reflect.MakeMapWithSize(t, n))
	for ; n > 0; n-- {
		if err := s.entry(v, string(s.key())); err != nil {
			return err
		}
	}
	return nil
}

// entry decodes a value into a map.
func (s *scanner) entry(v reflect.Value, name string) error {
	element := reflect.New(v.Type().Elem()).Elem()
	if err := s.decode(element); err != nil {
		return within(name, err)
	}
	v.SetMapIndex(reflect.ValueOf(name).Convert(v.Type().Key()), element)
	return nil
}

// structure decodes the n fields of the object at the start of the bytes given.
func (s *scanner) structure(v reflect.Value, info *typeInfo, n int, object []byte) error {
	if info.err != nil {
		return info.err
	}
	wasExact := s.isExact
	for ; n > 0; n-- {
		var err error
		name := s.key()
		f := info.byName[string(name)]
		switch s.isExact = f != nil && f.isExact; {
		case f == nil && info.rest != nil:
			rest := settableAt(v, info.rest)
			if rest.IsNil() {
				rest.Set(reflect.MakeMap(rest.Type()))
			}
			if err := s.entry(rest, string(name)); err != nil {
				return err
			}
		case f == nil:
			s.skip()
			err = info.checkUnknown(name, object)
		case f.value != nil:
			err = s.keys(settableAt(v, f.index), settableAt(v, f.value))
		default:
			err = s.decode(settableAt(v, f.index))
		}
		if err != nil {
			return within(string(name), err)
		}
	}
	s.isExact = wasExact
	return nil
}

// dynamic decodes a value for an empty interface, such that encoding it restores the value.
func (s *scanner) dynamic() any {
	start := s.pos
	switch k, n := s.next(); k {
	case nilKind:
		return nil
	case boolKind:
		return n == 1
	case stringKind:
		return string(s.tail(n))
	case binaryKind:
		return append([]byte{}, s.tail(n)...)
	case extKind:
		var t time.Time
		if raw := s.data[start:s.pos]; s.tail(n)[0] != timestampType || msgpack.Unmarshal(raw, &t) != nil {
			if value := typed(raw); value != nil {
				return value
			} else if regex, ok := parseRegex(s.tail(n)); ok {
				return regex
			}
			return append(msgpack.RawMessage{}, raw...)
		}
		return t.UTC()
	case arrayKind:
		array := make([]any, n)
		for i := range array {
			array[i] = s.dynamic()
		}
		return array
	case mapKind:
		if s.isKeyAt(start) {
			s.pos = start
			return s.ordered()
		}
		return s.dynamicObject(int(n))
	default:
		return number(k, n)
	}
}

func (s *scanner) dynamicObject(n int) map[string]any {
	object := make(map[string]any, n)
	for ; n > 0; n-- {
		name := string(s.key())
		object[name] = s.dynamic()
	}
	return object
}

func (s *scanner) custom(v reflect.Value, how method) (err error) {
	raw := s.skip()
	value := scanner{data: raw}
	k, n := value.next()
	switch pointer := v.Addr().Interface(); {
	case how == asRaw:
		v.SetBytes(raw)
	case how == asOrdered && k == mapKind:
		*pointer.(*D) = (&scanner{data: raw}).ordered().(D)
	case how == byMsgpack:
		return msgpack.Unmarshal(raw, pointer)
	case how == byText && k == stringKind:
		return pointer.(encoding.TextUnmarshaler).UnmarshalText(value.tail(n))
	case how == byBinary && k == binaryKind:
		return pointer.(encoding.BinaryUnmarshaler).UnmarshalBinary(value.tail(n))
	case how == asTime && k == extKind:
		t := pointer.(*time.Time)
		err = msgpack.Unmarshal(raw, t)
		*t = t.UTC()
	case how == asTime && k == stringKind:
		t, text := pointer.(*time.Time), string(value.tail(n))
		if *t, err = time.Parse(time.RFC3339, text); err != nil {
			// As on the node, a time without a zone is in UTC.
			*t, err = time.Parse("2006-01-02T15:04:05", text)
		}
	default:
		return mismatch(k, v.Type())
	}
	return err
}
