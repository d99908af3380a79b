package formats

import (
	"context"

	"convoy/data/internal/bucket"
)

// connect lets a tree read S3 too. scratch is as in bucket.New.
func (t *tree) connect(ctx context.Context, scratch string) {
	t.system = bucket.New(ctx, SmallBytes(), scratch)
	t.opened = append(t.opened, t.system)
}

// headBytes is about what a reader of headers or labels needs of a file.
const headBytes = 64 << 10

// ahead is bucket.Files.Ahead for names at a place.
func (p place) ahead(n int, name func(i int) string, bytes int64) (reach func(i int)) {
	if p.tree.system == nil || !bucket.Has(p.path) {
		return func(int) {}
	}
	return p.tree.system.Ahead(n, func(i int) string { return p.join(name(i)) }, bytes)
}

// showAddresses gives back the addresses that Read has turned into paths.
func (s *Set) showAddresses() {
	for _, texts := range [][]string{s.Notes, s.Skipped} {
		for i := range texts {
			texts[i] = bucket.Shown(texts[i])
		}
	}
	s.LabelsFrom, s.TestFolder = bucket.Shown(s.LabelsFrom), bucket.Shown(s.TestFolder)
	if bucket.Has(s.Reading.Path) {
		s.Reading.Path = bucket.Shown(s.Reading.Path)
	}
}
