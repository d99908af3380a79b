package rules

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/dicomfile"
	"convoy/internal/data/labels"
	"convoy/internal/data/sheet"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/notice"
	"convoy/internal/text"
	"convoy/job"
)

// inventory lists a set's files once, for all readers.
type inventory struct {
	at tree.Location
	o  tree.Request
	// top has the files to explain. It is nil until it is needed, since a Parquet file may lie among any files.
	top *tree.Folder
	*cache
	omitted      map[string]bool // the images that top lacks
	index        *imageIndex     // nil until a table needs it
	values       job.Layout      // the flags for splits that name values of a column, not paths
	splitFolders []splitFolder   // the folders that flags have named as splits
	rule         string          // the name of the one that has decided
	remarks      notice.List     // notes that hold for every reading

	skipsWorkbooks bool // see workbooks_last.go
}

// cache has what need not be read again when other flags are tried.
type cache struct {
	all     *tree.Folder               // has every file, so that a row finds the same image whatever is left out
	listed  notice.List                // the notes of listing it
	indexed *imageIndex                // of all
	sheets  map[[4]string]*sheet.Table // by path, and the flags that help to find the header
	joined  map[string]int             // the number of sidecars in each table that was made of them

	books        map[string]*book // by path
	hasWorkbooks bool             // one has been skipped

	wider *cache // of the same files with the further images; nil until it is needed
	// subjects has the DICOM files among the images of all, by path.
	subjects map[string]dicomfile.Subject
}

func newInventory(at tree.Location, o tree.Request) *inventory {
	return &inventory{at: at, o: o, cache: &cache{sheets: map[[4]string]*sheet.Table{}, joined: map[string]int{}, books: map[string]*book{}}}
}

// with returns a new inventory of the same files, with more flags.
func (v *inventory) with(add reading.Reading) *inventory {
	return &inventory{at: v.at, o: withFlags(v.o, add), cache: v.cache}
}

func withFlags(o tree.Request, add reading.Reading) tree.Request {
	r := o.Given().With(add)
	o.Table, o.Layout, o.SkipBroken = r.Table, r.Layout, o.SkipBroken || add.SkipBroken
	return o
}

// list lists the set's folder, once.
func (v *inventory) list(ctx context.Context) (err error) {
	if v.top != nil {
		return nil
	} else if v.all == nil {
		if v.all, v.listed, err = tree.ListFolder(ctx, v.at, v.o.Begin(dataset.StageList, 0)); err != nil {
			v.all = nil
			return err
		}
	}
	v.remarks = slices.Clone(v.listed)
	v.top, v.omitted = v.all, map[string]bool{}
	if x := &v.at.Tree.Excluded; len(x.Globs) > 0 {
		v.top = v.prune(v.all, x.Has, x.Has)
	}
	if len(v.omitted) > 0 {
		v.remarks = append(v.remarks, notice.Detailf("excluded_by_flag", "--exclude leaves out %s", text.NumberOf(len(v.omitted), "image")))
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

func (v *inventory) prune(f *tree.Folder, image, other func(path string) bool) *tree.Folder {
	kept := &tree.Folder{Path: f.Path, Name: f.Name, Kinds: f.Kinds, Unsorted: f.Unsorted, Err: f.Err}
	for _, name := range f.Images {
		if path := filepath.Join(f.Path, name); image(path) {
			v.omitted[path] = true
		} else {
			kept.Images = append(kept.Images, name)
		}
	}
	kept.Others = slices.DeleteFunc(slices.Clone(f.Others), func(name string) bool { return other(filepath.Join(f.Path, name)) })
	kept.Total = len(kept.Images)
	for _, inner := range f.Folders {
		if inner = v.prune(inner, image, other); !other(inner.Path) {
			kept.Folders, kept.Total = append(kept.Folders, inner), kept.Total+inner.Total
		}
	}
	kept.Emptied = f.Emptied || f.Total > 0 && kept.Total == 0
	return kept
}

// omits reports whether a row is about a file that is left out. image is an index, or labels.Missing.
func (v *inventory) omits(cell string, image int) bool {
	if image != labels.Missing {
		return v.omitted[v.index.images[image].path]
	}
	x := &v.at.Tree.Excluded
	return x.Has(tidy(cell)) || x.Archives
}

// full returns the path by which a file is opened.
func (v *inventory) full(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return v.at.Join(path)
}

// locate finds what a flag names: a path in the set's folder or from the working directory, or else
// patterns. The results are below the set's folder, or absolute.
func (v *inventory) locate(want string) ([]string, error) {
	path := v.full(want)
	_, err := v.at.Tree.Stat(path)
	if err != nil {
		path = want
		_, err = v.at.Tree.Stat(path)
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil, err
	} else if err != nil {
		if paths := v.matching(want); paths != nil {
			return paths, nil
		}
		return nil, errors.New("there is no such file")
	}
	root, errRoot := filepath.Abs(v.at.Path)
	path, err = filepath.Abs(v.at.Tree.Shown(path))
	if below, errBelow := filepath.Rel(root, path); errBelow == nil && filepath.IsLocal(below) {
		path = below
	}
	return []string{path}, cmp.Or(errRoot, err)
}

// matching returns the outermost folders, archives and files other than images that patterns match. It
// returns nil if one of the patterns matches nothing.
func (v *inventory) matching(patterns string) []string {
	globs, _ := tree.ParseGlobs(patterns) // what is no pattern matches nothing
	var paths []string
	for _, g := range globs {
		before := len(paths)
		for f := range v.top.Walk {
			names := f.Others
			if m := v.at.Tree.Mounts[v.at.Join(f.Path)]; m != nil && f.Path != "" {
				names = append(slices.Clip(names), filepath.Join("..", filepath.Base(m.File)))
			}
			for _, name := range append([]string{""}, names...) {
				if path := g.Reach(filepath.Join(f.Path, name)); path != "" {
					paths = append(paths, filepath.Join(filepath.Dir(path), filepath.Base(v.at.Tree.Shown(v.full(path)))))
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

// openNamed shows the archives that a flag names as folders, even beside unpacked images.
func (v *inventory) openNamed(ctx context.Context, want string) error {
	t := v.at.Tree
	globs, _ := tree.ParseGlobs(want) // it may be a path, and no pattern
	for _, file := range tree.ArchivesIn(v.at, tree.MaxWrappers) {
		named := file == v.full(want) || file == filepath.Clean(want) || slices.ContainsFunc(globs, func(g tree.Glob) bool { return g.Reach(t.Excluded.Below(file)) != "" })
		if !named || t.Shown(file) != file {
			continue
		}
		shown, err := t.PathFor(file)
		if err == nil {
			err = t.Mount(ctx, file, shown)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
