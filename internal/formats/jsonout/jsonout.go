// Package jsonout writes the JSON of docs/reference/json.md. It differs from encoding/json in these
// ways: NaN and infinities are null, nil slices and maps are empty, times are in UTC, and characters
// that act on a terminal are escaped, but not those of HTML.
package jsonout

import (
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"io"
	"math"
	"reflect"
	"time"

	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

// options begin with those of encoding/json, so that omitempty leaves out zeros and maps are sorted.
var options = json.JoinOptions(
	jsonv1.DefaultOptionsV1(),
	json.FormatNilSliceAsNull(false),
	json.FormatNilMapAsNull(false),
	jsontext.EscapeForHTML(false),
	json.WithMarshalers(json.JoinMarshalers(json.MarshalToFunc(inUTC), json.MarshalToFunc(nullIfNotFinite))),
)

// Write prints an indented value.
func Write(w io.Writer, v any) error { return write(w, v, options, jsontext.WithIndent("  ")) }

// Line prints a value on one line.
func Line(w io.Writer, v any) error { return write(w, v, options) }

func write(w io.Writer, v any, options ...json.Options) error {
	text, err := json.Marshal(v, options...)
	if err == nil {
		_, err = io.WriteString(layout.Raw(w), printable.JSON(string(text))+"\n")
	}
	return err
}

func inUTC(e *jsontext.Encoder, t time.Time) error {
	return e.WriteToken(jsontext.String(t.UTC().Format(time.RFC3339Nano)))
}

// nullIfNotFinite gets a pointer to each value, so it also sees named types of floats.
func nullIfNotFinite(e *jsontext.Encoder, pointer any) error {
	if v := reflect.ValueOf(pointer).Elem(); v.CanFloat() && (math.IsNaN(v.Float()) || math.IsInf(v.Float(), 0)) {
		return e.WriteToken(jsontext.Null)
	}
	return errors.ErrUnsupported // the usual encoding applies
}
