package decode

import (
	"slices"

	"convoy/data/internal/amend"
	"convoy/internal/lists"
)

// Correct applies corrections, which know each of the Files by one of names. Call it before Read: then an
// excluded file may be broken, and has no say in the images' size. The result lacks its Labels.
func (s *List) Correct(names []string, o amend.Options) (amend.Result, error) {
	r, err := amend.Apply(amend.Labels{Classes: s.Classes, Targets: s.Targets, Files: names, Of: lists.Map(s.Files, func(f File) int { return f.Label })}, o)
	s.Notes.Add(r.Notes...)
	if err == nil && r.Corrected != "" {
		for i, label := range r.Of {
			s.Files[i].Label = label
		}
		s.Files = slices.DeleteFunc(s.Files, func(f File) bool { return f.Label == amend.Excluded })
		s.Classes, s.Targets = r.Classes, r.Targets
	}
	r.Labels = amend.Labels{}
	return r, err
}
