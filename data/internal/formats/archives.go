package formats

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"convoy/data/internal/archive"
	"convoy/data/internal/parquet"
	"convoy/internal/jobs/reading"
	"convoy/internal/system/junkfiles"
	"convoy/internal/system/objects"
)

// An archive that the user names is read as a folder. If a folder holds no set, each archive
// in it is read as a folder of its name: train.zip as train. The same goes for archives in
// archives, as Kaggle has them.

const (
	maxNesting  = 2    // archives in one another
	maxArchives = 4096 // ImageNet has one for each class
	maxPreviews = 8    // images beside archives; more are a set
)

// mount is an archive that a tree shows as a folder.
type mount struct {
	*archive.Archive
	file  string // its path
	top   string // the entry that is shown, or "." for all
	depth int    // 1 unless it is in another archive
}

// openArchives shows the archives at path as folders, as far as that is needed to find a set.
func (t *tree) openArchives(ctx context.Context, path string) error {
	if t.isArchive(path) {
		if err := t.mount(ctx, path, path); err != nil {
			return err
		}
	}
	named := len(t.mounts)
	for {
		root, err := t.placeOf(path)
		if err == nil && namesLabels(ctx, root) {
			root, err = root.inner(".") // a named table's images lie beside it
		}
		if err != nil || root.named != "" {
			return err
		}
		found := archivesIn(root, maxWrappers)
		if len(found) == 0 && len(t.mounts) == named { // shards in a repository lie deeper
			found = archivesIn(root, 2*maxWrappers)
		}
		if len(found) == 0 || holdsSet(ctx, root, found) {
			return nil
		}
		if len(t.mounts)+len(found) > maxArchives {
			return fmt.Errorf("%s holds more than %d archives: unpack them, or name one", path, maxArchives)
		}
		for _, file := range found {
			shown, err := t.pathFor(file)
			if err == nil {
				err = t.mount(ctx, file, shown)
			}
			if err != nil {
				return err
			}
			if len(found) == 1 { // the search goes on as if the user had named it
				path = shown
			}
		}
	}
}

// isArchive reports whether path is a file with the ending of an archive.
func (t *tree) isArchive(path string) bool {
	_, is := archive.Stem(filepath.Base(path))
	return is && t.isFile(path)
}

