package data

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"

	"convoy/internal/data/bucket"
	"convoy/internal/data/core"
	"convoy/internal/system/audience"
	"convoy/internal/system/objects"
)

// ImportFiles reads the set called name from the files in from and writes it to
// the folder to, which must be new or empty. If it fails or ctx ends, it leaves
// nothing there. Only the accounts that can read the files can read the folder.
//
// Both may be s3:// addresses. In S3 a failure leaves objects, but no manifest, and so no set. The
// next import to that address keeps those that it needs, and removes the others.
func ImportFiles(ctx context.Context, name, from, to string, o Options) (done Imported, err error) {
	if o.Whole {
		return Imported{}, errors.New("an imported set needs training examples: leave out Options.Whole")
	}
	if _, err := isImported(ctx, from); err != nil { // an unfinished one is no source
		return Imported{}, err
	}
	var out core.Destination
	if objects.IsAddress(to) {
		out, err = bucket.NewUpload(ctx, to, core.IsBeforeManifest)
	} else {
		o.Scratch = cmp.Or(o.Scratch, filepath.Dir(filepath.Clean(to)))
		out, err = core.NewStagedFolder(to, audience.For(to, Sources(from, o)...))
	}
	if err != nil {
		return Imported{}, err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	return core.WriteFiles(ctx, name, readerOf(ctx, name, from), out, o)
}
