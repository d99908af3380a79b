package runs

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"convoy/internal/formats/rundir"
	"convoy/internal/notice"
	"convoy/internal/numeric/floats"
	"convoy/internal/system/bounded"
)

// Local is a run in a folder, which has more than a Reader gives. Its own methods return nothing for a file
// that is missing or damaged.
type Local struct {
	Run
	folder *folder
}

// LocalRun returns the run with an ID, or nil for a cluster's job.
func LocalRun(ctx context.Context, from Reader, id string) *Local {
	if f, ok := from.(*Folders); ok {
		if r, err := f.run(ctx, id); err == nil {
			r = r.started()
			return &Local{r, r}
		}
	}
	return nil
}

// AsLocal returns a run that is in a folder, and nil for a cluster's job and for nil.
func AsLocal(run Run) *Local {
	if r, ok := run.(*folder); ok {
		return &Local{r, r}
	}
	return nil
}

// Result returns the stored result of a run that has finished.
func (l *Local) Result() *Result {
	res, err := ReadResult(l.folder.dir)
	if err != nil {
		return nil
	}
	res.Complete("")
	res.CompleteRates(context.Background(), l.Run)
	res.Locate(l.folder.dir)
	return &res
}

// Notices returns what was found and decided before the training.
func (l *Local) Notices() (all notice.List) {
	if ReadJSONFile(filepath.Join(l.folder.home, rundir.Notes), &all) != nil {
		return nil
	}
	return all
}

// Scores returns the network's outputs for each example in the last evaluation of a split. Only the loss
// that follows from them tells whether they belong to a state.
func (l *Local) Scores(split string, examples, outputs int) [][]float32 {
	path := rundir.Scores(l.folder.job, split)
	if info, err := os.Stat(path); err != nil || info.Size() != 4*int64(examples)*int64(outputs) {
		return nil
	}
	content, err := bounded.ReadFile(path, bounded.Large())
	values, damage := floats.View(content)
	if err != nil || damage != nil || !floats.Finite(values) {
		return nil
	}
	return slices.Collect(slices.Chunk(values, outputs))
}

// CalibrationTimes returns a value that changes whenever the run is calibrated. l may be nil.
func (l *Local) CalibrationTimes() (sum int64) {
	if l == nil {
		return 0
	}
	for _, dir := range []string{l.folder.dir, l.folder.home} {
		sum += modified(filepath.Join(dir, rundir.Calibrated))
	}
	return sum
}

// AwaitsResume reports whether a run has stopped before its result. l may be nil.
func (l *Local) AwaitsResume() bool {
	return l != nil && rundir.IsRun(l.folder.dir) && !rundir.Exists(filepath.Join(l.folder.dir, rundir.Result)) && !inUse(l.folder.home)
}
