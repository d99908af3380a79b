package reading

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"convoy/job"
)

// Field is a part of a reading, with its flag.
type Field struct {
	Flag, Kind string
	Value      *string
	Usage      string
}

// Key returns the field's key in a job file.
func (f Field) Key() string { return "data." + strings.ReplaceAll(f.Flag, "-", "_") }

// Next returns the value after the flag has been repeated. Only patterns to exclude add up.
func (f Field) Next(old, given string) string {
	if f.addsUp() && old != "" && given != "" {
		return old + "," + given
	}
	return given
}

func (f Field) addsUp() bool { return f.Flag == "exclude" }

// Fields lists the parts of r.
func (r *Reading) Fields() []Field { return Fields(&r.Table, &r.Layout) }

// Fields lists the parts of the reading that t and l make up.
func Fields(t *job.Table, l *job.Layout) (all []Field) {
	for prefix, part := range map[string]any{"Data.Table.": t, "Data.Layout.": l} {
		for _, f := range job.Flags() {
			if name, ok := strings.CutPrefix(f.Field, prefix); ok {
				value := reflect.ValueOf(part).Elem().FieldByName(name).Addr().Interface().(*string)
				all = append(all, Field{f.Name, f.Kind, value, f.Usage})
			}
		}
	}
	slices.SortFunc(all, func(a, b Field) int { return cmp.Or(a.rank()-b.rank(), strings.Compare(a.Flag, b.Flag)) })
	return all
}

// order is the order in which messages name the flags. Any others follow in alphabetical order.
var order = strings.Fields(`labels sheet label-pattern exclude train-from val-from test-from file-column label-column target-column split-column
	label-separator presence-column blank uncertain unlabelled label-spelling encoding group-column group-pattern`)

func (f Field) rank() int {
	if i := slices.Index(order, f.Flag); i >= 0 {
		return i
	}
	return len(order)
}
