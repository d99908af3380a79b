package core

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

	"convoy/digest"
	"convoy/internal/data/check"
	"convoy/internal/data/shard"
	"convoy/internal/data/store"
	"convoy/internal/system/bounded"
	"convoy/internal/system/platform"
)

// An imported set is a Store that holds one manifest and its shards, as files or in
// packs. Its folder appears only when it is complete.

// Files opens files on a disk or in S3, by paths of the operating system. *bucket.Files describes the methods.
type Files interface {
	fs.StatFS
	fs.ReadDirFS
	Prefetch(n int, path func(i int) string, bytes int64) (reach func(i int))
	Err() error
	Close() error
}

// A Folder holds an imported set. Unlike a Store, it never removes a shard.
type Folder struct {
	Dir      string // or address
	Path     string // by which Files knows it
	Files    Files
	Remote   bool              // Dir is an address
	Shown    func(error) error // replaces Path by Dir in an error, which may be nil
	Manifest Manifest          // from ReadManifest
}

// IsEntry reports whether the folder of an imported set or a Store may have an entry of this name.
func IsEntry(entry string) bool {
	return slices.Contains([]string{store.Shards, store.Packs, store.Indexes, store.Manifests, store.Names}, entry) || slices.Contains(besideContent, entry)
}

// ReadManifest reads the manifest of the imported set in dir. It changes nothing
// there.
func ReadManifest(files Files, dir string) (Manifest, error) {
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
func readBounded(files Files, path string, limit int64) ([]byte, error) {
	content, err := bounded.ReadFS(files, path, limit)
	if _, tooLarge := errors.AsType[*bounded.TooLargeError](err); tooLarge {
		return nil, fmt.Errorf("%w: it is damaged, import the data set again", err)
	}
	return content, err
}

// Open opens the set, which must be called name, and takes over f.Files. It holds the set in memory
// if it has at most memory bytes. p may be nil.
func (f Folder) Open(ctx context.Context, name string, memory int64, p Progress) (set *Set, err error) {
	defer func() {
		if err = f.Shown(cmp.Or(f.Files.Err(), err)); err != nil {
			set = nil
		}
		if err != nil || set.close == nil {
			err = errors.Join(err, f.Files.Close())
		}
	}()
	m := f.Manifest
	if m.Name != name {
		return nil, fmt.Errorf("%s holds data set %q, not %q: give it by that name", f.Dir, m.Name, name)
	}
	var c *check.Census
	if m.Bytes() <= memory || f.isCheap() {
		c = check.NewCensus(m.distinct())
	}
	set, err = f.open(ctx, memory, c, p)
	if err != nil {
		return nil, err
	}
	set.Place, set.remote, set.names = f.Dir, f.Remote, sync.OnceValues(f.names)
	if f.Remote {
		_, _ = set.names() // while the files are open; Set.Files reports the error
	}
	if c != nil {
		set.noteDuplicates(c)
	}
	if err := cmp.Or(set.readGroups(f.Files, f.Path), set.readWarnings(f.Files, f.Path), set.readLeftOut(f.Files, f.Path), set.readCoding(f.Files, f.Path)); err != nil {
		return nil, err
	}
	return set, nil
}

func (f Folder) open(ctx context.Context, memory int64, c *check.Census, p Progress) (_ *Set, err error) {
	m, stored := f.Manifest, f.shards()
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
			err = fmt.Errorf("%s lacks %d of the %d shards of %q: import the data set again", f.Dir, len(lacking), len(m.Shards), m.Name)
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
	if f.Remote {
		set.close = f.Files.Close
	}
	return set, nil
}

// isCheap reports whether all shards may be read just to check them. From S3 they are not downloaded
// for that: a cluster may read them there.
func (f Folder) isCheap() bool {
	return f.Manifest.Bytes() <= MaxResidentBytes && !f.Remote
}

func (f Folder) names() (fileNames, error) {
	path := store.Dir(f.Path).Path(store.Names, f.Manifest.Digest())
	packed, err := bounded.ReadFS(f.Files, path, bounded.Large())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	names, err := unpackNames(packed, f.Manifest, path)
	return names, f.Shown(err)
}

// importedShards reads the shards of an imported set, and does not check them.
type importedShards interface {
	read(sha digest.Sum) ([]byte, error)
	ReadAt(sha digest.Sum, p []byte, offset int64) error
	Lacking(m Manifest) []Shard
}

func (f Folder) shards() importedShards {
	if f.Remote {
		return newS3Shards(f.Files, store.Dir(f.Path), f.Manifest)
	}
	return folderShards{&Store{store.Dir(f.Path)}, f.Files}
}

type folderShards struct {
	*Store
	files Files
}

func (f folderShards) read(sha digest.Sum) ([]byte, error) {
	dir := f.dir
	b, err := readBounded(f.files, dir.Path(store.Shards, sha), MaxShardBytes)
	if _, unpacked := os.Stat(dir.Folder(store.Indexes)); errors.Is(err, os.ErrNotExist) && unpacked == nil {
		return dir.Unpack(sha)
	}
	return b, err
}

func (f Folder) checked(from importedShards, e shard.Entry) (*shard.Shard, error) {
	b, err := from.read(shardOf(e).Digest())
	if err != nil {
		return nil, err
	}
	return f.Manifest.format().Decode(e, b)
}

func (f Folder) explain(err error) error {
	if err == nil || f.Files.Err() != nil {
		return cmp.Or(f.Files.Err(), err)
	}
	return fmt.Errorf("%s: %w; `coordinator data verify %s` lists all that is damaged", f.Dir, f.Shown(err), platform.Quote(f.Dir))
}

// Verify reads every shard, and calls damaged for each that is missing or differs from the manifest. It
// returns an error if the set cannot be checked, or its list of file names is damaged. p may be nil.
func (f Folder) Verify(ctx context.Context, p Progress, damaged func(at int, s Shard, err error)) error {
	m, stored := f.Manifest, f.shards()
	advance := begin(p, StageCheck, len(m.Shards))
	for at, s := range m.Shards {
		if err := ctx.Err(); err != nil {
			return err
		}
		if _, err := f.checked(stored, s.entry()); f.Files.Err() != nil {
			return f.Files.Err()
		} else if err != nil {
			damaged(at, s, f.Shown(err))
		}
		advance(1)
	}
	_, err := f.names()
	return err
}
