package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"convoy/data/internal/check"
	"convoy/data/internal/shard"
	"convoy/data/internal/store"
	"convoy/digest"
	"convoy/internal/system/platform"
)

// An imported set is a Store that holds one manifest and its shards, as files or in
// packs. Its folder appears only when it is complete.

// Imported describes the set that ImportFiles wrote.
type Imported struct {
	Manifest Manifest
	Skipped  []string // files that were left out, with the reasons
	Notes    []string // see Set
	TestFrom string   // see Set
}

// ImportFiles reads the set called name from the files in from and writes it to
// the folder to, which must be new or empty. If it fails or ctx ends, it leaves
// nothing there.
func ImportFiles(ctx context.Context, name, from, to string, o Options) (done Imported, err error) {
	if o.Whole {
		return Imported{}, errors.New("an imported set needs training examples: leave out Options.Whole")
	}
	if entries, err := os.ReadDir(to); err == nil && len(entries) > 0 {
		return Imported{}, fmt.Errorf("%s is not empty: name a folder that is new or empty", to)
	} else if err != nil && !errors.Is(err, os.ErrNotExist) {
		return Imported{}, fmt.Errorf("%w: name a folder that is new or empty", err)
	}
	stage, err := store.NewStage(to)
	if err != nil {
		return Imported{}, err
	}
	defer func() { err = errors.Join(err, stage.Close()) }()
	o.Scratch = cmp.Or(o.Scratch, filepath.Dir(stage.Dir))
	s, err := openSource(ctx, name, from, o)
	if err != nil {
		return Imported{}, err
	}
	m, err := s.write(ctx, stage.Dir)
	if err = errors.Join(err, s.files.Close()); err != nil {
		return Imported{}, fmt.Errorf("data set %q: %w", name, err)
	}
	set := &Set{Manifest: m}
	s.explain(set)
	return Imported{m, s.files.Skipped, set.Notes, set.TestFrom()}, stage.Finish()
}

// write writes the set to dir, as a Store.
func (s source) write(ctx context.Context, dir string) (Manifest, error) {
	to, err := OpenStore(dir)
	if err != nil {
		return Manifest{}, err
	}
	m, err := s.plan()
	if err == nil && s.packs(m) {
		m, err = s.writePacks(ctx, m, to.dir)
	} else if err == nil {
		m, err = s.build(ctx, func(_ int, b []byte, sum digest.Sum) error { return to.Put(sum, b) })
	}
	if err != nil {
		return Manifest{}, err
	}
	if err := errors.Join(to.PutNames(&Set{Manifest: m, names: s.names()}), s.writeGroups(dir)); err != nil {
		return Manifest{}, err
	}
	return m, to.PutManifest(m)
}

// IsImported reports whether dir holds an imported set.
func IsImported(dir string) bool {
	has := func(kind string) bool {
		info, err := os.Stat(filepath.Join(dir, kind))
		return err == nil && info.IsDir()
	}
	return has(store.Manifests) && (has(store.Shards) || has(store.Indexes)) // a copy may lack an empty folder
}

// Keeps reports whether dir holds an imported set or a Store, and the named entry of dir
// belongs to it.
func Keeps(dir, entry string) bool {
	return slices.Contains([]string{store.Shards, store.Packs, store.Indexes, store.Manifests, store.Names, groupsFile}, entry) && IsImported(dir)
}

// importedManifest reads the manifest of the set in dir. It changes nothing
// there.
func importedManifest(dir string) (Manifest, error) {
	entries, err := os.ReadDir(filepath.Join(dir, store.Manifests))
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
	b, err := readBounded(path, MaxManifestBytes)
	if err != nil {
		return Manifest{}, err
	}
	if got := digest.Of(b).String(); got != names[0] {
		return Manifest{}, fmt.Errorf("manifest %s has digest %.8s: it is damaged, import the data set again", path, got)
	}
	return ParseManifest(b)
}

// readBounded reads a file of at most limit bytes.
func readBounded(path string, limit int64) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if info.Size() > limit {
		return nil, fmt.Errorf("%s has %d bytes, want at most %d: it is damaged, import the data set again", path, info.Size(), limit)
	}
	return os.ReadFile(path)
}

