package rules

import (
	"context"
	"path/filepath"

	"convoy/internal/data/amend"
	"convoy/internal/data/dataset"
	"convoy/internal/data/decode"
	"convoy/internal/data/tree"
	"convoy/internal/formats/corrections"
	"convoy/internal/lists"
)

// correct applies the set's corrections to its list.
func (s *listing) correct(ctx context.Context, at tree.Location, o dataset.Options) (amend.Result, error) {
	r, err := s.Correct(ctx, lists.Map(s.Files, func(f decode.File) string { return filepath.ToSlash(f.Path) }), amend.Options{
		Tables:   func() ([]*corrections.Table, error) { return at.Corrections(o.Layout.Corrections) },
		Recorded: o.Corrected, Separator: s.separator, Whole: o.Whole,
		Photos: &corrections.Photos{Files: at},
	})
	if err != nil || r.Corrected == "" {
		return r, err
	}
	return r, s.checkLearnable(o)
}
