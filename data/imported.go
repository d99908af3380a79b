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
	"strings"
	"sync"

	"convoy/data/internal/bucket"
	"convoy/data/internal/check"
	"convoy/data/internal/dataset"
	"convoy/data/internal/shard"
	"convoy/data/internal/store"
	"convoy/digest"
	"convoy/internal/system/objects"
	"convoy/internal/system/platform"
)

// An imported set is a Store that holds one manifest and its shards, as files or in
// packs. Its folder appears only when it is complete.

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

// Keeps reports whether dir holds an imported set or a Store, and the named entry of dir
// belongs to it.
func Keeps(dir, entry string) bool {
	return slices.Contains([]string{store.Shards, store.Packs, store.Indexes, store.Manifests, store.Names, groupsFile, warningsFile}, entry) && IsImported(dir)
}

// importedManifest reads the manifest of the set in dir. It changes nothing
// there.
func importedManifest(files *bucket.Files, dir string) (Manifest, error) {
	entries, err := files.ReadDir(filepath.Join(dir, store.Manifests))
	if err != nil {
		return Manifest{}, err
	}
	var names []string
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), ".") {
			names = append(names, e.Name())
		}
	}
	if len(names) != 1 {
		return Manifest{}, fmt.Errorf("%s holds %d manifests, want 1: name a folder that `coordinator data import` wrote", dir, len(names))
	}
	path := filepath.Join(dir, store.Manifests, names[0])
	b, err := readBounded(files, path, MaxManifestBytes)
	if err != nil {
		return Manifest{}, err
	}
	if got := digest.Of(b).String(); got != names[0] {
		return Manifest{}, fmt.Errorf("manifest %s has digest %.8s: it is damaged, import the data set again", path, got)
	}
	return ParseManifest(b)
}

// readBounded reads a file of at most limit bytes.
func readBounded(files *bucket.Files, path string, limit int64) ([]byte, error) {
	info, err := files.Stat(path)
	if err != nil {
		return nil, err
	}
	if info.Size() > limit {
		return nil, fmt.Errorf("%s has %d bytes, want at most %d: it is damaged, import the data set again", path, info.Size(), limit)
	}
	return fs.ReadFile(files, path)
}

// openImported opens the imported set in dir, which must be called name. It
// holds the set in memory if it has at most memory bytes.
func openImported(ctx context.Context, name, dir string, memory int64, o Options) (set *Set, err error) {
	f, err := readImported(ctx, dir, o.Scratch)
	if err != nil {
		return nil, fmt.Errorf("data set %q: %w", name, err)
	}
	defer func() {
		if err = bucket.ShownError(cmp.Or(f.files.Err(), err)); err != nil {
			set = nil
		}
		if err != nil || set.close == nil {
			err = errors.Join(err, f.files.Close())
		}
	}()
	m := f.manifest
	if m.Name != name {
		return nil, fmt.Errorf("%s holds data set %q, not %q: give it by that name", dir, m.Name, name)
	}
	var c *check.Census
	if m.Bytes() <= memory || f.isCheap() {
		c = check.NewCensus(m.counts())
	}
	set, err = f.open(ctx, memory, c, o.Progress)
	if err != nil {
		return nil, err
	}
	set.Place, set.names = dir, sync.OnceValues(f.names)
	if objects.IsAddress(dir) {
		_, _ = set.names() // while the files are open; Set.Files reports the error
	}
	if c != nil {
		set.noteDuplicates(c)
	}
	if err := cmp.Or(set.readGroups(f.files, f.path), set.readWarnings(f.files, f.path)); err != nil {
		return nil, err
	}
	return set, nil
}

func (f importedFiles) open(ctx context.Context, memory int64, c *check.Census, p Progress) (_ *Set, err error) {
	m, stored := f.manifest, f.shards()
	switch {
	case m.Bytes() <= memory:
		advance := begin(p, StageCheck, len(m.Shards))
		set, err := fromShards(m, c, func(at int) ([]byte, error) {
			defer advance(1)
			return stored.read(m.Shards[at].Digest())
		})
		return set, f.explain(err)
	case f.isCheap():
		advance := begin(p, StageCheck, len(m.Shards))
		err = eachShard(ctx, m, func(at int) error {
			defer advance(1)
			s, err := f.checked(stored, m.Shards[at].entry())
			if err == nil {
				c.Add(s)
			}
			return f.explain(err)
		})
	default: // checking would take minutes, so shards are checked when they are read
		if lacking := stored.Lacking(m); len(lacking) > 0 {
			err = fmt.Errorf("%s lacks %d of the %d shards of %q: import the data set again", f.dir, len(lacking), len(m.Shards), m.Name)
		}
	}
	if err != nil {
		return nil, err
	}
	set := openLarge(m, memory, shard.Source{
		Get: func(_ context.Context, e shard.Entry) ([]byte, error) {
			s, err := f.checked(stored, e)
			if err != nil {
				return nil, f.explain(err)
			}
			return s.Content, nil
		},
		ReadAt: func(_ context.Context, e shard.Entry, _, offset int, image []byte) error {
			return stored.ReadAt(shardOf(e).Digest(), image, int64(offset))
		},
	})
	if objects.IsAddress(f.dir) {
		set.close = f.files.Close
	}
	return set, nil
}

