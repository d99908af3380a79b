package outfile

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"convoy/data"
	"convoy/internal/runs/rundir"
	"convoy/internal/system/platform"
	"convoy/keys"
)

// maxLinks is the longest chain of symbolic links that Linux follows.
const maxLinks = 40

// resolve returns the absolute path that the system would write, without symbolic links. The end
// of the path need not exist, nor the target of a link. It cleans no path that has links, because
// link/.. is not the folder of the link.
func resolve(path string) (string, error) {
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
		dir, err := resolve(cmp.Or(dir, "."))
		if err != nil {
			return "", err
		}
		target, err := os.Readlink(filepath.Join(dir, name))
		if err != nil {
			return filepath.Join(dir, name), nil
		}
		if path = target; !filepath.IsAbs(target) {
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

// ownerOf says which of Convoy's folders keeps a resolved path, "" if none does. Other files in
// such a folder are the user's.
func ownerOf(place string) string {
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

// isAmong reports whether one of the paths is a name of the file.
func isAmong(file fs.FileInfo, paths []string) bool {
	return slices.ContainsFunc(paths, func(path string) bool {
		info, err := os.Stat(path)
		return err == nil && os.SameFile(file, info)
	})
}

// liesIn reports whether a resolved path is below one of the folders. Those of runs do not count,
// because commands read only the files that ownerOf knows.
func liesIn(place string, folders []string) bool {
	for filepath.Dir(place) != place {
		place = filepath.Dir(place)
		if info, err := os.Stat(place); err == nil && isAmong(info, folders) && rundir.Keeper(place, rundir.Jobs) == "" {
			return true
		}
	}
	return false
}
