package target

import (
	"cmp"
	"slices"
)

// A Value is the target of one example, or a network's answer for it.
type Value struct {
	Classes []int32   // in ascending order
	Numbers []float64 // one for each output, in the user's units
}

// A Table says what the labels of a set's examples stand for. A label is one int32 for all kinds: a
// class, or the index of a row of the table.
type Table struct {
	Kind    Kind
	Outputs int
	Sets    [][]int32 // for Several: the classes of each label
	Numbers []float64 // for Numbers: Outputs values for each label, in the user's units
}

// Len returns the number of values that a label can have.
func (t Table) Len() int { return t.Kind.traits().labels(t) }

// Value returns what a label stands for. Do not change the result.
func (t Table) Value(label int) Value { return t.Kind.traits().value(t, label) }

// Tabulate returns the table of some examples' values, and the label of each example. The table has each
// value once, in ascending order, so it does not depend on the order of the examples.
func Tabulate(k Kind, outputs int, values []Value) (t Table, labels []int) {
	compare := func(a, b int) int {
		return cmp.Or(slices.Compare(values[a].Classes, values[b].Classes), slices.Compare(values[a].Numbers, values[b].Numbers))
	}
	order := make([]int, len(values))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, compare)
	t, labels = Table{Kind: k, Outputs: outputs}, make([]int, len(values))
	for rank, i := range order {
		if rank > 0 && compare(order[rank-1], i) == 0 {
			labels[i] = labels[order[rank-1]]
		} else {
			labels[i] = t.Add(values[i])
		}
	}
	return t, labels
}

// Add returns a label for a value. It appends a row, if the kind has rows.
func (t *Table) Add(v Value) (label int) { return t.Kind.traits().add(t, v) }
