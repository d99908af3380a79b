package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"convoy/digest"
	"convoy/internal/data/bucket"
	"convoy/internal/data/core"
	"convoy/internal/data/dataset"
	"convoy/internal/data/store"
	"convoy/internal/system/objects"
)

// IsImported reports whether dir, a folder or an s3:// address, holds an imported set.
func IsImported(dir string) bool {
	is, _ := isImported(context.Background(), dir) // opening the set reports it
	return is
}

func isImported(ctx context.Context, dir string) (bool, error) {
	if objects.IsAddress(dir) {
		return isImportedInS3(ctx, dir)
	}
	has := func(kind string) bool {
		info, err := os.Stat(filepath.Join(dir, kind))
		return err == nil && info.IsDir()
	}
	return has(store.Manifests) && (has(store.Shards) || has(store.Indexes)), nil // a copy may lack an empty folder
}

// isImportedInS3 is isImported for an address. An import that has not finished is an error, because
// its packs would pass for images.
func isImportedInS3(ctx context.Context, address string) (bool, error) {
	dir, err := bucket.Path(address)
	if err != nil {
		return false, err
	}
	files := bucket.New(ctx, 0, "")
	defer func() { _ = files.Close() }() // nothing was written
	has := func(kind string) bool {
		entries, _ := files.ReadDir(filepath.Join(dir, kind)) // files.Err has what matters
		return slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
			_, err := digest.Parse(e.Name())
			return err == nil
		})
	}
	switch {
	case has(store.Manifests):
		return true, nil
	case has(store.Shards) || has(store.Packs):
		return false, fmt.Errorf("%s has an imported set without its manifest: wait for the import or the copy to finish, or repeat it", address)
	case files.Err() != nil && !errors.Is(files.Err(), objects.ErrUnreachable):
		// The address itself may be readable, as a single file. If not, the error should name it.
		alone := bucket.New(ctx, 0, "")
		_, _ = alone.Stat(dir)
		return false, errors.Join(alone.Err(), alone.Close())
	}
	return false, files.Err()
}

// Keeps reports whether dir holds an imported set or a Store, and the named entry of dir
// belongs to it.
func Keeps(dir, entry string) bool {
	return core.IsEntry(entry) && IsImported(dir)
}

// readImported reads the manifest of the set in dir. After it succeeds, close the result's files.
func readImported(ctx context.Context, dir, scratch string) (core.Folder, error) {
	path, err := bucket.Path(dir)
	if err != nil {
		return core.Folder{}, err
	}
	files := bucket.New(ctx, dataset.SmallBytes(), cmp.Or(scratch, os.TempDir()))
	m, err := core.ReadManifest(files, path)
	if err != nil {
		return core.Folder{}, errors.Join(bucket.ShownError(err), files.Close())
	}
	return core.Folder{Dir: dir, Path: path, Files: files, Remote: objects.IsAddress(dir), Shown: bucket.ShownError, Manifest: m}, nil
}

// openImported opens the imported set in dir, which must be called name. It
// holds the set in memory if it has at most memory bytes.
func openImported(ctx context.Context, name, dir string, memory int64, o Options) (*Set, error) {
	f, err := readImported(ctx, dir, o.Scratch)
	if err != nil {
		return nil, fmt.Errorf("data set %q: %w", name, err)
	}
	set, err := f.Open(ctx, name, memory, o.Progress)
	if err != nil {
		return nil, err
	}
	return core.Corrected(ctx, set, dir, o)
}

// Verify reads every shard of the imported set in dir, and reports to p, which may be nil. It calls
// damaged for each shard that is missing or differs from the manifest. It changes nothing.
// It returns an error if the set cannot be checked, or its list of file names is damaged.
func Verify(ctx context.Context, dir string, p Progress, damaged func(at int, s Shard, err error)) (Manifest, error) {
	if is, err := isImported(ctx, dir); !is {
		return Manifest{}, cmp.Or(err, fmt.Errorf("%s holds no imported set: name a folder that `coordinator data import` wrote", dir))
	}
	f, err := readImported(ctx, dir, "")
	if err != nil {
		return Manifest{}, err
	}
	defer func() { _ = f.Files.Close() }() // nothing was written
	return f.Manifest, f.Verify(ctx, p, damaged)
}