func (t *tree) isFile(path string) bool {
	info, err := t.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

func (t *tree) isFolder(path string) bool {
	info, err := t.Stat(path)
	return err == nil && info.IsDir()
}

// shown returns the folder as which an archive is shown. Other paths stay as they are.
func (t *tree) shown(path string) string {
	stem, _ := archive.Stem(filepath.Base(path))
	if folder := filepath.Join(filepath.Dir(path), stem); t.mounts[folder] != nil && t.mounts[folder].file == filepath.Clean(path) {
		return folder
	}
	return path
}

// openNamed shows the archives that a flag names as folders, even beside unpacked images.
func (v *inventory) openNamed(ctx context.Context, want string) error {
	t := v.at.tree
	globs, _ := parseGlobs(want) // it may be a path, and no pattern
	for _, file := range archivesIn(v.at, maxWrappers) {
		named := file == v.full(want) || file == filepath.Clean(want) || slices.ContainsFunc(globs, func(g glob) bool { return g.reach(t.excluded.below(file)) != "" })
		if !named || t.shown(file) != file {
			continue
		}
		shown, err := t.pathFor(file)
		if err == nil {
			err = t.mount(ctx, file, shown)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// archivesIn returns the paths of the archives at a place and in its folders, down to the
// given depth.
func archivesIn(at place, depth int) (paths []string) {
	for _, name := range at.files {
		if at.tree.isArchive(at.join(name)) {
			paths = append(paths, at.join(name))
		}
	}
	if depth == 0 || len(at.folders) > maxWrapped {
		return paths
	}
	for _, name := range at.folders {
		if inner, err := at.inner(name); err == nil {
			paths = append(paths, archivesIn(inner, depth-1)...)
		}
	}
	return paths
}

// holdsSet reports whether a set may be read at a place without its archives. A few images
// beside or above all archives, or among a repository's files, are previews.
func holdsSet(ctx context.Context, at place, archives []string) bool {
	list := slices.DeleteFunc(slices.Clone(formats), func(f format) bool { return f.images })
	if len(find(at, list, maxWrappers)) > 0 {
		return true
	}
	top, _, err := listFolder(ctx, at, func(int) {})
	if err != nil {
		return true // the reader reports the error
	}
	previews, x := 0, &at.tree.excluded
	for path := range top.imagePaths() {
		if dir := filepath.Dir(path); !x.has(x.below(at.join(path))) {
			elsewhere := func(file string) bool {
				return dir != "." && !strings.HasPrefix(file, at.join(dir)+string(filepath.Separator))
			}
			if previews++; previews > maxPreviews || slices.ContainsFunc(archives, elsewhere) && !projectWords.occurIn(dir) {
				return true
			}
		}
	}
	return slices.ContainsFunc(tablesIn(top, tableDepth), func(path string) bool { return parquetWithImages(ctx, at, path) })
}

// namesLabels reports whether the user has named a table that does not hold its images.
func namesLabels(ctx context.Context, at place) bool {
	if !mayHoldLabels(at.named) || !at.tree.isFile(at.join(at.named)) { // a pipe can be read only once
		return false
	}
	square, numbers := holdsImages(at, at.named)
	return !(square && numbers) && !parquetWithImages(ctx, at, at.named)
}

// parquetWithImages reports whether a file is Parquet and holds images, not only their labels.
func parquetWithImages(ctx context.Context, at place, name string) bool {
	if !isParquet(name) {
		return false
	}
	content, err := at.tree.content(at.tree.firstPiece(at.join(name)))
	if err != nil {
		return false // the reader reports it
	}
	_, images, err := parquet.Read(ctx, content)
	return err == nil && len(images) > 0
}

// pathFor returns where an archive is shown: under its name without the ending, if that is free.
func (t *tree) pathFor(file string) (string, error) {
	stem, _ := archive.Stem(filepath.Base(file))
	path := filepath.Join(filepath.Dir(file), stem)
	if other := t.mounts[path]; other != nil {
		return "", t.excluded.oneOf(fmt.Sprintf("%s and %s may both be meant", other.file, file), []string{other.file, file})
	}
	if _, err := t.Stat(path); err == nil {
		return file, nil
	}
	return path, nil
}

// mount shows the archive in file at path. If it holds only one entry, with the name of path,
// it shows that entry: train.zip with train/1.jpg, or labels.csv.zip.
func (t *tree) mount(ctx context.Context, file, path string) error {
	m := &mount{file: filepath.Clean(file), top: ".", depth: 1}
	if outer, _ := t.resolve(file); outer != nil {
		m.depth += outer.depth
	}
	if m.depth > maxNesting {
		return fmt.Errorf("%s lies in %d archives in one another: unpack the outer one, and name the folder that comes out", file, maxNesting)
	}
	content, err := t.content(file)
	if err != nil {
		return err
	}
	if m.Archive, err = t.opener.Open(ctx, content, m.depth > 1); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	entries, err := m.ReadDir(".")
	var names []string
	for _, e := range entries {
		if !junkfiles.Is(e.Name(), e.IsDir()) {
			names = append(names, e.Name())
		}
	}
	if _, again := archive.Stem(filepath.Base(path)); !again && slices.Equal(names, []string{filepath.Base(path)}) {
		m.top = names[0]
	}
	for _, note := range m.Notes {
		t.notes = append(t.notes, fmt.Sprintf("in %s, %s", filepath.Base(file), note))
	}
	t.mounts[filepath.Clean(path)] = m
	return err
}

// unopened returns a note if archives lie beside the images that were read, and no folder has
// their name.
func unopened(at place) []string {
	names := slices.DeleteFunc(slices.Clone(at.files), func(name string) bool {
		stem, is := archive.Stem(name)
		return !is || at.tree.isFolder(at.join(stem))
	})
	if len(names) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s %s not used: archives are read only where no set lies unpacked", firstOf(names), plural(len(names), "is", "are"))}
}

// explain adds to an error that names a path in an archive, since no command takes that path.
func (t *tree) explain(err error) error {
	if errors.Is(err, archive.ErrDamaged) || errors.As(err, new(*reading.Doubt)) || errors.As(err, new(*objects.Error)) {
		return err
	}
	var files []string
	for path, m := range t.mounts {
		if text := err.Error(); strings.Contains(text, path+string(filepath.Separator)) {
			files = append(files, m.file)
		}
	}
	if len(files) == 0 {
		return err
	}
	return fmt.Errorf("%w; to name or change what is in %s, unpack it first", err, slices.Min(files))
}
