package source

import (
	"cmp"
	"path/filepath"

	"convoy/internal/formats/rundir"
	"convoy/job"
)

// recordedCorrections returns data.Options.Corrected. A run's job file keeps the corrections that it has
// applied, also if those are none, unless the user names a table or the data set again.
func recordedCorrections(f job.File) string {
	switch {
	case f.Overridden("data") || f.Overridden("data.corrections"):
		return ""
	case f.Recorded():
		return cmp.Or(f.Data.Corrected, job.TableNone)
	}
	return f.Data.Corrected
}

// locateCorrections returns a value for data.corrections that does not depend on the working directory.
// Without one, a set gets the table that an earlier run has named for the same folder.
func (o Opener) locateCorrections(f *job.File) string {
	path, earlier := f.Data.Layout.Corrections, o.earlier.data
	switch {
	case path == "" && earlier.Dir == f.Data.Dir && earlier.Layout.Corrections != job.TableNone:
		return earlier.Layout.Corrections
	case path == "" || path == job.TableNone:
		return path
	}
	if full, err := findPath(f, path, "data.corrections"); err == nil {
		return full
	} else if inSet := filepath.Join(f.Data.Dir, path); rundir.Exists(inSet) {
		return inSet
	}
	return path
}
