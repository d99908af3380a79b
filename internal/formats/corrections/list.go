package corrections

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/lists"
)

// A List is a data set without a folder: its images are files anywhere on this machine, or have no file. It
// uses the tables in all folders above its files, and a table of its own.
type List struct {
	own      string
	byName   map[string]Image // by Key
	bySource map[string]Image // likewise
	folders  []string         // above the files, the outermost first
	common   string           // the innermost folder that has all images, or ""
	// If the folders are the classes by other names, such as cat for the label 0, tables use the folders' names.
	// So a table means the same for the list and for its folder.
	classOf, folderOf map[string]string
}

// An Image is an example of a List.
type Image struct {
	Name   string // in the data set
	Source string // the clean, absolute path of its file, or ""
	Class  string // "" unless each image of the set has one class
}

// NewList returns the list of some images. own is the path of its own table.
func NewList(own string, images []Image) *List {
	l := &List{own: own, byName: map[string]Image{}, bySource: map[string]Image{}}
	below := map[string]int{} // images, by folder
	for _, m := range images {
		l.byName[Key(m.Name)] = m
		if m.Source != "" {
			l.bySource[Key(m.Source)] = m
			for _, folder := range foldersAbove(m.Source) {
				below[folder]++
			}
		}
	}
	l.folders = slices.SortedFunc(maps.Keys(below), func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) })
	for _, folder := range l.folders {
		if below[folder] == len(images) && folder != filepath.Dir(folder) {
			l.common = folder
		}
	}
	l.classOf, l.folderOf = classFolders(images)
	return l
}

// Source returns the path of an image's file, or "".
func (l *List) Source(name string) string { return l.byName[Key(name)].Source }

// foldersAbove returns the innermost first.
func foldersAbove(path string) (folders []string) {
	for path != filepath.Dir(path) {
		path = filepath.Dir(path)
		folders = append(folders, path)
	}
	return folders
}

// classFolders returns nil unless classes and the names of the images' folders correspond one to one.
func classFolders(images []Image) (classOf, folderOf map[string]string) {
	classOf, folderOf = map[string]string{}, map[string]string{}
	for _, m := range images {
		if m.Source == "" || m.Class == "" {
			return nil, nil
		}
		folder := clean(filepath.Base(filepath.Dir(m.Source)))
		if cmp.Or(classOf[folder], m.Class) != m.Class || cmp.Or(folderOf[m.Class], folder) != folder {
			return nil, nil
		}
		classOf[folder], folderOf[m.Class] = m.Class, folder
	}
	return classOf, folderOf
}

// Tables is Around for a list. Its own table comes first.
func (l *List) Tables(named string) (tables []*Table, _ error) {
	if named == None {
		return nil, nil
	} else if named != "" {
		return l.namedTable(named)
	}
	found := lists.Map(l.folders, func(folder string) string { return filepath.Join(folder, FileName) })
	for _, path := range slices.Insert(found, 0, l.own) {
		if _, err := os.Stat(path); err != nil {
			continue
		}
		switch t, err := l.placeAt(path, false).open(); {
		case errors.Is(err, fs.ErrPermission) && path != l.own && !isBelow(path, l.common): // another user's
		case err != nil:
			return nil, err
		case len(t.byFile) > 0:
			tables = append(tables, t)
		}
	}
	return tables, nil
}

func (l *List) namedTable(named string) ([]*Table, error) {
	p, err := l.Place(named)
	if err != nil {
		return nil, err
	}
	t, err := p.open()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, missingTable(p.Path)
	} else if err != nil {
		return nil, err
	}
	return []*Table{t}, nil
}

// Place is Of for a list: a table that can name all images, and that no other table overrules.
func (l *List) Place(named string) (Place, error) {
	if named == None {
		return Place{}, errNone
	} else if named != "" {
		path, err := filepath.Abs(named)
		return l.placeAt(path, true), err
	} else if l.common == "" {
		return l.placeAt(l.own, false), nil
	}
	tables, err := l.Tables("")
	if len(tables) > 0 && (tables[0].Path == l.own || !isBelow(tables[0].Path, l.common)) {
		return l.placeAt(tables[0].Path, false), nil
	}
	return l.placeAt(filepath.Join(l.common, FileName), false), err
}

func (l *List) placeAt(table string, named bool) Place {
	return Place{table, listScope{l, filepath.Dir(table), named || table == l.own, filepath.Base(table) == FileName}, cmp.Or(l.common, l.own)}
}

func isBelow(path, folder string) bool {
	rest, err := filepath.Rel(folder, path)
	return err == nil && filepath.IsLocal(rest)
}

// A listScope relates a table to a List.
type listScope struct {
	*List
	folder   string // the table's
	chosen   bool   // the table is the list's own, or the user has named it
	ofFolder bool   // it has the FileName
}

func (s listScope) borrowed() bool { return !s.chosen }

// inSet passes over the files that exist but are not listed, since a list is often a part of its folder.
func (s listScope) inSet(cell string) string {
	file := Key(cell)
	path := filepath.Join(s.folder, file)
	if whole := strings.TrimSpace(cell); filepath.IsAbs(whole) {
		path = filepath.Clean(whole)
	}
	paths := []string{path}
	if s.chosen && s.common != "" { // its paths may start at the set's folder
		for _, folder := range slices.Insert(foldersAbove(s.common), 0, s.common) {
			paths = append(paths, filepath.Join(folder, file))
		}
	}
	for _, path := range paths {
		if m, listed := s.bySource[Key(path)]; listed {
			return Key(m.Name)
		} else if _, err := os.Lstat(path); err == nil {
			return ""
		}
		if m, named := s.byName[file]; named && (s.chosen || isBelow(m.Source, s.folder)) { // as in suspects.csv
			return file
		}
	}
	if s.chosen || isBelow(path, s.common) {
		return Key(path) // of no image, which causes a warning
	}
	return ""
}

func (s listScope) cellOf(file string) string {
	source := s.byName[Key(file)].Source
	if isBelow(source, s.folder) {
		source, _ = filepath.Rel(s.folder, source)
	}
	return cmp.Or(filepath.ToSlash(source), file)
}

func (s listScope) classIn(cell string) string {
	if _, isClass := s.folderOf[cell]; isClass && !s.ofFolder {
		return cell
	}
	return cmp.Or(s.classOf[clean(cell)], cell)
}

func (s listScope) classCell(class string) string {
	if !s.ofFolder {
		return class
	}
	return cmp.Or(s.folderOf[class], class)
}
