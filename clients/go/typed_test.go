package nexadb

import (
	"encoding/hex"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"nexadb.example/nexadb/internal/codec"
)

func TestTypedValuesHaveTheDocumentedBytes(t *testing.T) {
	zeros := strings.Repeat("00", 11)
	for value, want := range map[any]string{
		must(ParseDecimal("12.50")): "c7146264313238e20400" + zeros + "3c30",
		Decimal{}:                   "c7146264313238000000" + zeros + "4030",
		UUID{15: 1}:                 "d860" + zeros + "0000000001",
		ObjectID{11: 0xff}:          "c70c61" + zeros + "ff",
	} {
		data := must(codec.Append(nil, value, codec.Plain, 1))
		var dynamic any
		typed := reflect.New(reflect.TypeOf(value))
		if codec.Decode(data, &dynamic) != nil || codec.Decode(data, typed.Interface()) != nil ||
			hex.EncodeToString(data) != want || dynamic != value || typed.Elem().Interface() != value {
			t.Errorf("%v is %x, and comes back as %v and %v", value, data, dynamic, typed.Elem())
		}
	}
	if data := must(codec.Append(nil, regexp.MustCompile("^a"), codec.Filter, 1)); string(data) != "\xc7\x03\x63^a\x00" {
		t.Errorf("a regular expression is %x", data)
	}
	if codec.Decode([]byte("\xa1x"), new(Decimal)) == nil {
		t.Error("a string is no Decimal")
	}
}

func TestADecimalIsExactOrRefused(t *testing.T) {
	for text, want := range map[string]string{
		"0.000001": "0.000001", "1e-7": "1E-7", "-0": "-0", "+.5": "0.5", "1200e-2": "12.00", "0e9999": "0E+6111",
		"1E6112": "1.0E+6112", "10E-6177": "1E-6176", "-Infinity": "-Infinity", "NaN": "NaN", "1E6145": "",
		"1E-6177": "", ".": "", "1e": "", strings.Repeat("1", 35): "", strings.Repeat("9", 34): strings.Repeat("9", 34),
	} {
		if got, err := ParseDecimal(text); (err == nil) != (want != "") || err == nil && got.String() != want {
			t.Errorf("%q is %v, %v", text, got, err)
		}
	}
}
