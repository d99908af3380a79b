package formats

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"convoy/data/imagefile"
	"convoy/data/internal/bucket"
	"convoy/internal/lists"
	"convoy/internal/system/junkfiles"
)

// Detect returns the name of the format that Read would find, or "", and whether dir is a file. It
// returns an error only if S3 cannot be read; Read reports the others.
func Detect(ctx context.Context, dir, want string) (format string, isFile bool, err error) {
	if dir, err = bucket.Path(dir); err != nil {
		return "", false, err
	}
	files := newTree(nil)
	files.connect(ctx, "")
	defer func() { _ = files.close() }() // nothing was written
	info, missing := files.system.Stat(dir)
	_, f, _ := detect(ctx, files, dir, want)
	return f.name, missing == nil && !info.IsDir(), files.system.Err()
}

// detect finds a set's files, in dir or in folders inside it, and their format.
// For a folder of images it returns dir itself, because that reader searches
// the inner folders with its own rules.
func detect(ctx context.Context, t *tree, dir, want string) (place, format, error) {
	if err := t.openArchives(ctx, dir); err != nil {
		return place{}, format{}, err
	}
	root, err := t.placeOf(dir)
	if err != nil {
		return place{}, format{}, err
	}
	list := slices.Clone(formats)
	if want != "" && want != Auto {
		list = slices.DeleteFunc(list, func(f format) bool { return f.name != want })
	}
	found := find(root, slices.DeleteFunc(slices.Clone(list), func(f format) bool { return f.images }), maxWrappers)
	found = weighArrays(root, found, want)
	switch {
	case len(found) == 1:
		return found[0].at, found[0].format, nil
	case len(found) > 1:
		names := lists.Map(found, func(f located) string { return f.at.path })
		return place{}, format{}, t.excluded.oneOf(dir+" holds several data sets: name the folder of one of them, or leave out the others", names)
	case len(list) == 1 && list[0].name == want: // its reader reports what is missing
		return root, list[0], nil
	case root.named == "" && isImages(root):
		return root, folderFormat, nil
	case parquetFormat.detect(root) && (root.named != "" || !besideImages(root)):
		return root, parquetFormat, nil
	case tableFormat.detect(root):
		return root, tableFormat, nil
	}
	if err := notRead(root, 0); err != nil {
		return place{}, format{}, err
	}
	if root.named == "" && slices.ContainsFunc(root.files, imagefile.HasEnding) { // the reader of folders reports that the folders of classes are missing
		return root, folderFormat, nil
	}
	files := lists.Map(formats, func(f format) string { return f.files })
	return place{}, format{}, fmt.Errorf("%s holds no set: want %s, or what `coordinator data import` wrote", dir, strings.Join(files, ", "))
}

// weighArrays decides between sets of arrays and the images beside them, and notes what is left. Loose
// files are more often features of the images than a set.
func weighArrays(root place, found []located, want string) []located {
	if len(found) == 0 {
		return nil
	}
	t, images := root.tree, hasExamples(root)
	found = slices.DeleteFunc(found, func(l located) bool {
		unused := images && l.format.loose && l.format.name != want
		if unused {
			t.notes = append(t.notes, fmt.Sprintf("the %s files of pixels or features in %s are not used, since there are images: to read one, name it as the data set", l.format.name, l.at.path))
		}
		return unused
	})
	if len(found) == 1 && root.named == "" && (images || besideImages(root) || hasParquet(root)) {
		t.notes = append(t.notes, fmt.Sprintf("image files and Parquet files are not used, since %s has a set of format %s: to read them, leave that out with --exclude", found[0].at.path, found[0].format.name))
	}
	return found
}

// hasExamples reports whether the images at a place may be a set, and not only the figures of a repository.
func hasExamples(at place) bool {
	n := len(slices.DeleteFunc(slices.Clone(at.files), func(name string) bool { return !imagefile.HasEnding(name) }))
	return n > maxPreviews && hasTable(at) && !isCSV(at) || slices.ContainsFunc(at.folders, func(name string) bool {
		if only := at; !projectWords.spell(name) {
			only.folders = []string{name}
			return hasImages(only, maxWrappers)
		}
		inner, err := at.inner(name)
		return err == nil && (len(inner.files) > maxPreviews && besideImages(inner) || len(inner.folders) > 1 && hasImages(inner, maxWrappers-1))
	})
}

// located is a place and the format of its files.
type located struct {
	at     place
	format format
}

// find looks for a set at a place. If there is none, it looks in the folders there, down
// to the given depth.
func find(at place, list []format, depth int) (found []located) {
	for _, f := range list {
		if f.detect(at) {
			return []located{{at, f}}
		}
	}
	if depth == 0 || len(at.folders) > maxWrapped {
		return nil
	}
	for _, name := range at.folders {
		// A folder that cannot be listed is skipped. If nothing else is found, the reader
		// of folders of images reports why.
		if inner, err := at.inner(name); err == nil {
			found = append(found, find(inner, list, depth-1)...)
		}
	}
	return found
}

// hasImages reports whether a folder inside a place holds images, down to
// the given depth.
func hasImages(at place, depth int) bool {
	if depth == 0 {
		return false
	}
	return slices.ContainsFunc(at.folders, func(name string) bool {
		inner, err := at.inner(name)
		return err == nil && (slices.ContainsFunc(inner.files, imagefile.HasEnding) || hasImages(inner, depth-1))
	})
}

// maxWrappers is the number of levels below the named folder in which a set is
// searched, as in data/MNIST/raw. maxWrapped is the number of folders among
// which it is searched; more folders are classes.
const (
	maxWrappers = 3
	maxWrapped  = 16
)

// place is a folder that may hold a set's files, listed once. The list leaves
// out files that operating systems create. It is an fs.FS of the files below it, whose
// names need not be UTF-8.
type place struct {
	tree           *tree
	path           string
	named          string   // the file, if the user named a file instead of its folder, else ""
	files, folders []string // names, in bytewise order
}

// placeOf lists the folder at path. If path is a file, the place holds only
// that file.
func (t *tree) placeOf(path string) (place, error) {
	info, err := t.Stat(path)
	if err != nil {
		return place{}, fmt.Errorf("%w: name the folder that holds its files", err)
	}
	if !info.IsDir() {
		name := filepath.Base(path)
		return place{tree: t, path: filepath.Dir(path), named: name, files: []string{name}}, nil
	}
	entries, err := t.ReadDir(path)
	if err != nil {
		return place{}, err
	}
	at := place{tree: t, path: path}
	for _, e := range entries {
		switch {
		case junkfiles.Is(e.Name(), !e.Type().IsRegular()):
		case len(t.excluded.globs) > 0 && t.excluded.has(t.excluded.below(at.join(e.Name()))):
		case at.isFolder(e):
			at.folders = append(at.folders, e.Name())
		default:
			at.files = append(at.files, e.Name())
		}
	}
	return at, nil
}

func (p place) join(name string) string { return filepath.Join(p.path, name) }

// inner lists a folder of the place.
func (p place) inner(name string) (place, error) { return p.tree.placeOf(p.join(name)) }

func (p place) Open(name string) (fs.File, error) { return p.tree.Open(p.join(name)) }

func (p place) Stat(name string) (fs.FileInfo, error) { return p.tree.Stat(p.join(name)) }

func (p place) ReadDir(name string) ([]fs.DirEntry, error) { return p.tree.ReadDir(p.join(name)) }

// isFolder reports whether e is a folder or a link to one.
func (p place) isFolder(e fs.DirEntry) bool {
	return !e.Type().IsRegular() && p.tree.isFolder(p.join(e.Name()))
}
