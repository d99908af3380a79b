package measure

import "slices"

// predicted is the layout Predicted.
type predicted struct{}

// PutPredicted writes a row of the layout Predicted.
func PutPredicted(row []float32, class, predicted int) {
	row[0], row[1] = float32(class), float32(predicted)
}

func (predicted) row(classes int) rowShape { return rowShape{wholes: 2, limit: classes} }

func (predicted) measure(f Form, answers []float32, _ chooser) Result {
	r := Result{Form: f, ByClass: make([]Class, f.Classes)}
	for row := range slices.Chunk(answers, f.Row()) {
		class, predicted := int(row[0]), int(row[1])
		r.ByClass[class].Examples++
		r.ByClass[predicted].Predicted++
		if class == predicted {
			r.ByClass[class].Correct++
		}
	}
	return r
}

func (predicted) values(r Result) []Value {
	recall := r.meanOfOccurring(func(c Class) float64 { return float64(c.Correct) / float64(c.Examples) })
	return []Value{{BalancedAccuracy, recall}, {MacroF1, r.macroF1()}}
}
