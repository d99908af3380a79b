package formats

import (
	"errors"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/decode"
	"convoy/internal/data/examples"
	"convoy/internal/lists"
	"convoy/internal/target"
)

// addDraws appends the further draws of a file to the list of its examples, unless nothing can train on the
// result. corrected says that corrections have changed the list.
//
// An evaluation of a file with held-out examples gets the draws too. It recognises its model's own set by the
// manifest's digest, which covers them.
func addDraws(list *decode.List, file *examples.File, corrected bool, o dataset.Options) error {
	onlyEvaluated := o.Whole && (corrected || list.InSplit(dataset.Train) == len(list.Files))
	switch {
	case file.Draws == 0 || o.Summary != nil || onlyEvaluated:
		return nil
	case corrected:
		return errors.New("corrections cannot change examples with stored draws, because each draw has its own label: correct the Dataset itself, and pass corrections='none'")
	}
	for _, e := range file.FurtherDraws {
		list.Files = append(list.Files, decode.File{Path: e.Name, Split: dataset.Draws})
	}
	list.Relabel(slices.Concat(valuesOf(file.Examples), valuesOf(file.FurtherDraws)))
	return nil
}

func valuesOf(all []examples.Example) []target.Value {
	return lists.Map(all, func(e examples.Example) target.Value { return target.Value{Classes: e.Labels, Numbers: e.Values} })
}
