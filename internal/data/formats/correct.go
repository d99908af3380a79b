package formats

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"convoy/internal/data/examples"
	"convoy/internal/data/tree"
	"convoy/internal/formats/corrections"
	"convoy/internal/system/paths"
)

// This file finds the tables of corrections of a job's data set, without opening the set. Evaluations and
// the web UI use it, so they read and write the tables that the next run reads.

// IsFromPython reports whether a job's data.dir is a file of examples, as the Python package writes it.
func IsFromPython(dir string) bool { return examples.HasEnding(dir) }

// CorrectionTables is corrections.Around for any value of data.dir.
func CorrectionTables(dir, named string) ([]*corrections.Table, error) {
	if !IsFromPython(dir) {
		return corrections.Around(dir, named)
	}
	list, err := listIn(dir)
	if errors.Is(err, errDeleted) { // a named table can still have the examples' names
		return corrections.Around(dir, named)
	} else if err != nil {
		return nil, err
	}
	return list.Tables(named)
}

// scratchPrefix begins the names of the Python package's temporary folders.
const scratchPrefix = "convoy-python-"

// CorrectionsPath is corrections.Of for any value of data.dir. It fails if no run would read the table.
func CorrectionsPath(dir, named string) (corrections.Place, error) {
	if !IsFromPython(dir) {
		return corrections.Of(dir, named)
	}
	list, err := listIn(dir)
	if err != nil {
		return corrections.Place{}, err
	}
	place, err := list.Place(named)
	if strings.HasPrefix(filepath.Base(filepath.Dir(place.Path)), scratchPrefix) {
		return place, errors.New("the examples are in a temporary file, and have no folder: train with convoy.train, which keeps them")
	}
	return place, err
}

// photos has the PhotoFiles of each value of data.dir, so that the web UI reads a file only once.
var photos sync.Map

// PhotoFiles returns the files of the set in dir. It has none of the images in archives, tables and S3.
func PhotoFiles(dir string) *corrections.Photos {
	known, _ := photos.LoadOrStore(dir, corrections.OnDisk(func(file string) string { return pathOf(dir, file) }))
	return known.(*corrections.Photos)
}

// PhotoIsGone reports whether an image of the set in dir had a file of its own, which is no longer at its path. all has
// the paths of the set's images.
func PhotoIsGone(ctx context.Context, dir, file string, all []string) bool {
	files := PhotoFiles(dir)
	if pathOf(dir, file) == "" || files.Has(file) {
		return false
	}
	if IsFromPython(dir) || slices.ContainsFunc(all, files.Has) {
		return true
	}
	// Either all images have moved, or they are in archives, tables or an imported set.
	t := tree.New(nil)
	defer func() { _ = t.Close() }() // nothing was written
	if root, err := t.LocationOf(dir); err != nil || len(tree.ArchivesIn(root, 2*tree.MaxWrappers)) > 0 {
		return false
	}
	_, found, _ := detect(ctx, t, dir, Auto)
	return found.Name == folderFormat.Name
}

// pathOf returns the path of an image's own file, or "".
func pathOf(dir, file string) string {
	if IsFromPython(dir) {
		list, err := listIn(dir)
		if err != nil {
			return ""
		}
		return list.Source(file)
	}
	if info, err := os.Stat(dir); err == nil && !info.IsDir() {
		if _, packed := paths.ArchiveStem(info.Name()); packed {
			return ""
		}
		dir = filepath.Dir(dir)
	}
	return filepath.Join(dir, file)
}

var errDeleted = errors.New("the file in which Python has listed the examples is not on this machine: give convoy.train the data again")

// last has the list that was read last. The web UI asks again and again, and an index may be long.
var last struct {
	sync.Mutex
	path string
	info os.FileInfo
	list *corrections.List
}

func listIn(path string) (*corrections.List, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, errDeleted
	}
	last.Lock()
	defer last.Unlock()
	if path == last.path && info.Size() == last.info.Size() && info.ModTime().Equal(last.info.ModTime()) {
		return last.list, nil
	}
	files := tree.New(nil)
	defer func() { _ = files.Close() }() // nothing was written
	file, err := examples.Open(files, path)
	if err != nil {
		return nil, err
	}
	last.path, last.info, last.list = path, info, file.Corrections()
	return last.list, nil
}
