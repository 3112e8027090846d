// The types of MongoDB's driver, of google/uuid and of package regexp. The first two are recognized
// by the path of their package, so this module depends on neither. Each is stored as its
// counterpart in this package and is read only from that, so writing it back changes nothing.

package codec

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"time"

	"github.com/vmihailenco/msgpack/v5"
)

// A conversion connects a foreign type with its counterpart.
type conversion struct {
	// write returns the counterpart of v.
	write func(v reflect.Value) any
	// read sets v to a value that scanner.ordered has returned, and reports whether that fits.
	read func(value any, v reflect.Value) bool
	// generate returns a new key; nil if the type has none.
	generate func() any
	// refusal is set instead of the functions if the type has no counterpart.
	refusal error
}

const uuidSubtype = 4

var driverPackages = map[string]bool{
	"go.mongodb.org/mongo-driver/bson/primitive": true,
	"go.mongodb.org/mongo-driver/bson":           true,
	"go.mongodb.org/mongo-driver/v2/bson":        true,
}

var driverTypes = map[string]*conversion{
	"ObjectID":   convertible(NewObjectID),
	"Decimal128": {write: writeDecimal128, read: readDecimal128},
	"DateTime":   {write: writeDateTime, read: readDateTime},
	"Binary":     {write: writeBinary, read: readBinary},
	"Regex":      convertible[Regex](nil),
	"D":          {write: writeElements, read: readElements},
	"Null":       {write: func(reflect.Value) any { return nil }, read: func(any, reflect.Value) bool { return false }},
	"M":          nil,
	"A":          nil,
}

var advice = map[string]string{
	"Timestamp": "use a time.Time", "MinKey": "omit the lower bound", "MaxKey": "omit the upper bound",
	"Undefined": "use nil", "JavaScript": "use a string", "Symbol": "use a string",
	"CodeWithScope": "use a string", "DBPointer": "use an object with $ref and $id",
	"Vector": "use a nexadb.Vector", "E": "put it into a D",
}

var uuidTypes = map[string]*conversion{
	"UUID":     convertible(newUUID),
	"NullUUID": {write: writeNullUUID, read: readNullUUID, generate: func() any { return newUUID() }},
}

// conversionOf returns nil for a type that is not foreign, or that is stored by its kind.
func conversionOf(t reflect.Type) *conversion {
	switch {
	case t == reflect.TypeOf((*regexp.Regexp)(nil)).Elem():
		return &conversion{write: writeRegexp, read: readRegexp}
	case t.PkgPath() == "github.com/google/uuid":
		return uuidTypes[t.Name()]
	case t.Kind() == reflect.Slice && driverPackages[t.Elem().PkgPath()] && t.Elem().Name() == "E":
		return driverTypes["D"]
	case !driverPackages[t.PkgPath()]:
		return nil
	}
	if known, ok := driverTypes[t.Name()]; ok {
		return known
	} else if advice[t.Name()] == "" {
		return &conversion{refusal: fmt.Errorf("%v is not supported: unmarshal it into a D", t)}
	}
	return &conversion{refusal: fmt.Errorf("%v is not supported: %s", t, advice[t.Name()])}
}

// checkBSONMethods refuses a type that defines its own BSON, which its fields may not resemble.
func checkBSONMethods(t reflect.Type) error {
	if t.Kind() == reflect.Struct && styleOf(t) == nativeStyle {
		return nil
	}
	for _, name := range [...]string{"MarshalBSON", "MarshalBSONValue", "UnmarshalBSON", "UnmarshalBSONValue"} {
		if _, ok := reflect.PointerTo(t).MethodByName(name); ok {
			return fmt.Errorf("the method %s of %v is not supported: implement msgpack.Marshaler and msgpack.Unmarshaler", name, t)
		}
	}
	return nil
}

// convertible is the conversion of a type that has the same underlying type as T.
func convertible[T any](generate func() T) *conversion {
	counterpart := reflect.TypeOf((*T)(nil)).Elem()
	c := &conversion{
		write: func(v reflect.Value) any { return v.Convert(counterpart).Interface() },
		read: func(value any, v reflect.Value) bool {
			_, ok := value.(T)
			if ok {
				v.Set(reflect.ValueOf(value).Convert(v.Type()))
			}
			return ok
		},
	}
	if generate != nil {
		c.generate = func() any { return generate() }
	}
	return c
}

func writeDecimal128(v reflect.Value) any {
	high, low := v.Interface().(interface{ GetBytes() (uint64, uint64) }).GetBytes()
	return Decimal{low, high ^ zeroHigh}
}

