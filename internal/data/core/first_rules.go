package core

import (
	"context"

	"convoy/internal/data/dataset"
	"convoy/internal/data/resize"
	"convoy/internal/data/similar"
	"convoy/internal/data/split"
)

// foldUnitsByFirstRules returns the units of the folds under job.FirstDataRules. labelled has the labels and
// the files of the training examples.
func (s *Set) foldUnitsByFirstRules(ctx context.Context, labelled dataset.Set, o Options) ([]int32, error) {
	labels := labelled.Train.Labels
	first := split.Unjoined(len(labels))
	if !o.IgnoreDuplicates {
		prints := make([]similar.Print, len(labels))
		err := s.eachImage(ctx, Train, len(labels), begin(o.Progress, StageCopies, len(labels)), func(i int, image resize.Planes, _ int) error {
			prints[i] = similar.PrintOf(image)
			return nil
		})
		if err != nil {
			return nil, err
		}
		alike, err := similar.FindByFirstRules(ctx, prints, labels, func(i int) (resize.Planes, error) {
			var p Photo
			ReadImage(s, s.Train, i, &p)
			return p.planes(s.Manifest.Channels), s.Err()
		})
		if err != nil {
			return nil, err
		}
		first = alike.Near
	}
	split.JoinGroups(first, s.groupings, labelled.Train.Files)
	return first, nil
}