// importedFiles reads shards from an imported set's folder. Unlike a Store, it
// never removes one.
type importedFiles struct {
	dir      string // or address
	path     string // by which files knows it
	files    *bucket.Files
	manifest Manifest
}

// readImported reads the manifest of the set in dir. After it succeeds, close the result's files.
func readImported(ctx context.Context, dir, scratch string) (f importedFiles, err error) {
	if f.path, err = bucket.Path(dir); err != nil {
		return f, err
	}
	f.dir, f.files = dir, bucket.New(ctx, dataset.SmallBytes(), cmp.Or(scratch, os.TempDir()))
	if f.manifest, err = importedManifest(f.files, f.path); err != nil {
		return f, errors.Join(bucket.ShownError(err), f.files.Close())
	}
	return f, nil
}

// isCheap reports whether all shards may be read just to check them. From S3 they are not downloaded
// for that: a cluster may read them there.
func (f importedFiles) isCheap() bool {
	return f.manifest.Bytes() <= MaxResidentBytes && !objects.IsAddress(f.dir)
}

func (f importedFiles) names() (fileNames, error) {
	path := store.Dir(f.path).Path(store.Names, f.manifest.Digest())
	packed, err := fs.ReadFile(f.files, path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	names, err := unpackNames(packed, f.manifest, path)
	return names, bucket.ShownError(err)
}

// importedShards reads the shards of an imported set, and does not check them.
type importedShards interface {
	read(sha digest.Sum) ([]byte, error)
	ReadAt(sha digest.Sum, p []byte, offset int64) error
	Lacking(m Manifest) []Shard
}

func (f importedFiles) shards() importedShards {
	if objects.IsAddress(f.dir) {
		return newS3Shards(f.files, store.Dir(f.path), f.manifest)
	}
	return folderShards{&Store{store.Dir(f.path)}}
}

type folderShards struct{ *Store }

func (f folderShards) read(sha digest.Sum) ([]byte, error) {
	dir := f.dir
	b, err := readBounded(nil, dir.Path(store.Shards, sha), MaxShardBytes)
	if _, unpacked := os.Stat(dir.Folder(store.Indexes)); errors.Is(err, os.ErrNotExist) && unpacked == nil {
		return dir.Unpack(sha)
	}
	return b, err
}

func (f importedFiles) checked(from importedShards, e shard.Entry) (*shard.Shard, error) {
	b, err := from.read(shardOf(e).Digest())
	if err != nil {
		return nil, err
	}
	return f.manifest.format().Decode(e, b)
}

func (f importedFiles) explain(err error) error {
	if err == nil || f.files.Err() != nil {
		return cmp.Or(f.files.Err(), err)
	}
	return fmt.Errorf("%s: %w; `coordinator data verify %s` lists all that is damaged", f.dir, bucket.ShownError(err), platform.Quote(f.dir))
}

// Verify reads every shard of the imported set in dir. It calls damaged for
// each shard that is missing or differs from the manifest. It changes nothing.
// It returns an error if the set cannot be checked, or its list of file names is damaged.
func Verify(ctx context.Context, dir string, damaged func(at int, s Shard, err error)) (Manifest, error) {
	return VerifyWith(ctx, dir, nil, damaged)
}

// VerifyWith is like Verify, and reports to p, which may be nil.
func VerifyWith(ctx context.Context, dir string, p Progress, damaged func(at int, s Shard, err error)) (Manifest, error) {
	if is, err := isImported(ctx, dir); !is {
		return Manifest{}, cmp.Or(err, fmt.Errorf("%s holds no imported set: name a folder that `coordinator data import` wrote", dir))
	}
	f, err := readImported(ctx, dir, "")
	if err != nil {
		return Manifest{}, err
	}
	defer func() { _ = f.files.Close() }() // nothing was written
	m, stored := f.manifest, f.shards()
	advance := begin(p, StageCheck, len(m.Shards))
	for at, s := range m.Shards {
		if err := ctx.Err(); err != nil {
			return m, err
		}
		if _, err := f.checked(stored, s.entry()); f.files.Err() != nil {
			return m, f.files.Err()
		} else if err != nil {
			damaged(at, s, bucket.ShownError(err))
		}
		advance(1)
	}
	_, err = f.names()
	return m, err
}