// readDecimal128 goes through text, because the type has no other setter, and compares the bits.
func readDecimal128(value any, v reflect.Value) bool {
	d, ok := value.(Decimal)
	switch value.(type) {
	case int64, uint64, float32, float64:
		var err error
		d, err = ParseDecimal(exactText(value))
		ok = err == nil
	}
	target := v.Addr().Interface().(interface{ UnmarshalJSON([]byte) error })
	return ok && target.UnmarshalJSON([]byte(`"`+d.String()+`"`)) == nil && writeDecimal128(v) == d
}

func writeDateTime(v reflect.Value) any { return time.UnixMilli(v.Int()) }

func readDateTime(value any, v reflect.Value) bool {
	t, ok := value.(time.Time)
	v.SetInt(t.UnixMilli())
	return ok && time.UnixMilli(v.Int()).Equal(t)
}

// subtyped is binary data with a BSON subtype that has no type of its own.
type subtyped []byte

func (s subtyped) EncodeMsgpack(out *msgpack.Encoder) error {
	if err := out.EncodeExtHeader(subtypedType, len(s)); err != nil {
		return err
	}
	_, err := out.Writer().Write(s)
	return err
}

func writeBinary(v reflect.Value) any {
	subtype, data := byte(v.FieldByName("Subtype").Uint()), v.FieldByName("Data").Bytes()
	if subtype == 0 {
		return append([]byte{}, data...)
	} else if subtype == uuidSubtype && len(data) == len(UUID{}) {
		return *(*UUID)(data)
	}
	return append(subtyped{subtype}, data...)
}

func readBinary(value any, v reflect.Value) bool {
	var subtype byte
	var data []byte
	switch value := value.(type) {
	case []byte:
		data = value
	case UUID:
		subtype, data = uuidSubtype, value[:]
	case msgpack.RawMessage:
		s := scanner{data: value}
		_, n := s.next()
		ext := s.tail(n)
		if len(ext) < 2 || ext[0] != subtypedType {
			return false
		}
		subtype, data = ext[1], ext[2:]
	default:
		return false
	}
	v.FieldByName("Subtype").SetUint(uint64(subtype))
	v.FieldByName("Data").SetBytes(data)
	return true
}

var elementType = reflect.TypeOf(E{})

func writeElements(v reflect.Value) any {
	if v.IsNil() {
		return nil
	}
	d := make(D, v.Len())
	for i := range d {
		d[i] = v.Index(i).Convert(elementType).Interface().(E)
	}
	return d
}

func readElements(value any, v reflect.Value) bool {
	d, ok := value.(D)
	v.Set(reflect.MakeSlice(v.Type(), len(d), len(d)))
	for i := range d {
		v.Index(i).Set(reflect.ValueOf(d[i]).Convert(v.Type().Elem()))
	}
	return ok
}

func writeNullUUID(v reflect.Value) any {
	if !v.FieldByName("Valid").Bool() {
		return nil
	}
	return v.FieldByName("UUID").Interface()
}

func readNullUUID(value any, v reflect.Value) bool {
	id, ok := value.(UUID)
	reflect.Copy(v.FieldByName("UUID"), reflect.ValueOf(id[:]))
	v.FieldByName("Valid").SetBool(ok)
	return ok
}

// writeRegexp leaves the options in the pattern, where Go has them and the node may.
func writeRegexp(v reflect.Value) any {
	return Regex{Pattern: addressable(v).Addr().Interface().(*regexp.Regexp).String()}
}

func readRegexp(value any, v reflect.Value) bool {
	stored, ok := value.(Regex)
	compiled, err := regexp.Compile(stored.Pattern)
	if ok = ok && err == nil && stored.Options == ""; ok {
		v.Set(reflect.ValueOf(compiled).Elem())
	}
	return ok
}

func (e *encoder) foreign(v reflect.Value, c *conversion, levels int) error {
	if c.refusal != nil {
		return c.refusal
	}
	return e.value(reflect.ValueOf(c.write(v)), levels)
}

func (s *scanner) foreign(v reflect.Value, c *conversion) error {
	if c.refusal != nil {
		return c.refusal
	}
	k, _ := (&scanner{data: s.data[s.pos:]}).next()
	value := s.ordered()
	switch {
	case c.read(value, v):
		return nil
	case k == extKind:
		return errors.New(nestedText(value) + " does not fit in " + v.Type().String())
	}
	return mismatch(k, v.Type())
}
