package tree

import (
	"context"
	"fmt"
	"io/fs"
	"iter"
	"path/filepath"
	"slices"

	"golang.org/x/text/unicode/norm"

	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/system/paths"
	"convoy/internal/text"
)

// Folder describes a user's folder without leftovers. Package rules decides what
// the inner folders mean.
type Folder struct {
	Path    string    // relative to the root, as on disk; "" for the root
	Name    string    // in Unicode's composed form, since macOS and Linux encode umlauts differently
	Folders []*Folder // in bytewise order of their names on disk
	Images  []string  // files that are images according to their ending or content, in the same order
	Others  []string  // other files
	// Kinds has those of Others that may be images too, by name. See Passed.
	Kinds map[string]imagefile.Kind
	// Unsorted has the paths of the images in its folders of paths.SetApartFolders, which are not among Folders.
	Unsorted []string
	Total    int   // number of images in this folder and all folders inside it
	Emptied  bool  // all its images are left out
	Err      error // why the folder cannot be listed
}

// These limits stop the search if the user named the wrong folder.
const (
	maxFolders = 1 << 20
	MaxDepth   = 32
)

// lister lists a folder and everything inside it.
type lister struct {
	ctx     context.Context
	root    Location
	folders int
	files   int
	notes   notice.List
	advance func(files int)
}

// ListFolder lists the folder root with everything inside it, and notes what it
// skipped.
func ListFolder(ctx context.Context, root Location, advance func(files int)) (*Folder, notice.List, error) {
	l := &lister{ctx: ctx, root: root, advance: advance}
	f, err := l.list("", nil)
	if err == nil {
		err = f.Err
	}
	return f, l.notes, err
}

// list lists the folder at path, relative to the root. above holds the outer
// folders.
func (l *lister) list(path string, above []fs.FileInfo) (*Folder, error) {
	f := &Folder{Path: path, Name: norm.NFC.String(filepath.Base(path))}
	if l.folders++; l.folders > maxFolders || len(above) > MaxDepth {
		return nil, fmt.Errorf("%s holds more than %d folders, or more than %d in one another: name the folder that holds the classes", l.root.Path, maxFolders, MaxDepth)
	}
	if err := l.ctx.Err(); err != nil {
		return nil, err
	}
	info, err := l.root.Stat(path)
	if err != nil {
		f.Err = err
		return f, nil
	}
	if slices.ContainsFunc(above, func(a fs.FileInfo) bool { return SameFile(a, info) }) {
		l.notes = append(l.notes, notice.Notef("link_cycle", "%s leads back to a folder around it and is not followed", path))
		return f, nil
	}
	entries, err := l.root.ReadDir(path)
	if err != nil {
		f.Err = err
		return f, nil
	}
	reach := l.root.Prefetch(len(entries), func(i int) string { // the files whose signatures are read
		e := entries[i]
		return text.If(!imagefile.HasEnding(e.Name()) && !paths.IsJunk(e.Name(), e.IsDir()), filepath.Join(path, e.Name()))
	}, HeadBytes)
	for i, e := range entries {
		reach(i)
		if paths.IsJunk(e.Name(), !e.Type().IsRegular()) {
			continue
		}
		l.advance(1)
		if l.files++; l.files%1024 == 0 {
			if err := dataset.AffordExamples(l.files, dataset.FileBytes); err != nil {
				return nil, err
			}
		}
		if err := l.entry(f, e, append(above, info)); err != nil {
			return nil, err
		}
	}
	f.Total += len(f.Images)
	f.joinPartitions()
	return f, nil
}

// entry adds the directory entry e to the folder f.
func (l *lister) entry(f *Folder, e fs.DirEntry, above []fs.FileInfo) error {
	path := filepath.Join(f.Path, e.Name())
	mode := e.Type()
	if mode&(fs.ModeSymlink|fs.ModeIrregular) != 0 { // a link, or one of Windows' reparse points
		info, err := l.root.Stat(path)
		switch {
		case err == nil:
			mode = info.Mode()
		case imagefile.HasEnding(e.Name()):
			mode = 0 // an image that cannot be read
		default:
			l.notes = append(l.notes, notice.Notef("broken_link", "the link %s leads nowhere and is not used: what it names may be on a disk that is not there", path))
			return nil
		}
	}
	switch {
	case mode.IsDir() && slices.Contains(paths.SetApartFolders, e.Name()):
		inner, err := l.list(path, above)
		if err != nil {
			return err
		}
		if found := slices.Collect(inner.Found()); found != nil {
			f.Unsorted = append(f.Unsorted, found...)
			l.notes = append(l.notes, notice.Notef("unsorted_images", "%s is not a class and is not used", path).Advise("move its images to the folders of their classes"))
		}
	case mode.IsDir():
		inner, err := l.list(path, above)
		if err != nil {
			return err
		}
		f.Folders = append(f.Folders, inner)
		f.Total += inner.Total
	case !mode.IsRegular():
		l.notes = append(l.notes, notice.Notef("special_file", "%s is a pipe, a socket or a device, not a file, and is not used", path))
	default:
		f.add(e.Name(), imagefile.Recognise(l.root.Open, path))
	}
	return nil
}

func (f *Folder) add(name string, kind imagefile.Kind) {
	if kind.Standing == imagefile.Usual {
		f.Images = append(f.Images, name)
		return
	}
	f.Others = append(f.Others, name)
	if kind.Standing == imagefile.NoImage {
		return
	} else if f.Kinds == nil {
		f.Kinds = map[string]imagefile.Kind{}
	}
	f.Kinds[name] = kind
}

// Walk yields f and the folders below it, each before those that it holds.
func (f *Folder) Walk(yield func(*Folder) bool) { f.visit(yield) }

func (f *Folder) visit(yield func(*Folder) bool) bool {
	return yield(f) && !slices.ContainsFunc(f.Folders, func(inner *Folder) bool { return !inner.visit(yield) })
}

// ImagePaths yields the images in and below f, in the order that they have in a class.
func (f *Folder) ImagePaths() iter.Seq[string] {
	return func(yield func(string) bool) {
		f.visit(func(f *Folder) bool {
			return !slices.ContainsFunc(f.Images, func(name string) bool { return !yield(filepath.Join(f.Path, name)) })
		})
	}
}

// Found yields every file in and below f that is surely an image, whether or not it can be an example.
func (f *Folder) Found() iter.Seq[string] {
	return func(yield func(string) bool) {
		f.visit(func(f *Folder) bool {
			passed := lists.Where(f.Others, func(name string) bool { return f.Kinds[name].Standing >= imagefile.Foreign })
			paths := lists.Map(slices.Concat(f.Images, passed), func(name string) string { return filepath.Join(f.Path, name) })
			return !slices.ContainsFunc(append(paths, f.Unsorted...), func(path string) bool { return !yield(path) })
		})
	}
}

// ByPath returns f and the folders below it.
func (f *Folder) ByPath() map[string]*Folder {
	all := map[string]*Folder{}
	for inner := range f.Walk {
		all[inner.Path] = inner
	}
	return all
}
