// The mapping of a struct's fields to stored names.
//
// A field's nexadb tag counts, or else its bson tag. A struct that has bson tags and no nexadb tag
// was written for MongoDB's driver, and gets its defaults: names in lower case, and embedded
// structs as objects. A type has the same mapping wherever it is used.

package codec

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
)

// inlineDepthMax ends a cycle of inlined pointers.
const inlineDepthMax = 16

type field struct {
	name      string
	index     []int
	omitEmpty bool
	// isBSON is set if the field follows the rules of MongoDB's driver.
	isBSON bool
	// isExact refuses a double that a float32 would round.
	isExact bool
	// value is set by the tag option "key=Name": that field gets a key, and this one its KeyText.
	value []int
}

// An alias is the Go name of a field that no nexadb tag names. Another program may have stored the
// field under it.
type alias struct {
	goName  []byte
	name    string
	anyCase bool // set if name is the Go name too, apart from its case
}

// A style says which tags a struct has on its own fields.
type style uint8

const (
	untagged style = iota
	nativeStyle
	bsonStyle
)

func styleOf(t reflect.Type) (found style) {
	for i := 0; i < t.NumField(); i++ {
		if _, ok := t.Field(i).Tag.Lookup("nexadb"); ok {
			return nativeStyle
		} else if _, ok := bsonTag(t.Field(i)); ok {
			found = bsonStyle
		}
	}
	return found
}

// bsonTag also accepts a tag without a key, as version 1 of the driver does.
func bsonTag(f reflect.StructField) (string, bool) {
	if f.Tag != "" && !strings.Contains(string(f.Tag), ":") {
		return string(f.Tag), true
	}
	return f.Tag.Lookup("bson")
}

func (info *typeInfo) mapFields(t reflect.Type) error {
	if err := info.addFields(t, nil, untagged); err != nil {
		return err
	}
	info.byName = make(map[string]*field, len(info.fields))
	for i, f := range info.fields {
		if info.byName[f.name] != nil {
			return fmt.Errorf("%v has two fields named %q", t, f.name)
		}
		info.byName[f.name] = &info.fields[i]
	}
	if key := info.byName["_id"]; key != nil {
		info.keyType = keyTypeFor(pointee(t.FieldByIndex(key.index).Type))
	}
	if len(info.fields) == 0 && info.rest == nil && t.NumField() > 0 {
		return fmt.Errorf("%v has no exported fields", t)
	}
	return nil
}

