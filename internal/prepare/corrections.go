package prepare

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/data/formats"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/formats/corrections"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/system/failure"
	"convoy/internal/text/printable"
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

// Amended returns a view of the own set of the run that o is Like, with the corrections that were made
// since. from has the user's flags for the folder and the table.
func (o Opener) Amended(ctx context.Context, own *data.Set, from job.Source) (*data.Set, error) {
	f := job.Default()
	f.Data = from
	f.Data.Dir = o.earlier.data.Dir
	if from.Name != "" || from.Dir != "" {
		f.Data.Dir = folderOf(job.File{Data: from})
	}
	if f.Data.Dir == "" {
		return own, nil
	}
	named := o.locateCorrections(&f)
	if named == job.TableNone {
		return core.Amended(ctx, own, o.earlier.data.Corrected, nil, nil)
	}
	if from.Layout.Corrections == "" && !rundir.Exists(named) { // the run may have come from another machine
		named = ""
	}
	tables, err := formats.CorrectionTables(f.Data.Dir, named)
	if err == nil {
		own, err = core.Amended(ctx, own, o.earlier.data.Corrected, tables, formats.PhotoFiles(f.Data.Dir))
	}
	if err != nil {
		return nil, cmp.Or(ctx.Err(), failure.Usage(err))
	}
	if core.IsAmended(own) {
		o.tell(notice.Notef("later_corrections", "the corrections in %s have changed since the run, and count here", printable.Text(tables[0].Path)).
			Advise("--corrections none gives the run's own labels"))
	}
	return own, nil
}

// Unconfirmed divides the suspects of a job into the open ones, and those whose label a correction on this machine
// confirms. Without a readable table, all are open.
func Unconfirmed(ctx context.Context, jobFile string, suspects []crossval.Suspect) (open, kept []crossval.Suspect) {
	f, err := job.Parse([]byte(jobFile), "the job file")
	if err != nil || f.Data.Dir == "" {
		return suspects, nil
	}
	tables, _ := formats.CorrectionTables(f.Data.Dir, f.Data.Layout.Corrections)
	files := lists.Map(suspects, func(s crossval.Suspect) string { return s.File })
	rows := map[string]corrections.Row{}
	for _, t := range slices.Backward(tables) { // the first one counts
		_, _, _ = t.Follow(ctx, files, formats.PhotoFiles(f.Data.Dir)) // only an interruption fails it
		for _, file := range files {
			if row, found := t.Of(file); found {
				rows[file] = row
			}
		}
	}
	for _, s := range suspects {
		if row, found := rows[s.File]; found && row.Confirms(s.Label) {
			kept = append(kept, s)
		} else {
			open = append(open, s)
		}
	}
	return open, kept
}

// correctedSince reports whether a set may be the one of r, apart from later corrections.
func (o Opener) correctedSince(set *data.Set, r job.Recipe) bool {
	m, recorded := set.Manifest, o.earlier.data.Corrected
	_, excluded := corrections.Count(set.Corrected)
	_, excludedThen := corrections.Count(recorded)
	surplus := m.Train + m.Val + m.Test + excluded - labelledImages(r.Data) - excludedThen
	mayBeLeaks := surplus > 0 && m.Train > 0 && surplus < m.Val+m.Test+excluded // which the run has left out of the set's own splits
	return o.earlier.data.Dir != "" && set.Corrected != recorded && (surplus == 0 || mayBeLeaks)
}
