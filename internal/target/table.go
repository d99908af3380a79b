package target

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
