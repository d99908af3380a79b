package formats

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"iter"
	"maps"
	"path/filepath"
	"slices"

	"convoy/data/internal/labels"
	"convoy/internal/text"
)

// inventory lists a set's files once, for all readers.
type inventory struct {
	at place
	o  request
	// all has every file, so that a row finds the same image whatever is left out. top has the files
	// to explain. Both are nil until they are needed, since a Parquet file may lie among any files.
	all, top *folder
	omitted  map[string]bool // the images that top lacks
	index    *imageIndex     // of all; nil until a table needs it
	sources  []source        // the folders that flags have named as splits
	remarks  []string        // notes that hold for every reading
}

// list lists the set's folder, once.
func (v *inventory) list(ctx context.Context) (err error) {
	if v.all != nil {
		return nil
	}
	if v.all, v.remarks, err = listFolder(ctx, v.at, v.o.Begin(StageList, 0)); err != nil {
		return err
	}
	v.top, v.omitted = v.all, map[string]bool{}
	if x := &v.at.tree.excluded; len(x.globs) > 0 {
		v.top = v.prune(v.all, x.has, x.has)
	}
	if len(v.omitted) > 0 {
		v.remarks = append(v.remarks, "--exclude leaves out "+text.NumberOf(len(v.omitted), "image"))
	}
	return nil
}

// without returns an inventory that lacks some images, and some other files.
func (v *inventory) without(image, other func(path string) bool) *inventory {
	rest := *v
	rest.omitted = maps.Clone(v.omitted)
	rest.top = rest.prune(v.top, image, other)
	return &rest
}

func (v *inventory) prune(f *folder, image, other func(path string) bool) *folder {
	kept := &folder{path: f.path, name: f.name, err: f.err}
	for _, name := range f.images {
		if path := filepath.Join(f.path, name); image(path) {
			v.omitted[path] = true
		} else {
			kept.images = append(kept.images, name)
		}
	}
	kept.others = slices.DeleteFunc(slices.Clone(f.others), func(name string) bool { return other(filepath.Join(f.path, name)) })
	kept.total = len(kept.images)
	for _, inner := range f.folders {
		if inner = v.prune(inner, image, other); !other(inner.path) {
			kept.folders, kept.total = append(kept.folders, inner), kept.total+inner.total
		}
	}
	kept.emptied = f.emptied || f.total > 0 && kept.total == 0
	return kept
}

// omits reports whether a row is about a file that is left out. image is an index, or labels.Missing.
func (v *inventory) omits(cell string, image int) bool {
	if image != labels.Missing {
		return v.omitted[v.index.images[image].path]
	}
	x := &v.at.tree.excluded
	return x.has(tidy(cell)) || x.archives
}

// walk yields f and the folders below it, each before those that it holds.
func (f *folder) walk(yield func(*folder) bool) { f.visit(yield) }

func (f *folder) visit(yield func(*folder) bool) bool {
	return yield(f) && !slices.ContainsFunc(f.folders, func(inner *folder) bool { return !inner.visit(yield) })
}

// imagePaths yields the images in and below f, in the order that they have in a class.
func (f *folder) imagePaths() iter.Seq[string] {
	return func(yield func(string) bool) {
		f.visit(func(f *folder) bool {
			return !slices.ContainsFunc(f.images, func(name string) bool { return !yield(filepath.Join(f.path, name)) })
		})
	}
}

// byPath returns f and the folders below it.
func (f *folder) byPath() map[string]*folder {
	all := map[string]*folder{}
	for inner := range f.walk {
		all[inner.path] = inner
	}
	return all
}

// full returns the path by which a file is opened.
func (v *inventory) full(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return v.at.join(path)
}

// locate finds what a flag names: a path in the set's folder or from the working directory, or else
// patterns. The results are below the set's folder, or absolute.
func (v *inventory) locate(want string) ([]string, error) {
	path := v.full(want)
	_, err := v.at.tree.Stat(path)
	if err != nil {
		path = want
		_, err = v.at.tree.Stat(path)
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil, err
	} else if err != nil {
		if paths := v.matching(want); paths != nil {
			return paths, nil
		}
		return nil, errors.New("there is no such file")
	}
	root, errRoot := filepath.Abs(v.at.path)
	path, err = filepath.Abs(v.at.tree.shown(path))
	if below, errBelow := filepath.Rel(root, path); errBelow == nil && filepath.IsLocal(below) {
		path = below
	}
	return []string{path}, cmp.Or(errRoot, err)
}

// matching returns the outermost folders, archives and files other than images that patterns match. It
// returns nil if one of the patterns matches nothing.
func (v *inventory) matching(patterns string) []string {
	globs, _ := parseGlobs(patterns) // what is no pattern matches nothing
	var paths []string
	for _, g := range globs {
		before := len(paths)
		for f := range v.top.walk {
			names := f.others
			if m := v.at.tree.mounts[v.at.join(f.path)]; m != nil && f.path != "" {
				names = append(slices.Clip(names), filepath.Join("..", filepath.Base(m.file)))
			}
			for _, name := range append([]string{""}, names...) {
				if path := g.reach(filepath.Join(f.path, name)); path != "" {
					paths = append(paths, filepath.Join(filepath.Dir(path), filepath.Base(v.at.tree.shown(v.full(path)))))
				}
			}
		}
		if len(paths) == before {
			return nil
		}
	}
	slices.SortFunc(paths, listedFirst)
	return slices.Compact(paths)
}
