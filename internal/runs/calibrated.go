package runs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/checkpoint"
	"convoy/digest"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/system/platform"
)

// OtherWeights is the error for a calibrated file that belongs to another checkpoint, such as an earlier one or
// the best. It has the network in that file.
type OtherWeights struct{ *scoring.Network }

func (e OtherWeights) Error() string {
	return platform.Quote(e.File) + " was calibrated for another checkpoint"
}

// Calibrated returns nil: a cluster stores no calibration.
func (*clusterJob) Calibrated(digest.Sum) (*scoring.Network, error) { return nil, nil }

func (r *folder) Calibrated(state digest.Sum) (*scoring.Network, error) {
	return r.calibratedIn(state, r.named)
}

// calibratedIn looks wherever `model calibrate` writes by default. That is the folder that it was
// given: the run's own, its sweep's, or another that the user named the run by.
func (r *folder) calibratedIn(state digest.Sum, named ...string) (_ *scoring.Network, first error) {
	dirs := slices.Concat(named, []string{r.dir, r.home})
	if r.plan == nil { // a sweep's own model file is a copy of one trial's
		trials, _ := trialsIn(r.home) // most folders are not sweeps
		dirs = append(dirs, lists.Map(trials, func(t *folder) string { return t.dir })...)
	}
	for i, dir := range dirs {
		path := filepath.Join(dir, rundir.Calibrated)
		if dir == "" || slices.Index(dirs, dir) < i || !IsFile(path) {
			continue
		}
		t, err := openCalibrated(path, state)
		if err == nil {
			return t, nil
		}
		if ofAnotherRun := dir != r.dir && errors.As(err, &OtherWeights{}); !ofAnotherRun {
			first = cmp.Or(first, err)
		}
	}
	return nil, first
}

// Calibrated is Run.Calibrated for the run with an ID.
func (f *Folders) Calibrated(ctx context.Context, id string, state digest.Sum) (*scoring.Network, error) {
	r, err := f.run(ctx, id)
	if err != nil {
		return nil, err
	}
	return r.calibratedIn(state, f.dirs...)
}

// openCalibrated checks the whole file, so that no command recommends one that the next refuses.
func openCalibrated(path string, state digest.Sum) (*scoring.Network, error) {
	t, err := scoring.Open(path)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s cannot be read", platform.Quote(path))
	case t.Calibration().IsZero() && t.Positive() == nil:
		return nil, fmt.Errorf("%s has no calibration", platform.Quote(path))
	case t.Digest != state:
		return nil, OtherWeights{t}
	}
	return t, nil
}

// IsFile reports whether a path is that of a regular file.
func IsFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// CalibratedFile returns the path of the calibrated copy of a run's newest or best checkpoint, or "".
// It reads only the header of that checkpoint.
func CalibratedFile(ctx context.Context, run Run, best bool) string {
	if _, local := run.(*folder); !local { // its checkpoint would be a download
		return ""
	}
	path, err := run.Model(ctx, best)
	if err != nil {
		return ""
	}
	about, err := checkpoint.About(path)
	if err != nil {
		return ""
	}
	if t, _ := run.Calibrated(about.Digest); t != nil { // the commands that compute say why there is none
		return t.File
	}
	return ""
}

// CalibrateArgs returns the arguments of the command that calibrates the model with a name, perhaps with --best.
func CalibrateArgs(name string, best bool) []string {
	args := []string{"model", "calibrate", platform.Operand(name)}
	if best {
		args = append(args, "--best")
	}
	if !IsFolder(name) {
		stem := strings.TrimSuffix(strings.TrimSuffix(filepath.Base(name), ".safetensors"), ".onnx")
		args = append(args, "--out", platform.Operand(stem+"-"+rundir.Calibrated))
	}
	return args
}

// namingRun returns cautions whose advice calibrates the folder of a run, or a cluster's job.
func namingRun(found []cautions.Caution, id string) []cautions.Caution {
	return cautions.WithCalibration(found, CalibrateArgs(id, false))
}
