package tree

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"convoy/internal/data/imagefile"
	"convoy/internal/system/paths"
)

// MaxTables is the number of tables in a folder. A folder with more has one for each image.
const MaxTables = 32

// HasImages reports whether a folder inside a location holds images, down to
// the given depth.
func HasImages(at Location, depth int) bool {
	if depth == 0 {
		return false
	}
	return slices.ContainsFunc(at.Folders, func(name string) bool {
		inner, err := at.Inner(name)
		return err == nil && (slices.ContainsFunc(inner.Files, imagefile.HasEnding) || HasImages(inner, depth-1))
	})
}

// MaxWrappers is the number of levels below the named folder in which a set is
// searched, as in data/MNIST/raw. MaxWrapped is the number of folders among
// which it is searched; more folders are classes.
const (
	MaxWrappers = 3
	MaxWrapped  = 16
)

// Location is a folder that may hold a set's files, listed once. The list leaves
// out files that operating systems create. It is an fs.FS of the files below it, whose
// names need not be UTF-8.
type Location struct {
	Tree           *Tree
	Path           string
	Named          string   // the file, if the user named a file instead of its folder, else ""
	Files, Folders []string // names, in bytewise order
}

// LocationOf lists the folder at path. If path is a file, the location holds only
// that file.
func (t *Tree) LocationOf(path string) (Location, error) {
	info, err := t.Stat(path)
	if err != nil {
		return Location{}, fmt.Errorf("%w: name the folder that holds its files", err)
	}
	if !info.IsDir() {
		name := filepath.Base(path)
		return Location{Tree: t, Path: filepath.Dir(path), Named: name, Files: []string{name}}, nil
	}
	entries, err := t.ReadDir(path)
	if err != nil {
		return Location{}, err
	}
	at := Location{Tree: t, Path: path}
	for _, e := range entries {
		switch {
		case paths.IsJunk(e.Name(), !e.Type().IsRegular()):
		case len(t.Excluded.Globs) > 0 && t.Excluded.Has(t.Excluded.Below(at.Join(e.Name()))):
		case at.isFolder(e):
			at.Folders = append(at.Folders, e.Name())
		default:
			at.Files = append(at.Files, e.Name())
		}
	}
	return at, nil
}

func (p Location) Join(name string) string { return filepath.Join(p.Path, name) }

// Inner lists a folder of the location.
func (p Location) Inner(name string) (Location, error) { return p.Tree.LocationOf(p.Join(name)) }

func (p Location) Open(name string) (fs.File, error) { return p.Tree.Open(p.Join(name)) }

func (p Location) Stat(name string) (fs.FileInfo, error) { return p.Tree.Stat(p.Join(name)) }

func (p Location) ReadDir(name string) ([]fs.DirEntry, error) { return p.Tree.ReadDir(p.Join(name)) }

// isFolder reports whether e is a folder or a link to one.
func (p Location) isFolder(e fs.DirEntry) bool {
	return !e.Type().IsRegular() && p.Tree.IsFolder(p.Join(e.Name()))
}

// HasPassed reports whether files of at least this standing lie at a location, or in its folders down to
// the given depth. It opens only a few files of a few folders.
func HasPassed(at Location, least imagefile.Standing, depth int) bool {
	if at.Named != "" {
		around, err := at.Tree.LocationOf(at.Path)
		around.Files = slices.DeleteFunc(around.Files, func(name string) bool { return name == at.Named })
		return err == nil && HasPassed(around, least, MaxWrappers)
	}
	const opened = 4
	for i := 0; i < len(at.Files); i += 1 + len(at.Files)/opened {
		name := at.Files[i]
		if imagefile.HasEnding(name) || !at.Tree.IsFile(at.Join(name)) { // opening a pipe would wait
			continue
		} else if kind := imagefile.Recognise(at.Open, name); kind.Standing >= least && kind.Standing != imagefile.Usual {
			return true
		}
	}
	return slices.ContainsFunc(at.Files, imagefile.HasFurtherEnding) || depth > 0 && slices.ContainsFunc(at.Folders[:min(len(at.Folders), opened)], func(name string) bool {
		inner, err := at.Inner(name)
		return err == nil && HasPassed(inner, least, depth-1)
	})
}

// BesideAnyImages is BesideImages for images in any format.
func BesideAnyImages(at Location) bool {
	return BesideImages(at) || HasPassed(at, imagefile.Foreign, 0)
}

// BesideImages reports whether images lie at a location, or in the folders beside a file that was named.
func BesideImages(at Location) bool {
	if at.Named != "" {
		around, err := at.Tree.LocationOf(at.Path)
		return err == nil && (BesideImages(around) || HasImages(around, MaxWrappers))
	}
	return slices.ContainsFunc(at.Files, imagefile.HasEnding)
}
