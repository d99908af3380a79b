package tree

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"convoy/data/imagefile"
	"convoy/internal/system/junkfiles"
)

// MaxTables is the number of tables in a folder. A folder with more has one for each image.
const MaxTables = 32

// HasImages reports whether a folder inside a place holds images, down to
// the given depth.
func HasImages(at Place, depth int) bool {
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

// Place is a folder that may hold a set's files, listed once. The list leaves
// out files that operating systems create. It is an fs.FS of the files below it, whose
// names need not be UTF-8.
type Place struct {
	Tree           *Tree
	Path           string
	Named          string   // the file, if the user named a file instead of its folder, else ""
	Files, Folders []string // names, in bytewise order
}

// PlaceOf lists the folder at path. If path is a file, the place holds only
// that file.
func (t *Tree) PlaceOf(path string) (Place, error) {
	info, err := t.Stat(path)
	if err != nil {
		return Place{}, fmt.Errorf("%w: name the folder that holds its files", err)
	}
	if !info.IsDir() {
		name := filepath.Base(path)
		return Place{Tree: t, Path: filepath.Dir(path), Named: name, Files: []string{name}}, nil
	}
	entries, err := t.ReadDir(path)
	if err != nil {
		return Place{}, err
	}
	at := Place{Tree: t, Path: path}
	for _, e := range entries {
		switch {
		case junkfiles.Is(e.Name(), !e.Type().IsRegular()):
		case len(t.Excluded.Globs) > 0 && t.Excluded.Has(t.Excluded.Below(at.Join(e.Name()))):
		case at.isFolder(e):
			at.Folders = append(at.Folders, e.Name())
		default:
			at.Files = append(at.Files, e.Name())
		}
	}
	return at, nil
}

func (p Place) Join(name string) string { return filepath.Join(p.Path, name) }

// Inner lists a folder of the place.
func (p Place) Inner(name string) (Place, error) { return p.Tree.PlaceOf(p.Join(name)) }

func (p Place) Open(name string) (fs.File, error) { return p.Tree.Open(p.Join(name)) }

func (p Place) Stat(name string) (fs.FileInfo, error) { return p.Tree.Stat(p.Join(name)) }

func (p Place) ReadDir(name string) ([]fs.DirEntry, error) { return p.Tree.ReadDir(p.Join(name)) }

// isFolder reports whether e is a folder or a link to one.
func (p Place) isFolder(e fs.DirEntry) bool {
	return !e.Type().IsRegular() && p.Tree.IsFolder(p.Join(e.Name()))
}

// BesideImages reports whether images lie at a place, or in the folders beside a file that was named.
func BesideImages(at Place) bool {
	if at.Named != "" {
		around, err := at.Tree.PlaceOf(at.Path)
		return err == nil && (BesideImages(around) || HasImages(around, MaxWrappers))
	}
	return slices.ContainsFunc(at.Files, imagefile.HasEnding)
}
