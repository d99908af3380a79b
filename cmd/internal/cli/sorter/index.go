package sorter

import (
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/digest"
	"convoy/internal/runs/protected"
	"convoy/internal/system/failure"
	"convoy/internal/system/paths"
)

// An index finds earlier copies by their content. It reads a file at most once, and only if an image
// has the same size, so a large training set costs little more than its listing.
type index struct {
	taken     map[string]bool               // the paths of the listed files, and of the new copies
	unread    map[int64][]string            // paths by size
	unclaimed map[digest.Sum]map[string]int // the number of files by content and by folderOf
}

// scan lists the files below the folder, and removes the temporary files of killed processes. An input
// there has originals, not copies, unless it is in a class's folder.
func (s *Sorter) scan(inputs []string) error {
	s.index = index{taken: map[string]bool{}, unread: map[int64][]string{}, unclaimed: map[digest.Sum]map[string]int{}}
	originals := map[string]bool{}
	for _, input := range inputs {
		place, err := protected.Resolve(input)
		if inner, inside := s.within(place); err == nil && inside && inner != "." && !s.isClass[s.folderOf(inner)] {
			originals[inner] = true
		}
	}
	return s.scanFolder(".", originals)
}

// scanFolder does not use fs.WalkDir, which refuses names that are not UTF-8.
func (s *Sorter) scanFolder(dir string, originals map[string]bool) error {
	entries, err := readDir(s.root, dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // the user may be moving folders
		return failure.Usagef("look for earlier copies in %s: %w: make it readable, or sort into another folder", s.shown(dir), cause(err))
	}
	for _, e := range entries {
		switch path := filepath.Join(dir, e.Name()); {
		case originals[path]:
		case e.IsDir() && !paths.IsJunk(e.Name(), true):
			if err := s.scanFolder(path, originals); err != nil {
				return err
			}
		case !e.Type().IsRegular():
		case strings.HasPrefix(e.Name(), tempPrefix):
			_ = s.root.Remove(path) // if its process is alive, that writes it again
		default:
			if info, err := e.Info(); err == nil {
				s.index.taken[path] = true
				s.index.unread[info.Size()] = append(s.index.unread[info.Size()], path)
			}
		}
	}
	return nil
}

func readDir(root *os.Root, name string) ([]fs.DirEntry, error) {
	dir, err := root.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = dir.Close() }() // only read
	return dir.ReadDir(-1)
}

// claim returns the folders that have an image's copies: at most as many as it wants, and the wanted
// ones first. A file counts for only one image, so identical originals each get their copy.
func (s *Sorter) claim(size int64, sum digest.Sum, wanted []string) (found []string) {
	x := s.index
	for _, path := range x.unread[size] {
		if content, ok := sumOf(s.root, path, size); ok {
			if x.unclaimed[content] == nil {
				x.unclaimed[content] = map[string]int{}
			}
			x.unclaimed[content][s.folderOf(path)]++
		}
	}
	delete(x.unread, size)
	counts := x.unclaimed[sum]
	take := func(folder string) {
		if counts[folder] == 0 || slices.Contains(found, folder) {
			return
		}
		found = append(found, folder)
		if counts[folder]--; counts[folder] == 0 {
			delete(counts, folder)
		}
	}
	for _, folder := range wanted {
		take(folder)
	}
	for folder := range counts {
		if len(found) == len(wanted) {
			break
		}
		take(folder)
	}
	return found
}

// sumOf returns the digest of a file, if that is regular, has this size and can be read.
func sumOf(root *os.Root, path string, size int64) (sum digest.Sum, ok bool) {
	if info, err := root.Lstat(path); err != nil || !info.Mode().IsRegular() || info.Size() != size {
		return sum, false
	}
	file, err := root.Open(path)
	if err != nil {
		return sum, false
	}
	defer func() { _ = file.Close() }() // only read
	hash := sha256.New()
	_, err = io.Copy(hash, file)
	return digest.Sum(hash.Sum(nil)), err == nil
}
