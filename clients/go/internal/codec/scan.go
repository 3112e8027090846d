// Package codec maps Go values to MessagePack and back.
//
// It walks values itself instead of calling msgpack.Marshal and msgpack.Unmarshal, which truncate
// integers that do not fit, ignore unknown tag options, recurse without a limit and do not name the
// field that failed. Scalars are written by package msgpack, and its interfaces are honored.
package codec

import (
	"errors"
	"math"
	"unicode/utf8"
)

type kind uint8

const (
	invalidKind kind = iota
	nilKind
	boolKind
	uintKind
	negativeKind
	float32Kind
	float64Kind
	stringKind
	binaryKind
	extKind
	arrayKind
	mapKind
)

var kindNames = [...]string{
	"nothing", "null", "a boolean", "an integer", "an integer", "a float", "a float", "a string",
	"a binary value", "an extension value", "an array", "an object",
}

// formats has the kind of the codes 0xc0 to 0xdf, and the width of the number that follows them.
var formats = [32]struct {
	kind  kind
	width uint8
}{
	{nilKind, 0}, {invalidKind, 0}, {boolKind, 0}, {boolKind, 0},
	{binaryKind, 1}, {binaryKind, 2}, {binaryKind, 4}, {extKind, 1}, {extKind, 2}, {extKind, 4},
	{float32Kind, 4}, {float64Kind, 8}, {uintKind, 1}, {uintKind, 2}, {uintKind, 4}, {uintKind, 8},
	{negativeKind, 1}, {negativeKind, 2}, {negativeKind, 4}, {negativeKind, 8},
	{extKind, 0}, {extKind, 0}, {extKind, 0}, {extKind, 0}, {extKind, 0},
	{stringKind, 1}, {stringKind, 2}, {stringKind, 4},
	{arrayKind, 2}, {arrayKind, 4}, {mapKind, 2}, {mapKind, 4},
}

// A scanner reads values without copying them.
type scanner struct {
	data []byte
	pos  int
	// keyAt is the offset of the object that is a key; see isKeyAt.
	keyAt int
	// isExact is that of the field of a struct that is being decoded.
	isExact bool
}

// next consumes a scalar, or the header of an array or object. The number is the value or its bits,
// the count of elements, or the length of the bytes that tail returns.
func (s *scanner) next() (k kind, n uint64) {
	if s.pos >= len(s.data) {
		return invalidKind, 0
	}
	code := s.data[s.pos]
	s.pos++
	switch {
	case code < 0x80:
		return uintKind, uint64(code)
	case code < 0x90:
		return mapKind, uint64(code & 0x0f)
	case code < 0xa0:
		return arrayKind, uint64(code & 0x0f)
	case code < 0xc0:
		k, n = stringKind, uint64(code&0x1f)
	case code >= 0xe0:
		return negativeKind, uint64(int8(code))
	default:
		format := formats[code-0xc0]
		end := s.pos + int(format.width)
		if end > len(s.data) {
			return invalidKind, 0
		}
		for ; s.pos < end; s.pos++ {
			n = n<<8 | uint64(s.data[s.pos])
		}
		switch k = format.kind; k {
		case boolKind:
			n = uint64(code & 1)
		case negativeKind:
			shift := 64 - 8*format.width
			if n = uint64(int64(n<<shift) >> shift); int64(n) >= 0 {
				k = uintKind
			}
		case extKind:
			if format.width == 0 {
				n = 1 << (code - 0xd4)
			}
			n++ // the type byte
		}
	}
	if k >= stringKind && k <= extKind {
		if n > uint64(len(s.data)-s.pos) {
			return invalidKind, 0
		}
		s.pos += int(n)
	}
	return k, n
}

// tail returns the last n bytes consumed.
func (s *scanner) tail(n uint64) []byte { return s.data[s.pos-int(n) : s.pos] }

// skip consumes one value of checked input and returns its encoding.
func (s *scanner) skip() []byte {
	start := s.pos
	for left := uint64(1); left > 0; left-- {
		switch k, n := s.next(); k {
		case arrayKind:
			left += n
		case mapKind:
			left += 2 * n
		}
	}
	return s.data[start:s.pos]
}

// find returns the bytes from the value of a field of an object on, or nil if it has no such field.
func find(object []byte, name string) []byte {
	s := scanner{data: object}
	for _, n := s.next(); n > 0; n-- {
		if string(s.key()) == name {
			return object[s.pos:]
		}
		s.skip()
	}
	return nil
}

// responseDepthMax exceeds the 128 levels of a pipeline's row by the envelope of any response.
const responseDepthMax = 160

var errTooDeep = errors.New("the nesting is too deep")

// Check verifies that data is one well-formed value with UTF-8 strings and string keys. The counts
// in checked input are backed by bytes, so a decoder may allocate for them.
func Check(data []byte) error { return check(data, responseDepthMax) }

func check(data []byte, levels int) error {
	s := scanner{data: data}
	if _, err := s.check(levels); err != nil {
		return err
	}
	if s.pos != len(data) {
		return errors.New("bytes follow the value")
	}
	return nil
}

func (s *scanner) check(levels int) (kind, error) {
	k, n := s.next()
	switch k {
	case invalidKind:
		return k, errors.New("the MessagePack is truncated or malformed")
	case stringKind:
		if !utf8.Valid(s.tail(n)) {
			return k, errNotUTF8
		}
	case arrayKind, mapKind:
		if levels == 0 {
			return k, errTooDeep
		}
		if k == mapKind {
			n *= 2
		}
		for i := uint64(0); i < n; i++ {
			element, err := s.check(levels - 1)
			if err != nil {
				return k, err
			}
			if k == mapKind && i%2 == 0 && element != stringKind {
				return k, errors.New("a key is not a string")
			}
		}
	}
	return k, nil
}

// IsObject reports whether data starts with an object.
func IsObject(data []byte) bool {
	k, _ := (&scanner{data: data}).next()
	return k == mapKind
}

// IsNull reports whether data is null or absent.
func IsNull(data []byte) bool { return len(data) == 0 || data[0] == 0xc0 }

// AppendString appends a string. Like AppendUint it serves the fields of every request, for which
// a msgpack.Encoder would cost more than the rest of the encoding.
func AppendString(b []byte, s string) []byte {
	if n := len(s); n < 32 {
		b = append(b, 0xa0|byte(n))
	} else {
		b = append(b, 0xdb, byte(n>>24), byte(n>>16), byte(n>>8), byte(n))
	}
	return append(b, s...)
}

// AppendUint appends an unsigned integer.
func AppendUint(b []byte, n uint64) []byte {
	if n < 0x80 {
		return append(b, byte(n))
	} else if n <= math.MaxUint32 {
		b = append(b, 0xce)
	} else {
		b = append(b, 0xcf, byte(n>>56), byte(n>>48), byte(n>>40), byte(n>>32))
	}
	return append(b, byte(n>>24), byte(n>>16), byte(n>>8), byte(n))
}

// AppendObjectHeader appends the header of an object with n fields.
func AppendObjectHeader(b []byte, n int) []byte {
	if n < 16 {
		return append(b, 0x80|byte(n))
	} else if n > math.MaxUint16 {
		return append(b, 0xdf, byte(n>>24), byte(n>>16), byte(n>>8), byte(n))
	}
	return append(b, 0xde, byte(n>>8), byte(n))
}
