package data

import (
	"context"

	"convoy/internal/data/bucket"
	"convoy/internal/data/core"
	"convoy/internal/data/dataset"
	"convoy/internal/data/formats"
)

// WithUnlabelled returns a set whose training examples end with the images at path, which get no
// labels. path is as for Images, or an s3:// address. The images are stored like those of the set.
// Its validation and test images and their near-duplicates are kept out, and so are duplicates.
// So are the images of those images' groups, unless o.Recorded; Leaks.Unlabelled counts what remains.
// A note of the result counts them, and unreadable lists the files that were left out, with the reasons.
//
// Of o it uses Background, Recorded, Scratch, PhotoCache and Progress. The result is as from Stream, and replaces
// labelled: close only the result.
func WithUnlabelled(ctx context.Context, labelled *Set, path string, o Options) (set *Set, unreadable []string, err error) {
	walk := formats.Walk{
		// Looking into each folder in S3 would cost a request.
		IsImported: func(dir string) bool {
			return (!bucket.Has(dir) || bucket.Shown(dir) == path) && IsImported(bucket.Shown(dir))
		},
		OpenImported: func(dir string) (dataset.Set, error) { return importedImages(ctx, bucket.Shown(dir)) },
	}
	return core.WithUnlabelled(ctx, labelled, o, func(shape dataset.Shape, o dataset.Options) (dataset.Set, error) {
		return walk.ReadUnlabelled(ctx, path, shape, o)
	})
}
