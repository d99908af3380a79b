package data

import (
	"context"
	"path/filepath"
	"strings"

	"convoy/internal/data/core"
	"convoy/internal/data/examples"
	"convoy/internal/data/formats"
	"convoy/internal/system/paths"
)

// OpenFolder calls Open for a folder whose set has no given name. An imported
// set has its own name. Other files get that of their folder.
func OpenFolder(dir string) (*Set, error) {
	name, err := FolderName(dir)
	if err != nil {
		return nil, err
	}
	return Open(name, dir)
}

// FolderName returns the name that OpenFolder gives the set in dir.
func FolderName(dir string) (string, error) {
	found, err := Identify(context.Background(), dir, FormatAuto)
	return found.Name, err
}

// Identity is what Identify finds.
type Identity struct {
	Name     string // an imported set's own, or else that of its format or its folder
	Imported bool
}

// Identify names the set in dir, whose files have one of the formats unless it is imported. Unlike
// IsImported, it reports that an s3:// address cannot be read, and it ends with ctx.
func Identify(ctx context.Context, dir, format string) (found Identity, err error) {
	if found.Imported, err = isImported(ctx, dir); err != nil {
		return found, err
	}
	if !found.Imported {
		found.Name, err = defaultName(ctx, dir, format)
		return found, err
	}
	f, err := readImported(ctx, dir, "")
	if err != nil {
		return found, err
	}
	found.Name = f.Manifest.Name
	return found, f.Files.Close()
}

// defaultName returns the name of the set in dir if the user gives none:
// cifar10, cifar100 or the name of the folder, or of the file without its ending.
func defaultName(ctx context.Context, dir, format string) (string, error) {
	found, isFile, err := formats.Detect(ctx, dir, format)
	if found == FormatCIFAR10 || found == FormatCIFAR100 {
		return found, err
	}
	if full, err := filepath.Abs(dir); err == nil { // an address keeps its last part
		dir = full
	}
	if isFile && examples.HasEnding(dir) {
		dir = examples.SetName(dir)
	} else if isFile { // mnist.npz becomes mnist
		stem, isArchive := paths.ArchiveStem(dir)
		dir = stem
		if !isArchive {
			dir = strings.TrimSuffix(dir, filepath.Ext(dir))
		}
	}
	return nameOf(filepath.Base(dir)), err
}

// nameOf derives a set's name from a folder's name: in lower case, with a dash
// for every invalid character.
func nameOf(folder string) string {
	name := strings.Map(func(r rune) rune {
		if core.ValidName(string(r)) {
			return r
		}
		return '-'
	}, strings.ToLower(folder))
	name = strings.Trim(name[:min(len(name), 64)], "-")
	if name == "" || core.Builtin(name) {
		return "folder"
	}
	return name
}
