package audience

import (
	"io/fs"
	"os"
	"path/filepath"

	"convoy/internal/formats/rundir"
	"convoy/internal/system/paths"
)

// Unknown stands for a source whose readers are not known, such as a cluster's data set. It is private.
const Unknown = "\x00"

// For returns the audience of an output that will be written at a path: the accounts that can reach and read
// all sources. It reads the permissions of every file in a source that is a folder, and follows links.
//
//   - A source that is not on this machine, such as an s3:// address, is private. Empty names are ignored.
//   - The folders above both a source and the output restrict both alike, and so do not count.
//   - Hidden files, and the entries of runs inside a source, are not data and do not count.
func For(output string, sources ...string) Audience {
	s := survey{output: resolved(output), entered: map[string]bool{}, listed: map[string]bool{}}
	for dir := filepath.Dir(s.output); !s.entered[dir]; dir = filepath.Dir(dir) {
		s.entered[dir] = true
	}
	for _, source := range sources {
		if source != "" && !s.readers.IsOwner() {
			s.addSource(source)
		}
	}
	return s.readers
}

// A survey intersects the readers of files. It stops as soon as only the owner is left.
type survey struct {
	output  string
	readers Audience
	entered map[string]bool // the folders whose permission to enter needs no further look
	listed  map[string]bool // the folders whose files are counted, so that a cycle of links ends
}

// resolved returns an absolute path without links. Its end need not exist.
func resolved(path string) string {
	if existing, err := filepath.EvalSymlinks(path); err == nil {
		path = existing
	} else if parent := filepath.Dir(filepath.Clean(path)); parent != filepath.Clean(path) {
		return filepath.Join(resolved(parent), filepath.Base(path))
	}
	if filepath.IsAbs(path) {
		return path
	}
	workingDir, _ := os.Getwd() // without it the path stays relative, and shares no folder with another
	workingDir, _ = filepath.EvalSymlinks(workingDir)
	return filepath.Join(workingDir, path)
}

func (s *survey) addSource(source string) {
	info, err := os.Stat(source)
	if err != nil {
		s.readers = Owner
		return
	}
	path := resolved(source)
	for dir := filepath.Dir(path); !s.entered[dir]; dir = filepath.Dir(dir) {
		s.entered[dir] = true
		if above, err := os.Stat(dir); err == nil {
			s.readers = s.readers.And(permitted(dir, above, toEnter))
		} else {
			s.readers = Owner
		}
	}
	s.add(path, info)
}

// add counts a file, or a folder with all that is in it. path has no links.
func (s *survey) add(path string, info fs.FileInfo) {
	if !info.IsDir() {
		s.readers = s.readers.And(permitted(path, info, toRead))
		return
	}
	if s.listed[path] {
		return
	}
	s.listed[path] = true
	s.readers = s.readers.And(permitted(path, info, toList))
	entries, err := os.ReadDir(path)
	if err != nil {
		s.readers = Owner
	}
	for _, e := range entries {
		if s.readers.IsOwner() {
			return
		}
		inner := filepath.Join(path, e.Name())
		if inner == s.output || paths.IsJunk(e.Name(), !e.Type().IsRegular()) || rundir.Keeper(path, e.Name()) != "" {
			continue
		}
		switch info, err := os.Stat(inner); {
		case err != nil: // a broken link, or a file that has just been removed
		case e.Type()&fs.ModeSymlink != 0:
			s.addSource(inner)
		default:
			s.add(inner, info)
		}
	}
}

// Covers reports whether only accounts of the audience can reach and list an existing folder, and so see the names of
// the files that are put there.
func (a Audience) Covers(dir string) bool {
	listers, need := Everyone, fs.FileMode(toList)
	for path := resolved(dir); ; path, need = filepath.Dir(path), toEnter {
		if info, err := os.Stat(path); err == nil {
			listers = listers.And(permitted(path, info, need))
		}
		if filepath.Dir(path) == path {
			return !a.restricted || listers.restricted && len(listers.And(a).groups) == len(listers.groups)
		}
	}
}
