package codec

import (
	"fmt"
	"reflect"
)

// A D is an object whose fields keep their order.
type D []E

// An E is a field of a D.
type E struct {
	Key   string
	Value any
}

// Get returns the value of a field, or nil if there is none.
func (d D) Get(key string) any {
	if i := d.index(key); i >= 0 {
		return d[i].Value
	}
	return nil
}

// Set replaces the value of a field in place, or appends the field.
func (d *D) Set(key string, value any) {
	if i := d.index(key); i >= 0 {
		(*d)[i].Value = value
	} else {
		*d = append(*d, E{key, value})
	}
}

// Delete removes a field, if it exists.
func (d *D) Delete(key string) {
	if i := d.index(key); i >= 0 {
		*d = append((*d)[:i:i], (*d)[i+1:]...)
	}
}

func (d D) index(key string) int {
	for i := range d {
		if d[i].Key == key {
			return i
		}
	}
	return -1
}

// ordered refuses a duplicate key, which would make the node reject the payload and abort all
// transactions of the shared connection.
func (e *encoder) ordered(d D, levels int) error {
	if d == nil {
		return e.out.EncodeNil()
	} else if levels == 0 {
		return errTooDeep
	}
	_ = e.out.EncodeMapLen(len(d))
	seen := make(map[string]bool, len(d))
	for _, field := range d {
		if seen[field.Key] {
			return fmt.Errorf("the key %q occurs twice", field.Key)
		}
		seen[field.Key] = true
		if err := e.entry(field.Key, reflect.ValueOf(field.Value), levels); err != nil {
			return err
		}
	}
	return nil
}

// ordered is dynamic, except that an object is a D.
func (s *scanner) ordered() any {
	start := s.pos
	switch k, n := s.next(); k {
	case mapKind:
		d := make(D, n)
		for i := range d {
			d[i].Key = string(s.key())
			d[i].Value = s.ordered()
		}
		return d
	case arrayKind:
		array := make([]any, n)
		for i := range array {
			array[i] = s.ordered()
		}
		return array
	}
	s.pos = start
	return s.dynamic()
}
