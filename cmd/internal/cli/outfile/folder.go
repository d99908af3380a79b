package outfile

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/robustio"
	"github.com/spf13/cobra"

	"convoy/digest"
	"convoy/internal/hub"
	"convoy/internal/runs/protected"
	"convoy/internal/system/audience"
	"convoy/internal/system/bounded"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

// A Folder is a place that a command may export a network for timm or Transformers to. Files other than
// hub.WrittenFiles always stay.
type Folder struct {
	path      string // as the user named it
	inputs    []string
	overwrite bool
}

// ClaimFolder is Claim for a folder. The folder that contains it must exist.
func ClaimFolder(c *cobra.Command, path string, inputs ...string) (*Folder, error) {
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
	f := &Folder{path, inputs, overwrite}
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
	name := platform.Quote(f.path)
	_, earlier := hub.ReadProvenance(place)
	input := isAmong(info, f.inputs)
	for _, file := range hub.WrittenFiles {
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
		return failure.Usagef("%s has files and is not a network that Convoy exported: name a new or empty folder, or replace its %s with --%s", name, strings.Join(hub.WrittenFiles, ", "), flagName)
	}
	return nil
}

// lostOfExportedFolder completes "FOLDER …" with what an export would lose of the one at place, or returns "".
func lostOfExportedFolder(place string, next *hub.ExportedFolder) string {
	old, found := hub.ReadProvenance(place)
	if !found {
		return ""
	}
	if old.State != next.Provenance.State {
		return otherModel
	}
	for _, name := range hub.WrittenFiles[1:] {
		content, err := bounded.ReadFile(filepath.Join(place, name), bounded.Large())
		if err == nil && !bytes.Equal(content, next.Files[name]) && digest.Of(content).String() != old.Checksums[name] {
			return "has a " + name + " that may have been edited"
		}
	}
	return lostOfRule(old.Rule, next.Provenance.Rule)
}

func (f *Folder) unwritable(err error) error {
	return failure.Usagef("write %s: %w: name a folder in one that exists, can be written and has room", platform.Quote(f.path), withoutPath(err))
}

// Write writes all files before it moves any into place. It removes the other files of an earlier export,
// which would describe that one.
func (f *Folder) Write(export *hub.ExportedFolder) (err error) {
	place, stage, err := f.stage()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(stage)) }()
	if loss := lostOfExportedFolder(place, export); loss != "" && !f.overwrite {
		return failure.Usagef("%s %s: name another folder, or replace it with --%s", platform.Quote(f.path), loss, flagName)
	}
	made := filepath.Join(stage, "folder") // unlike stage, it has the usual permissions
	if err := os.Mkdir(made, 0o777); err != nil {
		return f.unwritable(err)
	}
	for name, content := range export.Files {
		err := audience.Everyone.Replacing(filepath.Join(place, name)).Replace(filepath.Join(made, name), func(to *os.File) error {
			_, err := to.Write(content)
			return err
		})
		if err != nil {
			return f.unwritable(err)
		}
	}
	if filepath.Dir(stage) != place {
		return robustio.Rename(made, place)
	}
	// Until the last rename the folder lacks a file, so no program loads a mixture of two outputs.
	for _, name := range hub.WrittenFiles[1:] {
		if err := os.Remove(filepath.Join(place, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return f.unwritable(err)
		}
	}
	for _, name := range hub.WrittenFiles {
		if export.Files[name] == nil {
			continue
		}
		if err := robustio.Rename(filepath.Join(made, name), filepath.Join(place, name)); err != nil {
			return f.unwritable(err)
		}
	}
	return nil
}
