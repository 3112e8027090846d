package nexadb

import (
	"encoding/binary"
	"errors"
	"math"
	"strings"
	"time"

	"nexadb.example/nexadb/internal/codec"
)

// M is an object: a filter, an update, a pipeline stage, or a document without a Go type.
type M = map[string]any

// Sort is an ordered list of paths. A path with the prefix "-" is descending. It describes a sort
// order, the keys of an index, and the operand of $sort.
type Sort []string

const geoPrefix = "$2dsphere:"

// Geo2DSphere returns the element of a Sort that makes a path the 2dsphere field of an index.
func Geo2DSphere(path string) string { return geoPrefix + path }

// MarshalMsgpack returns an object that maps each path to 1, -1 or "2dsphere".
func (s Sort) MarshalMsgpack() ([]byte, error) {
	b := codec.AppendObjectHeader(nil, len(s))
	for i, path := range s {
		name, direction := path, []byte{1}
		if strings.HasPrefix(path, geoPrefix) {
			name, direction = path[len(geoPrefix):], codec.AppendString(nil, "2dsphere")
		} else if strings.HasPrefix(path, "-") {
			name, direction = path[1:], []byte{0xff}
		}
		if contains(s[:i], name) || contains(s[:i], "-"+name) || contains(s[:i], geoPrefix+name) {
			return nil, errors.New("the path " + name + " is given twice")
		}
		b = append(codec.AppendString(b, name), direction...)
	}
	return b, nil
}

// Vector is an embedding. It is stored with 4 bytes per dimension, and can also be read from an
// array of numbers.
type Vector []float32

// MarshalMsgpack returns a binary value of little-endian float32.
func (v Vector) MarshalMsgpack() ([]byte, error) {
	data := make([]byte, 0, 4*len(v))
	for _, x := range v {
		data = binary.LittleEndian.AppendUint32(data, math.Float32bits(x))
	}
	return codec.Append(nil, data, codec.Plain, 0)
}

// UnmarshalMsgpack reads such a value, or an array of numbers.
func (v *Vector) UnmarshalMsgpack(encoded []byte) error {
	if err := codec.Check(encoded); err != nil {
		return err
	}
	err := codec.Decode(encoded, (*[]float32)(v))
	var data []byte
	if err == nil || codec.Decode(encoded, &data) != nil || len(data)%4 != 0 {
		return err
	}
	*v = make(Vector, len(data)/4)
	for i := range *v {
		(*v)[i] = math.Float32frombits(binary.LittleEndian.Uint32(data[4*i:]))
	}
	return nil
}

// An Option sets a field of a request. An option that the request does not have, or that is given
// twice, fails the call with ErrValidation.
type Option struct {
	name  string
	value any
}

// readPreferenceOption is applied by the client and never sent.
const readPreferenceOption = "read_preference"

// WithReadPreference overrides Config.ReadPreference.
func WithReadPreference(preference ReadPreference) Option {
	return Option{readPreferenceOption, preference}
}

// WithWriteConcern overrides Config.WriteConcern. Zero is the default of the node.
func WithWriteConcern(w WriteConcern) Option {
	switch w {
	case Majority:
		return Option{"w", "majority"}
	case 0:
		// The node takes 0 for 1, and null for its default.
		return Option{"w", nil}
	}
	return Option{"w", w}
}

// WithWriteConcernTimeout overrides Config.WriteConcernTimeout.
func WithWriteConcernTimeout(d time.Duration) Option {
	return Option{"wtimeout_ms", roundUp(d, time.Millisecond)}
}

// WithMaxStaleness overrides Config.MaxStaleness. Zero means no limit.
func WithMaxStaleness(d time.Duration) Option {
	if d == 0 {
		return Option{"max_staleness_ms", nil}
	}
	return Option{"max_staleness_ms", roundUp(d, time.Millisecond)}
}

// WithSort sets the sort order. A path with the prefix "-" is descending.
func WithSort(paths ...string) Option { return Option{"sort", Sort(paths)} }

// WithEffortPercent is WithEffort with the percentage of a vector index that is read.
func WithEffortPercent(percent float64) Option { return Option{"effort", percent} }

// WithReturnAfter makes FindOneAndUpdate and FindOneAndReplace return the changed document.
func WithReturnAfter() Option { return Option{"return", "after"} }

// WithExpireAfter makes an index a TTL index: a document is deleted this long after the indexed
// time. It is rounded up to seconds.
func WithExpireAfter(ttl time.Duration) Option {
	return Option{"expire_after", roundUp(ttl, time.Second)}
}

// WithCollection directs an operation of a batch to another collection of the same database, or
// limits Compact to a collection.
func WithCollection(name string) Option { return Option{"collection", name} }

// WithBeforeImages sets whether a collection logs the old document of each update and delete, for
// Change.Before. For Watch, false omits it from the changes.
func WithBeforeImages(value bool) Option { return Option{"before_images", value} }

// WithLive makes a change stream a live query: the current matches of its filter as inserts,
// ChangeTypeReady, and then each document that enters, changes or leaves that set.
func WithLive() Option { return Option{"live", true} }

// consumerOption is applied by the client and never sent.
const consumerOption = "consumer"

// WithConsumer starts a change stream at the position of a named consumer, which is created if it
// is new. ChangeStream.Ack advances it.
func WithConsumer(name string) Option { return Option{consumerOption, name} }

// nodeOption is applied by the client and never sent.
const nodeOption = "node"

// WithNode sends a call that concerns one node, such as ListOperations, to this "host:port" of the
// cluster instead of the leader.
func WithNode(address string) Option { return Option{nodeOption, address} }

// roundUp keeps the sign, so that the node rejects a negative duration.
func roundUp(d, unit time.Duration) int64 {
	if d < 0 {
		return -1
	} else if d%unit != 0 {
		return int64(d/unit) + 1
	}
	return int64(d / unit)
}

// find returns the value of the named option, or nil.
func find(opts []Option, name string) any {
	for _, o := range opts {
		if o.name == name {
			return o.value
		}
	}
	return nil
}

// partition separates the options that have one of the names from the others.
func partition(opts []Option, names ...string) (named, others []Option) {
	for _, o := range opts {
		if contains(names, o.name) {
			named = append(named, o)
		} else {
			others = append(others, o)
		}
	}
	return named, others
}
