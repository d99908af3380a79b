package split

import (
	"context"
	"slices"

	"github.com/zeebo/xxh3"

	"convoy/internal/data/similar"
)

// separateByFirstRules is separateUnits for job.FirstDataRules. Those keep only exact duplicates together, and
// keep the usual choice if each class has only duplicates of one image.
func (d *Divider) separateByFirstRules(ctx context.Context, a Aside, s strata, usual []bool, split string) ([]bool, error) {
	e := d.Files.Train
	first := Unjoined(e.Len())
	if !d.IgnoreDuplicates {
		hashes := make([]xxh3.Uint128, e.Len())
		err := e.Each(ctx, d.Files.Bytes(), d.Begin(e.Len()), func(i int, stored []byte) error {
			hashes[i] = xxh3.Hash128(stored)
			return nil
		})
		if err != nil {
			return nil, err
		}
		first = similar.FirstEqual(hashes)
	}
	duplicated := distinct(first) < len(first)
	JoinGroups(first, d.Groupings, e.Files)
	switch aside := d.separate(a, s, usual, first, duplicated, split); {
	case slices.Contains(aside, true):
		return aside, nil
	case d.grouped():
		return nil, d.indivisible(first, split)
	}
	return usual, nil
}
