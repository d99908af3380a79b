package arrays

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/tree"
	"convoy/internal/lists"
	"convoy/internal/target"
	"convoy/internal/text"
)

// An array has no headings. So --target-column either gives a name to each column of the label array, or
// chooses some by their numbers.

// targetNames returns the entries of --target-column.
func targetNames(flag string) []string {
	return lists.Map(strings.FieldsFunc(flag, func(r rune) bool { return r == ',' }), strings.TrimSpace)
}

// values returns the targets of each example.
func (a array) values(names []string, b *tree.Spool) (values []target.Value, err error) {
	if len(a.shape) == 0 || a.len() == 0 {
		return nil, nil
	}
	width, columns := a.len()/a.shape[0], make([]int, len(names))
	for k, name := range names {
		if number, err := strconv.Atoi(name); err == nil && 1 <= number && number <= width {
			columns[k] = number - 1
		} else if err != nil && len(names) == width {
			columns[k] = k
		} else {
			return nil, fmt.Errorf("it has %s: give --target-column a name for each, or choose some by their numbers from 1", text.NumberOf(width, "column"))
		}
	}
	const valueBytes = 128
	if err := dataset.AffordExamples(a.len(), valueBytes); err != nil {
		return nil, err
	}
	if a, err = a.ordered(b); err != nil {
		return nil, err
	}
	all := make([]float64, a.len())
	if err := a.chunks(func(first int, some []float64) error { copy(all[first:], some); return nil }); err != nil {
		return nil, err
	}
	for row := range slices.Chunk(all, width) {
		numbers := lists.Map(columns, func(column int) float64 { return row[column] })
		if err := dataset.CheckNumbers(numbers); err != nil {
			return nil, fmt.Errorf("example %d has %w", len(values), err)
		}
		values = append(values, target.Value{Numbers: numbers})
	}
	return values, nil
}

// regressionSet combines pairs of arrays, as read takes them, to a set with numeric targets.
func (t tables) regressionSet(pairs []*arrayPair, o tree.Request) (s dataset.Set, err error) {
	names := targetNames(o.Table.TargetColumn)
	if err := dataset.CheckTargetNames(names); err != nil {
		return s, fmt.Errorf("--target-column: %w", err)
	}
	var all []target.Value
	err = t.read(pairs, o.Spool, func(a array, b *tree.Spool) (places []int, _ error) {
		values, err := a.values(names, b)
		for _, v := range values {
			places, all = append(places, len(all)), append(all, v)
		}
		return places, err
	})
	if err == nil {
		err = t.checkShapes()
	}
	if err != nil {
		return s, err
	}
	t.checkVal(t.val.numbers)
	targets, labels := dataset.Tabulate(target.Numbers, names, all)
	s = t.labelled(func(place int) int32 { return int32(labels[place]) })
	s.Targets = targets
	if o.Evaluates() {
		return s, nil
	}
	return s, targets.CheckSpread(s.Train.Labels)
}
