package job

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"convoy/internal/lists"
)

// key is a row of the table in keys.go.
type key struct {
	path   string
	fields func(f *File) []any   // pointers to the fields that hold the value
	text   func(f *File) *string // the field of a text key, else nil
	get    func(f *File) any     // the value; nil for a list
	set    func(f *File, n ast.Node) error
	check  func(f *File) error // checks the key's own range; errors have no position
	isUsed func(f *File) bool  // see usedIf
	lists  bool                // a text key that also takes a list in brackets

	kind, meaning string // see Key
	initial       string // describes the default if the value in Default would mislead

	versions
	recipeRule
	writeRule
	option Flag // its Name is "" if the key has no flag

	samples []string // see example
	context []string // see given
}

// used reports whether the key's value differs from that in Default.
func (k *key) used(f *File) bool {
	if k.isUsed != nil {
		return k.isUsed(f)
	}
	if k.get == nil {
		return k.written(f) != k.written(&defaultFile)
	}
	return k.get(f) != k.get(&defaultFile)
}

// copy gives the key in one file the value that it has in another.
func (k *key) copy(to, from *File) {
	values := k.fields(from)
	for i, field := range k.fields(to) {
		reflect.ValueOf(field).Elem().Set(reflect.ValueOf(values[i]).Elem())
	}
}

// usedIf spares used the writing of a long value.
func (k key) usedIf(isUsed func(*File) bool) key {
	k.isUsed = isUsed
	return k
}

// and adds a second field to a key.
func (k key) and(field func(*File) any) key {
	first := k.fields
	k.fields = func(f *File) []any { return append(first(f), field(f)) }
	return k
}

// example gives the tests valid values, of which at least one is not the default.
func (k key) example(values ...string) key {
	k.samples = values
	return k
}

// given gives the tests the overrides without which the key is invalid.
func (k key) given(overrides ...string) key {
	k.context = overrides
	return k
}

// or describes a key's default.
func (k key) or(initial string) key {
	k.initial = initial
	return k
}

// of names the words that a text key takes.
func (k key) of(words ...string) key {
	k.kind = lists.Or(words)
	return k
}

// setText sets the value of a text key.
func (k *key) setText(f *File, value string) {
	if k.path == "model.name" {
		f.setModel(value, nil)
		return
	}
	*k.text(f) = value
}

// setModel changes the network. A job that is named after its model is renamed
// too.
func (f *File) setModel(name string, layers []Layer) {
	if f.Name == f.Model {
		f.Name = name
	}
	f.Model, f.Layers = name, layers
}

// customKey is a key with its own syntax.
func customKey[T any](path, kind string, field func(*File) *T, get func(*File) any, set func(*File, ast.Node) error, check func(*File) error, meaning string) key {
	k := key{path: path, kind: kind, meaning: meaning, get: get, set: set, check: check}
	k.fields = func(f *File) []any { return []any{field(f)} }
	k.written = func(f *File) string { return textOf(get(f)) }
	return k
}

// listKey is a customKey whose value is a list. write formats it as YAML.
func listKey[T any](path, kind string, field func(*File) *T, write func(T) string, set func(*File, ast.Node) error, check func(*File) error, meaning string) key {
	k := customKey(path, kind, field, nil, set, check, meaning)
	k.written = func(f *File) string { return write(*field(f)) }
	return k
}

// fieldKey is a key whose value is one field, which read parses.
func fieldKey[T any](path, kind string, field func(*File) *T, read func(string, ast.Node) (T, error), check func(*File) error, meaning string) key {
	return customKey(path, kind, field, func(f *File) any { return *field(f) }, func(f *File, n ast.Node) error {
		v, err := read(path, n)
		if err == nil {
			*field(f) = v
		}
		return err
	}, check, meaning)
}

// noCheck is the check of keys that need none of their own.
func noCheck(*File) error { return nil }

func textKey(path string, field func(*File) *string, check func(*File) error, meaning string) key {
	k := fieldKey(path, "text", field, nil, check, meaning)
	k.written = func(f *File) string { return quoted(*field(f)) }
	k.text, k.set = field, func(f *File, n ast.Node) error {
		s, ok := n.(*ast.StringNode)
		if !ok {
			return fmt.Errorf("%s: want text; if it is meant as text put it in quotes%s", describe(path, n), several(n))
		}
		k.setText(f, s.Value)
		return nil
	}
	return k
}

// choiceKey is a key that takes one of some words. want describes them in its error.
func choiceKey(path string, field func(*File) *string, words []string, want, meaning string) key {
	return textKey(path, field, func(f *File) error {
		if word := *field(f); !slices.Contains(words, word) {
			return fmt.Errorf("%s %q: want %s", path, clip(word), want)
		}
		return nil
	}, meaning).of(slices.DeleteFunc(slices.Clone(words), func(word string) bool { return word == "" })...)
}

// wordKey is a choiceKey whose field is empty if the key is left out.
func wordKey(path string, field func(*File) *string, words []string, meaning string) key {
	return choiceKey(path, field, append([]string{""}, words...), lists.Or(words), meaning)
}

// ownOr describes words of which the first stands for the model's own choice.
func ownOr(words []string) string {
	return words[0] + ", which is the model's own, or one of " + strings.Join(words[1:], ", ")
}

func boolKey(path string, field func(*File) *bool, meaning string) key {
	return fieldKey(path, trueOrFalse, field, truth, noCheck, meaning)
}

func wholeKey(path string, field func(*File) *int, low, high int, meaning string) key {
	return fieldKey(path, wholeKind(low, high), field, wholeNumber, func(f *File) error { return inRange(path, *field(f), low, high) }, meaning)
}

const trueOrFalse = "true or false"

func wholeKind(low, high int) string {
	if low >= 0 && high == maxCount {
		return fmt.Sprintf("whole number, %d or more", low)
	}
	return fmt.Sprintf("whole number from %d to %d", low, high)
}

func inRange(path string, v, low, high int) error {
	if v < low || v > high {
		return fmt.Errorf("%s %d: want %d to %d", path, v, low, high)
	}
	return nil
}

// bounds are the valid values of a number. Their text follows the word "number".
type bounds struct {
	contain func(float32) bool
	text    string
}

var (
	positive    = bounds{func(v float32) bool { return v > 0 }, "above 0"}
	notNegative = bounds{func(v float32) bool { return v >= 0 }, "0 or more"}
	fraction    = bounds{func(v float32) bool { return v >= 0 && v < 1 }, "from 0 to below 1"}
	jitter      = bounds{func(v float32) bool { return v >= 0 && v <= maxJitter }, fmt.Sprint("from 0 to ", maxJitter)}
)

func finite(v float32) bool { return !math.IsNaN(float64(v)) && !math.IsInf(float64(v), 0) }

func floatKey(path string, field func(*File) *float32, b bounds, meaning string) key {
	return fieldKey(path, "number, "+b.text, field, realNumber, func(f *File) error {
		if v := *field(f); !b.contain(v) || !finite(v) {
			return fmt.Errorf("%s %v: want a finite number %s", path, v, b.text)
		}
		return nil
	}, meaning)
}