// openImported opens the imported set in dir, which must be called name. It
// holds the set in memory if it has at most memory bytes.
func openImported(ctx context.Context, name, dir string, memory int64, p Progress) (*Set, error) {
	m, err := importedManifest(dir)
	if err != nil {
		return nil, fmt.Errorf("data set %q: %w", name, err)
	}
	if m.Name != name {
		return nil, fmt.Errorf("%s holds data set %q, not %q: give it by that name", dir, m.Name, name)
	}
	var c *check.Census
	if m.Bytes() <= MaxResidentBytes {
		c = check.NewCensus(m.counts())
	}
	set, err := importedFiles{dir, m}.open(ctx, memory, c, p)
	if err != nil {
		return nil, err
	}
	set.names = sync.OnceValues(func() (fileNames, error) { return (&Store{store.Dir(dir)}).names(m) })
	if c != nil {
		set.noteDuplicates(c)
	}
	if err := set.readGroups(dir); err != nil {
		return nil, err
	}
	return set, nil
}

func (f importedFiles) open(ctx context.Context, memory int64, c *check.Census, p Progress) (_ *Set, err error) {
	m, stored := f.manifest, &Store{store.Dir(f.dir)}
	switch {
	case m.Bytes() <= memory:
		advance := begin(p, StageCheck, len(m.Shards))
		set, err := fromShards(m, c, func(at int) ([]byte, error) {
			defer advance(1)
			return f.read(m.Shards[at].entry())
		})
		return set, f.explain(err)
	case m.Bytes() <= MaxResidentBytes:
		advance := begin(p, StageCheck, len(m.Shards))
		err = eachShard(ctx, m, func(at int) error {
			defer advance(1)
			s, err := f.checked(m.Shards[at].entry())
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
	return openLarge(m, memory, shard.Source{
		Get: func(_ context.Context, e shard.Entry) ([]byte, error) {
			s, err := f.checked(e)
			if err != nil {
				return nil, f.explain(err)
			}
			return s.Content, nil
		},
		ReadAt: func(_ context.Context, e shard.Entry, _, offset int, image []byte) error {
			return stored.ReadAt(shardOf(e).Digest(), image, int64(offset))
		},
	}), nil
}

// importedFiles reads shards from an imported set's folder. Unlike a Store, it
// never removes one.
type importedFiles struct {
	dir      string
	manifest Manifest
}

func (f importedFiles) read(e shard.Entry) ([]byte, error) {
	dir, sha := store.Dir(f.dir), shardOf(e).Digest()
	b, err := readBounded(dir.Path(store.Shards, sha), MaxShardBytes)
	if _, unpacked := os.Stat(dir.Folder(store.Indexes)); errors.Is(err, os.ErrNotExist) && unpacked == nil {
		return dir.Unpack(sha)
	}
	return b, err
}

func (f importedFiles) checked(e shard.Entry) (*shard.Shard, error) {
	b, err := f.read(e)
	if err != nil {
		return nil, err
	}
	return f.manifest.format().Decode(e, b)
}

func (f importedFiles) explain(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w; `coordinator data verify %s` lists all that is damaged", f.dir, err, platform.Quote(f.dir))
}

// Verify reads every shard of the imported set in dir. It calls damaged for
// each shard that is missing or differs from the manifest. It changes nothing.
// It returns an error if the set cannot be checked, or its list of file names is damaged.
func Verify(ctx context.Context, dir string, damaged func(at int, s Shard, err error)) (Manifest, error) {
	return VerifyWith(ctx, dir, nil, damaged)
}

// VerifyWith is like Verify, and reports to p, which may be nil.
func VerifyWith(ctx context.Context, dir string, p Progress, damaged func(at int, s Shard, err error)) (Manifest, error) {
	if !IsImported(dir) {
		return Manifest{}, fmt.Errorf("%s holds no imported set: name a folder that `coordinator data import` wrote", dir)
	}
	m, err := importedManifest(dir)
	if err != nil {
		return Manifest{}, err
	}
	advance := begin(p, StageCheck, len(m.Shards))
	for at, s := range m.Shards {
		if err := ctx.Err(); err != nil {
			return m, err
		}
		if _, err := (importedFiles{dir, m}).checked(s.entry()); err != nil {
			damaged(at, s, err)
		}
		advance(1)
	}
	_, err = (&Store{store.Dir(dir)}).names(m)
	return m, err
}