// addFields adds the fields of t, which is the struct itself or is inlined at the index parent.
func (info *typeInfo) addFields(t reflect.Type, parent []int, outer style) error {
	own := styleOf(t)
	if own == untagged && outer == bsonStyle {
		own = bsonStyle
	}
	for i := 0; i < t.NumField(); i++ {
		declared := t.Field(i)
		f, isInline, err := parseTag(t, declared, parent, own)
		isFlattened := declared.Anonymous && f.name == "" && !f.isBSON
		switch {
		case err != nil, f.name == "-":
		case isInline, isFlattened && declared.Type.Kind() == reflect.Struct:
			err = info.inline(t, declared, f.index, own)
		case isFlattened && declared.Type.Kind() == reflect.Pointer:
			err = fmt.Errorf("%v embeds the pointer %v: embed the value, or name it in a tag", t, declared.Type)
		case declared.IsExported():
			err = info.add(t, declared, f, own)
		case f.name != "" && !f.isBSON:
			err = fmt.Errorf("%v.%s has a tag but is not exported", t, declared.Name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// parseTag returns a field whose name is empty unless the tag gives one.
func parseTag(t reflect.Type, declared reflect.StructField, parent []int, own style) (f field, isInline bool, err error) {
	tag, isNative := declared.Tag.Lookup("nexadb")
	if !isNative {
		tag, f.isBSON = bsonTag(declared)
		f.isBSON = f.isBSON || own == bsonStyle
	}
	parent = parent[:len(parent):len(parent)]
	if f.isBSON && tag == "inline" {
		// The driver also looks for options in the place of the name.
		tag = ",inline"
	}
	parts := strings.Split(tag, ",")
	f.name, f.index, f.isExact = parts[0], append(parent, declared.Index...), f.isBSON
	for _, option := range parts[1:] {
		sibling, hasSibling := t.FieldByName(strings.TrimPrefix(option, "key="))
		switch {
		case option == "":
		case option == "omitempty":
			f.omitEmpty = true
		case option == "inline":
			isInline = true
		case f.isBSON && option == "minsize": // every integer is stored in its shortest form
		case f.isBSON && option == "truncate":
			f.isExact = false
		case hasSibling && strings.HasPrefix(option, "key="):
			f.value = append(parent, sibling.Index...)
		default:
			return f, false, fmt.Errorf("%v.%s has the unknown tag option %q", t, declared.Name, option)
		}
	}
	return f, isInline, nil
}

func (info *typeInfo) add(t reflect.Type, declared reflect.StructField, f field, own style) error {
	hasNativeName := f.name != "" && !f.isBSON
	if f.name == "" && f.isBSON {
		f.name = strings.ToLower(declared.Name)
	} else if f.name == "" {
		f.name = declared.Name
	}
	if !hasNativeName {
		info.aliases = append(info.aliases, alias{[]byte(declared.Name), f.name, strings.EqualFold(f.name, declared.Name)})
	}
	if nested := untaggedStruct(declared.Type); own == bsonStyle && nested != nil {
		return fmt.Errorf("%v has bson tags, but %v has none, and would not get the driver's names: "+
			"give one of its fields a bson tag, or use nexadb tags", t, nested)
	}
	info.fields = append(info.fields, f)
	return nil
}

// untaggedStruct returns the struct without tags whose fields a value of type t stores, or nil.
func untaggedStruct(t reflect.Type) reflect.Type {
	for hops := 0; hops < pointerChainMax; hops++ {
		if encode, _ := methodsOf(t); encode != byKind {
			return nil
		}
		switch t.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
			t = t.Elem()
			continue
		case reflect.Struct:
			if t.NumField() > 0 && styleOf(t) == untagged {
				return t
			}
		}
		break
	}
	return nil
}

// inline adds the fields of a struct, or makes a map the home of all fields that the struct lacks.
func (info *typeInfo) inline(t reflect.Type, declared reflect.StructField, index []int, own style) error {
	inner := declared.Type
	isPointer := inner.Kind() == reflect.Pointer
	if isPointer {
		inner = inner.Elem()
	}
	switch {
	case !declared.IsExported() && (!declared.Anonymous || declared.Type.Kind() != reflect.Struct):
		return fmt.Errorf("%v.%s has a tag but is not exported", t, declared.Name)
	case inner.Kind() == reflect.Struct && len(index) <= inlineDepthMax:
		return info.addFields(inner, index, own)
	case inner.Kind() == reflect.Map && inner.Key().Kind() == reflect.String && !isPointer && info.rest == nil:
		info.rest = index
		return nil
	}
	return fmt.Errorf("%v.%s cannot be inline: that takes structs, and one map with string keys", t, declared.Name)
}

// fieldAt returns a field of a struct. It is invalid if an inlined pointer on the way is nil.
func fieldAt(v reflect.Value, index []int) reflect.Value {
	if len(index) == 1 {
		return v.Field(index[0])
	}
	v, _ = v.FieldByIndexErr(index)
	return v
}

// settableAt is fieldAt, but allocates the inlined pointers.
func settableAt(v reflect.Value, index []int) reflect.Value {
	for _, i := range index {
		if v.Kind() == reflect.Pointer {
			if v.IsNil() {
				v.Set(reflect.New(v.Type().Elem()))
			}
			v = v.Elem()
		}
		v = v.Field(i)
	}
	return v
}

// checkUnknown refuses a stored name that is the alias of a field which the object lacks. The field
// would be read as zero, and writing the struct back would erase its value.
func (info *typeInfo) checkUnknown(name, object []byte) error {
	for _, a := range info.aliases {
		isAlias := len(name) == len(a.goName) && (bytes.Equal(name, a.goName) || a.anyCase && bytes.EqualFold(name, a.goName))
		if isAlias && find(object, a.name) == nil {
			return fmt.Errorf("the struct has %s as %q: rename the stored field, or use the tag nexadb:%q",
				a.goName, a.name, name)
		}
	}
	return nil
}

// omits reports whether omitempty leaves a value out. The driver asks IsZero, and keeps any other
// struct.
func (f *field) omits(v reflect.Value) bool {
	if !f.omitEmpty {
		return false
	} else if f.isBSON && (v.Kind() != reflect.Pointer || !v.IsNil()) {
		if value, ok := v.Interface().(interface{ IsZero() bool }); ok {
			return value.IsZero()
		} else if v.Kind() == reflect.Struct {
			return false
		}
	}
	if v.Kind() == reflect.Slice || v.Kind() == reflect.Map {
		return v.Len() == 0
	}
	return v.IsZero()
}
