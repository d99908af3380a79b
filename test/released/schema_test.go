//go:build released

package released

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A schema is the part of JSON Schema that docs/output.schema.json uses for fields.
type schema struct {
	Defs       map[string]*schema `json:"$defs"`
	Ref        string             `json:"$ref"`
	Type       any                `json:"type"`
	Properties map[string]*schema `json:"properties"`
	Required   []string           `json:"required"`
	Items      *schema            `json:"items"`
	AnyOf      []*schema          `json:"anyOf"`
	AllOf      []*schema          `json:"allOf"` // embedded structs
}

// promised returns each field that a checkout's schema describes, by command, with its type
// and whether it is always there.
func promised(t *testing.T, source string) map[string]bool {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(source, "docs", "output.schema.json"))
	if err != nil {
		t.Fatal(err)
	}
	var top schema
	if err := json.Unmarshal(text, &top); err != nil {
		t.Fatal(err)
	}
	all := map[string]bool{}
	var walk func(at string, s *schema, within []string)
	walk = func(at string, s *schema, within []string) {
		if s == nil || slices.Contains(within, s.Ref) {
			return
		}
		if s.Ref != "" {
			walk(at, top.Defs[strings.TrimPrefix(s.Ref, "#/$defs/")], append(within, s.Ref))
		}
		if s.Type != nil {
			all[fmt.Sprint(at, " ", s.Type)] = true
		}
		for name, field := range s.Properties {
			walk(at+"."+name, field, within)
		}
		for _, name := range s.Required {
			all[at+"."+name+" required"] = true
		}
		for _, form := range slices.Concat(s.AnyOf, s.AllOf) {
			walk(at, form, within)
		}
		walk(at+"[]", s.Items, within)
	}
	for name, s := range top.Defs {
		if name == strings.ToLower(name) { // a command, not a Go type
			walk(name, s, nil)
		}
	}
	return all
}

// TestSchema covers the commands and the fields that no session shows.
func TestSchema(t *testing.T) {
	since(t, 2, func(t *testing.T, old *release) {
		before, now := promised(t, old.source), promised(t, "../..")
		if len(before) < 1000 {
			t.Errorf("only %d fields: the schema is not understood", len(before))
		}
		for _, what := range slices.Sorted(maps.Keys(before)) {
			if !now[what] {
				t.Errorf("gone or changed: %s", what)
			}
		}
	})
}
