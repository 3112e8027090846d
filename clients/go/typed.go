package nexadb

import "nexadb.example/nexadb/internal/codec"

// A Decimal is an exact number of up to 34 digits that keeps its trailing zeros. It has no
// arithmetic: pass its String to a decimal library. The zero value is 0.
type Decimal = codec.Decimal

// A UUID is stored in 16 bytes. The UUID types of other packages convert to it, as in UUID(id);
// unconverted, they are stored as text.
type UUID = codec.UUID

// An ObjectID is MongoDB's identifier of 12 bytes. UnmarshalText reads its 24 hexadecimal digits.
type ObjectID = codec.ObjectID

// ParseDecimal reads a number such as "9.99" or "1E+3". It refuses one that 34 digits cannot hold.
func ParseDecimal(text string) (Decimal, error) { return codec.ParseDecimal(text) }
