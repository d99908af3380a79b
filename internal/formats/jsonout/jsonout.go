// Package jsonout writes the JSON of docs/reference/json.md. It differs from encoding/json, which has no
// options for this: NaN and infinities are null, nil slices and maps are empty, times are in UTC,
// characters that act on a terminal are escaped, and a deprecated field is followed by its common
// name. Maps must have strings as keys.
package jsonout

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"math"
	"reflect"
	"slices"
	"time"

	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

// Write prints an indented value.
func Write(w io.Writer, v any) error { return write(w, v, "  ") }

// Line prints a value on one line.
func Line(w io.Writer, v any) error { return write(w, v, "") }

func write(w io.Writer, v any, indent string) error {
	var e encoder
	e.leaves = json.NewEncoder(&e.text)
	e.leaves.SetEscapeHTML(false)
	if e.value(reflect.ValueOf(v)); e.err != nil {
		return e.err
	}
	out := json.NewEncoder(layout.Raw(w))
	out.SetEscapeHTML(false)
	out.SetIndent("", indent)
	return out.Encode(json.RawMessage(printable.JSON(e.text.String())))
}

// encoder writes objects and lists, and leaves all other values to encoding/json.
type encoder struct {
	text   bytes.Buffer
	leaves *json.Encoder
	err    error // the first one
}

func (e *encoder) leaf(v any) { e.err = cmp.Or(e.err, e.leaves.Encode(v)) }

func (e *encoder) value(v reflect.Value) {
	switch kind := v.Kind(); {
	case !v.IsValid(), v.CanFloat() && (math.IsNaN(v.Float()) || math.IsInf(v.Float(), 0)):
		e.leaf(nil)
	case kind == reflect.Pointer, kind == reflect.Interface:
		e.value(v.Elem())
	case v.Type() == reflect.TypeFor[time.Time]():
		e.leaf(v.Interface().(time.Time).UTC())
	case v.Type().Implements(reflect.TypeFor[json.Marshaler]()):
		e.leaf(v.Interface())
	case kind == reflect.Struct, kind == reflect.Map:
		e.text.WriteByte('{')
		e.members(v)
		e.end('}')
	case kind == reflect.Slice, kind == reflect.Array:
		e.text.WriteByte('[')
		for i := range v.Len() {
			e.value(v.Index(i))
			e.text.WriteByte(',')
		}
		e.end(']')
	default:
		e.leaf(v.Interface())
	}
}

func (e *encoder) members(v reflect.Value) {
	if v.Kind() == reflect.Map {
		for _, key := range slices.SortedFunc(v.Seq(), func(a, b reflect.Value) int { return cmp.Compare(a.String(), b.String()) }) {
			e.member(key.String(), v.MapIndex(key))
		}
		return
	}
	for _, f := range Fields(v.Type()) {
		if value, printed := f.of(v); f.Name == "" {
			e.members(value)
		} else if printed {
			e.member(f.Name, value)
		}
	}
}

func (e *encoder) member(name string, v reflect.Value) {
	e.leaf(name)
	e.text.WriteByte(':')
	e.value(v)
	e.text.WriteByte(',')
}

// end replaces the last comma by a closing bracket.
func (e *encoder) end(bracket byte) {
	e.text.Truncate(len(bytes.TrimSuffix(e.text.Bytes(), []byte(","))))
	e.text.WriteByte(bracket)
}
