package tree

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/archive"
	"convoy/internal/job/reading"
	"convoy/internal/system/objects"
	"convoy/internal/system/paths"
)

// An archive that the user names is read as a folder. If a folder holds no set, each archive
// in it is read as a folder of its name: train.zip as train. The same goes for archives in
// archives, as Kaggle has them.

const (
	maxNesting  = 2    // archives in one another
	MaxArchives = 4096 // ImageNet has one for each class
	MaxPreviews = 8    // images beside archives; more are a set
)

// Mounted is an archive that a tree shows as a folder.
type Mounted struct {
	*archive.Archive
	File  string // its path
	top   string // the entry that is shown, or "." for all
	depth int    // 1 unless it is in another archive
}

// IsArchive reports whether path is a file with the ending of an archive.
func (t *Tree) IsArchive(path string) bool {
	_, is := paths.ArchiveStem(filepath.Base(path))
	return is && t.IsFile(path)
}

func (t *Tree) IsFile(path string) bool {
	info, err := t.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

func (t *Tree) IsFolder(path string) bool {
	info, err := t.Stat(path)
	return err == nil && info.IsDir()
}

// Shown returns the folder as which an archive is shown. Other paths stay as they are.
func (t *Tree) Shown(path string) string {
	stem, _ := paths.ArchiveStem(filepath.Base(path))
	if folder := filepath.Join(filepath.Dir(path), stem); t.Mounts[folder] != nil && t.Mounts[folder].File == filepath.Clean(path) {
		return folder
	}
	return path
}

// ArchivesIn returns the paths of the archives at a location and in its folders, down to the
// given depth.
func ArchivesIn(at Location, depth int) (paths []string) {
	for _, name := range at.Files {
		if at.Tree.IsArchive(at.Join(name)) {
			paths = append(paths, at.Join(name))
		}
	}
	if depth == 0 || len(at.Folders) > MaxWrapped {
		return paths
	}
	for _, name := range at.Folders {
		if inner, err := at.Inner(name); err == nil {
			paths = append(paths, ArchivesIn(inner, depth-1)...)
		}
	}
	return paths
}

// PathFor returns where an archive is shown: under its name without the ending, if that is free.
func (t *Tree) PathFor(file string) (string, error) {
	stem, _ := paths.ArchiveStem(filepath.Base(file))
	path := filepath.Join(filepath.Dir(file), stem)
	if other := t.Mounts[path]; other != nil {
		return "", t.Excluded.OneOf(fmt.Sprintf("%s and %s may both be meant", other.File, file), []string{other.File, file})
	}
	if _, err := t.Stat(path); err == nil {
		return file, nil
	}
	return path, nil
}

// Mount shows the archive in file at path. If it holds only one entry, with the name of path,
// it shows that entry: train.zip with train/1.jpg, or labels.csv.zip.
func (t *Tree) Mount(ctx context.Context, file, path string) error {
	m := &Mounted{File: filepath.Clean(file), top: ".", depth: 1}
	if outer, _ := t.Resolve(file); outer != nil {
		m.depth += outer.depth
	}
	if m.depth > maxNesting {
		return fmt.Errorf("%s lies in %d archives in one another: unpack the outer one, and name the folder that comes out", file, maxNesting)
	}
	content, err := t.Content(file)
	if err != nil {
		return err
	}
	if m.Archive, err = t.opener.Open(ctx, content, m.depth > 1); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	entries, err := m.ReadDir(".")
	var names []string
	for _, e := range entries {
		if !paths.IsJunk(e.Name(), e.IsDir()) {
			names = append(names, e.Name())
		}
	}
	if _, again := paths.ArchiveStem(filepath.Base(path)); !again && slices.Equal(names, []string{filepath.Base(path)}) {
		m.top = names[0]
	}
	for _, note := range m.Notes {
		note.Text = fmt.Sprintf("in %s, %s", filepath.Base(file), note.Text)
		t.Notes.Add(note)
	}
	t.Mounts[filepath.Clean(path)] = m
	return err
}

// Explain adds to an error that names a path in an archive, since no command takes that path.
func (t *Tree) Explain(err error) error {
	if errors.Is(err, archive.ErrDamaged) || errors.As(err, new(*reading.Ambiguity)) || errors.As(err, new(*objects.Error)) {
		return err
	}
	var files []string
	for path, m := range t.Mounts {
		if text := err.Error(); strings.Contains(text, path+string(filepath.Separator)) {
			files = append(files, m.File)
		}
	}
	if len(files) == 0 {
		return err
	}
	return fmt.Errorf("%w; to name or change what is in %s, unpack it first", err, slices.Min(files))
}
