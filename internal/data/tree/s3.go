package tree

import (
	"context"

	"convoy/internal/data/bucket"
	"convoy/internal/data/dataset"
)

// Connect lets a tree read S3 too. scratch is as in bucket.New.
func (t *Tree) Connect(ctx context.Context, scratch string) {
	t.System = bucket.New(ctx, dataset.SmallBytes(), scratch)
	t.Opened = append(t.Opened, t.System)
}

// HeadBytes is about what a reader of headers or labels needs of a file.
const HeadBytes = 64 << 10

// Prefetch is bucket.Files.Prefetch for names at a location.
func (p Location) Prefetch(n int, name func(i int) string, bytes int64) (reach func(i int)) {
	if p.Tree.System == nil || !bucket.Has(p.Path) {
		return func(int) {}
	}
	return p.Tree.System.Prefetch(n, func(i int) string { return p.Join(name(i)) }, bytes)
}
