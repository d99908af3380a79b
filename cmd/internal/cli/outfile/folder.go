package outfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/robustio"
	"github.com/spf13/cobra"

	"convoy/internal/hub"
	"convoy/internal/runs/protected"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

// A FolderKind is an output of several files.
type FolderKind struct {
	name  string   // completes "FOLDER is not …"
	files []string // all that it can have; holds needs only the first
	holds func(folder string) bool
}

// ExportFolder is a network for timm or Transformers.
var ExportFolder = FolderKind{"a network that Convoy exported", hub.WrittenFiles, hub.IsOwnExport}

// A Folder is a place that a command may write a FolderKind to. Other files in it always stay.
type Folder struct {
	path      string // as the user named it
	kind      FolderKind
	inputs    []string
	overwrite bool
}

// ClaimFolder is Claim for a folder. The folder that contains it must exist.
func ClaimFolder(c *cobra.Command, path string, kind FolderKind, inputs ...string) (*Folder, error) {
	overwrite, err := c.Flags().GetBool(flagName)
	if err != nil {
		return nil, err
	}
	if err := protected.CheckFolder(path); err != nil {
		return nil, err
	}
	if err := CheckKept(c, path); err != nil {
		return nil, err
	}
	f := &Folder{path, kind, inputs, overwrite}
	_, stage, err := f.stage()
	if err != nil {
		return nil, err
	}
	return f, os.Remove(stage)
}

// stage checks the folder, and makes a temporary one on the same file system: in it if it exists.
func (f *Folder) stage() (place, stage string, err error) {
	place, err = protected.Resolve(f.path)
	if err != nil {
		return "", "", f.unwritable(err)
	}
	within := place
	switch info, err := os.Stat(place); {
	case errors.Is(err, fs.ErrNotExist):
		within = filepath.Dir(place)
	case err != nil:
		return "", "", f.unwritable(err)
	case !info.IsDir():
		return "", "", failure.Usagef("%s is not a folder: name a new or empty one", platform.Quote(f.path))
	default:
		if err := f.checkExisting(place, info); err != nil {
			return "", "", err
		}
	}
	if stage, err = os.MkdirTemp(within, platform.TempPrefix+"*"); err != nil {
		return "", "", f.unwritable(err)
	}
	return place, stage, nil
}

func (f *Folder) checkExisting(place string, info fs.FileInfo) error {
	name, earlier := platform.Quote(f.path), f.kind.holds(place)
	input := isAmong(info, f.inputs)
	for _, file := range f.kind.files {
		path := filepath.Join(place, file)
		if owner := protected.By(path); owner != "" {
			return failure.Usagef("%s belongs to %s: name another folder", name, owner)
		}
		old, err := os.Stat(path)
		switch {
		case err != nil:
		case !old.Mode().IsRegular():
			return failure.Usagef("%s is not a regular file: name another folder", platform.Quote(filepath.Join(f.path, file)))
		case isAmong(old, f.inputs), !earlier && liesIn(path, f.inputs):
			input = true
		case earlier && !f.overwrite && old.Mode()&0o222 == 0:
			return failure.Usagef("%s is write-protected: name another folder, or replace it with --%s", platform.Quote(filepath.Join(f.path, file)), flagName)
		}
	}
	entries, err := os.ReadDir(place)
	used := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name()[0] != '.' }) // not only .git and the like
	switch {
	case err != nil:
		return f.unwritable(err)
	case input:
		return failure.Usagef("%s has an input of this command: name another folder", name)
	case used && !earlier && !f.overwrite:
		return failure.Usagef("%s has files and is not %s: name a new or empty folder, or replace its %s with --%s", name, f.kind.name, strings.Join(f.kind.files, ", "), flagName)
	}
	return nil
}

func (f *Folder) unwritable(err error) error {
	return failure.Usagef("write %s: %w: name a folder in one that exists, can be written and has room", platform.Quote(f.path), withoutPath(err))
}

// Write writes all files before it moves any into place. It removes the kind's other files, which
// would describe an earlier output.
func (f *Folder) Write(files map[string][]byte) (err error) {
	place, stage, err := f.stage()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(stage)) }()
	made := filepath.Join(stage, "folder") // unlike stage, it has the usual permissions
	if err := os.Mkdir(made, 0o777); err != nil {
		return f.unwritable(err)
	}
	for name, content := range files {
		mode := fs.FileMode(public)
		if old, err := os.Stat(filepath.Join(place, name)); err == nil {
			mode &= old.Mode() | 0o600 // a private file stays private
		}
		if err := platform.WriteFile(filepath.Join(made, name), content, mode); err != nil {
			return f.unwritable(err)
		}
	}
	if filepath.Dir(stage) != place {
		return robustio.Rename(made, place)
	}
	// Until the last rename the folder lacks a file, so no program loads a mixture of two outputs.
	for _, name := range f.kind.files[1:] {
		if err := os.Remove(filepath.Join(place, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return f.unwritable(err)
		}
	}
	for _, name := range f.kind.files {
		if files[name] == nil {
			continue
		}
		if err := robustio.Rename(filepath.Join(made, name), filepath.Join(place, name)); err != nil {
			return f.unwritable(err)
		}
	}
	return nil
}
