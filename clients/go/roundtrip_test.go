package nexadb

import (
	"encoding/hex"
	"fmt"
	"math"
	"os"
	"strconv"
	"time"

	"github.com/vmihailenco/msgpack/v5"
)

// With NEXA_ROUND_TRIP, the test binary is the Go driver of Tests/roundtrip, whose native.py
// describes the steps.
func init() {
	if uri := os.Getenv("NEXA_ROUND_TRIP"); uri != "" {
		driveRoundTrips(must(Connect(ctx, uri)))
		os.Exit(0)
	}
}

func buildValue(description any) any {
	parts := description.([]any)
	text := func(i int) string { return parts[i].(string) }
	integer := func(i int) int64 { return must(strconv.ParseInt(text(i), 10, 64)) }
	bytes := func(i int) []byte { return must(hex.DecodeString(text(i))) }
	switch text(0) {
	case "boolean":
		return text(1) == "true"
	case "integer":
		if number, err := strconv.ParseInt(text(1), 10, 64); err == nil {
			return number
		}
		return must(strconv.ParseUint(text(1), 10, 64))
	case "double":
		return math.Float64frombits(must(strconv.ParseUint(text(1), 16, 64)))
	case "float32":
		return math.Float32frombits(uint32(must(strconv.ParseUint(text(1), 16, 32))))
	case "string":
		return string(bytes(1))
	case "binary":
		return bytes(1)
	case "timestamp":
		return time.Unix(integer(1), integer(2)).UTC()
	case "decimal":
		return must(ParseDecimal(text(1)))
	case "uuid":
		return *(*UUID)(bytes(1))
	case "objectId":
		return *(*ObjectID)(bytes(1))
	case "regex":
		return Regex{Pattern: text(1), Options: text(2)}
	case "extension":
		return msgpack.RawMessage(append([]byte{0xc7, byte(len(bytes(2))), byte(integer(1))}, bytes(2)...))
	case "array":
		array := []any{}
		for _, part := range parts[1:] {
			array = append(array, buildValue(part))
		}
		return array
	case "object":
		object := D{}
		for i := 1; i < len(parts); i += 2 {
			object.Set(text(i), buildValue(parts[i+1]))
		}
		return object
	}
	return nil
}

func driveRoundTrips(client *Client) {
	documents := func(name string) *Collection[D] { return NewCollection[D](client, name) }
	outcome := func(result any, err error) string {
		if err != nil {
			return err.Error()
		}
		return fmt.Sprint(result)
	}
	for _, sample := range must(documents("samples").FindAll(ctx, M{})) {
		name, field := sample.Get("_id"), sample.Get("field").(string)
		key, value := buildValue(sample.Get("key")), buildValue(sample.Get("value"))
		argument := key
		if _, isObject := key.(D); isObject {
			argument = M{"_id": key}
		}
		read := must(documents("stored").Get(ctx, argument))
		count := func(operator string) string {
			return outcome(documents("stored").Count(ctx, M{"name": name, field: M{operator: read.Get(field)}}))
		}
		document := D{{Key: "_id", Value: key}, {Key: "name", Value: name}, {Key: "value", Value: value}}
		if field == "id" {
			document[2].Key = field
		}
		must(NewCollection[M](client, "results").Insert(ctx, M{
			"_id":        name,
			"write":      outcome("", errOf(documents("written").Insert(ctx, document))),
			"built":      fmt.Sprintf("%T %#v", value, value),
			"read":       fmt.Sprintf("%T %#v", read.Get(field), read.Get(field)),
			"eq":         count("$eq"),
			"ne":         count("$ne"),
			"write back": outcome("", errOf(documents("rewritten").ReplaceOne(ctx, M{"_id": read.Get("_id")}, read, WithUpsert(true)))),
		}))
	}
}
