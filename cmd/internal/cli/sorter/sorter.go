// Package sorter copies images into a folder for each class, for `model predict --sort-into`.
//
//   - It writes only below its folder, whatever the names and the symbolic links there.
//   - A copy appears whole or not at all, and never replaces a file.
//   - An image that the folder already has is not copied again. The content decides, not the name or
//     the place, so a copy stays where the user has moved it.
//
// The folder itself is the only record, and several processes may fill it at the same time.
// internal/system/paths names the two subfolders that data sets skip.
package sorter

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"convoy/digest"
	"convoy/internal/runs/protected"
	"convoy/internal/system/audience"
	"convoy/internal/system/failure"
	"convoy/internal/system/paths"
	"convoy/internal/system/platform"
	"convoy/internal/text"
)

// An Image is a file to copy.
type Image struct {
	Name     string // the copy gets the last element of this path
	Path     string // of the original, if that is on the disk
	Content  []byte
	Modified time.Time // zero if it is unknown

	// Classes has the indexes of the predicted classes. An unfamiliar image goes to none of them.
	Classes    []int
	Unfamiliar bool
}

// Sorted says what a Sorter has done.
type Sorted struct {
	Folder  string         `json:"folder"`
	Copied  int            `json:"copied"`
	Present int            `json:"already_there"`
	Folders []SortedFolder `json:"folders"`
}

// A SortedFolder has the number of new copies in one folder.
type SortedFolder struct {
	Name   string `json:"name"`
	Copied int    `json:"copied"`
}

// A Target is the folder to fill.
type Target struct {
	Path string // as the user named it
	// Inner is the folder below Path that gets the folders of the classes, such as a data set's training folder.
	// Images that are anywhere below Path are not copied again.
	Inner string
	// Reserved reports whether a new copy must avoid a path below Path, although no file has it. It may be nil.
	Reserved func(path string) bool
	// Readers returns who may read the copies and new folders. Nil means everyone.
	Readers func() audience.Audience
}

// A Sorter fills one folder. It is not safe for concurrent use.
type Sorter struct {
	Target
	place string // without links
	root  *os.Root
	link  func(from, to string) error // root.Link; tests replace it

	rules   nameRules
	classes []string        // the folder of each class
	isClass map[string]bool // by folder

	index     index
	originals map[string]bool // the resolved paths that Add has seen
	numbered  map[string]int  // how many alternatives to a path are known to be taken

	copies          map[string]int // by folder
	copied, present int            // images
}

// Check creates the folder if it is missing, and returns the name of each class's folder in it. Call it
// before the long work: it fails if the copies cannot be written there.
func Check(to Target, classes []string) ([]string, error) {
	s, err := create(to, classes)
	if err != nil {
		return nil, err
	}
	return s.classes, s.Close()
}

