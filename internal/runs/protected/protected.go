// Package protected finds protected paths: those that belong to a run, a sweep, an imported set, a key
// or a coordinator. Convoy writes no output there.
package protected

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"convoy/data"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/failure"
	"convoy/internal/system/paths"
	"convoy/internal/system/platform"
	"convoy/keys"
)

// maxLinks is the longest chain of symbolic links that Linux follows.
const maxLinks = 40

// Resolve returns the absolute path that the system would write, without symbolic links. The end
// of the path need not exist, nor the target of a link. It cleans no path that has links, because
// link/.. is not the folder of the link.
func Resolve(path string) (string, error) {
	const separator = string(filepath.Separator)
	for range maxLinks {
		if found, err := filepath.EvalSymlinks(path); err == nil {
			return absolute(found)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
		dir, name := filepath.Split(strings.TrimRight(filepath.FromSlash(path), separator))
		if name == "" || path == "." {
			return "", syscall.ENOENT
		}
		dir, err := Resolve(cmp.Or(dir, "."))
		if err != nil {
			return "", err
		}
		target, err := os.Readlink(filepath.Join(dir, name))
		if err != nil {
			return filepath.Join(dir, name), nil
		}
		path = target
		if !filepath.IsAbs(target) {
			path = dir + separator + target
		}
	}
	return "", syscall.ELOOP
}

// absolute is filepath.Abs without the links in the name of the working directory.
func absolute(path string) (string, error) {
	if filepath.IsAbs(path) {
		return path, nil
	}
	dir, err := os.Getwd()
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	return filepath.Join(dir, path), err
}

// By says which of Convoy's folders owns a resolved path, "" if none does. Other files in such a
// folder are the user's.
func By(place string) string {
	for ; filepath.Dir(place) != place; place = filepath.Dir(place) {
		dir, entry := filepath.Dir(place), strings.ToLower(filepath.Base(place)) // as some file systems do
		switch what := rundir.Keeper(dir, entry); {
		case what != "":
			return "the " + what + " in " + platform.Quote(dir)
		case keys.Keeps(dir, entry):
			return "the keys in " + platform.Quote(dir)
		case data.Keeps(dir, entry):
			return "the data set in " + platform.Quote(dir)
		}
	}
	return ""
}

// CheckFolder returns an error if a folder that a command will fill belongs to a run, a sweep, an
// imported set, a key or a coordinator. These commands replace no files. It also rejects an s3://
// address, which would become a folder called s3:.
func CheckFolder(path string) error {
	if path == "" {
		return nil
	}
	if paths.IsS3(path) {
		return failure.Usagef("only `coordinator data import` writes to S3: name a folder in place of %s, and copy it there afterwards", platform.Quote(path))
	}
	place, err := Resolve(path)
	if owner := By(place); err == nil && owner != "" { // the command reports other errors
		return failure.Usagef("%s belongs to %s: name another folder", platform.Quote(path), owner)
	}
	return nil
}
