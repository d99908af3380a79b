package formats

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// maxWrappers is the number of levels below the named folder in which a set is
// searched, as in data/MNIST/raw. maxWrapped is the number of folders among
// which it is searched; more folders are classes.
const (
	maxWrappers = 3
	maxWrapped  = 16
)

// place is a folder that may hold a set's files, listed once. The list leaves
// out files that operating systems create.
type place struct {
	path           string
	named          string   // the file, if the user named a file instead of its folder, else ""
	files, folders []string // names, in bytewise order
}

// placeOf lists the folder at path. If path is a file, the place holds only
// that file.
func placeOf(path string) (place, error) {
	info, err := os.Stat(path)
	if err != nil {
		return place{}, fmt.Errorf("%w: name the folder that holds its files", err)
	}
	if !info.IsDir() {
		name := filepath.Base(path)
		return place{path: filepath.Dir(path), named: name, files: []string{name}}, nil
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return place{}, err
	}
	at := place{path: path}
	for _, e := range entries {
		switch {
		case leftover(e.Name(), !e.Type().IsRegular()):
		case isFolder(path, e):
			at.folders = append(at.folders, e.Name())
		default:
			at.files = append(at.files, e.Name())
		}
	}
	return at, nil
}

func (p place) join(name string) string { return filepath.Join(p.path, name) }

// isFolder reports whether e is a folder or a link to one.
func isFolder(dir string, e fs.DirEntry) bool {
	if e.Type().IsRegular() {
		return false
	}
	info, err := os.Stat(filepath.Join(dir, e.Name()))
	return err == nil && info.IsDir()
}

// leftovers lists names, in lower case, of files and folders that operating
// systems, network disks, synchronisation and other tools create next to a
// user's files.
var leftovers = []string{
	// Windows
	"thumbs.db", "thumbs.db:encryptable", "ehthumbs.db", "ehthumbs_vista.db", "desktop.ini", "$recycle.bin",
	"recycler", "recycled", "system volume information", "found.000", "found.001", "found.002", "autorun.inf", "$windows.~bt",
	// macOS
	"__macosx", "icon\r", "network trash folder", "temporary items", "thevolumesettingsfolder", "_ds_store",
	// Linux, and network disks of Synology, QNAP and others
	"lost+found", "@eadir", "#recycle", "#snapshot", "@recycle", "@recently-snapshot", "@tmp", "@__thumb", "@sharebin", "@synoresource", "~snapshot",
	// synchronisation
	"onedrivetemp", "_gsdata_", "_vti_cnf",
	// pictures and cameras
	"picasa.ini", "zbthumbnail.info", "canonmsc",
	// notebooks and programs
	"__pycache__", "node_modules", "cvs", "paxheader", "paxheaders",
}

// halfEndings lists the endings of incomplete files and of editors' backups.
var halfEndings = []string{"~", ".part", ".partial", ".crdownload", ".download", ".tmp", ".temp"}

// leftover reports whether a file or folder with this name cannot be an
// intended part of a data set. Names that start with a dot are hidden.
func leftover(name string, isFolder bool) bool {
	small := strings.ToLower(name)
	return strings.HasPrefix(small, ".") || strings.HasPrefix(small, "~$") || slices.Contains(leftovers, small) ||
		!isFolder && slices.ContainsFunc(halfEndings, func(end string) bool { return strings.HasSuffix(small, end) })
}
