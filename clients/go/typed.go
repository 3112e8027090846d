package nexadb

import "nexadb.example/nexadb/internal/codec"

// A Decimal is an exact number of up to 34 digits that keeps its trailing zeros. It has no
// arithmetic: pass its String to a decimal library. The zero value is 0.
type Decimal = codec.Decimal

// A UUID is stored in 16 bytes, and so is that of github.com/google/uuid. The UUID types of other
// packages convert to it, as in UUID(id); unconverted, they are stored as text.
type UUID = codec.UUID

// An ObjectID is MongoDB's identifier of 12 bytes. UnmarshalText reads its 24 hexadecimal digits.
type ObjectID = codec.ObjectID

// A Regex is a regular expression with its options, any of the letters i, m, s and x. In a filter
// it matches strings, and in a document it is stored.
type Regex = codec.Regex

// A D is an object whose fields keep their order, which an M does not. A document that is read as a
// D and written back is unchanged: its nested objects are D too, arrays []any, regular expressions
// Regex, and unknown extensions msgpack.RawMessage. Get, Set and Delete take linear time.
type D = codec.D

// An E is a field of a D.
type E = codec.E

// NewObjectID returns a unique ObjectID that begins with the current second. It is greater than
// every earlier one of this process, even if the clock is set back.
func NewObjectID() ObjectID { return codec.NewObjectID() }

// ParseDecimal reads a number such as "9.99" or "1E+3". It refuses one that 34 digits cannot hold.
func ParseDecimal(text string) (Decimal, error) { return codec.ParseDecimal(text) }
