// Package outfile writes the output files of commands, and decides which files may be overwritten.
//
//   - A file appears whole or not at all. A symbolic link leads to the file that is written.
//   - The files of a run, a sweep, an imported set, a key or a coordinator are never written,
//     even if they do not exist yet. Nor is an input of the command.
//   - A file is replaced only if nothing is lost: it is empty, a report or a picture of Convoy, a table
//     of the same Kind that is unedited (checksum.go), or the same model (models.go).
//   - Any other file is replaced only with --overwrite.
//   - A file is no more readable than its sources, and than the file that it replaces.
//   - Standard output, a pipe or a device gets the content once it is complete.
//   - In Compose's client, no file or folder is written where it would vanish with the container.
package outfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/rogpeppe/go-internal/robustio"
	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli/help"
	"convoy/internal/formats/rundir"
	"convoy/internal/runs/protected"
	"convoy/internal/system/audience"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

const flagName = "overwrite"

// Flag gives c the flag --overwrite. Call it for each command that calls Claim.
func Flag(c *cobra.Command) {
	c.Flags().Bool(flagName, false, "replace an existing file even if it has another model, your edits or other content")
	help.Output.Add(c.Flags(), flagName)
}

// Given returns the flag if the user has set it, for advice that repeats the command.
func Given(c *cobra.Command) []string {
	if set, _ := c.Flags().GetBool(flagName); set { // false without the flag
		return []string{"--" + flagName}
	}
	return nil
}

// A File is a place that a command may write to.
type File struct {
	Path string // as the user named it

	kind      Kind
	inputs    []string
	sources   []string // see DerivedFrom
	overwrite bool
	stdout    *os.File // if Path is another name for it
	stage     string   // the folder of the temporary file, if that is not the file's own
}

// Claim returns an error unless c may write path. Call it before the long work. inputs are the
// files and folders that c reads. If path is c's standard output, c prints to stderr from then on.
func Claim(c *cobra.Command, path string, kind Kind, inputs ...string) (*File, error) {
	overwrite, err := c.Flags().GetBool(flagName)
	if err != nil {
		return nil, err
	}
	if path == "" {
		return nil, failure.Usagef("the name of the file to write is empty: name one")
	}
	f := &File{Path: path, kind: kind, inputs: inputs, overwrite: overwrite, stdout: stdoutAt(c, path)}
	if IsStream(c, path) {
		return f, f.claimStream(c)
	}
	if err := checkFileKept(c, path); err != nil {
		return nil, err
	}
	place, err := f.check()
	if err != nil {
		return nil, err
	}
	probe, err := os.CreateTemp(filepath.Dir(place), platform.TempPrefix+"*")
	if err != nil {
		return nil, f.unwritable(err)
	}
	return f, errors.Join(probe.Close(), os.Remove(probe.Name()))
}

// Expect replaces the file's Kind with a narrower one, and checks the file again. Call it as soon as the
// command knows which model it will write.
func (f *File) Expect(kind Kind) error {
	f.kind = kind
	if f.isStream() {
		return nil
	}
	_, err := f.check()
	return err
}

// DerivedFrom names the files and folders whose pixels, file names or group IDs the file reveals. Only the
// accounts that can read all of them can then read the file. See audience.For.
func (f *File) DerivedFrom(sources ...string) { f.sources = append(f.sources, sources...) }

func (f *File) isStream() bool { return f.stdout != nil || isPipeOrDevice(f.Path) }

// check applies the rule, and returns the path without links.
func (f *File) check() (place string, err error) {
	if place, err = protected.Resolve(f.Path); err != nil {
		return "", f.unwritable(err)
	}
	name := platform.Quote(f.Path)
	info, err := os.Stat(place)
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return "", f.unwritable(err)
	case err == nil && !info.Mode().IsRegular(), err != nil && os.IsPathSeparator(f.Path[len(f.Path)-1]):
		return "", failure.Usagef("%s is not a regular file: name one", name)
	}
	if owner := protected.By(place); owner != "" {
		return "", failure.Usagef("%s belongs to %s: name another file%s", name, owner, f.kind.where)
	}
	if err != nil || info.Size() == 0 {
		return place, nil
	}
	earlier := f.kind.holds(place)
	switch {
	case isAmong(info, f.inputs), !earlier && liesIn(place, f.inputs):
		return "", failure.Usagef("%s is an input of this command: name another file", name)
	case f.overwrite:
	case !earlier:
		return "", f.refusal("exists and is not " + f.kind.name)
	case info.Mode()&0o222 == 0:
		return "", f.refusal("is write-protected")
	case f.kind.table && !isUnedited(place):
		return "", f.refusal("may have been edited since Convoy wrote it")
	}
	return place, nil
}

