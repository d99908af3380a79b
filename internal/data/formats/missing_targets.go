package formats

import (
	"errors"
	"slices"

	"convoy/internal/data/check"
	"convoy/internal/data/dataset"
	"convoy/internal/data/labels"
	"convoy/internal/data/reader"
	"convoy/internal/data/resize"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/target"
)

// settleOutliers applies --unlabelled to the targets of arrays and of lists of examples, as the readers of tables and
// paths do themselves. It then adds the caution about the remaining outliers, or returns the question about them.
func settleOutliers(s *dataset.Set, f reader.Format, o dataset.Options) error {
	removable := s.Draws.Len() == 0 // further draws refer to the examples by their places
	if !f.Images || f.Name == examplesFormat.Name {
		if err := leaveOutCoded(s, labels.MissingCodesOf(o.Table.Unlabelled), removable); err != nil {
			return err
		}
	}
	warnings, err := check.JudgeOutliers(*s, o, removable)
	s.Warnings = append(s.Warnings, warnings...)
	return err
}

// leaveOutCoded removes the examples that have a code for a missing value among their targets.
func leaveOutCoded(s *dataset.Set, codes labels.MissingCodes, removable bool) error {
	all := s.Train.Len() + s.Val.Len() + s.Test.Len()
	isCoded := func(label int32) bool {
		return slices.ContainsFunc(s.Targets.Value(int(label)).Numbers, codes.HasNumber)
	}
	if len(s.Targets.Names) == 0 || !slices.ContainsFunc(slices.Concat(s.Train.Labels, s.Val.Labels, s.Test.Labels), isCoded) {
		return nil
	} else if !removable {
		return errors.New("--unlabelled cannot leave out examples that a script has drawn several times: leave them out in the script")
	}
	var coded []string
	var values []target.Value
	splits := []*dataset.Examples{&s.Train, &s.Val, &s.Test}
	for _, e := range splits {
		var kept []int
		for i, label := range e.Labels {
			switch {
			case !isCoded(label):
				kept, values = append(kept, i), append(values, s.Targets.Value(int(label)))
			case e.Files != nil:
				coded = append(coded, e.Files[i])
			default:
				coded = append(coded, e.Rows[i].String())
			}
		}
		*e = subset(*e, kept)
	}
	if len(values) == 0 {
		return errors.New("every example has a value that --unlabelled declares as missing: name fewer values")
	}
	var relabelled []int
	s.Targets, relabelled = dataset.Tabulate(s.Targets.Kind, s.Targets.Names, values)
	for _, e := range splits {
		e.Labels, relabelled = lists.Map(relabelled[:e.Len()], func(label int) int32 { return int32(label) }), relabelled[e.Len():]
	}
	s.LeftOut = append(s.LeftOut, dataset.LeftOutFiles(dataset.NoLabel, coded)...)
	s.Notes.Add(notice.Notef(dataset.NoLabel, "examples with a value that --unlabelled declares as missing are left out: %d of %d, such as %s", len(coded), all, coded[0]))
	if s.Uncorrected != nil {
		return leaveOutCoded(s.Uncorrected, codes, removable)
	}
	return nil
}

// subset returns the examples at some places.
func subset(e dataset.Examples, at []int) dataset.Examples {
	part := dataset.Examples{Labels: pick(e.Labels, at), Sizes: pick(e.Sizes, at), Files: pick(e.Files, at), Rows: pick(e.Rows, at)}
	part.Image = func(i int, pixels []byte) error { return e.Image(at[i], pixels) }
	if e.Fitted != nil {
		part.Fitted = func(i int) ([]byte, error) { return e.Fitted(at[i]) }
	}
	if e.Original != nil {
		part.Original = func(i int) (resize.Planes, error) { return e.Original(at[i]) }
	}
	return part
}

// pick returns nil for nil.
func pick[T any](all []T, at []int) []T {
	if all == nil {
		return nil
	}
	return lists.Map(at, func(i int) T { return all[i] })
}
