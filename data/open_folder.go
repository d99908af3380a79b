package data

import (
	"os"
	"path/filepath"
	"strings"

	"convoy/data/internal/archive"
	"convoy/data/internal/formats"
)

// OpenFolder calls Open for a folder whose set has no given name. An imported
// set has its own name. Other files get DefaultName.
func OpenFolder(dir string) (*Set, error) {
	name, err := FolderName(dir)
	if err != nil {
		return nil, err
	}
	return Open(name, dir)
}

// FolderName returns the name that OpenFolder gives the set in dir.
func FolderName(dir string) (string, error) {
	if !IsImported(dir) {
		return DefaultName(dir, FormatAuto), nil
	}
	m, err := importedManifest(dir)
	return m.Name, err
}

// DefaultName returns the name of the set in dir if the user gives none:
// cifar10, cifar100 or the name of the folder, or of the file without its ending.
func DefaultName(dir, format string) string {
	if found := formats.Detect(dir, format); found == FormatCIFAR10 || found == FormatCIFAR100 {
		return found
	}
	if full, err := filepath.Abs(dir); err == nil {
		dir = full
	}
	if info, err := os.Stat(dir); err == nil && !info.IsDir() { // mnist.npz becomes mnist
		stem, isArchive := archive.Stem(dir)
		dir = stem
		if !isArchive {
			dir = strings.TrimSuffix(dir, filepath.Ext(dir))
		}
	}
	return nameOf(filepath.Base(dir))
}

// nameOf derives a set's name from a folder's name: in lower case, with a dash
// for every invalid character.
func nameOf(folder string) string {
	name := strings.Map(func(r rune) rune {
		if validName(string(r)) {
			return r
		}
		return '-'
	}, strings.ToLower(folder))
	name = strings.Trim(name[:min(len(name), 64)], "-")
	if name == "" || Builtin(name) {
		return "folder"
	}
	return name
}
