package prepare

import (
	"context"
	"os"
	"slices"

	"convoy/internal/data/core"
)

// WriteImages writes the list of all images that were found for the job into an empty file. The list of a large
// set in S3 has no labels, since they would cost its download.
func (j Job) WriteImages(ctx context.Context, f *os.File) error {
	return core.WriteImageList(ctx, j.Set, f, !isLargeInS3(j.File, j.Set))
}

// isUpdate reports whether the weights of l, which may be nil, come from runs whose images are all known.
func (l *lineage) isUpdate() bool { return l != nil && !l.Lost && len(l.Sets)+len(l.Images) > 0 }

// hasUnreadSet reports whether Opener.after has left an earlier set unread, because it equals the job's own.
func (l *lineage) hasUnreadSet() bool {
	return slices.ContainsFunc(l.Sets, func(s earlierSet) bool { return !generated(s.Data.Name) })
}