// checkComplete is check for the moment at which the new content is complete, in the file temp.
func (f *File) checkComplete(temp string) error {
	place, err := f.check()
	if err != nil || f.overwrite || f.kind.loses == nil {
		return err
	}
	if old, err := os.Stat(place); err != nil || old.Size() == 0 {
		return nil
	}
	if loss := f.kind.loses(place, temp); loss != "" {
		return f.refusal(loss)
	}
	return nil
}

// refusal takes a reason that completes "FILE …".
func (f *File) refusal(reason string) error {
	return failure.Usagef("%s %s: name another file%s, or replace it with --%s", platform.Quote(f.Path), reason, f.kind.where, flagName)
}

func (f *File) unwritable(err error) error {
	return failure.Usagef("write %s: %w: name a file in a folder that exists, can be written and has room", platform.Quote(f.Path), withoutPath(err))
}

// Place returns the path of a regular file without links.
func (f *File) Place() (string, error) { return f.check() }

// StagedIn returns a File that keeps its temporary file in a folder on the same file system. After
// a crash the folder's owner can remove that file.
func (f File) StagedIn(dir string) *File {
	f.stage = dir
	return &f
}

// Write is Fill for content in memory.
func (f *File) Write(content []byte) error {
	return f.Fill(func(to *os.File) error {
		if _, err := to.Write(content); err != nil {
			return f.unwritable(err)
		}
		return nil
	})
}

// Fill lets fill write a temporary file, which it may also read and rewind, and then moves it into
// place. It repeats the overwrite check first, because another file may have appeared meanwhile.
func (f *File) Fill(fill func(*os.File) error) error {
	if f.isStream() {
		return f.fillStream(fill)
	}
	place, err := f.check()
	if err != nil {
		return err
	}
	readers := audience.Owner
	if !f.kind.private {
		readers = audience.For(place, f.sources...).Replacing(place)
	}
	whole := place
	if f.stage != "" {
		whole = filepath.Join(f.stage, filepath.Base(place))
	}
	err = readers.Replace(whole, func(to *os.File) error {
		if err := fill(to); err != nil {
			return err
		}
		if err := f.checkComplete(to.Name()); err != nil || !f.kind.table && !f.kind.export {
			return err
		}
		return recordChecksum(to, place, f.kind.table, readers)
	})
	if err == nil && whole != place {
		err = robustio.Rename(whole, place)
	}
	switch {
	case errors.As(err, new(platform.CreateError)):
		return f.unwritable(err)
	case err != nil || !f.kind.durable:
		return err
	}
	return platform.SyncFolder(filepath.Dir(place))
}

// isAmong reports whether one of the paths is a name of the file.
func isAmong(file fs.FileInfo, paths []string) bool {
	return slices.ContainsFunc(paths, func(path string) bool {
		info, err := os.Stat(path)
		return err == nil && os.SameFile(file, info)
	})
}

// liesIn reports whether a resolved path is below one of the folders. Those of runs do not count,
// because commands read only the files that protected.By knows.
func liesIn(place string, folders []string) bool {
	for filepath.Dir(place) != place {
		place = filepath.Dir(place)
		if info, err := os.Stat(place); err == nil && isAmong(info, folders) && rundir.Keeper(place, rundir.Jobs) == "" {
			return true
		}
	}
	return false
}

// withoutPath returns the cause of an error about a file whose name means nothing to the user, such as
// a temporary one.
func withoutPath(err error) error {
	if cause, ok := errors.AsType[*fs.PathError](err); ok {
		return cause.Err
	}
	return err
}
