package rules

import (
	"path/filepath"
	"slices"

	"convoy/data/internal/amend"
	"convoy/data/internal/dataset"
	"convoy/data/internal/decode"
	"convoy/data/internal/tree"
	"convoy/internal/formats/corrections"
	"convoy/internal/lists"
)

// correct applies the set's corrections to its list. It comes before decoding, so an excluded file may
// be broken, and has no say in the images' size.
func (s *listing) correct(at tree.Location, o dataset.Options) (amend.Result, error) {
	r, err := amend.Apply(amend.Labels{
		Classes: s.Classes, Targets: s.Targets,
		Files: lists.Map(s.Files, func(f decode.File) string { return filepath.ToSlash(f.Path) }),
		Of:    lists.Map(s.Files, func(f decode.File) int { return f.Label }),
	}, amend.Options{
		Tables:   func() ([]*corrections.Table, error) { return at.Corrections(o.Layout.Corrections) },
		Recorded: o.Corrected, Separator: s.separator, Whole: o.Whole,
		Exists: func(file string) bool { return at.Tree.IsFile(at.Join(file)) },
	})
	s.Notes = append(s.Notes, r.Notes...)
	if err != nil || r.Corrected == "" {
		return r, err
	}
	for i, label := range r.Of {
		s.Files[i].Label = label
	}
	s.Files = slices.DeleteFunc(s.Files, func(f decode.File) bool { return f.Label == amend.Excluded })
	s.Classes, s.Targets, r.Labels = r.Classes, r.Targets, amend.Labels{}
	return r, s.checkLearnable(o)
}
