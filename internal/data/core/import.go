package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"convoy/digest"
	"convoy/internal/data/store"
	"convoy/internal/notice"
	"convoy/internal/system/audience"
	"convoy/internal/system/platform"
)

// Imported describes the set that an import wrote.
type Imported struct {
	Manifest Manifest
	Skipped  []string  // files that were left out, with the reasons
	Notes    []string  // see Set
	TestFrom string    // see Set
	Warnings []Warning // see Set
}

// WriteFiles imports the set called name, which read returns, to out.
func WriteFiles(ctx context.Context, name string, read Reader, out Destination, o Options) (Imported, error) {
	s, err := openSharder(ctx, name, read, o)
	if err != nil {
		return Imported{}, err
	}
	m, err := s.write(ctx, out)
	if err = errors.Join(err, s.files.Close()); err != nil {
		return Imported{}, fmt.Errorf("data set %q: %w", name, err)
	}
	set := &Set{Manifest: m}
	s.explain(set)
	if s.untestable != nil {
		Tell(set, notice.Cautionf("untestable", "no job can measure a model on this set: %v", s.untestable))
	}
	if err = out.Finish(storedName(store.Manifests, m.Digest()), m.Canonical()); err != nil {
		return Imported{}, err
	}
	return Imported{m, s.files.Skipped, set.Notes, set.TestFrom(), set.Warnings}, nil
}

// A Destination takes the files of an imported set, whose names have slashes.
type Destination interface {
	// Put is safe for concurrent use, and may keep content.
	Put(name string, content []byte) error
	// Finish adds the manifest. No reader finds a set before that.
	Finish(name string, content []byte) error
	Close() error
}

func storedName(kind string, sum digest.Sum) string { return path.Join(kind, sum.String()) }

// besideContent lists the files of an imported set that are not part of its content.
var besideContent = []string{groupsFile, warningsFile, leftOutFile, leftOutNamesFile, codingFile}

// IsBeforeManifest reports whether an import writes a file of this name before its manifest.
func IsBeforeManifest(name string) bool {
	kind, sum, _ := strings.Cut(name, "/")
	_, err := digest.Parse(sum)
	byDigest := err == nil && slices.Contains([]string{store.Shards, store.Packs, store.Indexes, store.Names}, kind)
	return byDigest || slices.Contains(besideContent, name)
}

// write writes all of the set but its manifest.
func (s sharder) write(ctx context.Context, to Destination) (Manifest, error) {
	m, err := s.outline()
	if err == nil && s.packs(m) {
		m, err = s.writePacks(ctx, m, to)
	} else if err == nil {
		m, err = s.build(ctx, func(_ int, b []byte, sum digest.Sum) error { return to.Put(storedName(store.Shards, sum), b) })
	}
	if err != nil {
		return Manifest{}, err
	}
	names, err := (&Set{Manifest: m, names: s.names()}).PackedNames()
	if err == nil && names != nil {
		err = to.Put(storedName(store.Names, m.Digest()), names)
	}
	return m, cmp.Or(err, s.writeGroups(to), s.writeWarnings(to), s.writeLeftOut(to), s.writeCoding(to))
}

// stagedFolder is a Destination on a disk, which appears when it is complete.
type stagedFolder struct{ stage *store.Stage }

// NewStagedFolder returns the Destination for the folder to, which must be new or empty.
func NewStagedFolder(to string, readers audience.Audience) (Destination, error) {
	if entries, err := os.ReadDir(to); err == nil && len(entries) > 0 {
		return nil, fmt.Errorf("%s is not empty: name a folder that is new or empty", to)
	} else if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%w: name a folder that is new or empty", err)
	}
	stage, err := store.NewStage(to, readers)
	if err != nil {
		return nil, err
	}
	if _, err := OpenStore(stage.Dir); err != nil {
		return nil, errors.Join(err, stage.Close())
	}
	return stagedFolder{stage}, nil
}

func (f stagedFolder) Put(name string, content []byte) error {
	file := filepath.Join(f.stage.Dir, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o777); err != nil {
		return err
	}
	return platform.WriteFile(file, content, 0o666)
}

func (f stagedFolder) Finish(name string, content []byte) error {
	if err := f.Put(name, content); err != nil {
		return err
	}
	entries, err := os.ReadDir(f.stage.Dir)
	for _, e := range entries {
		if err == nil && e.IsDir() {
			err = platform.SyncFolder(filepath.Join(f.stage.Dir, e.Name()))
		}
	}
	if err != nil {
		return err
	}
	return f.stage.Finish()
}

func (f stagedFolder) Close() error { return f.stage.Close() }