// Open repeats Check, and lists the folder's files. inputs are the paths that the images come from.
// Close the result after use.
func Open(to Target, classes, inputs []string) (*Sorter, error) {
	s, err := create(to, classes)
	if err != nil {
		return nil, err
	}
	if err := s.scan(inputs); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func create(to Target, classes []string) (_ *Sorter, err error) {
	s := &Sorter{Target: to, isClass: map[string]bool{}, originals: map[string]bool{}, numbered: map[string]int{}, copies: map[string]int{}}
	s.Inner = filepath.Clean(s.Inner)
	if s.Readers == nil {
		s.Readers = func() audience.Audience { return audience.Everyone }
	}
	if s.place, err = protected.Resolve(to.Path); err == nil {
		err = s.makeTopFolder()
	}
	if err == nil {
		s.root, err = os.OpenRoot(s.place)
	}
	if err != nil {
		return nil, s.unwritable(".", err)
	}
	s.link = s.root.Link
	if err := s.nameFolders(classes); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// makeTopFolder leaves an existing folder as it is, because that may be a shared data set.
func (s *Sorter) makeTopFolder() error {
	if _, err := os.Stat(s.place); err == nil {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(s.place), 0o777); err != nil {
		return err
	}
	if err := s.Readers().Mkdir(s.place); !errors.Is(err, fs.ErrExist) { // another process may have been faster
		return err
	}
	return nil
}

// Close releases the folder.
func (s *Sorter) Close() error { return s.root.Close() }

// nameFolders gives each class its folder, and checks those that exist.
func (s *Sorter) nameFolders(classes []string) error {
	if err := s.checkFolder(s.Inner); err != nil {
		return err
	}
	entries, err := readDir(s.root, s.Inner)
	if err == nil {
		s.rules, err = probeRules(s.root)
	}
	if err != nil {
		return s.unwritable(".", err)
	}
	var existing []string
	for _, e := range entries {
		if !e.Type().IsRegular() {
			existing = append(existing, e.Name())
		}
	}
	s.classes = s.rules.folders(classes, existing)
	for _, name := range s.classes {
		s.isClass[name] = true
	}
	for _, name := range slices.Concat(s.classes, paths.SetApartFolders) {
		name = filepath.Join(s.Inner, name)
		if err := cmp.Or(s.checkFolder(name), s.checkListers(name)); err != nil {
			return err
		}
	}
	return nil
}

// checkListers returns an error if an existing folder would show the images' names, with their predicted class, to
// accounts that cannot read the images.
func (s *Sorter) checkListers(name string) error {
	if _, err := s.root.Stat(name); err != nil || s.Readers().Covers(filepath.Join(s.place, name)) {
		return nil
	}
	return failure.Usagef("accounts that cannot read these images can list %s, and would see their names: "+
		"sort into a new folder, close this one with `chmod go= %s`, or let those accounts read the images", s.shown(name), s.shown("."))
}

func (s *Sorter) checkFolder(name string) error {
	entry, errEntry := s.root.Lstat(name)
	if errEntry == nil {
		if info, err := s.root.Stat(name); err != nil && entry.Mode()&fs.ModeSymlink != 0 {
			return failure.Usagef("%s is a link that is absolute, is broken or leads out of %s: replace it with a folder, or sort into another folder", s.shown(name), s.shown("."))
		} else if err == nil && !info.IsDir() {
			return failure.Usagef("%s is not a folder, and the copies need that name: rename it, or sort into another folder", s.shown(name))
		}
	}
	return protected.CheckFolder(filepath.Join(s.place, name))
}

// Add copies an image to its folders, unless it is already there.
func (s *Sorter) Add(m Image) error {
	if s.needsNoCopy(m.Path) {
		s.present++
		return nil
	}
	folders, sum := s.foldersOf(m), digest.Of(m.Content)
	found := s.claim(int64(len(m.Content)), sum, folders)
	missing := slices.DeleteFunc(slices.Clone(folders), func(name string) bool { return slices.Contains(found, name) })

	// An image with several labels may lack a copy because the user has deleted it, or because a
	// process was killed between two copies. A marker tells these cases apart.
	marker := unfinishedPrefix + sum.String()[:32]
	if len(found) > 0 && !s.index.taken[marker] {
		s.present++
		return nil
	}
	marked := len(folders) > 1 || s.index.taken[marker]
	if marked {
		if err := s.root.WriteFile(marker, nil, 0o666); err != nil {
			return s.unwritable(".", err)
		}
	}
	made := false
	for _, folder := range missing {
		isNew, err := s.copy(m, sum, filepath.Join(s.Inner, folder))
		if err != nil {
			return s.unwritable(filepath.Join(s.Inner, folder, s.rules.file(m.Name, "")), err)
		}
		if isNew {
			s.copies[folder]++
			made = true
		}
	}
	if made {
		s.copied++
	} else {
		s.present++
	}
	if marked {
		_ = s.root.Remove(marker) // another process may have been faster
	}
	return nil
}

// needsNoCopy reports whether a file lies in a class's folder, or was added under another name.
func (s *Sorter) needsNoCopy(path string) bool {
	if path == "" {
		return false
	}
	place, err := protected.Resolve(path)
	if err != nil {
		return false
	}
	seen := s.originals[place]
	s.originals[place] = true
	inner, inside := s.within(place)
	isCopy := inside && (s.isClass[s.folderOf(inner)] || s.index.taken[inner])
	return seen || isCopy
}

// within returns a resolved path relative to the folder.
func (s *Sorter) within(place string) (inner string, inside bool) {
	inner, err := filepath.Rel(s.place, place)
	return inner, err == nil && filepath.IsLocal(inner)
}

// folderOf returns the name of the folder in Inner that has a path. All paths outside Inner are in "..".
func (s *Sorter) folderOf(path string) string {
	below, _ := filepath.Rel(s.Inner, path) // both are below the root
	top, _, _ := strings.Cut(below, string(filepath.Separator))
	return top
}

func (s *Sorter) foldersOf(m Image) (folders []string) {
	switch {
	case m.Unfamiliar:
		return []string{paths.UnfamiliarFolder}
	case len(m.Classes) == 0:
		return []string{paths.NoLabelFolder}
	}
	for _, class := range m.Classes {
		folders = append(folders, s.classes[class])
	}
	return folders
}

// Sorted lists the folders that have new copies, in the order of the classes.
func (s *Sorter) Sorted() Sorted {
	summary := Sorted{Folder: cmp.Or(text.If(s.Inner != ".", filepath.Join(s.Path, s.Inner)), s.Path), Copied: s.copied, Present: s.present, Folders: []SortedFolder{}}
	for _, name := range slices.Concat(s.classes, paths.SetApartFolders) {
		if n := s.copies[name]; n > 0 {
			summary.Folders = append(summary.Folders, SortedFolder{name, n})
		}
	}
	return summary
}

func (s *Sorter) shown(inner string) string { return platform.Quote(filepath.Join(s.Path, inner)) }

func (s *Sorter) unwritable(inner string, err error) error {
	remedy := "sort into a folder that can be written"
	if platform.Full(err) {
		remedy = "free some space, and repeat the command to copy the rest"
	}
	return failure.Usagef("write %s: %w: %s", s.shown(inner), cause(err), remedy)
}

// cause removes the name of a temporary file from an error.
func cause(err error) error {
	var inner error
	if e, is := errors.AsType[*fs.PathError](err); is {
		inner = e.Err
	} else if e, is := errors.AsType[*os.LinkError](err); is {
		inner = e.Err
	}
	return cmp.Or(inner, err)
}
