package outfile

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"convoy/internal/runs/rundir"
)

// isAmong reports whether one of the paths is a name of the file.
func isAmong(file fs.FileInfo, paths []string) bool {
	return slices.ContainsFunc(paths, func(path string) bool {
		info, err := os.Stat(path)
		return err == nil && os.SameFile(file, info)
	})
}

// liesIn reports whether a resolved path is below one of the folders. Those of runs do not count,
// because commands read only the files that owned.By knows.
func liesIn(place string, folders []string) bool {
	for filepath.Dir(place) != place {
		place = filepath.Dir(place)
		if info, err := os.Stat(place); err == nil && isAmong(info, folders) && rundir.Keeper(place, rundir.Jobs) == "" {
			return true
		}
	}
	return false
}
