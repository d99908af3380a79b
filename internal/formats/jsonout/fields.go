package jsonout

import (
	"cmp"
	"reflect"
	"strings"
	"sync"
)

// A Field is a member of the object that a struct becomes.
type Field struct {
	Name       string // "" for an embedded struct, whose members take its place
	Type       reflect.Type
	Optional   bool   // left out if it is empty
	ReplacedBy string // if it is deprecated

	index   int
	divisor float64 // converts the unit; 0 if it stays
}

// divisors converts the units at the end of old names to seconds and to shares.
var divisors = map[string]float64{"ms": 1000, "percent": 100}

var fieldsByType sync.Map

// Fields returns the members for a struct type. Besides json it reads two tags. common:"NAME"
// deprecates a field and repeats its value as NAME. deprecated:"NAME" only deprecates it.
func Fields(t reflect.Type) (all []Field) {
	if known, ok := fieldsByType.Load(t); ok {
		return known.([]Field)
	}
	for s := range t.Fields() {
		name, options, _ := strings.Cut(s.Tag.Get("json"), ",")
		if name == "-" || !s.IsExported() && !s.Anonymous {
			continue
		}
		if !s.Anonymous {
			name = cmp.Or(name, s.Name)
		}
		common := s.Tag.Get("common")
		f := Field{Name: name, Type: s.Type, Optional: options == "omitempty" || options == "omitzero", ReplacedBy: cmp.Or(common, s.Tag.Get("deprecated")), index: s.Index[0]}
		all = append(all, f)
		if common == "" {
			continue
		}
		f.Name, f.ReplacedBy, f.divisor = common, "", divisors[name[strings.LastIndex(name, "_")+1:]]
		if f.divisor != 0 {
			f.Type = reflect.TypeFor[float64]()
		}
		all = append(all, f)
	}
	fieldsByType.Store(t, all)
	return all
}

// of returns the field's value in a struct, and whether it is printed.
func (f Field) of(parent reflect.Value) (reflect.Value, bool) {
	v := parent.Field(f.index)
	if f.divisor != 0 {
		v = reflect.ValueOf(v.Convert(f.Type).Float() / f.divisor)
	}
	empty := v.IsZero() || (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.Len() == 0
	return v, !f.Optional || !empty
}
